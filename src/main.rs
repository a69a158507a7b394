//! The plugin process, which Terraform or OpenTofu starts.

use std::process::ExitCode;

use kontinuum::provider::Kontinuum;

#[cfg(target_env = "musl")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    kontinuum::plugin::serve(Kontinuum)
}
