//! Finds secrets in what people and log collectors get to see.
//!
//! What is secret is taken from where it may stand: the state, whose sensitive attributes hold kubeconfig, talosconfig
//! and machine secrets, and the inventory, whose form does not matter here: private keys and tokens are known by their
//! looks.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use libtest_mimic::Failed;
use regex::Regex;

type Pattern = LazyLock<Result<Regex, regex::Error>>;

/// The base64 of a PEM block.
static ENCODED: Pattern = LazyLock::new(|| Regex::new("LS0tLS1CRUdJTi[A-Za-z0-9+/]+"));
static KEY: Pattern =
    LazyLock::new(|| Regex::new(r"-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----(?:\s|\\n)+([A-Za-z0-9+/=]+)"));
static BOOTSTRAP_TOKEN: Pattern = LazyLock::new(|| Regex::new(r"(?-u)\b[a-z0-9]{6}\.[a-z0-9]{16}\b"));
static FIELD: Pattern = LazyLock::new(|| {
    Regex::new(
        r#"(?i)"?(?:secret|token|bootstraptoken|secretboxencryptionsecret|aescbcencryptionsecret|client-key-data|password)"?\s*:\s*"?([A-Za-z0-9+/=._-]+)"#,
    )
});

/// Values shorter than this are found in every text.
const SHORTEST: usize = 12;

/// Texts that must not be shown.
#[derive(Clone, Default)]
pub(crate) struct Secrets(BTreeSet<String>);

impl Secrets {
    /// These, and every secret that a state or an inventory below a folder holds.
    pub(crate) fn and_below(&self, folder: &Path) -> Result<Self, Failed> {
        let mut secrets = self.clone();
        for file in holders(folder)? {
            match std::fs::read(file) {
                Ok(content) => secrets.collect(&String::from_utf8_lossy(&content))?,
                // SQLite's log goes with its last reader, which may have been told to end a moment ago.
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(secrets)
    }

    /// Adds every secret in a text: private keys, tokens, and the values of fields that hold such.
    pub(crate) fn collect(&mut self, text: &str) -> Result<(), Failed> {
        // Documents are nested in documents: in a state, YAML stands in JSON texts.
        let text = text.replace("\\n", "\n").replace("\\\"", "\"");
        self.0.extend(encoded_keys(&text)?);
        self.0.extend(key_bodies(&text)?);
        self.0.extend(BOOTSTRAP_TOKEN.as_ref()?.find_iter(&text).map(|found| found.as_str().to_owned()));
        self.0.extend(FIELD.as_ref()?.captures_iter(&text).map(|found| found[1].to_owned()));
        self.0.retain(|secret| secret.len() >= SHORTEST);
        Ok(())
    }

    /// How many there are.
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    /// Where a text shows one of them, or any private key at all. The findings name no secret.
    pub(crate) fn shown_in(&self, text: &str) -> Result<Vec<String>, Failed> {
        let known = self.0.iter().filter_map(|secret| {
            let at = text.find(secret.as_str())?;
            Some(format!("a secret of {} characters in line {}", secret.len(), line(text, at)))
        });
        let unknown = encoded_keys(text)?.into_iter().chain(key_bodies(text)?).filter_map(|key| {
            (!self.0.contains(&key)).then(|| {
                let at = text.find(&key).unwrap_or_default();
                format!("a private key in line {}", line(text, at))
            })
        });
        Ok(known.chain(unknown).collect())
    }
}

/// The states and inventories below a folder, with their backups; not what the simulated machines hold.
fn holders(folder: &Path) -> Result<Vec<PathBuf>, Failed> {
    let mut found = Vec::new();
    for entry in folder.read_dir()? {
        let entry = entry?;
        let (name, path) = (entry.file_name().to_string_lossy().into_owned(), entry.path());
        if entry.file_type()?.is_dir() {
            if name != "simulator" {
                found.extend(holders(&path)?);
            }
        } else if name.contains(".tfstate") || name.contains(".db") {
            found.push(path);
        }
    }
    Ok(found)
}

/// Base64 of PEM private keys, as it stands in kubeconfigs and machine configurations.
fn encoded_keys(text: &str) -> Result<Vec<String>, Failed> {
    let is_key = |candidate: &str| {
        // A text may be cut anywhere: whole groups of four decode.
        let whole = &candidate[..candidate.len() / 4 * 4];
        STANDARD_NO_PAD.decode(whole).is_ok_and(|pem| contains(&pem, b"PRIVATE KEY"))
    };
    Ok(ENCODED
        .as_ref()?
        .find_iter(text)
        .map(|found| found.as_str())
        .filter(|found| is_key(found))
        .map(str::to_owned)
        .collect())
}

/// The first line of the body of each PEM private key.
fn key_bodies(text: &str) -> Result<Vec<String>, Failed> {
    Ok(KEY.as_ref()?.captures_iter(text).map(|found| found[1].to_owned()).collect())
}

fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

fn line(text: &str, at: usize) -> usize {
    text[..at].matches('\n').count() + 1
}
