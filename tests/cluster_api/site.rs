//! Everything that one test needs: a management cluster with Cluster API, CAPTF's part, hosts, and the inventory of them.

use std::os::unix::fs::symlink;
use std::sync::Arc;
use std::time::Duration;

use kontinuum::clients::inventory::{Environment, Inventory, Location};
use kontinuum::clients::kubernetes::{Client, Filter, Object, Reference, Write};
use kontinuum::domain::record::{InstanceRecord, PoolRecord, Work};
use serde_json::Value;
use tempfile::TempDir;
use tokio::task::JoinHandle;

use crate::captf::Captf;
use crate::failure::{Outcome, told};
use crate::hosts::Hosts;
use crate::jobs::Jobs;
use crate::kubernetes_rig::Rig;
use crate::managers::Managers;
use crate::park::{self, Place};
use crate::wanted::{self, CLUSTER_API, CONTROL_PLANE, INFRASTRUCTURE, NAME, NAMESPACE};

/// Between looks at what is awaited.
const PAUSE: Duration = Duration::from_millis(500);

/// What needs no machine to come up.
pub(crate) const QUICK: Duration = Duration::from_secs(60);

/// What needs machines to come up or to go, one after the other, on a busy processor.
pub(crate) const LONG: Duration = Duration::from_secs(900);

/// The load balancer that control planes join and leave. It asks for health as Cluster API's guides do.
const BALANCER: &str = "global
  hard-stop-after 10s

defaults
  mode tcp
  timeout connect 2s
  timeout client 1h
  timeout server 1h

frontend api
  bind :6443
  default_backend park_lab

backend park_lab
  option httpchk GET /readyz
  default-server check-ssl verify none inter 500ms rise 1 fall 3
";

/// All that there is.
pub(crate) struct Site {
    pub(crate) client: Client,
    pub(crate) hosts: Hosts,
    pub(crate) captf: Arc<Captf>,
    jobs: Arc<Jobs>,
    inventory: Inventory,
    park: String,
    working: JoinHandle<()>,
    _managers: Managers,
    _rig: Arc<Rig>,
    _folder: TempDir,
}

impl Site {
    /// A park of hosts and a cluster to manage them, without any object of Cluster API yet.
    pub(crate) async fn new(places: &[Place]) -> Outcome<Self> {
        let mut folder = tempfile::Builder::new().prefix("kontinuum-").tempdir()?;
        if std::env::var_os("KONTINUUM_KEEP").is_some() {
            folder.disable_cleanup(true);
            eprintln!("kept: {}", folder.path().display());
        }
        let mut hosts = Hosts::new(folder.path())?;
        start_balancer(&mut hosts)?;
        for (name, number, _) in places {
            hosts.start(name, *number)?;
        }

        let rig = Rig::shared().await;
        let client = rig.client().await;
        client.ensure_namespace(NAMESPACE, &Default::default()).await?;
        for kind in wanted::kinds()? {
            client.apply(&kind, Write::Now).await?;
        }
        let managers = Managers::start(&rig, &client, folder.path()).await?;

        let file = folder.path().join("inventory/inventory.db");
        let jobs = Arc::new(Jobs::new(folder.path(), &file, &hosts.key())?);
        let park = park::module(places);
        jobs.own("park", &park, "apply").await?;
        let inventory = Inventory::new(Location::choose(file.to_str(), &Environment::default())?);

        let captf = Arc::new(Captf::new(client.clone(), Arc::clone(&jobs)));
        let working = tokio::spawn(Arc::clone(&captf).work());
        Ok(Self {
            client,
            hosts,
            captf,
            jobs,
            inventory,
            park,
            working,
            _managers: managers,
            _rig: rig,
            _folder: folder,
        })
    }

    /// The key by which the load balancer's host is known.
    pub(crate) async fn balancer_key(&self) -> Outcome<String> {
        let file = self.hosts.file("balancer", "etc/ssh/ssh_host_ed25519_key.pub");
        let key = self
            .until("the load balancer's host has a key", QUICK, async || Ok(std::fs::read_to_string(&file)?));
        Ok(key.await?.trim().to_owned())
    }

    /// Declares objects; the managers' webhooks may still be coming up.
    pub(crate) async fn declare(&self, objects: &[Object]) -> Outcome {
        for object in objects {
            self.until(&format!("{} is taken", object.reference()), QUICK, async || {
                Ok(self.client.overrule(object, Write::Now).await?)
            })
            .await?;
        }
        Ok(())
    }

    /// The objects of that kind in the cluster's namespace.
    pub(crate) async fn all(&self, api_version: &str, kind: &str) -> Outcome<Vec<Object>> {
        let filter = Filter { namespace: Some(NAMESPACE.to_owned()), ..Filter::default() };
        Ok(self.client.list(api_version, kind, &filter).await?)
    }

    /// Deletes an object and waits until it is gone.
    pub(crate) async fn delete(&self, api_version: &str, kind: &str, name: &str) -> Outcome {
        let reference = Reference::namespaced(api_version, kind, NAMESPACE, name);
        self.client.delete(&reference, None).await?;
        self.is_gone(&reference).await
    }

