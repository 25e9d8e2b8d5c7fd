//! A plan of equal turns, for stores whose timeouts are unknown: few and long faults, with time to recover before each.

use crate::NodeIndex;
use crate::faults::{Family, Fault, FaultSet, Plan, Planned, Shape, Target};
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;
use std::time::Duration;

/// Random streams of the order and the nodes, and of all other choices.
const STREAM: u64 = 101;
const CHOICE_STREAM: u64 = 103;
/// Minimum time for a fault and the quiet time before it, if there is time for several rounds...
const TURN: Duration = Duration::from_secs(6);
/// ...and if there is no time for every fault.
const TURN_MIN: Duration = Duration::from_secs(3);
/// Share of a turn that is quiet.
const QUIET: f64 = 0.4;
/// The same for a fault during which nothing is served.
const QUIET_OUTAGE: f64 = 0.8;
/// Share of the load after the last fault, in which the nodes can recover.
const RECOVERY: f64 = 0.15;

/// Parameters of a plan in turns.
#[derive(Clone, Debug, Default)]
pub struct Turns {
    pub seed: u64,
    pub time_limit: Duration,
    pub faults: FaultSet,
    /// The faults that must occur. Of the others, the plan takes as many as there is time for.
    pub required: FaultSet,
    /// Duration of each fault; `None` for one that follows from the time limit.
    pub fault_time: Option<Duration>,
    /// Mean time from the start of a fault to its end, and from there to the next start; `None` for 3 s. Each required fault
    /// still occurs once.
    pub interval: Option<Duration>,
    /// Maximum number of faults that share a turn. They belong to different families.
    pub overlap: usize,
    /// Number of nodes, and of those among them that hold data.
    pub nodes: usize,
    pub members: usize,
}

impl Turns {
    /// Draws the plan. Equal parameters give equal plans.
    ///
    /// # Errors
    /// The time limit that the required faults need, if `fault_time` does not fit.
    pub fn plan(&self) -> Result<Plan, Duration> {
        let stream = |stream| {
            let mut rng = ChaCha8Rng::seed_from_u64(self.seed);
            rng.set_stream(stream);
            rng
        };
        let (mut rng, mut choices) = (stream(STREAM), stream(CHOICE_STREAM));
        let time = self.time_limit.mul_f64(1.0 - RECOVERY);
        let faults = self.chosen(time, &mut choices);
        let mut plan = Plan::again(Vec::new(), self.time_limit);
        if faults.is_empty() {
            return Ok(plan);
        }
        let turns = self.share(faults.clone()).len() as u32;
        let rounds = self.rounds(time, turns)?;
        let turn = time / (rounds * turns);
        let mut rotations = BTreeMap::<Fault, Rotation>::new();
        (plan.overlap, plan.gap_min_ms) = (self.overlap.max(1), u64::MAX);
        for round in 0..rounds {
            let mut order = faults.clone();
            order.shuffle(&mut rng);
            for (index, together) in (1..).zip(self.share(order)) {
                let is_outage = self.nodes == 1 || together.iter().any(|fault| fault.is_outage());
                let lasts = self
                    .fault_time
                    .unwrap_or(turn.mul_f64(1.0 - if is_outage { QUIET_OUTAGE } else { QUIET }));
                let starts = turn * (round * turns + index) - lasts;
                plan.gap_min_ms = plan.gap_min_ms.min(millis(turn - lasts));
                for fault in together {
                    let nodes = self
                        .hit_max(fault)
                        .map(|most| rotations.entry(fault).or_default().take(self.nodes, most, &mut rng));
                    let mut planned = Planned::new(fault, millis(starts), millis(lasts), choices.random());
                    planned.nodes = nodes.unwrap_or_default();
                    plan.faults.push(planned);
                }
            }
        }
        Ok(plan.numbered(&[]))
    }

    /// The required faults, and further ones of all families in turn as long as there is time.
    fn chosen(&self, time: Duration, rng: &mut ChaCha8Rng) -> Vec<Fault> {
        let turn = self.fault_time.map_or(TURN_MIN, |lasts| lasts.div_f64(1.0 - QUIET));
        let room = (time.div_duration_f64(turn) as usize).max(1);
        let (mut chosen, mut rest): (Vec<Fault>, Vec<Fault>) =
            self.faults.iter().partition(|fault| self.required.contains(*fault));
        rest.shuffle(rng);
        let count = |chosen: &[Fault], family: Family| chosen.iter().filter(|f| f.family() == family).count();
        while let Some(at) = (0..rest.len()).min_by_key(|at| count(&chosen, rest[*at].family())) {
            let mut more = [&chosen[..], &[rest.remove(at)]].concat();
            more.sort();
            if self.share(more.clone()).len() <= room {
                chosen = more;
            }
        }
        chosen
    }

