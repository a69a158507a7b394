//! A real KubeadmControlPlane runs on the modules for CAPTF: Cluster API's own managers judge them, and the machines are
//! Linux hosts with real systemd, sshd, cloud-init, kubeadm and kubelet.
//!
//! Only CAPTF itself is played ([`captf`]). It takes root, since hosts have whole networks, and minutes, since control planes
//! grow one machine at a time: `make test-cluster-api` runs the cases, `make test` skips them. With `KONTINUUM_KEEP=1` in the
//! environment the folder of a run stays, and its path is shown.

mod captf;
mod cases;
#[expect(dead_code, reason = "the tests of the modules use more of it")]
#[path = "../captf/contract.rs"]
mod contract;
mod control_plane;
mod failure;
mod hosts;
mod inputs;
mod jobs;
#[path = "../kubernetes_rig/mod.rs"]
mod kubernetes_rig;
mod managers;
mod park;
#[expect(dead_code, reason = "the acceptance tests use more of it")]
#[path = "../acceptance/secrets.rs"]
mod secrets;
mod site;
mod wanted;
mod world;

use std::process::ExitCode;

use libtest_mimic::Arguments;

fn main() -> ExitCode {
    let mut arguments = Arguments::from_args();
    let missing = world::missing();
    let runs = (arguments.include_ignored || arguments.ignored) && !arguments.list;
    if runs && missing.is_none() && !world::is_entered() {
        return world::enter();
    }
    // Each of them takes all processors.
    arguments.test_threads = Some(1);
    libtest_mimic::run(&arguments, cases::all(missing)).exit_code()
}
