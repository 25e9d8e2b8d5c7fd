//! The schedule of faults, drawn from the seed before the run.

use crate::NodeIndex;
use crate::faults::{FailoverTest, Family, Fault, FaultSet, Switch, Trigger, View};
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

/// A separate stream of the run's random generator, so that changes to the workload's random choices do not affect the
/// faults.
const STREAM: u64 = 0x006e_656d_6573_6973;

/// Duration of faults, and of the pauses between them, in milliseconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pace {
    /// Duration of a fault.
    pub fault_ms: RangeInclusive<u64>,
    /// Time from the end of a fault to the start of the next.
    pub gap_ms: RangeInclusive<u64>,
}

impl Pace {
    /// The pace for a run of this length. Short runs have short faults, so that there is time for several of each kind.
    pub(crate) fn for_length(length: Duration) -> Pace {
        if length < Duration::from_secs(45) {
            // Around the default election timeout of one second, so that some of the faults cause an election.
            Pace { fault_ms: 900..=1800, gap_ms: 300..=700 }
        } else if length < Duration::from_secs(180) {
            Pace { fault_ms: 1_500..=6_000, gap_ms: 800..=3_000 }
        } else {
            Pace { fault_ms: 2_000..=10_000, gap_ms: 1_000..=5_000 }
        }
    }

    /// The same pace with a fixed fault duration. The pauses grow with it, because a member needs time to catch up
    /// after a long fault, and should do so before the next one.
    #[must_use]
    pub fn lasting(self, time: Duration) -> Pace {
        let ms = u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let (least, most) = self.gap_ms.into_inner();
        Pace { fault_ms: ms..=ms, gap_ms: least.max(ms / 2)..=most.max(ms) }
    }
}

/// Parameters from which a plan is drawn.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Options {
    /// Seed of the run.
    pub seed: u64,
    /// All faults end within this time from the start.
    pub time_limit: Duration,
    /// The faults to choose from.
    pub faults: FaultSet,
    /// Duration of faults and pauses.
    pub pace: Pace,
    /// Maximum number of faults that are active at the same time, at least 1. Simultaneous faults belong to different
    /// families.
    pub overlap: usize,
}

impl Options {
    /// Options for one fault at a time, with a pace that suits the length of the run.
    pub fn new(seed: u64, time_limit: Duration, faults: FaultSet) -> Options {
        Options { seed, time_limit, faults, pace: Pace::for_length(time_limit), overlap: 1 }
    }
}

/// A planned fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Planned {
    /// Number of the fault, from 0. Events in the history refer to it.
    pub number: u64,
    /// Kind of the fault.
    pub fault: Fault,
    /// Start time, in milliseconds from the start of the plan. The fault starts later if earlier ones take longer to
    /// undo.
    pub start_ms: u64,
    /// Duration in milliseconds.
    pub duration_ms: u64,
    /// Seed for the selection of nodes.
    pub choice: u64,
    /// The leader and the most lagging node when the fault started. A repetition asks the store again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub view: Option<View>,
    /// The nodes that the fault hits; empty if it selects them at its start.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<NodeIndex>,
    /// The event that the fault waits for after its start time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trigger: Option<Trigger>,
    /// Whether a step of a scenario has ordered it. A repetition takes it from there, and not from the plan.
    #[serde(skip)]
    pub is_ordered: bool,
    /// Whether the run has added it after the faults of its seed, to test a failover.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_added: bool,
}

impl Planned {
    pub(crate) fn new(fault: Fault, start_ms: u64, duration_ms: u64, choice: u64) -> Planned {
        Planned {
            number: 0,
            fault,
            start_ms,
            duration_ms,
            choice,
            view: None,
            nodes: Vec::new(),
            trigger: None,
            is_ordered: false,
            is_added: false,
        }
    }

    /// The planned end, in milliseconds from the start of the plan.
    pub fn end_ms(&self) -> u64 {
        self.start_ms.saturating_add(self.duration_ms)
    }
}

/// A schedule of faults.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Plan {
    /// The faults, ordered by start time.
    pub faults: Vec<Planned>,
    /// Maximum number of faults that are active at the same time.
    pub overlap: usize,
    /// All faults must end within this time, in milliseconds from the start.
    pub time_limit_ms: u64,
    /// Minimum pause after a fault that took long to undo, in milliseconds.
    pub gap_min_ms: u64,
    /// Whether faults are so dense that the store need not serve between them. Times then count from when every node
    /// serves, and faults that cannot begin within the time limit are left out.
    #[serde(skip)]
    pub is_rough: bool,
    /// `None` if failovers are not watched.
    #[serde(skip)]
    pub failover: Option<FailoverTest>,
}

impl Plan {
    /// Draws a plan. Equal options give equal plans. Families alternate in random order, and so do the faults of a
    /// family, so that each one occurs before any is repeated.
    pub fn draw(options: &Options) -> Plan {
        Plan::draw_after(options, &[])
    }

