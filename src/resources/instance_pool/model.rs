//! The attributes of `kontinuum_instance_pool`, and their parsing.

use std::collections::BTreeMap;
use std::time::Duration;

use super::super::condition::{self, Condition};
use super::super::timeouts::{self, Defaults, Limits, Timeouts};
use super::claims::members;
use super::member::Member;
use crate::clients::inventory::Stored;
use crate::domain::claim::Machine;
use crate::domain::leftover::DataPolicy;
use crate::domain::names::{Label, Uid};
use crate::domain::record::PoolRecord;
use crate::domain::selector::{LabelError, Labels, Operator, Requirement, Selector};
use crate::plugin::{
    Attr, Diagnostic, Diagnostics, List, Map, Model, Path, Visitor, computed, optional, required,
};

/// A pool waits for machines that boot; releasing one resets it.
const DEFAULTS: Defaults = Defaults {
    create: Duration::from_secs(10 * 60),
    update: Duration::from_secs(20 * 60),
    delete: Duration::from_secs(20 * 60),
};

/// Machines are wiped when they are let go.
const RESET: &str = "reset";
/// Machines are let go as they are.
const RETAIN: &str = "retain";

/// A claim on machines.
#[derive(Clone, Debug, Default)]
pub struct Pool {
    pub(super) name: Attr<String>,
    pub(super) owner: Attr<String>,
    pub(super) annotations: Attr<Map<String>>,
    pub(super) instances: Attr<Map<Reference>>,
    pub(super) selector: Attr<SelectorModel>,
    pub(super) replicas: Attr<i64>,
    pub(super) require_discovered: Attr<bool>,
    pub(super) require_capacity: Attr<bool>,
    pub(super) deletion_policy: Attr<String>,
    pub(super) wipe_user_volumes: Attr<bool>,
    pub(super) accept_leftover_data: Attr<bool>,
    pub(super) timeouts: Attr<Timeouts>,
    pub(super) uid: Attr<String>,
    pub(super) members: Attr<List<Member>>,
    pub(super) ready_replicas: Attr<u64>,
    pub(super) conditions: Attr<List<Condition>>,
}

impl Model for Pool {
    fn attributes(&mut self, v: &mut impl Visitor) {
        v.attribute(
            required(
                "name",
                "The pool's name, a DNS label. It can be renamed in place: claims hang on the `uid`.",
            ),
            &mut self.name,
        );
        v.attribute(
            optional(
                "owner",
                "Who declares the pool, as one text of your own, for whoever may lose a state: a create that finds a pool of \
                 this name and the same owner goes on with it and its machines. A pool of another owner, or without one, is \
                 never taken over so. Machines that it does not use are free again when nobody looks at it for a day after it was \
                 made.",
            ),
            &mut self.owner,
        );
        v.attribute(
            optional(
                "annotations",
                "Notes of your own, such as what the machines are for. `kontinuum_instances` shows them with each machine that \
                 the pool claims.",
            ),
            &mut self.annotations,
        );
        v.attribute(
            optional(
                "instances",
                "The candidates, whole: `kontinuum_instance.node`. Without it, every machine of the inventory is one; a plan \
                 that takes away a machine whose address is a cluster's endpoint then warns, where it is an error otherwise.",
            ),
            &mut self.instances,
        );
        v.attribute(
            optional("selector", "Which labels a candidate must have; Kubernetes' semantics."),
            &mut self.selector,
        );
        v.attribute(required("replicas", "How many machines to claim."), &mut self.replicas);
        v.attribute(
            optional(
                "require_discovered",
                "Whether a machine must have answered in maintenance mode before it is claimed. Default: `true`.",
            )
            .default_value(true),
            &mut self.require_discovered,
        );
        v.attribute(
            optional(
                "require_capacity",
                "Whether too few machines are an error instead of the condition `InsufficientCapacity` and a warning. \
                 Default: `false`.",
            )
            .default_value(false),
            &mut self.require_capacity,
        );
        v.attribute(
            optional(
                "deletion_policy",
                "What becomes of machines that the pool lets go. `reset`: they leave their cluster, are wiped and come back \
                 to Talos maintenance mode. `retain`: nothing is done to them; they run on as they are, also in their cluster, \
                 and nobody claims them before they are seen in maintenance mode.",
            )
            .default_value(RESET),
            &mut self.deletion_policy,
        );
        v.attribute(
            optional(
                "wipe_user_volumes",
                "Whether a reset wipes the volumes that Talos keeps for its users too, and every other disk with something \
                 on it, but for those attached by iSCSI or Fibre Channel. Otherwise they are left, and named in a warning. Default: `false`.",
            )
            .default_value(false),
            &mut self.wipe_user_volumes,
        );
        v.attribute(
            optional(
                "accept_leftover_data",
                "Whether machines are claimed that have data of an earlier use on their disks: user volumes, or anything on \
                 a disk other than the install disk. Default: `false`.",
            )
            .default_value(false),
            &mut self.accept_leftover_data,
        );
        v.attribute(
            optional(
                "timeouts",
                "How long operations may take. Defaults: `create` 10m, `update` and `delete` 20m.",
            ),
            &mut self.timeouts,
        );
        v.attribute(computed("uid", "The identity of this pool, to which claims refer."), &mut self.uid);
        v.attribute(computed("members", "The claimed machines, sorted by name."), &mut self.members);
        v.attribute(
            computed("ready_replicas", "How many machines are claimed and Discovered."),
            &mut self.ready_replicas,
        );
        v.attribute(computed("conditions", condition::DESCRIPTION), &mut self.conditions);
    }
}

