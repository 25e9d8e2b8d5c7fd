//! A plan of dense faults at random times, for the rounds of a search. The store need not serve between them.

use crate::faults::trigger::RARE_TIMEOUT;
use crate::faults::{Family, Fault, FaultSet, Moment, Plan, Planned, Target, Trigger};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::ops::Range;
use std::time::Duration;

const STREAM: u64 = 104;
/// The load before the first fault, which gives the store something to lose.
const LEAD_MS: u64 = 300;
const DURATION_MIN_MS: u64 = 10;
/// Probability that a fault begins together with the one before, and on the same nodes.
const TOGETHER: f64 = 0.25;
/// Probabilities that a fault waits for a rare event. Each plan has one of them.
const TRIGGERED: [f64; 3] = [0.0, 0.15, 0.4];
/// Maximum number of simultaneous faults on messages.
const ON_MESSAGES_MAX: usize = 3;

/// Parameters of a rough plan.
#[derive(Clone, Debug)]
pub struct Rough {
    pub seed: u64,
    pub time_limit: Duration,
    pub faults: FaultSet,
    /// Mean time between the starts of faults. A fault is left out if too many others are active at its start.
    pub gap: Duration,
    /// `None` for random durations of up to some gaps.
    pub fault_time: Option<Duration>,
    /// Maximum number of simultaneous faults, besides those on messages.
    pub overlap: usize,
}

impl Rough {
    /// Draws the plan. Equal parameters give equal plans.
    pub fn plan(&self) -> Plan {
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed);
        rng.set_stream(STREAM);
        let mut plan = Plan::again(Vec::new(), self.time_limit).roughly(self.overlap);
        let (on_messages, others): (Vec<Fault>, Vec<Fault>) =
            self.faults.iter().partition(|fault| fault.family() == Family::Message);
        let triggered = TRIGGERED[rng.random_range(0..TRIGGERED.len())];
        plan.faults = self.draw(&others, plan.overlap, triggered, &mut rng);
        plan.faults.extend(self.draw(&on_messages, ON_MESSAGES_MAX, 0.0, &mut rng));
        plan.numbered(&[])
    }

    fn draw(&self, faults: &[Fault], lanes: usize, triggered: f64, rng: &mut ChaCha8Rng) -> Vec<Planned> {
        let limit_ms = self.time_limit.as_millis() as u64;
        let gap_ms = self.gap.as_secs_f64() * 1000.0;
        let mut all = Vec::new();
        let mut active: Vec<Planned> = Vec::new();
        let mut start_ms = LEAD_MS.min(limit_ms / 2);
        let mut choice = rng.random();
        while let Some(&fault) = faults.choose(rng).filter(|_| start_ms < limit_ms) {
            let gaps = gaps(fault, rng.random());
            let drawn_ms = ((gap_ms * rng.random_range(gaps)) as u64).min(limit_ms - start_ms);
            let duration_ms =
                self.fault_time.map_or(drawn_ms.max(DURATION_MIN_MS), |time| time.as_millis() as u64);
            active.retain(|other| other.end_ms() > start_ms);
            if active.len() < lanes && active.iter().all(|other| may_overlap(fault, other.fault)) {
                let mut planned = Planned::new(fault, start_ms, duration_ms, choice);
                let may_wait =
                    !all.is_empty() && planned.end_ms() + (RARE_TIMEOUT.as_millis() as u64) < limit_ms;
                planned.trigger = (may_wait && rng.random_bool(triggered)).then_some(Trigger::Rare);
                active.push(planned.clone());
                all.push(planned);
            }
            if !rng.random_bool(TOGETHER) {
                start_ms += (gap_ms * -(1.0 - rng.random::<f64>()).ln()) as u64 + 1;
                choice = rng.random();
            }
        }
        all
    }
}

/// The possible durations of a fault, in gaps. A node that restarts at once meets the messages for its last process.
fn gaps(fault: Fault, is_brief: bool) -> Range<f64> {
    let stops_service =
        fault.is_outage() || matches!(fault, Fault::Kill(Target::Majority) | Fault::KillAt(Moment::Election));
    match fault.family() {
        Family::Message => 2.0..12.0,
        _ if stops_service => 0.0..0.5,
        Family::Kill | Family::Syscall | Family::Disk if is_brief => 0.0..0.1,
        _ => 0.5..4.0,
    }
}

/// Whether faults of one family may overlap. Those of the others would undo each other's effects, or disturb their proofs.
pub(crate) fn stacks(family: Family) -> bool {
    matches!(family, Family::Kill | Family::Pause | Family::Partition | Family::Syscall | Family::Message)
}

fn may_overlap(one: Fault, other: Fault) -> bool {
    (stacks(one.family()) || one.family() != other.family()) && !one.needs_quorum() && !other.needs_quorum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::possible::tests::set;

    #[test]
    fn plan_keeps_to_its_faults_and_overlap() {
        for seed in 0..200 {
            let rough = Rough {
                seed,
                time_limit: Duration::from_secs(8),
                faults: set("kill-one,partition-leader,member-replace,message"),
                gap: Duration::from_millis(300),
                fault_time: None,
                overlap: 1 + seed as usize % 3,
            };
            let mut plan = rough.plan();
            assert_eq!(plan, rough.plan(), "seed {seed}");
            assert!(plan.faults.iter().all(|planned| rough.faults.contains(planned.fault)), "seed {seed}");
            plan.faults.retain(|planned| planned.fault.family() != Family::Message);
            assert!(plan.faults.len() >= 3, "seed {seed}");
            assert!(Plan::again(plan.faults, rough.time_limit).overlap <= rough.overlap, "seed {seed}");
        }
    }
}
