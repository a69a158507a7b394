//! A machine configuration that others made, and hand over for a machine that only we know: completed with its name and its
//! node's provider id, and read for the way back.
//!
//! It is merged as a tree: what this provider does not know, of a newer Talos, stays as it is, and the machine is the judge.

use std::io::Read as _;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::read::GzDecoder;
use yaml::{Typing, Value, emit_v4_documents, parse_documents};
use zeroize::Zeroizing;

use super::Secret;

/// The most that a compressed configuration may come to.
const MAXIMUM: u64 = 16 << 20;

/// A configuration for one machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Handed {
    /// The text that the machine gets.
    pub configuration: Secret,
    /// The certificate of the authority of its cluster's Talos API, PEM.
    pub certificate: Option<String>,
    /// That authority's key, PEM, which only control planes have.
    pub key: Option<Secret>,
}

/// Why a payload is no machine configuration. No part of it is in here.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HandedError {
    /// It is no text.
    #[error("read the Talos machine configuration: expected a text, or one that gzip made smaller")]
    NotText,
    /// It was made smaller than anybody should unpack it.
    #[error("unpack the Talos machine configuration: expected at most {} MiB, got more", MAXIMUM >> 20)]
    TooLarge,
    /// It is no YAML.
    #[error("read the Talos machine configuration: no YAML at line {line}, column {column}")]
    NotYaml {
        /// The line, counted from 1.
        line: usize,
        /// The column, counted from 1.
        column: usize,
    },
    /// It says nothing of a machine: user data of cloud-init looks like this.
    #[error("read the Talos machine configuration: expected a document with `machine` in it")]
    NoMachine,
}

/// Reads a configuration and merges the machine's name and its node's provider id into it.
///
/// # Errors
/// [`HandedError`].
pub fn complete(payload: &[u8], hostname: &str, provider_id: &str) -> Result<Handed, HandedError> {
    let text = text(payload)?;
    let documents = parse_documents(&text, Typing::V4)
        .map_err(|error| HandedError::NotYaml { line: error.line, column: error.column })?;
    let mut documents: Vec<Value> = documents
        .into_iter()
        .map(|document| document.root.into_value())
        .filter(|document| !document.is_null())
        .collect();
    let named = of_kind(&mut documents, "HostnameConfig");
    let is_named = named.is_some();
    if let Some(document) = named {
        // Without this, Talos makes a name of its own.
        set(document, &["auto"], "off");
        set(document, &["hostname"], hostname);
    }
    // From Talos 1.14 on, which refuses `machine.kubelet` beside it.
    let kubelet = of_kind(&mut documents, "KubeletConfig");
    let has_its_id = kubelet.is_some();
    if let Some(document) = kubelet {
        set(document, &["config", "providerID"], provider_id);
    }
    let main = documents.iter_mut().find(|document| document.field("machine").is_some());
    let main = main.ok_or(HandedError::NoMachine)?;
    if !is_named {
        set(main, &["machine", "network", "hostname"], hostname);
    }
    if !has_its_id {
        set(main, &["machine", "kubelet", "extraArgs", "provider-id"], provider_id);
    }
    let certificate = pem(main, "crt");
    let key = pem(main, "key").map(Secret::new);
    Ok(Handed { configuration: Secret::new(emit_v4_documents(&documents)), certificate, key })
}

fn of_kind<'a>(documents: &'a mut [Value], kind: &str) -> Option<&'a mut Value> {
    documents.iter_mut().find(|document| document.field("kind").and_then(Value::as_str) == Some(kind))
}

fn text(payload: &[u8]) -> Result<Zeroizing<String>, HandedError> {
    let mut unpacked = Zeroizing::new(Vec::<u8>::new());
    let mut bytes = payload;
    if payload.starts_with(&[0x1f, 0x8b]) {
        let read = GzDecoder::new(payload).take(MAXIMUM + 1).read_to_end(&mut unpacked);
        if read.map_err(|_| HandedError::NotText)? as u64 > MAXIMUM {
            return Err(HandedError::TooLarge);
        }
        bytes = &unpacked;
    }
    let text = std::str::from_utf8(bytes).map_err(|_| HandedError::NotText)?;
    Ok(Zeroizing::new(text.to_owned()))
}

/// Sets a text, with all mappings on the way to it.
fn set(value: &mut Value, path: &[&str], text: &str) {
    let Some((key, rest)) = path.split_first() else {
        *value = Value::string(text);
        return;
    };
    if value.as_mapping().is_none() {
        *value = Value::Mapping(Vec::new());
    }
    let Value::Mapping(pairs) = value else { return };
    if !pairs.iter().any(|(name, _)| name.as_str() == Some(*key)) {
        pairs.push((Value::string(*key), Value::Null));
    }
    for (_, value) in pairs.iter_mut().filter(|(name, _)| name.as_str() == Some(*key)) {
        set(value, rest, text);
    }
}