/// A machine, as a pool needs to know it. A whole `kontinuum_instance` fits.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Reference {
    /// Its name.
    pub name: Attr<String>,
    /// Its identity.
    pub uid: Attr<String>,
    /// What its resource says of its configuration.
    pub configuration_digest: Attr<String>,
}

impl Model for Reference {
    fn attributes(&mut self, v: &mut impl Visitor) {
        v.attribute(required("name", "The machine's name."), &mut self.name);
        v.attribute(required("uid", "The machine's `uid`: a replaced machine has another."), &mut self.uid);
        v.attribute(
            optional(
                "configuration_digest",
                "The machine's `configuration_digest`: an edit of its resource reaches the cluster by it.",
            ),
            &mut self.configuration_digest,
        );
    }
}

/// A label selector.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct SelectorModel {
    match_labels: Attr<Map<String>>,
    match_expressions: Attr<List<Expression>>,
}

impl Model for SelectorModel {
    fn attributes(&mut self, v: &mut impl Visitor) {
        v.attribute(
            optional("match_labels", "Labels that must have exactly these values."),
            &mut self.match_labels,
        );
        v.attribute(
            optional("match_expressions", "Further requirements; all must hold."),
            &mut self.match_expressions,
        );
    }
}

/// A requirement on one label.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Expression {
    key: Attr<String>,
    operator: Attr<String>,
    values: Attr<List<String>>,
}

impl Model for Expression {
    fn attributes(&mut self, v: &mut impl Visitor) {
        v.attribute(required("key", "The label's key."), &mut self.key);
        v.attribute(required("operator", "`In`, `NotIn`, `Exists` or `DoesNotExist`."), &mut self.operator);
        v.attribute(optional("values", "The values for `In` and `NotIn`."), &mut self.values);
    }
}

/// What the user says of a pool, parsed.
#[derive(Clone, Debug)]
pub(super) struct Parsed {
    pub(super) name: Label,
    pub(super) record: PoolRecord,
    pub(super) require_capacity: bool,
    pub(super) limits: Limits,
}

