//! What must hold after every request of anybody.

use std::collections::{BTreeMap, BTreeSet};

use super::super::claims::machines;
use super::applies::is_own;
use crate::clients::inventory::{Body, Inventory, InventoryError};
use crate::domain::claim::{Candidacy, Machine, judge};
use crate::domain::names::Uid;
use crate::domain::record::{InstanceRecord, LeaseRecord, PoolRecord, Tombstone};

/// What there was after the last request.
pub(super) struct Promises {
    machines: Vec<Machine>,
    /// Which state each pool belongs to.
    pools: BTreeMap<Uid, usize>,
}

pub(super) fn told(error: InventoryError) -> String {
    error.to_string()
}

async fn emptied<B: Body>(inventory: &Inventory) -> Result<(), String> {
    for stored in inventory.list::<B>().await.map_err(told)? {
        inventory.delete(&stored, None).await.map_err(told)?;
    }
    Ok(())
}

impl Promises {
    /// Of an inventory that is emptied for it.
    pub(super) async fn of_an_empty(inventory: &Inventory) -> Result<Self, String> {
        emptied::<InstanceRecord>(inventory).await?;
        emptied::<PoolRecord>(inventory).await?;
        emptied::<LeaseRecord>(inventory).await?;
        emptied::<Tombstone>(inventory).await?;
        Ok(Self { machines: Vec::new(), pools: BTreeMap::new() })
    }

    /// Fails unless the last request, by a process of this state, kept them.
    pub(super) async fn kept(
        &mut self,
        inventory: &Inventory,
        state: usize,
        who: &str,
    ) -> Result<(), String> {
        let now = machines(inventory).await.map_err(told)?;
        if now == self.machines {
            return Ok(());
        }
        self.note_pools(inventory).await?;
        for before in &self.machines {
            let after = now.iter().find(|machine| machine.uid == before.uid);
            let claim = |machine: &Machine| machine.record.owner().cloned();
            let Some(owner) = claim(before) else { continue };
            // One that was claimed unseen has its claim settled anew once somebody saw it; it is nobody else's meanwhile.
            if after.is_some_and(|after| after.record.claim.as_ref().is_some_and(|claim| claim.pool == owner))
            {
                continue;
            }
            let is_foreign = self.pools.get(&owner).is_some_and(|own| *own != state);
            match after.map(claim) {
                None => return Err(format!("{who} buried {} while {owner} claims it", before.name)),
                Some(Some(after)) if after != owner && self.lives(inventory, &owner).await? => {
                    return Err(format!(
                        "{who} overwrote the claim of {owner} on {} by {after}",
                        before.name
                    ));
                }
                // What a pool that is gone left behind is for whoever needs it.
                Some(None)
                    if is_foreign
                        && !is_own(state, before.name.as_str())
                        && self.lives(inventory, &owner).await? =>
                {
                    return Err(format!("{who} took {} from {owner}", before.name));
                }
                Some(_) => {}
            }
        }
        let mut owned = BTreeMap::new();
        for machine in now.iter().filter(|machine| machine.record.owner().is_some()) {
            let Some(identity) = machine.record.identity() else { continue };
            if let Some(other) = owned.insert(identity, &machine.name) {
                return Err(format!(
                    "after {who}, one machine is claimed as {other} and as {}",
                    machine.name
                ));
            }
        }
        self.machines = now;
        Ok(())
    }

    async fn note_pools(&mut self, inventory: &Inventory) -> Result<(), String> {
        for pool in inventory.list::<PoolRecord>().await.map_err(told)? {
            let state = pool.name.rsplit('-').next().and_then(|state| state.parse().ok()).unwrap_or_default();
            self.pools.insert(pool.uid, state);
        }
        Ok(())
    }

    async fn lives(&self, inventory: &Inventory, pool: &Uid) -> Result<bool, String> {
        Ok(inventory.find_by_uid::<PoolRecord>(pool).await.map_err(told)?.is_some())
    }

    /// Fails unless, after everybody came to an end, nothing is lost: no claim of a pool that is gone, nothing that was
    /// buried, and no short pool beside a free machine.
    pub(super) async fn fulfilled(&self, inventory: &Inventory, wanted: usize) -> Result<(), String> {
        let pools = inventory.list::<PoolRecord>().await.map_err(told)?;
        let stones = inventory.list::<Tombstone>().await.map_err(told)?;
        let buried: BTreeSet<&Uid> = stones.iter().map(|stone| &stone.uid).collect();
        let lives =
            self.machines.iter().map(|machine| &machine.uid).chain(pools.iter().map(|pool| &pool.uid));
        if let Some(risen) = lives.into_iter().find(|uid| buried.contains(uid)) {
            return Err(format!("{risen} was buried and lives"));
        }
        for machine in &self.machines {
            let owner = machine.record.claim.as_ref().map(|claim| &claim.pool);
            if let Some(owner) = owner.filter(|owner| !pools.iter().any(|pool| pool.uid == **owner)) {
                return Err(format!("{} is claimed by {owner}, which is gone", machine.name));
            }
        }
        for pool in &pools {
            let judged = judge(&pool.uid, &pool.body, &self.machines);
            let count =
                |wanted: Candidacy| judged.iter().filter(|(_, candidacy)| *candidacy == wanted).count();
            let have = count(Candidacy::Member);
            if have > wanted {
                return Err(format!("{} has {have} machines, and wants {wanted}", pool.name));
            }
            if have < wanted && count(Candidacy::Free) > 0 {
                return Err(format!("{} has {have} machines beside a free one", pool.name));
            }
        }
        Ok(())
    }
}