    /// Draws the plan of a later phase. It begins with the families that `earlier` phases had least often, so that a
    /// short run has faults of every family.
    pub fn draw_after(options: &Options, earlier: &[Planned]) -> Plan {
        let mut rng = ChaCha8Rng::seed_from_u64(options.seed);
        rng.set_stream(STREAM);
        let limit_ms = u64::try_from(options.time_limit.as_millis()).unwrap_or(u64::MAX);
        let mut turns = Rounds::new(&options.faults);
        turns.begin_round(&mut rng);
        turns.round.sort_by_key(|family| earlier.iter().filter(|p| p.fault.family() == *family).count());
        let mut plan = Plan {
            faults: Vec::new(),
            overlap: options.overlap.max(1),
            time_limit_ms: limit_ms,
            gap_min_ms: *options.pace.gap_ms.start(),
            is_rough: false,
            failover: None,
        };
        if options.faults.is_empty() {
            return plan;
        }
        // For simultaneous faults there are several lanes, each with one fault at a time.
        let mut free_ms = vec![0; plan.overlap];
        loop {
            let lane = (0..free_ms.len()).min_by_key(|&lane| free_ms[lane]).expect("at least one lane");
            let start_ms = free_ms[lane] + rng.random_range(options.pace.gap_ms.clone());
            let duration_ms = rng.random_range(options.pace.fault_ms.clone());
            if start_ms + duration_ms > limit_ms {
                break;
            }
            let end_ms = start_ms + duration_ms;
            let beside =
                plan.faults.iter().filter(|o| o.start_ms < end_ms && start_ms < o.start_ms + o.duration_ms);
            let busy: Vec<Family> = beside.map(|other| other.fault.family()).collect();
            free_ms[lane] = end_ms;
            // If all families are in use, the lane stays empty for the duration of the fault.
            if let Some(fault) = turns.next(&busy, &mut rng) {
                plan.faults.push(Planned::new(fault, start_ms, duration_ms, rng.random()));
            }
        }
        plan.numbered(earlier)
    }

    /// Orders and numbers the faults. A run has one upgrade of all members, which follows the other changes of versions.
    pub(crate) fn numbered(mut self, earlier: &[Planned]) -> Plan {
        self.faults.sort_by_key(|planned| planned.start_ms);
        let is_complete = |planned: &Planned| planned.fault == Fault::Upgrade(Switch::Rolling);
        let mut is_upgraded = earlier.iter().any(is_complete);
        self.faults.retain(|planned| !is_complete(planned) || !std::mem::replace(&mut is_upgraded, true));
        if let Some(complete) = self.faults.iter().position(is_complete)
            && let Some(last) =
                self.faults.iter().rposition(|planned| planned.fault.family() == Family::Upgrade)
        {
            self.faults[complete].fault = self.faults[last].fault;
            self.faults[last].fault = Fault::Upgrade(Switch::Rolling);
        }
        for (number, planned) in (0..).zip(&mut self.faults) {
            planned.number = number;
        }
        self
    }

    /// A plan that repeats the given faults as they were executed, as far as they begin within the time limit or were added after it.
    pub fn again(mut faults: Vec<Planned>, time_limit: Duration) -> Plan {
        let time_limit_ms = u64::try_from(time_limit.as_millis()).unwrap_or(u64::MAX);
        faults.retain(|planned| planned.start_ms < time_limit_ms || planned.is_added);
        let active_at =
            |ms| faults.iter().filter(|other| (other.start_ms..other.end_ms()).contains(&ms)).count();
        let overlap = faults.iter().map(|planned| active_at(planned.start_ms)).max().unwrap_or(0).max(1);
        Plan { overlap, faults, time_limit_ms, gap_min_ms: 0, is_rough: false, failover: None }
    }

    /// The same faults as a rough plan.
    #[must_use]
    pub fn roughly(self, overlap: usize) -> Plan {
        Plan { overlap: overlap.max(1), is_rough: true, ..self }
    }

    /// Number of planned faults per family.
    pub fn count(&self) -> BTreeMap<Family, usize> {
        let mut counts = BTreeMap::new();
        for planned in &self.faults {
            *counts.entry(planned.fault.family()).or_insert(0) += 1;
        }
        counts
    }
}

/// Selects the next fault.
struct Rounds {
    /// All faults of each family, and those not yet used in the current round.
    families: BTreeMap<Family, (Vec<Fault>, Vec<Fault>)>,
    /// Families not yet used in the current round.
    round: Vec<Family>,
}

impl Rounds {
    fn new(faults: &FaultSet) -> Rounds {
        let mut families = BTreeMap::<Family, (Vec<Fault>, Vec<Fault>)>::new();
        for fault in faults.iter() {
            families.entry(fault.family()).or_default().0.push(fault);
        }
        Rounds { families, round: Vec::new() }
    }

