#![expect(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

use super::*;
use crate::domain::machine_configuration::{
    Contract, Inputs, InstallTarget, Patch, generate, patch, secrets,
};

fn patched(role: Role, contract: Contract, text: &str) -> Verdict {
    let mut inputs = Inputs::new(role, "prod", "https://10.0.0.10:6443", "1.36.3");
    inputs.install_disk = Some(InstallTarget::Path("/dev/sda".to_owned()));
    let configuration = generate(&inputs, &secrets::tests::bundle(), contract).unwrap();
    assert_eq!(validate(&configuration, false), Verdict::default());
    let read = Patch::parse(text).unwrap();
    validate(&patch(&configuration, &[read]).unwrap().configuration, false)
}

#[track_caller]
fn refused(role: Role, contract: Contract, text: &str, path: &str, words: &str) {
    let verdict = patched(role, contract, text);
    let says = |problem: &Problem| problem.path == path && problem.to_string().contains(words);
    assert!(verdict.errors.iter().any(says), "{text}: {verdict:?}");
}

const NEW: Contract = Contract::V1_13;
const OLD: Contract = Contract::V1_11;

#[test]
fn a_hostname_given_twice_is_refused() {
    let text = "{apiVersion: v1alpha1, kind: HostnameConfig, hostname: x}";
    refused(Role::Worker, NEW, text, "HostnameConfig", "auto");
    refused(
        Role::Worker,
        NEW,
        "machine: {network: {hostname: x}}",
        "machine.network.hostname",
        "HostnameConfig too",
    );
}

#[test]
fn a_virtual_address_on_a_worker_is_refused_in_both_forms() {
    let text = "{apiVersion: v1alpha1, kind: Layer2VIPConfig, name: 10.0.0.9, link: eth0}";
    refused(Role::Worker, NEW, text, "Layer2VIPConfig \"10.0.0.9\"", "on workers");
    let text = "machine: {network: {interfaces: [{interface: eth0, vip: {ip: 10.0.0.9}}]}}";
    assert!(!patched(Role::Worker, OLD, text).is_acceptable());
    assert!(patched(Role::ControlPlane, OLD, text).is_acceptable());
}

#[test]
fn taints_that_a_worker_may_not_set_are_refused() {
    let text = "machine: {nodeTaints: {gpu: 'yes:NoSchedule'}}";
    refused(Role::Worker, NEW, text, "machine.nodeTaints", "node_taints");
    assert!(patched(Role::ControlPlane, NEW, text).is_acceptable());
}

#[test]
fn labels_that_a_worker_may_not_set_are_refused() {
    let text = "machine: {nodeLabels: {node-role.kubernetes.io/worker: '', tier: general}}";
    let place = "machine.nodeLabels[node-role.kubernetes.io/worker]";
    refused(Role::Worker, NEW, text, place, "node_labels");
    assert_eq!(patched(Role::Worker, NEW, text).errors.len(), 1);
    assert!(patched(Role::ControlPlane, NEW, text).is_acceptable());
}

#[test]
fn flags_that_talos_keeps_to_itself_are_refused_where_they_would_count() {
    let flag = |section: &str, flag: &str| format!("{{{section}: {{extraArgs: {{{flag}: x}}}}}}");
    for (role, section, denied) in [
        (Role::Worker, "machine.kubelet", "kubeconfig"),
        (Role::ControlPlane, "cluster.apiServer", "service-account-key-file"),
        (Role::ControlPlane, "cluster.controllerManager", "root-ca-file"),
        (Role::ControlPlane, "cluster.scheduler", "config"),
        (Role::ControlPlane, "cluster.etcd", "data-dir"),
    ] {
        let (whole, component) = section.split_once('.').unwrap();
        let text = format!("{whole}: {}", flag(component, denied));
        refused(role, NEW, &text, &format!("{section}.extraArgs.{denied}"), "what Talos sets itself");
        assert!(patched(role, NEW, &text.replace(denied, "v")).is_acceptable(), "{section}");
    }
    let of_all = "cluster: {apiServer: {extraArgs: {tls-cert-file: x}}}";
    assert!(patched(Role::Worker, NEW, of_all).is_acceptable(), "a worker runs no API server");
}

#[test]
fn what_the_kubelet_does_not_start_with_is_refused() {
    let text = "machine: {kubelet: {extraConfig: {maxPod: 250}}}";
    refused(Role::Worker, NEW, text, "machine.kubelet.extraConfig.maxPod", "did you mean `maxPods`?");
    for labels in ["'tier=a,node-role.kubernetes.io/worker='", "[tier=a, node-role.kubernetes.io/worker=]"] {
        let text = format!("machine: {{kubelet: {{extraArgs: {{node-labels: {labels}}}}}}}");
        refused(Role::ControlPlane, NEW, &text, "machine.kubelet.extraArgs.node-labels", "node_labels");
    }
    // It is a key of the kubelet's, which Talos sets itself: one fault, told once.
    let copied = "machine: {kubelet: {extraConfig: {kind: KubeletConfiguration}}}";
    assert_eq!(patched(Role::Worker, NEW, copied).errors.len(), 1);
    let fine = "machine: {kubelet: {extraConfig: {maxPods: 250}, extraArgs: {node-labels: tier=a}}}";
    assert!(patched(Role::Worker, NEW, fine).is_acceptable());
}

