//! The search for secrets itself: one that was planted is found in what a real client shows.

use std::time::Duration;

use libtest_mimic::{Failed, Trial};
use serde_json::json;

use crate::client::Client;
use crate::process::signal;
use crate::rig::{QUICK, Rig};

/// Not a key: a label, and the words below it.
const PLANTED: &str = "-----BEGIN EC PRIVATE KEY-----\\nbm90IGEga2V5LCBidXQgaXQgbG9va3MgbGlrZSBvbmU=\\n-----END EC PRIVATE KEY-----\\n";

pub(crate) fn cases() -> Vec<Trial> {
    vec![
        Trial::test("a_planted_private_key_is_found", planted_key),
        Trial::test("a_planted_token_of_the_state_is_found", planted_token),
        Trial::test("a_planted_token_of_another_state_is_known", other_state),
        Trial::test("a_planted_token_is_found_in_the_simulators_events", planted_event),
        Trial::test("a_planted_token_is_found_in_the_log", planted_in_log),
        Trial::test("a_planted_key_is_found_in_what_a_killed_client_showed", killed),
    ]
}

fn planted_key() -> Result<(), Failed> {
    let rig = Rig::new(Client::OpenTofu)?;
    for value in [format!("\"{PLANTED}\""), format!("base64encode(\"{PLANTED}\")")] {
        rig.module_without_provider(&format!("output \"planted\" {{\n  value = {value}\n}}\n"))?;
        rig.plan(&[])?.expect_code(2)?;
        let found = rig.shows_no_secret().err().and_then(|failed| failed.message().map(str::to_owned));
        let found = found.ok_or("expected the planted key to be found in the plan's text")?;
        assert!(found.starts_with("the standard output of `tofu plan"), "{found}");
    }
    Ok(())
}

fn planted_token() -> Result<(), Failed> {
    let rig = Rig::new(Client::OpenTofu)?;
    rig.module_without_provider("output \"join\" {\n  value = \"token: abcdef.0123456789abcdef\"\n}\n")?;
    rig.apply(&[])?.expect_code(0)?;
    assert_eq!(rig.secrets()?.len(), 1);
    assert!(rig.shows_no_secret().is_err());
    Ok(())
}

fn other_state() -> Result<(), Failed> {
    let rig = Rig::new(Client::OpenTofu)?;
    let second = rig.folder().join("module/terraform.tfstate.d/second");
    std::fs::create_dir_all(&second)?;
    std::fs::write(second.join("terraform.tfstate"), "token: abcdef.0123456789abcdef")?;
    std::fs::write(rig.folder().join("module/other.tfstate"), "token: 012345.0123456789abcdef")?;
    assert_eq!(rig.secrets()?.len(), 2);
    Ok(())
}

/// A machine whose name is another one's token.
fn planted_event() -> Result<(), Failed> {
    let mut rig = Rig::new(Client::OpenTofu)?;
    let machine = json!({ "name": "planted-0123456789", "addresses": [rig.address(11)] });
    rig.simulate(&[machine])?;
    rig.shows_no_secret()?;
    std::fs::write(rig.folder().join("module/other.tfstate"), "token: planted-0123456789")?;
    let found = rig.shows_no_secret().err().and_then(|failed| failed.message().map(str::to_owned));
    assert!(found.is_some_and(|found| found.starts_with("the simulator's event file shows")));
    Ok(())
}

/// The log tells a client's arguments, which nothing else does.
fn planted_in_log() -> Result<(), Failed> {
    let rig = Rig::new(Client::OpenTofu)?;
    rig.module_without_provider("variable \"unused\" {}\n")?;
    rig.plan(&["-var=unused=planted-0123456789"])?.expect_code(0)?;
    std::fs::write(rig.folder().join("module/other.tfstate"), "token: planted-0123456789")?;
    let found = rig.shows_no_secret().err().and_then(|failed| failed.message().map(str::to_owned));
    assert!(found.is_some_and(|found| found.starts_with("the log of `tofu plan")));
    Ok(())
}

/// It has shown its plan, and was at work when it died.
fn killed() -> Result<(), Failed> {
    let rig = Rig::new(Client::OpenTofu)?;
    rig.module_without_provider(&format!(
        r#"
        output "planted" {{
          value = "{PLANTED}"
        }}
        resource "terraform_data" "slow" {{
          provisioner "local-exec" {{
            command = "touch begun; exec tail --pid=$PPID -f /dev/null"
          }}
        }}
        "#
    ))?;
    let client = rig.start(&["apply", "-input=false", "-no-color", "-auto-approve"])?;
    let begun = rig.folder().join("module/begun");
    rig.wait(async {
        let mut looks = tokio::time::interval(Duration::from_millis(20));
        let waiting = async {
            while !begun.exists() {
                looks.tick().await;
            }
        };
        tokio::time::timeout(QUICK, waiting).await?;
        signal(client.id()?, "KILL").await
    })?;
    rig.wait(client.end(QUICK))?;
    let found = rig.shows_no_secret().err().and_then(|failed| failed.message().map(str::to_owned));
    let found = found.ok_or("expected the planted key to be found in the plan's text")?;
    assert!(found.starts_with("the standard output of `tofu apply"), "{found}");
    Ok(())
}
