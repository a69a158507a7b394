//! Real OpenTofu and Terraform drive the built provider against simulated machines.
//!
//! A case is a function over a [`rig::Rig`], which holds everything that one run needs: a network of its own, a
//! simulator, a root module and a client. After a case has passed, all that its commands showed and logged is searched
//! for secrets. `cargo test --test acceptance -- NAME` runs the cases with NAME in their names; with
//! `KONTINUUM_KEEP=1` in the environment the folders of the runs stay, and their paths are shown. With
//! `KONTINUUM_AGAIN=3`, up to three cases that failed beside others are run once more, one by one: on a machine that is
//! shared, what ran out of time is told apart so from what is broken.

mod balancer;
mod cases;
mod charts;
mod client;
mod cluster;
mod genuine;
mod golden;
mod http;
#[path = "../kubernetes_rig/mod.rs"]
mod kubernetes_rig;
mod lab;
mod process;
mod rig;
mod secrets;
mod simulator;
#[path = "../ssh_rig/mod.rs"]
mod ssh_rig;
mod subnet;

use std::process::ExitCode;

use libtest_mimic::Arguments;

fn main() -> ExitCode {
    let mut arguments = Arguments::from_args();
    if arguments.test_threads.is_none() {
        // Cases wait for machines and clocks more than they compute.
        arguments.test_threads = std::thread::available_parallelism().ok().map(|cores| cores.get() + 4);
    }
    let ended = libtest_mimic::run(&arguments, cases::all());
    let limit = std::env::var("KONTINUUM_AGAIN").ok().and_then(|limit| limit.parse::<usize>().ok());
    let failed = cases::failed();
    let all_known = failed.len() as u64 == ended.num_failed;
    if failed.is_empty() || !all_known || failed.len() > limit.unwrap_or(0) {
        return ended.exit_code();
    }
    eprintln!("What failed beside others runs once more, by itself:");
    arguments.test_threads = Some(1);
    libtest_mimic::run(&arguments, failed).exit_code()
}
