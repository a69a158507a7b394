//! Leases: one worker at a time on one thing, across processes and machines.

#[cfg(test)]
pub(crate) mod elsewhere;

use std::fmt;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use tokio_util::sync::CancellationToken;

use super::{Inventory, InventoryError, Race, Stored};
use crate::domain::digest;
use crate::domain::names::Uid;
use crate::domain::record::LeaseRecord;

/// How long a lease outlives its holder's last sign of life: a machine that hangs longer is taken for dead.
const LIFETIME: SignedDuration = SignedDuration::from_secs(45);

/// How often a holder shows that it lives; three may fail before the lease is lost.
const RENEWAL: Duration = Duration::from_secs(10);

/// How long a process may go on that is ending already, since its client was killed: a sign of life until then says little.
const ENDING: SignedDuration = SignedDuration::from_secs(10);

/// How long after its end a lease is taken for abandoned. Until then a holder that hung may go on, if nobody else wanted it.
const ABANDONED: SignedDuration = SignedDuration::from_hours(24);

/// Who holds a lease: a process on a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Holder {
    host: String,
    process: u32,
    /// Clock ticks since boot at which the process started, since process ids come again.
    started: String,
    /// Where process ids mean the same as here. Hosts may be called alike, as runners and containers often are.
    realm: String,
}

impl Holder {
    /// This process.
    #[must_use]
    pub fn this_process() -> Self {
        let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
        let process = std::process::id();
        let started = start_of(process).unwrap_or_default();
        Self { host: host.trim().to_owned(), process, started, realm: realm() }
    }

    fn parse(text: &str) -> Option<Self> {
        let (host, rest) = text.split_once(" process ")?;
        let (process, rest) = rest.split_once(" started ")?;
        let (started, realm) = rest.split_once(" in ")?;
        let (host, process) = (host.to_owned(), process.parse().ok()?);
        Some(Self { host, process, started: started.to_owned(), realm: realm.to_owned() })
    }

    /// Whether the holder is known to be dead: only a process of this host can be known so.
    fn is_dead(&self, here: &Self) -> bool {
        self.is_seen(here) && start_of(self.process).as_ref() != Some(&self.started)
    }

    /// Whether the holder's client is known to live, so that it is not about to end: it is still the child of such a program as
    /// this process is. One whose client was killed has another parent.
    fn has_its_client(&self, here: &Self) -> bool {
        let client = parent_of(self.process);
        self.is_seen(here) && client.is_some() && client == parent_of(here.process)
    }

    /// Whether the process can be looked at from here.
    fn is_seen(&self, here: &Self) -> bool {
        self.host == here.host && self.realm == here.realm
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} process {} started {} in {}", self.host, self.process, self.started, self.realm)
    }
}

/// The boot of the kernel and the namespace of process ids, as one digest.
fn realm() -> String {
    let boot = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    let namespace = std::fs::read_link("/proc/self/ns/pid").unwrap_or_default();
    digest::short(&[boot.trim(), &namespace.display().to_string()])
}

/// When a living process started; `None` for one that has ended.
fn start_of(process: u32) -> Option<String> {
    started(&std::fs::read_to_string(format!("/proc/{process}/stat")).ok()?)
}

/// The program whose child a process is, by the name that the kernel has for it.
fn parent_of(process: u32) -> Option<String> {
    let stat = std::fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    let parent = stat.rsplit_once(')')?.1.split_whitespace().nth(1)?;
    std::fs::read_to_string(format!("/proc/{parent}/comm")).ok()
}

/// The 22nd field of `/proc/PID/stat`, counted behind the command's closing parenthesis, of a process that lives. A
/// zombie (Z) or a dead one (X) has ended: in a container, nobody may ever collect it.
fn started(stat: &str) -> Option<String> {
    let (_, fields) = stat.rsplit_once(')')?;
    let mut fields = fields.split_whitespace();
    let state = fields.next()?;
    if matches!(state, "Z" | "X" | "x") { None } else { fields.nth(18).map(str::to_owned) }
}

/// A held lease. It is renewed until it is released or dropped; a dropped one is free for others once it expires,
/// and at once when its process has ended.
#[derive(Debug)]
pub struct Lease {
    inventory: Inventory,
    uid: Uid,
    renewing: CancellationToken,
    lost: CancellationToken,
}

impl Lease {
    /// Takes the lease on `what`, a free one or a dead holder's.
    ///
    /// # Errors
    ///
    /// [`InventoryError::Held`] when somebody works on it; [`InventoryError`] when the inventory fails.
    pub async fn take(inventory: &Inventory, what: &str) -> Result<Self, InventoryError> {
        let here = Holder::this_process();
        let stored = acquire(inventory, what, &here, &|| inventory.now()).await?;
        Ok(Self::renewed(inventory.clone(), stored, here))
    }