    /// Waits until somebody has deleted an object.
    pub(crate) async fn is_gone(&self, reference: &Reference) -> Outcome {
        self.until(&format!("{reference} is gone"), LONG, async || match self.client.get(reference).await? {
            Some(_) => Err("it is still there".into()),
            None => Ok(()),
        })
        .await
    }

    /// Deletes the cluster and looks whether anything of it stayed: an object, a claim, a payload, a backend.
    pub(crate) async fn end(self) -> Outcome {
        self.delete(CLUSTER_API, "Cluster", NAME).await?;
        for (api_version, kind) in [
            (CLUSTER_API, "Machine"),
            (CONTROL_PLANE, "KubeadmControlPlane"),
            (INFRASTRUCTURE, "TerraformMachine"),
            (INFRASTRUCTURE, "TerraformCluster"),
        ] {
            let left = self.all(api_version, kind).await?;
            if !left.is_empty() {
                return Err(format!("expected no {kind} after the cluster, but there are {left:?}").into());
            }
        }
        let pools = self.inventory.list::<PoolRecord>().await?;
        let machines = self.inventory.list::<InstanceRecord>().await?;
        let claimed: Vec<&str> = machines
            .iter()
            .filter(|machine| machine.body.claim.is_some())
            .map(|machine| machine.name.as_str())
            .collect();
        if !pools.is_empty() || !claimed.is_empty() {
            return Err(format!(
                "{} pools are left, and these machines are claimed: {claimed:?}",
                pools.len()
            )
            .into());
        }
        for machine in &machines {
            let has_keys = self.hosts.file(&machine.name, "etc/kubernetes/pki/ca.key").exists();
            match (self.hosts.is_running(&machine.name), &machine.body.work, has_keys) {
                (true, Work::Untouched, false) | (false, Work::Fenced { .. }, true) => {}
                found => {
                    return Err(
                        format!("{} is neither clean nor dead and fenced: {found:?}", machine.name).into()
                    );
                }
            }
        }
        let balancer = std::fs::read_to_string(self.hosts.file("balancer", "etc/haproxy/haproxy.cfg"))?;
        if balancer.lines().any(|line| line.trim_start().starts_with("server ")) {
            return Err(format!("the load balancer has backends left:\n{balancer}").into());
        }
        self.jobs.own("park", &self.park, "destroy").await?;
        let machines = self.inventory.list::<InstanceRecord>().await?;
        if !machines.is_empty() {
            return Err(format!("{} machines are left in the inventory", machines.len()).into());
        }
        match self.captf.failures().as_slice() {
            [] => Ok(()),
            failures => Err(format!("Jobs failed on the way:\n{}", failures.join("\n")).into()),
        }
    }

    /// Waits until `look` sees something. The last reason why it did not is told when it takes too long.
    pub(crate) async fn until<T>(
        &self,
        what: &str,
        limit: Duration,
        look: impl AsyncFn() -> Outcome<T>,
    ) -> Outcome<T> {
        let end = tokio::time::Instant::now() + limit;
        let mut ticks = tokio::time::interval(PAUSE);
        loop {
            ticks.tick().await;
            match look().await {
                Ok(seen) => return Ok(seen),
                Err(why) if tokio::time::Instant::now() >= end => {
                    let (why, state) = (told(&why), self.told().await);
                    return Err(format!("not within {limit:?}: {what}: {why}\n{state}").into());
                }
                Err(_) => {}
            }
        }
    }

    /// What the controllers say, for whoever looks for the cause.
    async fn told(&self) -> String {
        let mut lines = Vec::new();
        for (api_version, kind) in [(CONTROL_PLANE, "KubeadmControlPlane"), (CLUSTER_API, "Machine")] {
            for object in self.all(api_version, kind).await.unwrap_or_default() {
                let conditions = object.at(&["status", "conditions"]).and_then(Value::as_array);
                for condition in conditions.into_iter().flatten() {
                    let field = |name: &str| condition[name].as_str().unwrap_or_default();
                    let [kind, status, message] = ["type", "status", "message"].map(field);
                    lines.push(format!("{}: {kind}={status} {message}", object.reference()));
                }
            }
        }
        lines.extend(self.captf.failures());
        lines.join("\n")
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        self.working.abort();
    }
}

fn start_balancer(hosts: &mut Hosts) -> Outcome {
    let configuration = hosts.file("balancer", "etc/haproxy/haproxy.cfg");
    let wanted = hosts.file("balancer", "etc/systemd/system/multi-user.target.wants/haproxy.service");
    for file in [&configuration, &wanted] {
        std::fs::create_dir_all(file.parent().ok_or("expected a folder")?)?;
    }
    std::fs::write(configuration, BALANCER)?;
    symlink("/lib/systemd/system/haproxy.service", wanted)?;
    hosts.start("balancer", wanted::BALANCER)
}
