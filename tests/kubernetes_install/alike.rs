//! What Helm makes of a chart in one namespace, we make of it in another, however oddly the chart writes it.

use serde_json::{Value, json};

use crate::kubernetes_rig::Rig;
use crate::{folder_of, mini};

/// Each is how a ConfigMap goes on behind its kind, up to the last byte of its template.
const ODD: [&str; 9] = [
    "metadata: {name: unended}\ndata:\n  file: |\n    a",
    "metadata: {name: kept}\ndata:\n  file: |+\n    a\n\n",
    "metadata: {name: folded}\ndata:\n  file: >\n    a\n    b  ",
    "metadata: {name: hook, annotations: {helm.sh/hook: pre-install}}\ndata:\n  file: |\n    a",
    "metadata: {name: kept-hook, annotations: {helm.sh/hook: pre-install}}\ndata:\n  file: |+\n    a\n\n",
    "metadata:\n  name: empty\n  namespace:\n  labels:\n  annotations:\ndata:\n",
    "metadata:\n  name: nulls\n  labels: {a: , b: c}\n  annotations: {a: , b: c}\ndata: {a: , b: c}\n",
    "metadata:\n  name: loose\n  labels: {\na: b\n}\ndata:\n  text: \"a\nb\"# c\n",
    "metadata: {name: twice}\ndata: {a: b}\ndata: {1: c, yes: d, 1: e}\n",
];

const LIST: &str =
    "apiVersion: v1\nkind: ConfigMapList\nitems:\n- metadata: {name: listed}\n  data: {a: b}\n";

#[tokio::test]
async fn objects_are_those_that_helm_makes_and_have_no_drift() {
    let rig = Rig::shared().await;
    let client = rig.client().await;
    let texts =
        ODD.iter().map(|rest| format!("apiVersion: v1\nkind: ConfigMap\n{rest}")).chain([LIST.to_owned()]);
    let files: Vec<_> =
        texts.enumerate().map(|(number, text)| (format!("templates/{number}.yaml"), text)).collect();
    let files: Vec<_> = files.iter().map(|(path, text)| (path.as_str(), text.as_str())).collect();
    let (ours, theirs) = (rig.namespace().await, rig.namespace().await);
    let (wanted, folder) = (mini(&ours, &files, json!({})), folder_of(&files));
    client.install(&wanted).await.unwrap();
    rig.run(
        "helm",
        &["-n", &theirs, "install", "--create-namespace", "mini", folder.path().to_str().unwrap()],
    );

    let maps = |namespace: &str| {
        let without_authority = "--field-selector=metadata.name!=kube-root-ca.crt";
        let listed =
            rig.run("kubectl", &["-n", namespace, "get", "configmaps", without_authority, "-o", "json"]);
        let listed: Value = serde_json::from_str(&listed.replace(namespace, "its own")).unwrap();
        let said = |map: &Value| {
            let metadata = ["name", "labels", "annotations"].map(|field| &map["metadata"][field]);
            json!([metadata, map["data"]]).to_string()
        };
        listed["items"].as_array().unwrap().iter().map(said).collect::<Vec<_>>()
    };
    let made = maps(&ours);
    assert_eq!(made.len(), files.len());
    assert_eq!(made, maps(&theirs));
    for namespace in [&ours, &theirs] {
        let drift = client.drift(namespace, &wanted.namespace_labels, "mini", &wanted.ignore_drift).await;
        assert_eq!(drift.unwrap(), []);
    }
}