    fn begin_round(&mut self, rng: &mut ChaCha8Rng) {
        self.round = self.families.keys().copied().collect();
        self.round.shuffle(rng);
    }

    /// The next fault of a family that is not `busy`; `None` if all are.
    fn next(&mut self, busy: &[Family], rng: &mut ChaCha8Rng) -> Option<Fault> {
        if self.round.is_empty() {
            self.begin_round(rng);
        }
        let idle = |family: &Family| !busy.contains(family);
        let family = match self.round.iter().position(idle) {
            Some(turn) => self.round.remove(turn),
            // All remaining families of this round are busy, so another one is used again, if possible.
            None => self.families.keys().copied().find(idle)?,
        };
        let (all, left) = self.families.get_mut(&family).expect("a turn's family has faults");
        if left.is_empty() {
            left.clone_from(all);
            left.shuffle(rng);
        }
        left.pop()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(seed: u64, seconds: u64, faults: &str, nodes: usize) -> Options {
        let faults = crate::faults::possible::tests::set(faults).for_nodes(nodes).0;
        Options::new(seed, Duration::from_secs(seconds), faults)
    }

    #[test]
    fn a_plan_follows_from_its_seed() {
        let plan = Plan::draw(&options(7, 60, "all", 5));
        assert_eq!(plan, Plan::draw(&options(7, 60, "all", 5)));
        assert_ne!(plan, Plan::draw(&options(8, 60, "all", 5)));
    }

    #[test]
    fn a_short_load_phase_still_gets_faults_of_every_family() {
        for seed in 0..200 {
            let plan = Plan::draw(&options(seed, 20, "kill,pause,partition", 3));
            let counts = plan.count();
            assert!(plan.faults.len() >= 7, "seed {seed}: {} faults", plan.faults.len());
            assert!(counts.len() == 3 && counts.values().all(|&n| n >= 2), "seed {seed}: {counts:?}");
        }
    }

    #[test]
    fn short_phases_share_the_families() {
        for seed in 0..200 {
            let mut earlier = Vec::new();
            for phase in 0..3 {
                earlier.extend(
                    Plan::draw_after(&options(seed + phase, 5, "kill,pause,partition", 3), &earlier).faults,
                );
            }
            let families: std::collections::BTreeSet<_> = earlier.iter().map(|p| p.fault.family()).collect();
            assert_eq!(families.len(), 3, "seed {seed}: {earlier:?}");
        }
    }

    #[test]
    fn faults_lie_within_the_limit_and_overlap_only_as_allowed() {
        for seed in 0..100 {
            for overlap in [1, 2, 3] {
                let plan = Plan::draw(&Options { overlap, ..options(seed, 90, "all", 5) });
                for planned in &plan.faults {
                    let end = planned.start_ms + planned.duration_ms;
                    assert!(end <= 90_000, "seed {seed}: ends at {end} ms");
                    let active: Vec<_> = plan
                        .faults
                        .iter()
                        .filter(|o| {
                            o.start_ms <= planned.start_ms && planned.start_ms < o.start_ms + o.duration_ms
                        })
                        .collect();
                    assert!(
                        active.len() <= overlap,
                        "seed {seed}: {} active, {overlap} allowed",
                        active.len()
                    );
                    let families: std::collections::BTreeSet<_> =
                        active.iter().map(|o| o.fault.family()).collect();
                    assert_eq!(families.len(), active.len(), "seed {seed}: two of one family at a time");
                }
            }
        }
    }

    #[test]
    fn every_fault_comes_up_before_any_comes_up_again() {
        let plan = Plan::draw(&options(3, 600, "partition", 5));
        let first: std::collections::BTreeSet<_> = plan.faults[..8].iter().map(|p| p.fault).collect();
        assert_eq!(first.len(), 8, "{:?}", &plan.faults[..8]);
    }

    #[test]
    fn long_faults_leave_time_to_recover() {
        let pace = Pace::for_length(Duration::from_secs(40)).lasting(Duration::from_secs(8));
        assert_eq!(pace, Pace { fault_ms: 8_000..=8_000, gap_ms: 4_000..=8_000 });
        let pace = Pace::for_length(Duration::from_secs(40)).lasting(Duration::from_millis(100));
        assert_eq!(pace, Pace { fault_ms: 100..=100, gap_ms: 300..=700 });
    }

    #[test]
    fn upgrade_of_all_members_comes_once_and_last() {
        for seed in 0..50 {
            let plan = Plan::draw(&options(seed, 60, "upgrade", 3));
            let complete =
                plan.faults.iter().position(|planned| planned.fault == Fault::Upgrade(Switch::Rolling));
            assert_eq!(complete, Some(plan.faults.len() - 1), "seed {seed}");
        }
    }

    #[test]
    fn no_faults_make_an_empty_plan() {
        assert!(Plan::draw(&options(1, 60, "none", 3)).faults.is_empty());
    }
}
