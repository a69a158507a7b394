//! The cases.

mod cluster;
mod interrupted;
mod linux;
mod pods;
mod race;
mod rules;
mod talos;
mod templates;
mod terragrunt;

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use libtest_mimic::{Failed, Trial};
use serde_json::json;
use tokio::process::Command;

use crate::client::Client;
use crate::images::Images;
use crate::object::Object;
use crate::rig::{QUICK, Rig};

type Case = fn(&mut Rig) -> Result<(), Failed>;

/// Every case with every client that it is for.
pub(crate) fn all(images: &Arc<Images>) -> Vec<Trial> {
    let shared = Arc::clone(images);
    [
        vec![Trial::test("a_payload_that_is_shown_is_found", move || planted(&shared))],
        rules::cases(),
        cluster::cases(images),
        talos::cases(images),
        interrupted::cases(images),
        race::cases(images),
        linux::cases(images),
        pods::cases(images),
        templates::cases(images),
        terragrunt::cases(images),
    ]
    .into_iter()
    .flatten()
    .collect()
}

/// A case for the client of the images: what it shows does not hang on which.
fn with_tofu(images: &Arc<Images>, name: &str, case: Case) -> Trial {
    with(images, Client::OpenTofu, name, case)
}

/// A case, once for each client that an image may hold.
fn with_every_client(images: &Arc<Images>, name: &str, case: Case) -> Vec<Trial> {
    [Client::OpenTofu, Client::Terraform].map(|client| with(images, client, name, case)).into()
}

/// A case with a client. What its programs showed is searched for secrets afterwards.
fn with(images: &Arc<Images>, client: Client, name: &str, case: Case) -> Trial {
    let images = Arc::clone(images);
    // Not to be had everywhere: then it is counted as ignored, and its kind says why.
    let missing = !client.is_available();
    let kind = if missing { format!("{} is not on PATH", client.name()) } else { client.name().to_owned() };
    let run = move || -> Result<(), Failed> {
        let mut rig = Rig::new(client, &images)?;
        case(&mut rig)?;
        rig.shows_no_secret()
    };
    Trial::test(name, run).with_kind(kind).with_ignored_flag(missing)
}

/// The search itself: whatever a program shows of a payload is found, as it is or encoded.
fn planted(images: &Arc<Images>) -> Result<(), Failed> {
    let (token, encoded) = ("abcdef.0123456789abcdef", STANDARD.encode("token: abcdef.0123456789abcdef\n"));
    for (shown, is_secret) in [("nothing", false), (token, true), (encoded.as_str(), true)] {
        let rig = Rig::new(Client::OpenTofu, images)?;
        Object::machine(&rig, "machine-talos", "a", &json!({}))?.set("bootstrap_data", json!(encoded));
        let mut show = Command::new("printenv");
        show.arg("SHOWN").env("SHOWN", shown);
        rig.run(QUICK, show)?.expect_code(0)?;
        assert_eq!(rig.shows_no_secret().is_err(), is_secret, "{shown}");
    }
    Ok(())
}
