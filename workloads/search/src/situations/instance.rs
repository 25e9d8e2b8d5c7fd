//! The situations for which a file stands in one store. Their needs and their topic follow from their steps.

use super::activities::{self, has_activity};
use super::scope::{Scope, TIMERS_MIN, Table, matches, plain, table};
use super::template::{Template, expand};
use crate::acts::Stage;
use crate::topics::Topic;
use cluster::faults::{Fault, FaultSet, PowerLoss, Shape, Target};
use cluster::testbed::Need;
use evidence::duration;
use harness::scenario::{Check, Mistake, Step, Vocabulary};
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;

/// A workload without keys gets this number of drawn requests in place of a read.
const DRAWN_READS: u64 = 4;

#[derive(Debug, PartialEq)]
pub(crate) struct Instance {
    /// Its name in results and in the ledger.
    pub(crate) name: String,
    pub(crate) path: String,
    /// The fault of the key `faults`.
    pub(crate) fault: Option<Fault>,
    pub(crate) faults_of_steps: FaultSet,
    pub(crate) is_first: bool,
    pub(crate) has_all_activities: bool,
    pub(crate) topic: Topic,
    /// The least time of its sleeps.
    pub(crate) waits: Duration,
    /// The number of times that it waits for the whole store before its end.
    pub(crate) recoveries: u32,
    /// Whether one of its faults lasts longer than the usual timers of stores.
    pub(crate) outlasts_timers: bool,
    steps: Vec<Table>,
}

/// The faults that a situation may have.
fn possible_faults(stage: &Stage<'_>) -> FaultSet {
    let space = stage.space;
    let promised =
        space.faults.iter().chain(space.virtual_faults.iter()).filter(|fault| *fault != Fault::FULL_DISK);
    promised.chain(space.may_fill_disk.then_some(Fault::FULL_DISK)).collect()
}

/// Whether a pattern with `*` takes it. The others wait for a moment under load, or need a round of their own.
fn has_edges(fault: Fault) -> bool {
    let needs_moment = matches!(
        fault,
        Fault::KillAt(_)
            | Fault::Syscall(_)
            | Fault::PowerLossAt(_)
            | Fault::Lag(_)
            | Fault::Connection(_)
            | Fault::Power(PowerLoss::TornWrite)
    );
    !needs_moment && !fault.compacts() && fault != Fault::FULL_DISK && fault != Fault::BACKUP
}

/// The nodes at which a fault is also aimed.
fn aims<'a>(fault: Fault, stage: &'a Stage<'_>) -> impl Iterator<Item = &'a str> {
    let is_on_one_node =
        matches!(fault, Fault::Kill(Target::One) | Fault::Pause(Target::One) | Fault::Partition(Shape::One));
    // Without a known leader, one of the members must be it.
    let has_members = !stage.has_leader() && (is_on_one_node || fault.parts_clocks());
    let members = if has_members { &stage.members[..] } else { &[] };
    let groups = if is_on_one_node { &stage.space.groups[..] } else { &[] };
    members.iter().chain(groups).map(String::as_str)
}

/// The nodes of the stage, on hosts that lack nothing.
pub(super) fn names_of(stage: &Stage<'_>) -> Vocabulary {
    Vocabulary {
        nodes: stage.members.iter().chain(&stage.space.groups).cloned().collect(),
        members: stage.members.len(),
        lack: Arc::new(|_| None),
        has_own_client: false,
    }
}

/// The same with the events that the store does not show. The hosts have all that the promised faults need.
fn vocabulary(stage: &Stage<'_>) -> Vocabulary {
    let space = stage.space;
    let mut lacks = vec![
        (Need::Messages, space.shows_messages, "the nodes are servers"),
        (Need::Leader, space.tells_leader || space.shows_messages, "the store does not tell its leader"),
        (Need::Syscalls, space.shows_calls, "the search does not see the calls of the nodes"),
    ];
    lacks.retain(|(need, is_met, _)| {
        !is_met && !space.faults.iter().any(|fault| fault.needs().contains(need))
    });
    let lack =
        move |need| lacks.iter().find(|(lacking, ..)| *lacking == need).map(|(.., why)| (*why).to_owned());
    Vocabulary { lack: Arc::new(lack), ..names_of(stage) }
}

fn least_sleep(step: &Table) -> Duration {
    let time = step.get("sleep").map(plain).unwrap_or_default();
    duration::parse(time.split("..").next().unwrap_or_default().trim()).unwrap_or_default()
}

/// Gives a request on a key a new name for it, and turns it into the nearest request of the workload.
fn adapt(step: &mut Table, stage: &Stage<'_>, prefix: &str) {
    let Some(key) = step.remove("key") else { return };
    let kind = step.get("request").map(plain).unwrap_or_default();
    let is_register = stage.workload == "lin-kv";
    match kind.as_str() {
        "write" if !stage.has_keys() => return,
        "cas" | "read" if !is_register => {
            step.insert("request".into(), "any".into());
            if kind == "read" {
                step.entry("count").or_insert(DRAWN_READS.into());
                step.insert("burst".into(), true.into());
            }
            return;
        }
        "cas" if stage.lacks_cas() => _ = step.insert("request".into(), "write".into()),
        _ => {}
    }
    step.insert("key".into(), format!("{prefix}-{}", plain(&key)).into());
}

