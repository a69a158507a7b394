//! What a changed pool will look like: known where it shrinks or stays, unknown where it may grow.

use std::collections::BTreeMap;

use super::super::records::Private;
use super::departures::is_dropped;
use super::member::Member;
use super::model::Pool;
use crate::domain::claim::surplus;
use crate::domain::names::{Label, Uid};
use crate::plugin::{Attr, List};

impl Pool {
    /// The machines that a state shows as the pool's.
    pub(super) fn member_uids(&self) -> Vec<Uid> {
        let members = self.members.known_items().unwrap_or_default();
        members.into_iter().filter_map(|member| member.uid.known().map(Uid::new)).collect()
    }
}

/// The members that an update keeps before all others: those that its plan names, else those that an apply had brought into the state
/// and that are still listed. The inventory may have more, where nothing was refreshed.
pub(super) fn counted_on(prior: &Pool, planned: &Pool, seen: &Private) -> Vec<Label> {
    if let Some(staying) = planned.members.known_items() {
        return names(staying);
    }
    let current = prior.members.known_items().unwrap_or_default();
    let mut shown = names(current.into_iter().filter(|member| !is_dropped(member, prior, planned)));
    shown.retain(|name| !seen.unshown.contains(name));
    shown
}

pub(super) fn names<'a>(members: impl IntoIterator<Item = &'a Member>) -> Vec<Label> {
    members.into_iter().filter_map(|member| Label::parse(member.name.known()?).ok()).collect()
}

/// What a plan says of the members.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Planned {
    /// They stay as they are.
    Unchanged,
    /// These stay; the others are released, and so is what an apply was about to claim when it died.
    Shrunk(Vec<Member>),
    /// It may grow, or a member may be another machine.
    Open,
}

/// Judges a change, with what Read saw.
pub(super) fn members(prior: &Pool, planned: &Pool, seen: &Private) -> Planned {
    let Some(current) = prior.members.known_items() else { return Planned::Open };
    let current: Vec<Member> = current.into_iter().cloned().collect();
    let Some(replicas) = planned.replicas.known().and_then(|count| u32::try_from(*count).ok()) else {
        return Planned::Open;
    };
    let is_update = is_update(prior, planned);
    if replaced(&current, planned, is_update) {
        return Planned::Open;
    }
    let count = u32::try_from(current.len()).unwrap_or(u32::MAX);
    if replicas > count {
        return if is_update || seen.unsettled || !seen.free.is_empty() {
            Planned::Open
        } else {
            Planned::Unchanged
        };
    }
    if replicas == count && !seen.unsettled {
        return Planned::Unchanged;
    }
    let going = surplus(&names(&current), &seen.unshown, replicas);
    let stays = |member: &Member| {
        member.name.known().is_some_and(|name| !going.iter().any(|label| label.as_str() == name))
    };
    Planned::Shrunk(current.into_iter().filter(stays).collect())
}

/// Whether the apply will work on the pool, since something that its user says of it changes: whatever that is, it claims
/// machines that are there by then.
fn is_update(prior: &Pool, planned: &Pool) -> bool {
    prior.name != planned.name
        || prior.owner != planned.owner
        || prior.annotations != planned.annotations
        || prior.instances != planned.instances
        || prior.selector != planned.selector
        || prior.replicas != planned.replicas
        || prior.require_discovered != planned.require_discovered
        || prior.require_capacity != planned.require_capacity
        || prior.deletion_policy != planned.deletion_policy
        || prior.wipe_user_volumes != planned.wipe_user_volumes
        || prior.accept_leftover_data != planned.accept_leftover_data
        || prior.timeouts != planned.timeouts
}

/// Whether a member is, or may become, another machine: its entry in `instances` has another uid, or none yet.
fn replaced(current: &[Member], planned: &Pool, is_update: bool) -> bool {
    let entries = match &planned.instances {
        Attr::Null => return false,
        Attr::Unknown => return true,
        Attr::Known(entries) => entries,
    };
    let mut listed: BTreeMap<&str, Option<&String>> = BTreeMap::new();
    for entry in entries.values() {
        let Some(reference) = entry.known() else { return true };
        let Some(name) = reference.name.known() else { return true };
        listed.insert(name, reference.uid.known());
    }
    current.iter().any(|member| {
        let name = member.name.known().map(String::as_str).unwrap_or_default();
        match listed.get(name) {
            // No candidate (any more): a claim is sticky as long as its machine exists, which an apply will see.
            None => is_update,
            Some(uid) => *uid != member.uid.known(),
        }
    })
}