/// A part of the Talos API's authority.
fn pem(main: &Value, part: &str) -> Option<String> {
    let encoded = main.at(&["machine", "ca", part])?.as_str().filter(|text| !text.is_empty())?;
    String::from_utf8(STANDARD.decode(encoded).ok()?).ok()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test fails by panicking")]
    use std::io::Write as _;

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::super::{Contract, Inputs, Role, SecretsBundle, Standing, generate};
    use super::*;

    const PROVIDER_ID: &str = "kontinuum://1";

    fn generated(role: Role, contract: Contract) -> String {
        let mut inputs = Inputs::new(role, "prod", "https://10.0.0.10:6443", "1.36.3");
        inputs.hostname = Some("made-up".to_owned());
        let text = generate(&inputs, &SecretsBundle::placeholder(), contract).unwrap().to_yaml();
        text.expose().to_owned()
    }

    #[test]
    fn the_node_gets_its_name_and_provider_id_in_every_form() {
        for contract in [Contract::V1_10, Contract::V1_13] {
            let text = generated(Role::Worker, contract);
            let handed = complete(text.as_bytes(), "node-1", PROVIDER_ID).unwrap();
            let text = handed.configuration.expose();
            assert_eq!(Standing::read(text).unwrap().provider_id.as_deref(), Some(PROVIDER_ID));
            assert_eq!(text.matches("node-1").count(), 1, "{contract}");
            assert!(!text.contains("made-up"), "{contract}");
        }
    }

    #[test]
    fn a_kubelet_with_a_document_of_its_own_gets_its_provider_id_there_alone() {
        let text = "machine: {type: worker}\n---\nkind: KubeletConfig\nconfig: {}\n";
        let handed = complete(text.as_bytes(), "node-1", PROVIDER_ID).unwrap();
        let text = handed.configuration.expose();
        assert!(
            text.ends_with("config:\n    providerID: kontinuum://1\n") && !text.contains("kubelet:"),
            "{text}"
        );
    }

    #[test]
    fn only_a_control_plane_s_configuration_holds_what_opens_its_cluster() {
        let bundle = SecretsBundle::placeholder();
        let of = |role| complete(generated(role, Contract::V1_13).as_bytes(), "a", PROVIDER_ID).unwrap();
        let control_plane = of(Role::ControlPlane);
        assert_eq!(control_plane.certificate.as_ref(), Some(&bundle.os.certificate));
        assert_eq!(control_plane.key, Some(bundle.os.key));
        let worker = of(Role::Worker);
        assert_eq!((worker.certificate, worker.key), (Some(bundle.os.certificate), None));
    }

    #[test]
    fn what_only_a_newer_talos_knows_stays() {
        let text = "machine:\n  novelty: {level: 3}\n---\napiVersion: v2\nkind: NoveltyConfig\n";
        let mut compressed = GzEncoder::new(Vec::new(), Compression::fast());
        compressed.write_all(text.as_bytes()).unwrap();
        let handed = complete(&compressed.finish().unwrap(), "a", PROVIDER_ID).unwrap();
        let text = handed.configuration.expose();
        assert!(text.contains("level: 3") && text.contains("kind: NoveltyConfig"), "{text}");
    }

    #[test]
    fn a_payload_that_unpacks_to_more_than_is_read_is_refused_and_not_cut() {
        let mut compressed = GzEncoder::new(Vec::new(), Compression::fast());
        compressed.write_all(b"machine: {type: worker}\n#").unwrap();
        std::io::copy(&mut std::io::repeat(b'a').take(MAXIMUM), &mut compressed).unwrap();
        let refused = complete(&compressed.finish().unwrap(), "a", PROVIDER_ID).unwrap_err();
        assert_eq!(refused, HandedError::TooLarge);
        assert!(refused.to_string().ends_with("expected at most 16 MiB, got more"), "{refused}");
    }

    #[test]
    fn a_payload_of_another_kind_is_refused_and_not_quoted() {
        let refused = |payload: &[u8]| complete(payload, "a", PROVIDER_ID).unwrap_err().to_string();
        assert!(refused(b"#cloud-config\nruncmd: [planted]\n").contains("`machine`"));
        assert!(refused(b"\xff\xfe").contains("expected a text"));
        let broken = refused(b"machine: {planted");
        assert!(broken.contains("no YAML at line") && !broken.contains("planted"), "{broken}");
    }
}