    /// Divides faults into as few turns as possible, in their order.
    fn share(&self, faults: Vec<Fault>) -> Vec<Vec<Fault>> {
        let largest = |family| faults.iter().filter(|fault| fault.family() == family).count();
        let families = faults.iter().map(|fault| largest(fault.family())).max().unwrap_or(0);
        let turns = faults.len().div_ceil(self.overlap.max(1)).max(families);
        let mut dealt = faults.clone();
        if turns < faults.len() {
            // Neighbours get different turns, so a family must be in one piece.
            dealt.sort_by_key(|fault| faults.iter().position(|other| other.family() == fault.family()));
        }
        (0..turns).map(|turn| dealt.iter().skip(turn).step_by(turns).copied().collect()).collect()
    }

    /// How often each fault occurs.
    fn rounds(&self, time: Duration, turns: u32) -> Result<u32, Duration> {
        let usual =
            (time.div_duration_f64(self.interval.map_or(TURN, |half| half * 2) * turns) as u32).max(1);
        let Some(lasts) = self.fault_time.filter(|lasts| *lasts > time / (usual * turns)) else {
            return Ok(usual);
        };
        let round = lasts.as_secs_f64() / (1.0 - QUIET) * f64::from(turns);
        match (time.as_secs_f64() / round) as u32 {
            0 => Err(Duration::from_secs((round / (1.0 - RECOVERY)) as u64 + 1)),
            rounds => Ok(rounds),
        }
    }

    /// The most nodes that the plan itself selects for a fault; `None` if the fault selects them at its start.
    fn hit_max(&self, fault: Fault) -> Option<usize> {
        match fault {
            Fault::Kill(Target::One)
            | Fault::Pause(Target::One)
            | Fault::Delete(Target::One)
            | Fault::Partition(Shape::One) => Some(1),
            Fault::Kill(Target::Minority)
            | Fault::Pause(Target::Minority)
            | Fault::Delete(Target::Minority)
            | Fault::Partition(Shape::Minority) => Some((self.members.saturating_sub(1) / 2).max(1)),
            _ => None,
        }
    }
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// The nodes that one fault hits. Every node has its turn before one is hit again, so that a leader is not spared.
#[derive(Debug, Default)]
struct Rotation(Vec<usize>);

impl Rotation {
    fn take(&mut self, nodes: usize, at_most: usize, rng: &mut ChaCha8Rng) -> Vec<NodeIndex> {
        let hit = rng.random_range(1..=at_most);
        if self.0.len() < hit {
            let mut others: Vec<usize> = (0..nodes).filter(|node| !self.0.contains(node)).collect();
            others.shuffle(rng);
            self.0.extend(others);
        }
        self.0.drain(..hit).map(NodeIndex).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::possible::tests::set;

    fn turns(seed: u64, seconds: u64, faults: &str) -> Turns {
        let (faults, time_limit) = (set(faults), Duration::from_secs(seconds));
        Turns { seed, time_limit, required: faults.clone(), faults, nodes: 5, members: 5, ..Turns::default() }
    }

    #[test]
    fn fault_time_is_kept_or_refused_with_the_time_needed() {
        let long = |seconds| Turns {
            fault_time: Some(Duration::from_secs(25)),
            ..turns(1, seconds, "partition-one")
        };
        let plan = long(60).plan().unwrap();
        assert_eq!(plan.faults.iter().map(|planned| planned.duration_ms).collect::<Vec<_>>(), [25_000]);
        let needed = long(20).plan().unwrap_err().as_secs();
        assert_eq!(long(needed).plan().unwrap().faults.len(), 1);
        assert!(long(needed - 2).plan().is_err());
    }

    #[test]
    fn short_run_takes_a_fault_of_as_many_families_as_fit() {
        let plan = Turns { required: set("kill-all"), ..turns(1, 25, "all") }.plan().unwrap();
        assert_eq!((plan.faults.len(), plan.count().len()), (7, 7));
        assert!(plan.faults.iter().any(|planned| planned.fault == Fault::Kill(Target::All)));
    }

    #[test]
    fn overlapping_faults_belong_to_different_families() {
        for seed in 0..20 {
            let plan = Turns { overlap: 3, ..turns(seed, 600, "kill,pause,cpu,packet") }.plan().unwrap();
            let mut together = BTreeMap::<u64, Vec<Family>>::new();
            for planned in &plan.faults {
                let families = together.entry(planned.start_ms).or_default();
                assert!(families.len() < 3 && !families.contains(&planned.fault.family()), "seed {seed}");
                families.push(planned.fault.family());
            }
            assert!(together.len() < plan.faults.len(), "seed {seed}");
        }
    }

    #[test]
    fn every_node_is_hit_before_one_is_hit_again() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let mut rotation = Rotation::default();
        for _ in 0..10 {
            let mut round: Vec<NodeIndex> = (0..3).flat_map(|_| rotation.take(3, 1, &mut rng)).collect();
            round.sort_unstable();
            assert_eq!(round, [0, 1, 2].map(NodeIndex));
        }
    }
}
