//! Simulated Linux hosts: whole systems that wait for what makes a node of them. The script `host` runs one.

use std::collections::BTreeMap;
use std::fs::File;
use std::net::Ipv4Addr;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use crate::failure::Outcome;
use crate::kubernetes_rig::lab;
use crate::world;

/// Makes the key that may log in to every host. `$1` is where it is put, `$2` a system that has the program for it.
const MAKE_KEY: &str = r#"mount --bind "$1" "$2/tmp" && mount --bind /dev "$2/dev" &&
    exec chroot "$2" ssh-keygen -q -t ed25519 -N '' -f /tmp/key"#;

/// The hosts of one test, on a network that they share with it.
pub(crate) struct Hosts {
    folder: PathBuf,
    running: BTreeMap<&'static str, Child>,
}

/// The address with that last number, in the network of the hosts.
pub(crate) const fn address(number: u8) -> Ipv4Addr {
    Ipv4Addr::new(10, 77, 0, number)
}

/// Where this test is, for its hosts.
const GATEWAY: Ipv4Addr = address(1);

impl Hosts {
    /// No hosts yet. What they write is kept in `folder`.
    pub(crate) fn new(folder: &Path) -> Outcome<Self> {
        // It stands already where another case ran before.
        run(Command::new("ip").args(["address", "replace", &format!("{GATEWAY}/24"), "dev", "park"]))?;
        let mut key = Command::new("unshare");
        key.args(["--mount", "sh", "-c", MAKE_KEY, "key"]).arg(folder).arg(lab().join("hosts/linux"));
        run(&mut key)?;
        Ok(Self { folder: folder.to_owned(), running: BTreeMap::new() })
    }

    /// The private key that may log in as root.
    pub(crate) fn key(&self) -> PathBuf {
        self.folder.join("key")
    }

    /// Switches a host on; it answers a second later.
    pub(crate) fn start(&mut self, name: &'static str, number: u8) -> Outcome {
        let log = File::create(self.folder.join(format!("{name}.log")))?;
        let mut host = Command::new("bash");
        host.arg(world::script("host"))
            .arg(self.folder.join(name))
            .args([name, &address(number).to_string(), &GATEWAY.to_string()])
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .process_group(0);
        self.running.insert(name, host.spawn()?);
        Ok(())
    }

    /// Takes a host's power away. It keeps its disk.
    pub(crate) fn kill(&mut self, name: &str) -> Outcome {
        match self.running.remove(name) {
            Some(host) => end(host),
            None => Err(format!("no host {name} is running").into()),
        }
    }

    /// Whether a host has its power.
    pub(crate) fn is_running(&self, name: &str) -> bool {
        self.running.contains_key(name)
    }

    /// A file of a host, from outside, once it is there. Those that the system came with are not.
    pub(crate) fn file(&self, name: &str, path: &str) -> PathBuf {
        self.folder.join(name).join("files").join(path)
    }
}

impl Drop for Hosts {
    fn drop(&mut self) {
        for host in std::mem::take(&mut self.running).into_values() {
            // The world's end does it too.
            drop(end(host));
        }
    }
}

fn end(mut host: Child) -> Outcome {
    // The shell's own: the program takes a group with a low number, as there are in a new world, for a signal.
    run(Command::new("bash").args(["-c", &format!("kill -s KILL -- -{}", host.id())]))?;
    host.wait()?;
    Ok(())
}

/// Runs a program that ends at once.
fn run(command: &mut Command) -> Outcome {
    let ended = command.stdin(Stdio::null()).output()?;
    if ended.status.success() {
        return Ok(());
    }
    Err(format!("{command:?}: {}: {}", ended.status, String::from_utf8_lossy(&ended.stderr).trim()).into())
}