impl Pool {
    /// The only place where the attributes are judged. Unknown values count as not given and are no error.
    pub(super) fn parse(&self) -> Result<Parsed, Diagnostics> {
        let mut wrong = Diagnostics::new();
        let name = match self.name.known() {
            Some(text) => {
                Label::parse(text).map_err(|error| refuse(&mut wrong, Path::new("name"), &error)).ok()
            }
            // A name that is unknown while planning is judged once it is known.
            None => Label::parse("unknown").ok(),
        };
        if self.instances.is_null() && self.selector.is_null() {
            wrong.push(
                Diagnostic::error(
                    "neither instances nor selector is given",
                    "Give the candidates (`instances = kontinuum_instance.node`), a label `selector`, or both.",
                )
                .at(Path::new("instances")),
            );
        }
        let replicas = match self.replicas.known().copied() {
            None => 0,
            Some(count) => u32::try_from(count).unwrap_or_else(|_| {
                wrong.push(
                    Diagnostic::error(
                        "replicas is not valid",
                        format!("Expected a whole number of machines, 0 or more, got {count}."),
                    )
                    .at(Path::new("replicas")),
                );
                0
            }),
        };
        if self.owner.known().is_some_and(|owner| owner.trim().is_empty()) {
            wrong.push(
                Diagnostic::error(
                    "owner is empty",
                    "Expected a text that tells this pool's owner from others; leave it out where nobody loses states.",
                )
                .at(Path::new("owner")),
            );
        }
        let annotations = self.annotations.known().into_iter().flatten();
        let instances = self.parse_instances(&mut wrong);
        let selector = self.selector.known().and_then(|selector| selector.parse(&mut wrong));
        let data = self.parse_data(&mut wrong);
        let limits = timeouts::parse(&self.timeouts, DEFAULTS).map_err(|errors| wrong.extend(errors)).ok();
        match (name, limits) {
            (Some(name), Some(limits)) if !wrong.has_errors() => Ok(Parsed {
                name,
                record: PoolRecord {
                    owner: self.owner.known().cloned(),
                    annotations: annotations
                        .filter_map(|(key, text)| Some((key.clone(), text.known()?.clone())))
                        .collect(),
                    instances,
                    selector,
                    require_discovered: self.require_discovered.known().copied().unwrap_or(true),
                    data,
                    ..PoolRecord::new(replicas)
                },
                require_capacity: self.require_capacity.known().copied().unwrap_or(false),
                limits,
            }),
            _ => Err(wrong),
        }
    }

    pub(super) fn parse_data(&self, wrong: &mut Diagnostics) -> DataPolicy {
        let policy = self.deletion_policy.known().map_or(RESET, String::as_str);
        let wipe_user_volumes = self.wipe_user_volumes.known().copied().unwrap_or(false);
        if ![RESET, RETAIN].contains(&policy) {
            wrong.push(
                Diagnostic::error(
                    "deletion_policy is not valid",
                    format!("Expected \"{RESET}\" or \"{RETAIN}\", got {policy:?}."),
                )
                .at(Path::new("deletion_policy")),
            );
        }
        if policy == RETAIN && wipe_user_volumes {
            wrong.push(
                Diagnostic::error(
                    "machines that are retained are not wiped",
                    format!(
                        "wipe_user_volumes needs a reset: leave it out, or set deletion_policy to \"{RESET}\"."
                    ),
                )
                .at(Path::new("wipe_user_volumes")),
            );
        }
        DataPolicy {
            retain: policy == RETAIN,
            wipe_user_volumes,
            accept_leftover_data: self.accept_leftover_data.known().copied().unwrap_or(false),
        }
    }

    fn parse_instances(&self, wrong: &mut Diagnostics) -> Option<BTreeMap<Label, Uid>> {
        let entries = self.instances.known()?;
        let mut listed = BTreeMap::new();
        for (key, reference) in entries {
            let Some(reference) = reference.known() else { continue };
            let Some(name) = reference.name.known() else { continue };
            match Label::parse(name) {
                Ok(name) => {
                    let uid = reference.uid.known().cloned().unwrap_or_default();
                    drop(listed.insert(name, Uid::new(uid)));
                }
                Err(error) => refuse(wrong, Path::new("instances").key(key).attribute("name"), &error),
            }
        }
        Some(listed)
    }

