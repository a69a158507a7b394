//! What the control plane is judged by: its controller's own word, its nodes, and its etcd.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use kontinuum::clients::kubernetes::{Client, Node, Object, Options, Reference};
use serde_json::{Value, json};

use crate::failure::Outcome;
use crate::site::{LONG, Site};
use crate::wanted::{CLUSTER_API, CONTROL_PLANE, INFRASTRUCTURE, NAME, NAMESPACE};

/// What its controller has to say of it.
const CONDITIONS: [&str; 5] =
    ["Initialized", "Available", "EtcdClusterHealthy", "ControlPlaneComponentsHealthy", "MachinesUpToDate"];

impl Site {
    /// Waits until the control plane stands as it is wanted, with this many machines. Answers them.
    pub(crate) async fn stands(&self, replicas: usize) -> Outcome<Vec<Object>> {
        let what = format!("the control plane has {replicas} machines");
        let began = std::time::Instant::now();
        let machines = self.until(&what, LONG, async || self.judge(replicas).await).await?;
        let ids: Vec<_> =
            machines.iter().filter_map(|machine| machine.text_at(&["spec", "providerID"])).collect();
        eprintln!("after {} s {what}: {}", began.elapsed().as_secs(), ids.join(", "));
        Ok(machines)
    }

    async fn judge(&self, replicas: usize) -> Outcome<Vec<Object>> {
        let reference = Reference::namespaced(CONTROL_PLANE, "KubeadmControlPlane", NAMESPACE, NAME);
        let control_plane = self.client.get(&reference).await?.ok_or("there is none")?;
        let status = |field: &str| control_plane.at(&["status", field]).cloned().unwrap_or_default();
        if control_plane.at(&["metadata", "generation"]) != Some(&status("observedGeneration")) {
            return Err("its controller has not seen it yet".into());
        }
        let conditions = status("conditions");
        for name in CONDITIONS {
            let condition = conditions.as_array().into_iter().flatten().find(|found| found["type"] == name);
            if condition.is_none_or(|found| found["status"] != "True") {
                return Err(format!("{name} is not true").into());
            }
        }
        for field in ["replicas", "readyReplicas", "upToDateReplicas"] {
            if status(field) != json!(replicas) {
                return Err(format!("{field} is {}", status(field)).into());
            }
        }
        let machines = self.all(CLUSTER_API, "Machine").await?;
        if machines.len() != replicas {
            return Err(format!("there are {} Machines", machines.len()).into());
        }
        // Its conditions may still be those of before a change.
        let template =
            control_plane.text_at(&["spec", "machineTemplate", "spec", "infrastructureRef", "name"]);
        for machine in self.all(INFRASTRUCTURE, "TerraformMachine").await? {
            if machine.annotations().get("cluster.x-k8s.io/cloned-from-name").copied() != template {
                return Err(format!("{} is not of the template {template:?}", machine.reference()).into());
            }
        }
        let nodes = self.workload().await?.nodes().await?;
        if nodes.len() != replicas {
            return Err(format!("there are {} nodes", nodes.len()).into());
        }
        for machine in &machines {
            // By nothing else does Cluster API find a machine's node.
            let provider_id = machine.text_at(&["spec", "providerID"]);
            let node = nodes.iter().find(|node| node.provider_id.as_deref() == provider_id);
            let node = node.ok_or_else(|| format!("no node has the provider id {provider_id:?}"))?;
            if machine.text_at(&["status", "nodeRef", "name"]) != Some(&node.name) {
                return Err(format!("{} does not know its node", machine.reference()).into());
            }
        }
        self.judge_etcd(&nodes).await?;
        Ok(machines)
    }

    /// Every node has to be a voting member, and nobody else.
    async fn judge_etcd(&self, nodes: &[Node]) -> Outcome {
        let node = nodes.first().ok_or("there is no node")?;
        let address = node.internal_addresses.first().ok_or("the node has no address")?;
        let host = host(node.provider_id.as_deref().unwrap_or_default());
        let read =
            |name: &str| std::fs::read(self.hosts.file(host, &format!("etc/kubernetes/pki/etcd/{name}")));
        let identity = [read("healthcheck-client.crt")?, read("healthcheck-client.key")?].concat();
        let client = reqwest::Client::builder()
            .no_proxy()
            .tls_certs_only([reqwest::Certificate::from_pem(&read("ca.crt")?)?])
            .identity(reqwest::Identity::from_pem(&identity)?)
            .build()?;
        let listed = client.post(format!("https://{address}:2379/v3/cluster/member/list")).body("{}").send();
        let listed: Value = serde_json::from_str(&listed.await?.error_for_status()?.text().await?)?;
        let members = listed["members"].as_array().into_iter().flatten();
        let voting = members.filter(|member| member["isLearner"] != true);
        let voting: BTreeSet<&str> = voting.filter_map(|member| member["name"].as_str()).collect();
        let names: BTreeSet<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
        if voting == names { Ok(()) } else { Err(format!("etcd's members are {voting:?}").into()) }
    }

    /// A client of the cluster that Cluster API made.
    async fn workload(&self) -> Outcome<Client> {
        let secret = Reference::namespaced("v1", "Secret", NAMESPACE, &format!("{NAME}-kubeconfig"));
        let secret = self.client.get(&secret).await?.ok_or("there is no kubeconfig")?;
        let kubeconfig = STANDARD.decode(secret.text_at(&["data", "value"]).unwrap_or_default())?;
        Ok(Client::from_kubeconfig(&String::from_utf8(kubeconfig)?, &Options::default()).await?)
    }
}

/// The host on which the machine of this provider id runs.
pub(crate) fn host(provider_id: &str) -> &str {
    provider_id.trim_start_matches("kontinuum://").split('/').next().unwrap_or_default()
}