#[test]
fn values_that_the_kubelet_s_configuration_does_not_take_are_refused_with_what_it_takes() {
    let with = |given: &str| format!("machine: {{kubelet: {{extraConfig: {{{given}}}}}}}");
    for (given, path, words) in [
        ("maxPods: '250'", "maxPods", "a whole number, without quotes"),
        ("memoryThrottlingFactor: '0.9'", "memoryThrottlingFactor", "a number"),
        ("failSwapOn: 'false'", "failSwapOn", "true or false"),
        ("clusterDomain: [a]", "clusterDomain", "a text"),
        ("shutdownGracePeriod: 30", "shutdownGracePeriod", "a duration"),
        ("shutdownGracePeriod: '30'", "shutdownGracePeriod", "a duration"),
        ("systemReserved: {cpu: 1}", "systemReserved[cpu]", "a text"),
        ("evictionHard: [a]", "evictionHard", "a section"),
        ("featureGates: {A: 'true'}", "featureGates[A]", "true or false"),
        ("allowedUnsafeSysctls: a", "allowedUnsafeSysctls", "a list"),
        ("logging: {verbose: 4}", "logging.verbose", "did you mean `verbosity`?"),
        (
            "reservedMemory: [{numaNode: 0, limits: {memory: true}}]",
            "reservedMemory.limits[memory]",
            "an amount",
        ),
    ] {
        refused(Role::Worker, NEW, &with(given), &format!("machine.kubelet.extraConfig.{path}"), words);
    }
    for fine in [
        "maxPods: 1e2, memoryThrottlingFactor: 1, failSwapOn: ~, shutdownGracePeriod: 30s",
        "systemReserved: {cpu: '1', memory: ~}, staticPodURLHeader: {A: [b]}, tlsCurvePreferences: [29]",
        "logging: {flushFrequency: 5000000000, options: {json: {infoBufferSize: 0}}}",
        "reservedMemory: [{numaNode: 0, limits: {memory: 1Gi, hugepages-1Gi: 2}}]",
        "registerWithTaints: [{key: a, effect: NoSchedule}]",
    ] {
        assert_eq!(patched(Role::Worker, NEW, &with(fine)), Verdict::default(), "{fine}");
    }
}

#[test]
fn files_with_which_no_machine_boots_are_refused() {
    let file = |path: &str, operation: &str| {
        format!("{{path: {path}, op: {operation}, permissions: 0o600, content: a}}")
    };
    let with = |files: &[String]| format!("machine: {{files: [{}]}}", files.join(", "));
    let runtime = "/etc/cri/conf.d/20-customization.part";
    for (files, words) in [
        (vec![file("/etc/foo.conf", "create")], "refuses to create \"/etc/foo.conf\""),
        (vec![file("/variable/a", "create")], "refuses to create"),
        (vec![file("/etc/kubernetes/manifests/a/b.yaml", "create")], "refuses to create"),
        (vec![file("/var/a", "write")], "expects create, overwrite or append as `op` of \"/var/a\""),
        (vec![file(runtime, "create"), file(runtime, "create")], "20-customization.part\" twice"),
    ] {
        refused(Role::Worker, NEW, &with(&files), "machine.files", words);
    }
    let fine = [
        file("/var/a", "create"),
        file("var/b", "create"),
        file("/etc/kubernetes/manifests/a.yaml", "create"),
        file("/etc/hosts", "overwrite"),
        file("/etc/nfsmount.conf", "append"),
        file(runtime, "create"),
    ];
    assert_eq!(patched(Role::Worker, NEW, &with(&fine)), Verdict::default());
}