    /// What a machine's resource says of its configuration, where it is listed in `instances`.
    pub(super) fn digest_of(&self, name: &str) -> Attr<String> {
        let entries = match &self.instances {
            Attr::Known(entries) => entries,
            Attr::Null => return Attr::Null,
            Attr::Unknown => return Attr::Unknown,
        };
        let mut unclear = false;
        for entry in entries.values() {
            match entry.known().map(|reference| (&reference.name, &reference.configuration_digest)) {
                Some((Attr::Known(listed), digest)) if listed == name => return digest.clone(),
                Some((Attr::Known(_) | Attr::Null, _)) => {}
                Some((Attr::Unknown, _)) | None => unclear = true,
            }
        }
        if unclear { Attr::Unknown } else { Attr::Null }
    }

    /// Shows what the inventory says.
    pub(super) fn shown(mut self, uid: &str, record: &PoolRecord, members: &[Machine]) -> Self {
        self.uid = uid.into();
        self.ready_replicas =
            (members.iter().filter(|m| crate::domain::claim::is_discovered(&m.record)).count() as u64).into();
        self.members = members
            .iter()
            .map(|machine| Member::of(machine, self.digest_of(machine.name.as_str())))
            .collect();
        self.conditions = condition::listed(&record.conditions);
        self
    }

    /// The same after an update, which ends as it was planned: what moved meanwhile comes with the next refresh.
    pub(super) fn shown_as_planned(self, uid: &str, record: &PoolRecord, members: &[Machine]) -> Self {
        let planned = self.members.clone();
        let planned = planned.known_items().unwrap_or_default();
        let mut shown = self.shown(uid, record, members);
        for member in shown.members.known_mut().into_iter().flatten().filter_map(Attr::known_mut) {
            if let Some(planned) = planned.iter().find(|planned| planned.uid == member.uid) {
                *member = std::mem::take(member).kept_to(planned);
            }
        }
        shown
    }

    /// What is imported: what the record says.
    pub(super) fn imported(name: &str, stored: &Stored<PoolRecord>, machines: &[Machine]) -> Self {
        let record = &stored.body;
        let digest = |uid: &Uid| {
            let machine = machines.iter().find(|machine| machine.uid == *uid);
            machine.map(|machine| machine.record.configuration_digest()).into()
        };
        let pool = Self {
            name: name.into(),
            owner: record.owner.clone().into(),
            annotations: if record.annotations.is_empty() {
                Attr::Null
            } else {
                record.annotations.clone().into_iter().collect()
            },
            instances: record.instances.as_ref().map_or(Attr::Null, |listed| {
                listed
                    .iter()
                    .map(|(name, uid)| {
                        let reference = Reference {
                            name: name.as_str().into(),
                            uid: uid.as_str().into(),
                            configuration_digest: digest(uid),
                        };
                        (name.to_string(), reference)
                    })
                    .collect()
            }),
            selector: record.selector.as_ref().map(SelectorModel::from).into(),
            replicas: i64::from(record.replicas).into(),
            require_discovered: record.require_discovered.into(),
            require_capacity: false.into(),
            deletion_policy: if record.data.retain { RETAIN } else { RESET }.into(),
            wipe_user_volumes: record.data.wipe_user_volumes.into(),
            accept_leftover_data: record.data.accept_leftover_data.into(),
            ..Self::default()
        };
        pool.shown(stored.uid.as_str(), record, &members(&stored.uid, machines))
    }
}