    /// Takes the lease on `what`, waiting for its holder for at most `limit`.
    ///
    /// # Errors
    ///
    /// As [`Self::take`], once `limit` is over.
    pub async fn wait(inventory: &Inventory, what: &str, limit: Duration) -> Result<Self, InventoryError> {
        Self::wait_for(inventory, what, limit, Awaited::Everybody).await
    }

    /// Takes the lease on `what`, waiting for at most `limit` where this very process holds it. Another holder is waited for
    /// only until it is clear whether it lives: at once on this host, as long as its client does; on another host, or in another
    /// pod, a dead one can't be told from a living one before it fails to renew its lease.
    ///
    /// # Errors
    ///
    /// As [`Self::take`]: for another holder as soon as it gives a sign of life, for this process once `limit` is over.
    pub async fn wait_for_own(
        inventory: &Inventory,
        what: &str,
        limit: Duration,
    ) -> Result<Self, InventoryError> {
        Self::wait_for(inventory, what, limit, Awaited::OwnAndDead).await
    }

    async fn wait_for(
        inventory: &Inventory,
        what: &str,
        limit: Duration,
        awaited: Awaited,
    ) -> Result<Self, InventoryError> {
        let here = Holder::this_process();
        let stored = acquire_within(inventory, what, &here, &|| inventory.now(), limit, awaited).await?;
        Ok(Self::renewed(inventory.clone(), stored, here))
    }

    /// Cancelled when the lease was lost to somebody else: stop before the next act.
    #[must_use]
    pub fn lost(&self) -> &CancellationToken {
        &self.lost
    }

    /// Gives the lease back.
    ///
    /// # Errors
    ///
    /// [`InventoryError`] when the inventory fails; the lease then ends by itself.
    pub async fn release(self) -> Result<(), InventoryError> {
        self.renewing.cancel();
        give_back(&self.inventory, &self.uid, &Holder::this_process()).await
    }

    /// Deletes leases whose holders are dead or long silent: nobody takes over one on what was deleted under it.
    ///
    /// # Errors
    ///
    /// [`InventoryError`] when the leases can't be listed.
    pub async fn sweep(inventory: &Inventory) -> Result<(), InventoryError> {
        let (all, here) = (inventory.list::<LeaseRecord>().await?, Holder::this_process());
        let long_ago = inventory.now().checked_sub(ABANDONED).unwrap_or(Timestamp::MIN);
        for lease in all.iter().filter(|lease| is_free(&lease.body, &here, long_ago)) {
            // By its revision: somebody may have taken it over meanwhile.
            if let Err(error) = inventory.delete(lease, None).await {
                tracing::debug!(%error, "Left an abandoned lease");
            }
        }
        Ok(())
    }

    fn renewed(inventory: Inventory, stored: Stored<LeaseRecord>, here: Holder) -> Self {
        let (renewing, lost) = (CancellationToken::new(), CancellationToken::new());
        let lease = Self {
            inventory: inventory.clone(),
            uid: stored.uid.clone(),
            renewing: renewing.clone(),
            lost: lost.clone(),
        };
        tokio::spawn(async move {
            let renewals = renew(&inventory, &stored, &here);
            let still_ours = tokio::select! { () = renewing.cancelled() => true, () = renewals => false };
            if !still_ours {
                lost.cancel();
            }
        });
        lease
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        self.renewing.cancel();
    }
}

fn after(now: Timestamp) -> Timestamp {
    now.checked_add(LIFETIME).unwrap_or(Timestamp::MAX)
}

fn is_free(held: &LeaseRecord, here: &Holder, now: Timestamp) -> bool {
    held.expires <= now || Holder::parse(&held.holder).is_some_and(|holder| holder.is_dead(here))
}

/// Writes a holder into the lease on `what`, unless another one lives.
async fn acquire(
    inventory: &Inventory,
    what: &str,
    here: &Holder,
    clock: &(dyn Fn() -> Timestamp + Sync),
) -> Result<Stored<LeaseRecord>, InventoryError> {
    let race = Race::begin();
    loop {
        let found = inventory.find::<LeaseRecord>(what).await?;
        // Only now: the clock may be one that the inventory's answers tell.
        let now = clock();
        let record = LeaseRecord { holder: here.to_string(), renewed: now, expires: after(now) };
        let taken = match found {
            None => {
                let uid = Uid::new(uuid::Uuid::new_v4().to_string());
                inventory.create(what, &uid, record).await
            }
            Some(held) if is_free(&held.body, here, now) => {
                inventory.update(Stored { body: record, ..held }).await
            }
            Some(held) => {
                return Err(InventoryError::Held {
                    what: what.to_owned(),
                    holder: held.body.holder,
                    renewed: held.body.renewed,
                });
            }
        };
        match taken {
            // Somebody took it in between: look again who.
            Err(error) if race.goes_on(&error) => {}
            done => return done,
        }
    }
}

