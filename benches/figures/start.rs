//! From the start of the process to the handshake line, its memory then, and the program's size.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use super::table::{Table, spread};
use super::tofu::PROGRAM;

const RUNS: usize = 30;
const WHAT: &str = "start to handshake";
const BUDGET: &str = "< 5 ms";

pub(crate) fn measure(table: &mut Table) {
    let (mut times, mut memory) = (Vec::new(), 0);
    let client = match client_certificate() {
        Ok(client) => client,
        Err(error) => return table.row(WHAT, format!("failed: {error}"), String::new(), BUDGET),
    };
    for _ in 0..RUNS {
        match once(&client) {
            Ok((time, resident)) => {
                times.push(time);
                memory = memory.max(resident);
            }
            Err(error) => {
                return table.row(WHAT, format!("failed: {error}"), String::new(), BUDGET);
            }
        }
    }
    let against = "terraform-provider-talos 0.11: 22 ms, 51 MiB, 73 MB";
    table.row(WHAT, spread(times), against.to_owned(), BUDGET);
    table.row("memory at handshake", format!("{:.1} MiB", memory as f64 / 1024.0), String::new(), "< 15 MiB");
    let size = std::fs::metadata(PROGRAM).map(|found| format!("{:.1} MiB", found.len() as f64 / 1_048_576.0));
    let linked = if cfg!(target_feature = "crt-static") { "static" } else { "with the system's C library" };
    table.row(
        "program",
        size.unwrap_or_else(|error| format!("failed: {error}")),
        linked.to_owned(),
        "< 20 MiB static",
    );
}

/// What Terraform makes for each connection: a certificate of its own, with a P-521 key. With it the program makes its own,
/// too, before it says its line.
fn client_certificate() -> Result<String, rcgen::Error> {
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P521_SHA512)?;
    let mut params = rcgen::CertificateParams::new(["localhost".to_owned()])?;
    params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    Ok(params.self_signed(&key)?.pem())
}

/// The time to the line, and the resident memory in KiB.
fn once(client_certificate: &str) -> std::io::Result<(Duration, u64)> {
    let start = Instant::now();
    let mut child = Command::new(PROGRAM)
        .env("TF_PLUGIN_MAGIC_COOKIE", "d602bf8f470bc67ca7faa0386276bbdd4330efaf76d1a219cb4d6991ca9872b2")
        .env("PLUGIN_PROTOCOL_VERSIONS", "6")
        .env("PLUGIN_MIN_PORT", "10000")
        .env("PLUGIN_MAX_PORT", "25000")
        .env("PLUGIN_CLIENT_CERT", client_certificate)
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()?;
    let mut line = String::new();
    let output = child.stdout.take().ok_or_else(|| std::io::Error::other("it has no output"))?;
    BufReader::new(output).read_line(&mut line)?;
    let time = start.elapsed();
    let status = std::fs::read_to_string(format!("/proc/{}/status", child.id()))?;
    let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap_or_default();
    let resident = resident.split_whitespace().next().and_then(|text| text.parse().ok()).unwrap_or(0);
    child.kill()?;
    child.wait()?;
    if line.starts_with("1|6|") {
        Ok((time, resident))
    } else {
        Err(std::io::Error::other("no handshake line"))
    }
}
