//! The real programs that `make lab` builds.

use std::env;
use std::path::PathBuf;

pub(crate) fn program(name: &str) -> PathBuf {
    let lab = env::var_os("KONTINUUM_LAB").map_or_else(
        || {
            env::var_os("XDG_CACHE_HOME")
                .map_or_else(|| PathBuf::from(env::var_os("HOME").unwrap()).join(".cache"), PathBuf::from)
                .join("kontinuum/lab")
        },
        PathBuf::from,
    );
    let program = lab.join("bin").join(name);
    assert!(program.is_file(), "{} is missing: run `make lab`", program.display());
    program
}