#[test]
fn manifests_that_would_never_arrive_are_refused() {
    let with =
        |contents: &str| format!("cluster: {{inlineManifests: [{{name: a, contents: {contents:?}}}]}}");
    let (kind, name) = ("expected an object of Kubernetes", "`metadata.name`");
    for (contents, words) in [
        ("kind: Namespace\nmetadata:\n\tname: x\n", "line 3 of its contents: no YAML"),
        // The space before the first line goes, that before the others stays.
        ("  kind: Namespace\n  metadata: {name: x}\n", "no YAML"),
        ("metadata: {name: x}\n", kind),
        ("a text", kind),
        ("---\n  kind: ConfigMap\n  metadata: {name: x}\ndata: {}\n", "line 4 of its contents: no YAML"),
        ("kind: Namespace\nmetadata: {name: 1}\n", name),
        (
            "# a\n---\n\nkind: List\nitems: [{kind: Namespace}]\n",
            "line 4 of its contents: expected a text as `metadata.name`",
        ),
        ("{kind: Namespace, metadata: {name: x}}", "expected JSON"),
        ("--- a\n", "behind `---`"),
    ] {
        refused(Role::ControlPlane, NEW, &with(contents), "cluster.inlineManifests", words);
        assert!(patched(Role::Worker, NEW, &with(contents)).is_acceptable(), "a worker brings none");
    }
    let namespace = "apiVersion: v1\nkind: Namespace\nmetadata:\n  name: x\n";
    for fine in [
        namespace,
        "",
        "# a comment\n---\n",
        "---\n{apiVersion: v1, kind: Namespace, metadata: {name: x}}",
        "---\n  apiVersion: v1\n  kind: Namespace\n  metadata: {\nname: x\n}\n",
        "{\n\t\"apiVersion\": \"v1\", \"kind\": \"Namespace\", \"metadata\": {\"name\": \"x\"}}",
        &format!("{namespace}--- # next\n{namespace}"),
        "apiVersion: v1\nkind: List\nitems:\n- {apiVersion: v1, kind: Namespace, metadata: {name: x}}\n",
    ] {
        assert_eq!(patched(Role::ControlPlane, NEW, &with(fine)), Verdict::default(), "{fine}");
    }
    let versionless = patched(Role::ControlPlane, NEW, &with("kind: Namespace\nmetadata: {name: x}\n"));
    assert!(versionless.is_acceptable() && versionless.warnings.len() == 1, "{versionless:?}");
}

#[test]
fn pods_that_keep_all_static_pods_away_are_refused() {
    let with = |pod: &str| format!("machine: {{pods: [{{kind: Pod, {pod}}}]}}");
    let spec = "spec: {containers: [{name: a, image: b}]}";
    for (pod, words) in [
        (format!("metadata: {{}}, {spec}"), "`metadata.name`"),
        (format!("metadata: {{name: 1}}, {spec}"), "`metadata.name`"),
        (format!("metadata: {{name: a, namespace: ~}}, {spec}"), "`metadata.namespace`"),
        ("metadata: {name: a}, spec: {}".to_owned(), "`spec.containers`"),
        ("metadata: {name: a}, spec: {containers: [{name: a}]}".to_owned(), "`image`"),
    ] {
        refused(Role::Worker, NEW, &with(&pod), "machine.pods", words);
    }
    let fine = with(&format!("metadata: {{name: a, namespace: b}}, {spec}"));
    assert_eq!(patched(Role::Worker, NEW, &fine), Verdict::default());
}

#[test]
fn serving_certificates_that_nobody_approves_are_warned_of() {
    for text in [
        "machine: {kubelet: {extraArgs: {rotate-server-certificates: true}}}",
        "machine: {kubelet: {extraArgs: {rotate-server-certificates: [false, true]}}}",
        "machine: {kubelet: {extraConfig: {serverTLSBootstrap: true}}}",
    ] {
        let verdict = patched(Role::Worker, NEW, text);
        assert!(verdict.is_acceptable() && verdict.warnings.len() == 1, "{text}: {verdict:?}");
    }
    let off = "machine: {kubelet: {extraArgs: {rotate-server-certificates: false}}}";
    assert_eq!(patched(Role::Worker, NEW, off), Verdict::default());
}

#[test]
fn kernel_arguments_that_would_not_count_are_refused_or_warned_of() {
    let arguments = "machine: {install: {extraKernelArgs: [console=ttyS0]}}";
    refused(Role::Worker, NEW, arguments, "machine.install.extraKernelArgs", "use a schematic");
    let verdict = patched(Role::Worker, OLD, arguments);
    assert!(verdict.is_acceptable() && verdict.warnings[0].to_string().contains("UEFI"), "{verdict:?}");
    let secure = "machine: {install: {extraKernelArgs: [a], image: 'factory.talos.dev/metal-installer-secureboot/x:v1.11.2'}}";
    refused(Role::Worker, OLD, secure, "machine.install.extraKernelArgs", "secure boot");
}

#[test]
fn a_machine_without_a_disk_is_refused_unless_it_is_installed() {
    let text = "machine: {install: {disk: {$patch: delete}}}";
    refused(Role::Worker, NEW, text, "machine.install", "either disk or diskSelector");
}

#[test]
fn a_selector_beside_a_disk_is_taken_as_by_talos_and_said_to_win() {
    let verdict = patched(Role::Worker, NEW, "machine: {install: {diskSelector: {type: nvme}}}");
    assert!(verdict.is_acceptable() && verdict.warnings.len() == 1, "{verdict:?}");
}