/// Writes the judgement into the planned object.
pub(super) fn apply(judged: Planned, planned: &mut Pool) {
    let with_digests = |members: Vec<Member>, planned: &Pool| -> Attr<List<Member>> {
        let digest =
            |member: &Member| member.name.known().map(|name| planned.digest_of(name)).unwrap_or_default();
        members
            .into_iter()
            .map(|member| {
                let digest = digest(&member);
                member.planned(digest)
            })
            .collect()
    };
    match judged {
        Planned::Unchanged => {
            if let Some(members) = planned.members.known_items() {
                let members = members.into_iter().cloned().collect();
                planned.members = with_digests(members, planned);
            }
        }
        Planned::Shrunk(members) => {
            planned.members = with_digests(members, planned);
            planned.ready_replicas = Attr::Unknown;
            planned.conditions = Attr::Unknown;
        }
        Planned::Open => {
            planned.members = Attr::Unknown;
            planned.ready_replicas = Attr::Unknown;
            planned.conditions = Attr::Unknown;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::super::timeouts::Timeouts;
    use super::super::model::Reference;
    use super::*;

    fn member(name: &str) -> Member {
        Member {
            name: name.into(),
            uid: format!("uid-{name}").as_str().into(),
            configuration_digest: format!("digest-{name}").as_str().into(),
            ..Member::default()
        }
    }

    fn pool(replicas: i64, members: &[&str]) -> Pool {
        let instances = members.iter().map(|name| {
            (
                (*name).to_owned(),
                Reference {
                    name: (*name).into(),
                    uid: format!("uid-{name}").as_str().into(),
                    configuration_digest: format!("digest-{name}").as_str().into(),
                },
            )
        });
        Pool {
            name: "p".into(),
            replicas: replicas.into(),
            instances: instances.collect(),
            members: members.iter().map(|name| member(name)).collect(),
            ..Pool::default()
        }
    }

    #[test]
    fn a_shrinking_pool_says_who_stays() {
        let (prior, planned) = (pool(3, &["a", "b", "c"]), pool(1, &["a", "b", "c"]));
        assert_eq!(members(&prior, &planned, &Private::default()), Planned::Shrunk(vec![member("a")]));
    }

    #[test]
    fn a_claim_that_was_never_settled_is_an_update_in_which_all_members_stay() {
        let (full, seen) = (pool(1, &["a"]), Private { unsettled: true, ..Private::default() });
        assert_eq!(members(&full, &full, &seen), Planned::Shrunk(vec![member("a")]));
    }

    #[test]
    fn a_member_that_is_no_longer_listed_goes_before_a_higher_name() {
        let planned = Pool { members: Attr::Unknown, ..pool(1, &["b"]) };
        assert_eq!(counted_on(&pool(2, &["a", "b"]), &planned, &Private::default()), names([&member("b")]));
    }

    #[test]
    fn a_growing_pool_is_open() {
        assert_eq!(members(&pool(1, &["a"]), &pool(3, &["a"]), &Private::default()), Planned::Open);
    }

    #[test]
    fn a_short_pool_plans_an_update_only_when_there_is_a_free_machine() {
        let short = pool(3, &["a"]);
        assert_eq!(members(&short, &short, &Private::default()), Planned::Unchanged);
        assert_eq!(
            members(&short, &short, &Private { free: vec!["b".to_owned()], ..Private::default() }),
            Planned::Open
        );
    }

    #[test]
    fn any_update_of_a_short_pool_may_claim_a_machine() {
        let short = pool(3, &["a"]);
        let longer = Timeouts { update: "1h".into(), ..Timeouts::default() };
        for edited in [
            Pool { timeouts: longer.into(), ..short.clone() },
            Pool { name: "q".into(), ..short.clone() },
            Pool { require_capacity: true.into(), ..short.clone() },
            Pool { deletion_policy: "retain".into(), ..short.clone() },
        ] {
            assert_eq!(members(&short, &edited, &Private::default()), Planned::Open, "{edited:?}");
        }
    }

    #[test]
    fn a_machine_that_is_no_longer_listed_is_an_update_once() {
        let before = pool(2, &["a", "b"]);
        let dropped = Pool { instances: pool(2, &["a", "c"]).instances, ..before.clone() };
        assert_eq!(
            members(&before, &dropped, &Private::default()),
            Planned::Open,
            "its resource may go, too"
        );
        assert_eq!(members(&dropped, &dropped, &Private::default()), Planned::Unchanged, "it is still there");
    }

    #[test]
    fn a_replaced_machine_opens_the_members() {
        let prior = pool(1, &["a"]);
        let mut planned = pool(1, &["a"]);
        if let Some(entries) = planned.instances.known_mut() {
            for entry in entries.values_mut() {
                *entry = Reference { name: "a".into(), uid: Attr::Unknown, ..Reference::default() }.into();
            }
        }
        assert_eq!(members(&prior, &planned, &Private::default()), Planned::Open);
    }
}