/// Whom to wait for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Awaited {
    /// Whoever it is.
    Everybody,
    /// This process, and whoever gives no sign of life.
    OwnAndDead,
}

/// As [`acquire`], waiting for some holders for at most `limit`.
async fn acquire_within(
    inventory: &Inventory,
    what: &str,
    here: &Holder,
    clock: &(dyn Fn() -> Timestamp + Sync),
    limit: Duration,
    awaited: Awaited,
) -> Result<Stored<LeaseRecord>, InventoryError> {
    let deadline = tokio::time::Instant::now() + limit;
    let mut first = None;
    loop {
        let since = inventory.revision().await?;
        let held = match acquire(inventory, what, here, clock).await {
            Err(held @ InventoryError::Held { .. }) => held,
            done => return done,
        };
        // Read after an answer, too.
        let first = *first.get_or_insert_with(clock);
        if awaited == Awaited::OwnAndDead && is_another_alive(&held, here, first) {
            return Err(held);
        }
        // A holder that dies changes nothing in the inventory: look again when its lease may have ended.
        let next = deadline.min(tokio::time::Instant::now() + RENEWAL);
        match tokio::time::timeout_at(next, inventory.changed(&since)).await {
            Ok(changed) => drop(changed?),
            Err(_) if tokio::time::Instant::now() >= deadline => return Err(held),
            Err(_) => {}
        }
    }
}

/// Whether another process is known to live and not to be about to end: by its client, or since it has renewed its lease so long
/// after it was seen `first`.
fn is_another_alive(held: &InventoryError, here: &Holder, first: Timestamp) -> bool {
    let InventoryError::Held { holder, renewed, .. } = held else { return false };
    let has_its_client = || Holder::parse(holder).is_some_and(|holder| holder.has_its_client(here));
    *holder != here.to_string() && (renewed.duration_since(first) > ENDING || has_its_client())
}

/// Lengthens a lease. Until when it lasts then; none when it is somebody else's.
async fn lengthen(
    inventory: &Inventory,
    uid: &Uid,
    here: &Holder,
    now: Timestamp,
) -> Result<Option<Timestamp>, InventoryError> {
    let ours = here.to_string();
    let renewed = inventory
        .change::<LeaseRecord>(uid, |record| {
            if record.holder == ours {
                (record.renewed, record.expires) = (now, after(now));
            }
        })
        .await?;
    Ok(renewed.filter(|stored| stored.body.holder == ours).map(|stored| stored.body.expires))
}

/// Deletes a lease, if it is still the holder's.
async fn give_back(inventory: &Inventory, uid: &Uid, here: &Holder) -> Result<(), InventoryError> {
    let (ours, race) = (here.to_string(), Race::begin());
    while let Some(held) = inventory.find_by_uid::<LeaseRecord>(uid).await? {
        if held.body.holder != ours {
            break;
        }
        match inventory.delete(&held, None).await {
            Err(error) if race.goes_on(&error) => {}
            done => return done,
        }
    }
    Ok(())
}

