//! Puts [milder](Fault::milder) faults in the place of those of the steps.

use super::in_force::without;
use crate::scenario::nodes::{ALL, ANY, LEADER, Nodes};
use crate::scenario::step::{Break, Damage, Ending, Step};
use cluster::faults::{Fault, Target};

/// The faults that the steps begin.
pub fn faults(steps: &[Step], has_messages: bool) -> impl Iterator<Item = Fault> {
    steps.iter().filter_map(move |step| match step {
        Step::Break(fault) => Some(fault.damage.fault(has_messages)),
        _ => None,
    })
}

/// `choose` gives one of the milder faults, or `None` for a fault that stays. Returns `None` if no step is left.
pub fn with_milder_faults(steps: &[Step], choose: &dyn Fn(Fault) -> Option<Fault>) -> Option<Vec<Step>> {
    let mut steps = steps.to_vec();
    let mut is_pause_replaced = false;
    for step in &mut steps {
        match step {
            Step::Break(Break { damage, .. }) => {
                let Damage::Fault { fault, on, .. } = damage else { continue };
                let milder = choose(*fault).and_then(|milder| replacement(*fault, on.as_ref(), milder));
                if matches!(fault, Fault::Pause(_)) {
                    is_pause_replaced = milder.is_some();
                }
                if let Some(milder) = milder {
                    *damage = milder;
                }
            }
            Step::End(ending @ Ending::Resume, _) if is_pause_replaced => *ending = Ending::Heal,
            _ => {}
        }
    }
    // An isolation ends the one before it, whose own end is then left over.
    without(&steps, &|_| false, false)
}

/// `None` if the milder fault cannot hit these nodes.
fn replacement(fault: Fault, on: Option<&Nodes>, milder: Fault) -> Option<Damage> {
    let is_on_all = on.is_some_and(|nodes| *nodes == ALL.into());
    let victims = match on {
        Some(nodes) if !is_on_all => nodes.clone(),
        _ if matches!(fault, Fault::Pause(Target::Leader) | Fault::Vanish(Target::Leader)) => LEADER.into(),
        _ => ANY.into(),
    };
    match milder {
        Fault::Partition(_) => (!is_on_all).then_some(Damage::Isolate(victims)),
        _ => Some(Damage::Fault {
            fault: milder,
            on: (milder != Fault::KILL_ALL).then_some(victims),
            seed: None,
        }),
    }
}