impl SelectorModel {
    fn parse(&self, wrong: &mut Diagnostics) -> Option<Selector> {
        let path = Path::new("selector");
        let mut labels = Labels::new();
        let mut unknown = self.match_labels.is_unknown() || self.match_expressions.is_unknown();
        for (key, value) in self.match_labels.known().into_iter().flatten() {
            let Some(value) = value.known() else {
                unknown = true;
                continue;
            };
            match Requirement::new(key.clone(), Operator::In, vec![value.clone()]) {
                Ok(_) => drop(labels.insert(key.clone(), value.clone())),
                Err(error) => refuse(wrong, path.clone().attribute("match_labels").key(key), &error),
            }
        }
        let mut expressions = Vec::new();
        for (index, expression) in self.match_expressions.known().into_iter().flatten().enumerate() {
            let at = path.clone().attribute("match_expressions").index(index);
            match expression.known().and_then(Expression::parse) {
                None => unknown = true,
                Some(Ok(requirement)) => expressions.push(requirement),
                Some(Err(error)) => refuse(wrong, at.attribute(blamed(&error)), &error),
            }
        }
        if unknown || wrong.has_errors() {
            return None;
        }
        Selector::new(labels, expressions).map_err(|error| refuse(wrong, path, &error)).ok()
    }
}

impl Expression {
    /// `None` while something is unknown.
    fn parse(&self) -> Option<Result<Requirement, LabelError>> {
        let (key, operator) = (self.key.known()?, self.operator.known()?);
        let values = self.values.known_items()?.into_iter().cloned().collect();
        Some(Operator::parse(operator).and_then(|operator| Requirement::new(key.clone(), operator, values)))
    }
}

fn blamed(error: &LabelError) -> &'static str {
    match error {
        LabelError::Operator(_) => "operator",
        LabelError::Value(_) | LabelError::ValuesMissing(_) | LabelError::ValuesGiven(_) => "values",
        LabelError::Key(_) | LabelError::Reserved(_) | LabelError::Empty => "key",
    }
}

impl From<&Selector> for SelectorModel {
    fn from(selector: &Selector) -> Self {
        let expressions = selector.requirements().iter().map(|requirement| Expression {
            key: requirement.key().into(),
            operator: requirement.operator().to_string().into(),
            values: if requirement.values().is_empty() {
                Attr::Null
            } else {
                requirement.values().iter().cloned().collect()
            },
        });
        Self { match_labels: Attr::Null, match_expressions: expressions.collect() }
    }
}

fn refuse(wrong: &mut Diagnostics, path: Path, error: &dyn std::error::Error) {
    wrong.push(Diagnostic::error(format!("{path} is not valid"), format!("{error}.")).at(path));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plugin::refused_nulls;

    fn pool(selector: SelectorModel) -> Pool {
        Pool { name: "p".into(), selector: selector.into(), ..Pool::default() }
    }

    fn labels(value: Attr<String>) -> SelectorModel {
        let labels = [("role".to_owned(), value)].into_iter().collect();
        SelectorModel { match_labels: Attr::Known(labels), ..SelectorModel::default() }
    }

    fn expressions(items: Vec<Attr<Expression>>) -> SelectorModel {
        SelectorModel { match_expressions: Attr::Known(items), ..SelectorModel::default() }
    }

    #[test]
    fn a_null_in_a_selector_is_refused_and_never_selects_every_machine() {
        let said = |selector| refused_nulls(pool(selector));
        assert!(said(labels(Attr::Null)).contains("selector.match_labels[\"role\"] is null"));
        assert!(said(expressions(vec![Attr::Null])).contains("selector.match_expressions[0] is null"));
        let values = Attr::Known(vec!["a".into(), Attr::Null]);
        let expression = Expression { key: "role".into(), operator: "In".into(), values };
        let found = said(expressions(vec![expression.into()]));
        assert!(found.contains("selector.match_expressions[0].values[1] is null"), "{found}");
        // What is only known later is judged then.
        assert!(!said(labels(Attr::Unknown)).contains("selector"));
        assert!(pool(labels(Attr::Unknown)).parse().is_ok_and(|parsed| parsed.record.selector.is_none()));
    }

    #[test]
    fn a_null_machine_is_refused() {
        let instances = Attr::Known([("a".to_owned(), Attr::Null)].into_iter().collect());
        let pool = Pool { name: "p".into(), instances, ..Pool::default() };
        assert!(refused_nulls(pool).contains("instances[\"a\"] is null"));
    }
}
