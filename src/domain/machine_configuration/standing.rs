//! What the configuration of a machine that runs already tells of its cluster and of itself.
//!
//! Read leniently: the machine took it, also where it is of a newer Talos than this provider knows.

use std::collections::BTreeMap;

use yaml::{Typing, Value, parse_documents};

use crate::domain::machine::InstallDisk;

/// What a machine was told by whoever configured it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Standing {
    /// Whether it carries etcd and the API server.
    pub control_plane: bool,
    /// The cluster's name.
    pub cluster_name: String,
    /// Where clients reach the API server.
    pub endpoint: String,
    /// The version of its kubelet, as the image is tagged.
    pub kubernetes_version: Option<String>,
    /// The address that the control planes share.
    pub virtual_address: Option<String>,
    /// Where Talos was installed.
    pub install_disk: InstallDisk,
    /// What its node was given as `spec.providerID`.
    pub provider_id: Option<String>,
    /// The labels that it gives to its node.
    pub node_labels: BTreeMap<String, String>,
    /// The taints that its node registers with, as `value:Effect` by key.
    pub node_taints: BTreeMap<String, String>,
    /// Whether its kubelet asks the cluster's authority for the certificate that it serves with.
    pub serving_certificates: bool,
}

impl Standing {
    /// Reads a machine's configuration; `None` for a text that is none.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let documents = parse_documents(text, Typing::V4).ok()?;
        let documents: Vec<Value> =
            documents.into_iter().map(|document| document.root.into_value()).collect();
        let main = documents.iter().find(|document| document.field("machine").is_some())?;
        let of = |path: &[&str]| main.at(path).and_then(Value::as_str).map(str::to_owned);
        let arguments = main.at(&["machine", "kubelet", "extraArgs"]);
        let argument = |name: &str| arguments.and_then(|all| all.field(name)).and_then(scalar);
        Some(Self {
            control_plane: matches!(of(&["machine", "type"]).as_deref(), Some("controlplane" | "init")),
            cluster_name: of(&["cluster", "clusterName"]).unwrap_or_default(),
            endpoint: of(&["cluster", "controlPlane", "endpoint"]).unwrap_or_default(),
            kubernetes_version: of(&["machine", "kubelet", "image"]).as_deref().and_then(tag),
            virtual_address: virtual_address(main, &documents),
            install_disk: install_disk(main.at(&["machine", "install"])),
            provider_id: argument("provider-id"),
            node_labels: labels(main.at(&["machine", "nodeLabels"])),
            node_taints: taints(main.at(&["machine", "kubelet", "extraConfig", "registerWithTaints"])),
            serving_certificates: argument("rotate-server-certificates").is_some_and(|text| text == "true"),
        })
    }
}

fn scalar(value: &Value) -> Option<String> {
    if let Value::Bool(value) = value { Some(value.to_string()) } else { value.as_str().map(str::to_owned) }
}

/// The version that an image is tagged with, without its `v`.
pub(super) fn tag(image: &str) -> Option<String> {
    let image = image.split('@').next()?;
    let (_, tag) = image.rsplit_once(':')?;
    let version = tag.strip_prefix('v').unwrap_or(tag);
    version.starts_with(|first: char| first.is_ascii_digit()).then(|| version.to_owned())
}

/// From a document of its own, or from the older form of the interfaces.
fn virtual_address(main: &Value, documents: &[Value]) -> Option<String> {
    let is_shared =
        |document: &&Value| document.field("kind").and_then(Value::as_str) == Some("Layer2VIPConfig");
    let written = documents.iter().find(is_shared).and_then(|document| document.field("name")?.as_str());
    let interfaces = main.at(&["machine", "network", "interfaces"]).and_then(Value::as_sequence);
    let older = || interfaces?.iter().find_map(|interface| interface.at(&["vip", "ip"])?.as_str());
    written.or_else(older).map(str::to_owned)
}

fn install_disk(install: Option<&Value>) -> InstallDisk {
    let own = |key: &str| install?.field(key)?.as_str().filter(|text| !text.is_empty()).map(str::to_owned);
    let selector = |key: &str| install?.at(&["diskSelector", key])?.as_str().map(str::to_owned);
    InstallDisk {
        // Beside a selector it does not count, and `talosctl gen config` always writes one.
        path: own("disk")
            .filter(|_| install.and_then(|install| install.field("diskSelector")?.as_mapping()).is_none()),
        serial: selector("serial"),
        wwid: selector("wwid"),
        model: selector("model"),
        size: selector("size"),
        transport: selector("type"),
        bus_path: selector("busPath"),
        overwrite: false,
    }
}