/// Renews until the lease is somebody else's or has run out unrenewed, be it that the inventory does not answer.
async fn renew(inventory: &Inventory, stored: &Stored<LeaseRecord>, here: &Holder) {
    let mut ticks = tokio::time::interval(RENEWAL);
    ticks.tick().await;
    let mut until = stored.body.expires;
    loop {
        ticks.tick().await;
        let now = inventory.now();
        let left = Duration::try_from(until.duration_since(now)).unwrap_or_default();
        match tokio::time::timeout(left, lengthen(inventory, &stored.uid, here, now)).await {
            Ok(Ok(Some(longer))) => until = longer,
            Ok(Err(error)) if inventory.now() < until => {
                tracing::warn!(%error, "Failed to renew a lease; it is tried again");
            }
            Ok(Ok(None) | Err(_)) | Err(_) => return,
        }
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use super::elsewhere::Elsewhere;
    use super::*;
    use crate::clients::inventory::{Environment, Location};

    /// A clock that goes with the test's own time.
    fn clock() -> impl Fn() -> Timestamp + Sync {
        let (start, began) = (Timestamp::now(), tokio::time::Instant::now());
        move || start.checked_add(SignedDuration::try_from(began.elapsed()).unwrap()).unwrap()
    }

    #[tokio::test]
    async fn a_lease_is_swept_a_day_after_its_end_and_no_sooner() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("inventory.db");
        let inventory = Inventory::new(Location::choose(path.to_str(), &Environment::default()).unwrap());
        for (what, hours) in [("hung", 23), ("abandoned", 25)] {
            let then = || Timestamp::now() - SignedDuration::from_hours(hours);
            Elsewhere::on("another").acquire(&inventory, what, &then).await.unwrap();
        }
        Lease::sweep(&inventory).await.unwrap();
        let left = inventory.list::<LeaseRecord>().await.unwrap();
        assert_eq!(left.iter().map(|lease| lease.name.as_str()).collect::<Vec<_>>(), ["hung"]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_holder_elsewhere_that_died_is_waited_out_and_one_that_lives_is_named() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("inventory.db");
        let inventory = Inventory::new(Location::choose(path.to_str(), &Environment::default()).unwrap());
        let (here, clock, limit) = (Holder::this_process(), clock(), Duration::from_secs(600));
        let start = tokio::time::Instant::now();

        Elsewhere::on("dead").acquire(&inventory, "a", &clock).await.unwrap();
        let taken = acquire_within(&inventory, "a", &here, &clock, limit, Awaited::OwnAndDead).await.unwrap();
        assert_eq!(taken.body.holder, here.to_string());
        assert!(start.elapsed() < Duration::from_secs(60), "{:?}", start.elapsed());

        let living = Elsewhere::on("living");
        let lease = living.acquire(&inventory, "b", &clock).await.unwrap();
        let renewing = async {
            for _ in 0..30 {
                tokio::time::sleep(RENEWAL).await;
                living.lengthen(&inventory, &lease, clock()).await.unwrap();
            }
        };
        let taking = acquire_within(&inventory, "b", &here, &clock, limit, Awaited::OwnAndDead);
        let refused = tokio::select! {
            taken = taking => taken.unwrap_err(),
            () = renewing => panic!("nobody was named"),
        };
        assert!(refused.to_string().contains("is being worked on by living process 1"), "{refused}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_neighbour_whose_client_lives_is_named_at_once() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("inventory.db");
        let inventory = Inventory::new(Location::choose(path.to_str(), &Environment::default()).unwrap());
        let (clock, start) = (clock(), tokio::time::Instant::now());
        // Two providers of one client: this test.
        let mut children = [(), ()].map(|()| std::process::Command::new("sleep").arg("60").spawn().unwrap());
        let [first, second] = children.each_ref().map(|child| {
            let process = child.id();
            Holder { process, started: start_of(process).unwrap(), ..Holder::this_process() }
        });
        acquire(&inventory, "a", &first, &clock).await.unwrap();
        let limit = Duration::from_secs(600);
        let refused = acquire_within(&inventory, "a", &second, &clock, limit, Awaited::OwnAndDead).await;
        for child in &mut children {
            child.kill().unwrap();
            child.wait().unwrap();
        }
        let refused = refused.unwrap_err().to_string();
        assert!(refused.contains(&format!("process {}", first.process)), "{refused}");
        assert!(start.elapsed() < RENEWAL, "{:?}", start.elapsed());
        assert!(!first.has_its_client(&second), "it has ended");
    }

    #[test]
    fn a_process_that_nobody_collected_has_ended() {
        let stat = |state: &str| {
            format!("42 (a (b) c) {state} 1 42 42 0 -1 4194304 1 0 0 0 1 1 0 0 20 0 1 0 98765 1 1 1")
        };
        assert_eq!(started(&stat("S")).as_deref(), Some("98765"));
        assert_eq!(started(&stat("Z")), None);
        assert_eq!(started(&stat("X")), None);
    }

    #[test]
    fn only_a_process_of_this_host_is_known_to_be_dead() {
        let here = Holder::this_process();
        assert_eq!(Holder::parse(&here.to_string()), Some(here.clone()));
        let elsewhere = Holder { host: "elsewhere".into(), ..here.clone() };
        let namesake = Holder { realm: "elsewhere".into(), started: "1".into(), ..here.clone() };
        let predecessor = Holder { started: "1".into(), ..here.clone() };
        assert!(!here.is_dead(&here) && predecessor.is_dead(&here));
        assert!(!elsewhere.is_dead(&here) && !namesake.is_dead(&here));
    }
}