impl Template {
    /// Its situations, or for each of them the reason why the store does not get it.
    pub(crate) fn instances(&self, stage: &Stage<'_>) -> Vec<Result<Instance, Mistake>> {
        let scope = Scope::of(stage);
        let vocabulary = vocabulary(stage);
        let mut all = Vec::new();
        let mut add = |scope: &Scope<'_>, fault| {
            for (at, row) in self.rows.iter().enumerate() {
                let mut values: Table =
                    row.iter().map(|(name, value)| (name.clone(), scope.fill(value))).collect();
                let of_row = values.remove("if").unwrap_or(true.into());
                let scope = scope.with(values);
                all.push(match scope.holds(&Value::Array(vec![of_row, self.only_if.clone()])) {
                    Ok(true) => self.instance(stage, &vocabulary, &scope, fault, at),
                    Ok(false) => Err(Mistake("its `if` does not hold for this store".to_owned())),
                    Err(mistake) => Err(mistake),
                });
            }
        };
        let has_each = self.steps.iter().any(|(_, step)| has_activity(step, activities::EACH));
        let mut add = |scope: &Scope<'_>, fault| {
            if !has_each {
                return add(scope, fault);
            }
            for name in &stage.space.activities {
                add(&scope.with(table([(activities::FIELD, name.as_str().into())])), fault);
            }
        };
        if self.faults.is_empty() {
            add(&scope, None);
        }
        for fault in possible_faults(stage).iter().filter(|fault| fault.nodes_min() <= stage.members.len()) {
            let name = fault.to_string();
            if self
                .faults
                .iter()
                .any(|pattern| *pattern == name || matches(pattern, &name) && has_edges(fault))
            {
                for node in [None].into_iter().chain(aims(fault, stage).map(Some)) {
                    add(&scope.with_target(stage, fault, node), Some(fault));
                }
            }
        }
        all
    }

    fn instance(
        &self,
        stage: &Stage<'_>,
        vocabulary: &Vocabulary,
        scope: &Scope<'_>,
        fault: Option<Fault>,
        row: usize,
    ) -> Result<Instance, Mistake> {
        let steps = expand(self.steps.iter().map(|(_, step)| step), scope)?;
        let has_all_activities = steps.iter().any(|step| has_activity(step, activities::ALL));
        let steps = activities::spell_out(steps, stage.space);
        if !self.runs_alone() {
            activities::check(&steps, stage.space)?;
        }
        let mut uses_activities = false;
        let mut check = Check::new(vocabulary);
        let mut has_fault_in_force = false;
        let mut outlasts_timers = false;
        let mut recoveries = 0;
        for table in &steps {
            let step = Step::parse(table.clone().into())?;
            check.step(&step)?;
            uses_activities |= step.uses_activities();
            match step {
                Step::Break(_) | Step::End(..) => has_fault_in_force = matches!(step, Step::Break(_)),
                Step::Recovery(_) => recoveries += 1,
                _ => outlasts_timers |= has_fault_in_force && least_sleep(table) >= TIMERS_MIN,
            }
        }
        let faults = check.faults;
        let possible = possible_faults(stage);
        if let Some(beyond) = faults.iter().find(|fault| !possible.contains(*fault)) {
            return Err(Mistake(format!("it has the fault {beyond}, which this search does not inject")));
        }
        if faults.is_empty() {
            return Err(Mistake("it has no fault".to_owned()));
        }
        let waits = steps.iter().map(least_sleep).sum();
        // A backup needs its load, whatever else the steps do.
        let operation = faults.iter().filter_map(Topic::of_operation).max();
        let topics = [
            (self.runs_alone(), Topic::Alone),
            (faults.iter().any(|fault| stage.space.virtual_faults.contains(fault)), Topic::Clocks),
            (faults.contains(Fault::FULL_DISK), Topic::FullDisk),
            (operation.is_some(), operation.unwrap_or(Topic::Core)),
            (uses_activities, Topic::Activities),
            (scope.holds(&self.loaded_if)?, Topic::Loaded),
            (steps.iter().any(|step| least_sleep(step) >= TIMERS_MIN), Topic::Quiet),
        ];
        let topic = topics.into_iter().find(|(holds, _)| *holds).map_or(Topic::Core, |(_, topic)| topic);
        Ok(Instance {
            name: self.name_in(scope, fault.is_some(), row),
            path: self.path.clone(),
            fault,
            faults_of_steps: faults,
            is_first: scope.holds(&self.first_if)?,
            has_all_activities,
            topic,
            waits,
            recoveries,
            outlasts_timers,
            steps,
        })
    }

    /// A name without placeholders gets the target and the number of the row, since the ledger tells situations apart by it.
    fn name_in(&self, scope: &Scope<'_>, has_target: bool, row: usize) -> String {
        let mut name = self.name.clone();
        if !name.contains('{') {
            name.extend(has_target.then_some(", {target}"));
            let has_each = self.steps.iter().any(|(_, step)| has_activity(step, activities::EACH));
            name.extend(has_each.then_some(", {activity}"));
            name.extend((self.rows.len() > 1).then(|| format!(", row {}", row + 1)));
        }
        scope.fill_text(&name)
    }
}

impl Instance {
    /// The names of its keys begin with `prefix`. The faults may still be in force at the end.
    pub(crate) fn steps(&self, stage: &Stage<'_>, prefix: &str) -> Vec<Step> {
        let parse = |step: &Table| {
            let mut step = step.clone();
            if self.topic != Topic::Alone {
                adapt(&mut step, stage, prefix);
            }
            Step::parse(step.into())
        };
        // A burst has a lower bound on its count than the read that it replaces.
        let parse_as_written = |step: &Table| Step::parse(step.clone().into()).expect("it was checked");
        self.steps.iter().map(|step| parse(step).unwrap_or_else(|_| parse_as_written(step))).collect()
    }
}