fn labels(written: Option<&Value>) -> BTreeMap<String, String> {
    let pairs = written.and_then(Value::as_mapping).unwrap_or_default();
    pairs.iter().filter_map(|(key, value)| Some((key.as_str()?.to_owned(), scalar(value)?))).collect()
}

fn taints(written: Option<&Value>) -> BTreeMap<String, String> {
    let items = written.and_then(Value::as_sequence).unwrap_or_default();
    let taint = |item: &Value| {
        let value = item.field("value").and_then(scalar).unwrap_or_default();
        Some((
            item.field("key")?.as_str()?.to_owned(),
            format!("{value}:{}", item.field("effect")?.as_str()?),
        ))
    };
    items.iter().filter_map(taint).collect()
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use super::super::{
        Contract, DiskSelector, Inputs, InstallTarget, Role, SecretsBundle, VirtualAddress, generate,
    };
    use super::*;

    #[test]
    fn what_a_configuration_was_made_of_is_read_from_it_in_every_form() {
        for contract in [Contract::V1_10, Contract::V1_11, Contract::V1_12, Contract::V1_13] {
            let mut inputs = Inputs::new(Role::ControlPlane, "prod", "https://10.0.0.10:6443", "1.36.3");
            inputs.provider_id = Some("kontinuum://a".to_owned());
            let address = "10.0.0.10".parse().unwrap();
            inputs.virtual_address = Some(VirtualAddress { address, link: "eth0".to_owned(), dhcp: true });
            let serial = Some("S1".to_owned());
            let selector = DiskSelector { serial: serial.clone(), ..DiskSelector::default() };
            inputs.install_disk = Some(InstallTarget::Selector(selector));
            let text = generate(&inputs, &SecretsBundle::placeholder(), contract).unwrap().to_yaml();
            let read = Standing::read(text.expose()).unwrap();
            let expected = Standing {
                control_plane: true,
                cluster_name: "prod".to_owned(),
                endpoint: "https://10.0.0.10:6443".to_owned(),
                kubernetes_version: Some("1.36.3".to_owned()),
                virtual_address: Some("10.0.0.10".to_owned()),
                install_disk: InstallDisk { serial, ..InstallDisk::default() },
                provider_id: Some("kontinuum://a".to_owned()),
                node_labels: read.node_labels.clone(),
                ..Standing::default()
            };
            assert_eq!(read, expected, "{contract}");
        }
    }

    #[test]
    fn labels_and_taints_of_a_worker_are_read_as_its_pool_would_say_them() {
        let mut inputs = Inputs::new(Role::Worker, "prod", "https://10.0.0.10:6443", "1.36.3");
        let pair = |key: &str, value: &str| BTreeMap::from([(key.to_owned(), value.to_owned())]);
        inputs.node_labels = pair("tier", "true");
        inputs.node_taints = pair("dedicated", "gpu:NoSchedule");
        inputs.serving_certificates = true;
        let text = generate(&inputs, &SecretsBundle::placeholder(), Contract::V1_13).unwrap().to_yaml();
        let read = Standing::read(text.expose()).unwrap();
        assert!(!read.control_plane && read.serving_certificates);
        assert_eq!((read.node_labels, read.node_taints), (inputs.node_labels, inputs.node_taints));
    }

    #[test]
    fn a_path_beside_a_selector_is_not_the_disk_that_was_installed_on() {
        let selector = ("diskSelector", Value::mapping([("type", Value::string("nvme"))]));
        let read = install_disk(Some(&Value::mapping([("disk", Value::string("/dev/sda")), selector])));
        assert_eq!(read, InstallDisk { transport: Some("nvme".to_owned()), ..InstallDisk::default() });
    }

    #[test]
    fn an_image_s_digest_is_not_its_version() {
        let image = |image: &str| tag(image);
        assert_eq!(image("ghcr.io/siderolabs/kubelet:v1.36.3").as_deref(), Some("1.36.3"));
        assert_eq!(image("r.example:5000/kubelet:v1.36.3@sha256:0123").as_deref(), Some("1.36.3"));
        assert_eq!(image("r.example:5000/kubelet:latest"), None);
        assert_eq!(Standing::read("kind: HostnameConfig"), None);
    }
}
