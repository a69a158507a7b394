//! Ctrl-C, once: the apply ends at the next safe point, soon, and says what stands.

use std::time::{Duration, Instant};

use libtest_mimic::Failed;
use serde_json::Value;

use crate::cases::cluster::{ready, requests};
use crate::cluster::Cluster;
use crate::process::signal;
use crate::rig::{LONG, Rig};

/// From the signal to the client's end; its own work is in it.
pub(super) const SOON: Duration = Duration::from_secs(10);

/// One apply after the other is interrupted further on, until there is nothing left to interrupt and the cluster is Ready.
pub(super) fn anywhere(rig: &Rig, cluster: &Cluster) -> Result<(), Failed> {
    rig.module(&cluster.module(rig))?;
    for method in ["ApplyConfiguration", "Bootstrap", "EtcdMemberList", "HealthCheck"] {
        let so_far = rig.simulator()?.events().len();
        let client = rig.start(&["apply", "-input=false", "-no-color", "-auto-approve"])?;
        let is_meant = |event: &Value| {
            event["method"].as_str().is_some_and(|full| full.ends_with(&format!("/{method}")))
        };
        rig.simulator()?.event_after(so_far, LONG, is_meant)?;
        let interrupted = Instant::now();
        rig.wait(signal(client.id()?, "INT"))?;
        let ended = rig.wait(client.end(LONG))?;
        let took = interrupted.elapsed();
        assert!(took < SOON, "at {method} it took {took:?}: {}", ended.said());
        let ended = ended.expect_code(1)?;
        for words in ["stopped before it was done", "apply again to go on from there"] {
            assert!(ended.said().contains(words), "at {method}: {}", ended.said());
        }
        // The first configuration is a dry run of the preflight gate: nothing stands yet.
        let stands = method != "ApplyConfiguration";
        assert_eq!(ended.said().contains("ControlPlaneReady"), stands, "at {method}: {}", ended.said());
    }
    cluster.apply(rig)?;
    ready(rig)?;
    assert_eq!(requests(rig, "Bootstrap")?, 1, "one etcd cluster, ever");
    Ok(())
}
