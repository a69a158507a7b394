//! The cases.

use std::collections::BTreeSet;

use libtest_mimic::{Failed, Trial};

use crate::control_plane::host;
use crate::failure::{Outcome, told};
use crate::park::{SPARE, ZONES};
use crate::site::Site;
use crate::wanted::{self, INFRASTRUCTURE, Surge};

/// Every case; `missing` says why none can run here.
pub(crate) fn all(missing: Option<&'static str>) -> Vec<Trial> {
    vec![
        trial(
            "a_control_plane_grows_is_rolled_out_without_a_spare_machine_and_leaves_nothing",
            missing,
            grows,
        ),
        trial("a_control_plane_is_rolled_out_heals_and_shrinks", missing, lives),
    ]
}

fn trial<F>(name: &str, missing: Option<&'static str>, case: fn() -> F) -> Trial
where
    F: Future<Output = Outcome> + 'static,
{
    let runner = move || match missing {
        Some(missing) => Err(missing.into()),
        None => run(case()),
    };
    Trial::test(name, runner).with_kind(missing.unwrap_or("takes minutes")).with_ignored_flag(true)
}

fn run(case: impl Future<Output = Outcome>) -> Result<(), Failed> {
    let runtime = tokio::runtime::Runtime::new()?;
    runtime.block_on(case).map_err(|failure| told(&failure).into())
}

/// One machine, then three, each in a zone of its own; they are replaced without one to spare; then all are deleted at once.
async fn grows() -> Outcome {
    let site = Site::new(&ZONES).await?;
    site.declare(&wanted::cluster(&site.balancer_key().await?)?).await?;
    site.declare(&[wanted::template("first")?, wanted::control_plane(1, "first", Surge::One)?]).await?;
    site.stands(1).await?;
    site.declare(&[wanted::control_plane(3, "first", Surge::One)?]).await?;
    site.stands(3).await?;
    site.declare(&[wanted::template("second")?, wanted::control_plane(3, "second", Surge::None)?]).await?;
    let machines = site.stands(3).await?;
    let zones: BTreeSet<_> =
        machines.iter().filter_map(|machine| machine.text_at(&["spec", "failureDomain"])).collect();
    if zones != BTreeSet::from(["a", "b", "c"]) {
        return Err(format!("expected a machine in each zone, but they are in {zones:?}").into());
    }
    site.end().await
}

/// Three machines are replaced by those of another template, one dies, and one stays.
async fn lives() -> Outcome {
    let mut site = Site::new(&SPARE).await?;
    site.declare(&wanted::cluster(&site.balancer_key().await?)?).await?;
    site.declare(&[wanted::template("first")?, wanted::control_plane(3, "first", Surge::One)?]).await?;
    site.stands(3).await?;

    site.declare(&[wanted::template("second")?, wanted::control_plane(3, "second", Surge::One)?]).await?;
    site.stands(3).await?;

    // What the control plane leaves when it could not make the Machine to it.
    site.declare(&[wanted::orphan("orphan")?]).await?;
    site.delete(INFRASTRUCTURE, "TerraformMachine", "orphan").await?;

    let machines = site.stands(3).await?;
    let dead = machines.first().ok_or("expected a machine")?;
    site.hosts.kill(host(dead.text_at(&["spec", "providerID"]).unwrap_or_default()))?;
    site.captf.check(dead).await?;
    site.is_gone(dead.reference()).await?;
    site.stands(3).await?;

    site.declare(&[wanted::control_plane(1, "second", Surge::One)?]).await?;
    site.stands(1).await?;
    site.end().await
}
