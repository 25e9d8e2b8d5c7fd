//! Tells from the words of steps which faults are in force, and removes steps accordingly.

use super::names::fields;
use crate::scenario::nodes::{ALL, ANY, Nodes};
use crate::scenario::step::{Break, Damage, Ending, Step};
use cluster::faults::Fault;
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct InForce<'a>(pub(super) Vec<&'a Break>);

impl<'a> InForce<'a> {
    pub(super) fn after(steps: &'a [Step]) -> InForce<'a> {
        let mut faults = InForce::default();
        steps.iter().for_each(|step| _ = faults.apply(step));
        faults
    }

    /// Returns false for a step that should end a fault, and finds none.
    fn apply(&mut self, step: &'a Step) -> bool {
        let is_isolation = |fault: &Break| matches!(fault.damage, Damage::Isolate(_));
        match step {
            Step::End(ending, names) => {
                let has_ended = self.0.extract_if(.., |fault| is_ended(fault, *ending, names)).count() > 0;
                if has_ended && matches!(ending, Ending::Restore { .. }) {
                    self.0.clear();
                }
                has_ended
            }
            Step::Break(fault) => {
                self.0.retain(|earlier| !(is_isolation(fault) && is_isolation(earlier)));
                self.0.extend((fault.lasts.is_none() && !fault.damage.ends_with_step()).then_some(fault));
                true
            }
            _ => true,
        }
    }
}

pub(super) fn victims(fault: &Break) -> &[String] {
    match &fault.damage {
        Damage::Fault { on: Some(nodes), .. } | Damage::Isolate(nodes) => &nodes.0,
        Damage::Fault { on: None, .. } | Damage::Cut(..) | Damage::Intercept { .. } => &[],
    }
}

fn is_ended(fault: &Break, ending: Ending, names: &Nodes) -> bool {
    let own_ending = match fault.damage {
        Damage::Fault { fault: Fault::Pause(_), .. } => Ending::Resume,
        Damage::Fault { fault: Fault::Backup(_), .. } => {
            let has_label = fault.label.as_ref().is_some_and(|label| names.0.contains(label));
            return matches!(ending, Ending::Restore { .. }) || ending == Ending::Heal && has_label;
        }
        Damage::Fault { .. } => Ending::Start,
        Damage::Intercept { .. } => Ending::Release,
        Damage::Isolate(_) | Damage::Cut(..) => Ending::Heal,
    };
    let is_named =
        |name: &String| name == ALL || fault.label.as_ref() == Some(name) || victims(fault).contains(name);
    [own_ending, Ending::Heal].contains(&ending) && names.0.iter().any(is_named)
}

/// The most faults at a time, and the most between two recoveries.
fn strain(steps: &[Step], is_repeated: bool) -> [usize; 2] {
    let mut most = [0, 0];
    let mut unrecovered = 0;
    for _ in 0..=usize::from(is_repeated) {
        let mut faults = InForce::default();
        for step in steps {
            faults.apply(step);
            match step {
                Step::Recovery(_) if faults.0.is_empty() => unrecovered = 0,
                Step::Break(Break { lasts, .. }) => {
                    unrecovered += 1;
                    most[0] = most[0].max(faults.0.len() + usize::from(lasts.is_some()));
                    most[1] = most[1].max(unrecovered);
                }
                _ => {}
            }
        }
    }
    most
}

/// Removes the steps at some positions, and those that would have ended their faults. Returns `None` if no step is left, or if the rest
/// may exceed the store's promise.
pub fn without(steps: &[Step], is_removed: &dyn Fn(usize) -> bool, is_repeated: bool) -> Option<Vec<Step>> {
    let mut faults = InForce::default();
    let kept = steps.iter().enumerate().filter(|(at, step)| !is_removed(*at) && faults.apply(step));
    let rest: Vec<Step> = kept.map(|(_, step)| step.clone()).collect();
    let [before, after] = [steps, &rest].map(|steps| strain(steps, is_repeated));
    (!rest.is_empty() && after[0] <= before[0] && after[1] <= before[1]).then_some(rest)
}

/// Removes the steps that begin some faults, and those that would have ended them. Later steps may name the victim of such a fault. They
/// get the node that its step names, or else `stand_in`. Returns `None` if no step is left.
pub fn without_faults(
    steps: &[Step],
    is_removed: &dyn Fn(Fault) -> bool,
    has_messages: bool,
    stand_in: &str,
) -> Option<Vec<Step>> {
    let begins_removed =
        |step: &Step| matches!(step, Step::Break(fault) if is_removed(fault.damage.fault(has_messages)));
    let mut steps = steps.to_vec();
    let mut lost_roles: BTreeMap<String, String> = BTreeMap::new();
    for step in steps.iter_mut().filter(|step| !matches!(step, Step::End(..))) {
        for word in fields(step).into_iter().flat_map(|nodes| &mut nodes.0) {
            let role = word.trim_start_matches('!');
            if let Some(node) = lost_roles.get(role) {
                *word = word.replace(role, node);
            }
        }
        match &*step {
            Step::Break(fault @ Break { label: Some(label), .. }) if begins_removed(step) => {
                let node = match victims(fault) {
                    [only] if only != ANY && !only.starts_with('!') => only,
                    _ => stand_in,
                };
                lost_roles.insert(label.clone(), node.to_owned());
            }
            Step::Break(Break { label: Some(label), .. }) => _ = lost_roles.remove(label),
            Step::Await(event) => lost_roles.retain(|role, _| {
                event.binding.name.as_ref() != Some(role) && !event.binding.others.contains(role)
            }),
            _ => {}
        }
    }
    without(&steps, &|at| begins_removed(&steps[at]), false)
}
