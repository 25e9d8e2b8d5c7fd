//! The rounds that a store can get, and the draw of one from its seed.
//!
//! Each round has only some of the faults, since one kind of fault often keeps another from reaching a bug (Groce et al.,
//! "Swarm testing", 2012).

use crate::request::{Concurrency, Latencies, Nodes, Request, Settings};
use cluster::faults::{Family, Fault, FaultSet};
use cluster::testbed::Need;
use external::Overrides;
use generator::Rate;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;
use std::time::Duration;

const STREAM: u64 = 0x7365_6172_6368;
const ACTIVITY_STREAM: u64 = 0x0061_6374;
/// The numbers of activities beside the load of a round.
const ACTIVITIES: [usize; 4] = [0, 0, 1, 3];
/// The load of a round lasts so many gaps between faults, within these limits; but at least `GAPS_MIN`.
const GAPS: u32 = 16;
const GAPS_MIN: u32 = 4;
const LENGTH: [Duration; 2] = [Duration::from_secs(10), Duration::from_secs(20)];
/// Mean number of families in a round, if the store can get many.
const FAMILIES: f64 = 3.5;
/// Values of `--load`. 0 keeps the default.
const LOAD: [(&str, &[u32]); 4] = [
    ("keys", &[0, 3, 15, 50]),
    ("uses-per-key", &[0, 10, 30]),
    ("steps", &[0, 2, 8]),
    (VALUE_BYTES, &[0, 0, 0, 0, 0, 0, 0, 0, 0, 300, 600, 5000]),
];
pub const VALUE_BYTES: &str = "value-bytes";
/// Mostly low, since the CPU time of the load limits the number of faults in a search.
const RATES: [u64; 8] = [50, 50, 50, 80, 80, 80, 150, 400];
/// The deadline of a round that is tried again more gently.
const EASED_DEADLINE: Duration = Duration::from_secs(5);

/// The choices of a search. A value that a list has twice is twice as likely.
#[derive(Clone, Debug, Default)]
pub struct Space {
    /// Each round draws one value of each list.
    pub choices: Vec<Vec<Choice>>,
    pub workloads: Vec<Workload>,
    /// Whether nothing tells which of the workloads the store serves.
    pub guesses_workloads: bool,
    /// Whether a flag or a file of the user lists the workloads.
    pub names_workloads: bool,
    pub faults: FaultSet,
    /// Further clock faults of the promise, which are possible only in rounds on virtual time.
    pub virtual_faults: FaultSet,
    /// Whether the store promises a skew or a drift, which then holds beside any other fault.
    pub has_clock_bounds: bool,
    /// The names of faults and families that the user gave. Each needs a turn with one of its faults.
    pub named_faults: BTreeMap<String, FaultSet>,
    /// Whether faults end processes only if these have stored something.
    pub guesses_durability: bool,
    /// Numbers of nodes, the store's own first; empty if it has no other.
    pub sizes: Vec<usize>,
    /// The names of the nodes that serve clients, in a round that draws no number of nodes.
    pub members: Vec<String>,
    /// One node of each further group, such as a router.
    pub groups: Vec<String>,
    pub overlap_max: usize,
    /// Whether a node's disk may fill up, which the store need not survive.
    pub may_fill_disk: bool,
    /// Whether steps can wait for a server that leads, and for its calls to the disk.
    pub tells_leader: bool,
    pub shows_calls: bool,
    /// Whether steps can take crash images.
    pub takes_images: bool,
    /// Whether the store is meant to serve while a minority of its nodes is down.
    pub has_failover: bool,
    /// Whether steps can act on single messages between the nodes.
    pub shows_messages: bool,
    pub activities: Vec<String>,
    /// Whether the user has written one of them.
    pub has_own_activities: bool,
    /// Whether steps compare the store's `state`.
    pub has_state: bool,
    /// Mean times between faults.
    pub gaps: Vec<Duration>,
    /// Measured in the runs so far: the time of a start of servers, their slowest failover, and the rate that they serve.
    pub start_up: Duration,
    pub failover: Option<Duration>,
    pub rate_max: Option<u64>,
    /// The parts of a search that the store does not get, by the reason.
    pub left_out: BTreeMap<String, Vec<String>>,
    /// A sentence for each cause that keeps a part of the promise from these hosts.
    pub gaps_of_promise: Vec<String>,
    /// The faults and families that those sentences name.
    pub impossible_faults: Vec<String>,
    /// The families that a search adds to the promise, such as `syscall` to `kill`.
    pub implied_families: Vec<String>,
    /// The runs for [known bugs](super::known_bugs) that the rounds keep out of their load.
    pub runs_for_known_bugs: Vec<Request>,
}

#[derive(Clone, Debug, Default)]
pub struct Workload {
    /// A value of `--workload`.
    pub name: String,
    /// `rate` and the settings of `--load`, as far as the workload has them and the user has left them open.
    pub open: Vec<&'static str>,
    /// Whether it accounts for every revision, so that no fault may compact the store.
    pub forbids_compaction: bool,
    /// Whether its checks can judge a store that is restored from a backup.
    pub can_be_restored: bool,
    /// Whether its `mix` has no compare-and-set, which the store may then lack.
    pub lacks_cas: bool,
}

impl Workload {
    fn allows(&self, fault: Fault, size: Option<usize>) -> bool {
        size.is_none_or(|size| fault.nodes_min() <= size)
            && !(self.forbids_compaction && fault.compacts())
            && (self.can_be_restored || fault != Fault::BACKUP)
    }
}

/// The inputs of the draw of a round.
#[derive(Clone, Copy, Debug)]
pub struct Draw<'a> {
    pub seed: u64,
    /// With each step, faults are rarer and the load is longer.
    pub ease: u32,
    /// Maximum time of the load, before it is eased.
    pub longest: Duration,
    /// Named faults or families that take the place of the drawn ones.
    pub due: &'a [&'a str],
}

impl Draw<'_> {
    pub fn of(seed: u64) -> Draw<'static> {
        Draw { seed, ease: 0, longest: Duration::MAX, due: &[] }
    }
}

/// A value that a round may get.
#[derive(Clone, Debug)]
pub enum Choice {
    Deadline(Duration),
    Concurrency(Concurrency),
    Latency(Latencies),
    /// The name and the value of a variable of the store.
    Variable(String, String),
    /// Of etcd or Assay's server.
    Settings(Settings),
}

impl Choice {
    /// Sets the value in the `round`, unless the user's request has its own.
    pub fn apply(&self, user: &Request, round: &mut Request) {
        match self.clone() {
            Choice::Deadline(time) => round.load.deadline = user.load.deadline.or(Some(time)),
            Choice::Concurrency(count) => round.load.concurrency = user.load.concurrency.or(Some(count)),
            Choice::Latency(latency) => {
                round.network.latency = user.network.latency.clone().or(Some(latency))
            }
            Choice::Variable(name, _) if user.store.env.iter().any(|(set, _)| *set == name) => {}
            Choice::Variable(name, value) => round.store.env.push((name, value)),
            Choice::Settings(settings) => {
                round.server.settings = user.server.settings.clone().or(Some(settings))
            }
        }
    }
}

/// A run of the user's store under one workload, without faults.
pub fn calm(user: &Request, workload: &Workload, length: Duration, seed: u64) -> Request {
    user.with(|run| {
        run.series.is_of_search = true;
        run.seed = Some(seed);
        run.load.workload = Some(workload.name.clone());
        run.load.time_limit = Some(length);
        run.load.activities = None;
        run.faults.names = Some("none".to_owned());
        run.faults.rough = None;
        run.faults.fault_time = None;
        run.faults.fault_at = None;
        run.remove_steps();
    })
}

/// Adds one of the settings in [`LOAD`].
pub fn set_load(run: &mut Request, name: &str, value: u32) {
    let given = run.load.overrides.map(|given| given.load_text() + ",").unwrap_or_default();
    run.load.overrides =
        Some(Overrides::of_load(&format!("{given}{name}={value}")).expect("it is a valid setting"));
}

/// Gives `run` the load that a search has drawn for an earlier `round`, as far as today's flags and files leave that open.
pub fn drawn_load(round: &Request, workload: &Workload, run: &mut Request) {
    let text = round.overrides().load_text();
    for (name, value) in text.split(',').filter_map(|pair| pair.split_once('=')) {
        let is_drawn = LOAD.iter().any(|(drawn, _)| *drawn == name) && workload.open.contains(&name);
        if is_drawn && let Ok(value) = value.parse() {
            set_load(run, name, value);
        }
    }
}

impl Space {
    pub fn allows(&self, fault: Fault) -> bool {
        self.faults.contains(fault)
    }

    /// At most the rate that the store has been seen to serve.
    pub fn fitting(&self, rate: u64) -> u64 {
        rate.min(self.rate_max.unwrap_or(u64::MAX))
    }

    /// Lets some of the later faults outlast a failover of this duration.
    pub fn note_failover(&mut self, took: Duration) {
        self.failover = self.failover.max(Some(took));
        if self.gaps.iter().all(|gap| *gap < took) {
            self.gaps.push(Duration::from_secs(took.mul_f64(1.5).as_secs() + 1));
        }
    }

    /// Workloads that run side by side count one by one.
    pub fn workload_names(&self) -> impl Iterator<Item = String> {
        self.workloads.iter().flat_map(|workload| workload.name.split([',', '+'])).map(str::to_owned)
    }

    /// The names of the nodes that serve clients in this round.
    pub fn members_of(&self, round: &Request) -> Vec<String> {
        match round.given_nodes() {
            Some(nodes) if !self.sizes.is_empty() => (1..=nodes).map(|number| format!("n{number}")).collect(),
            Some(_) | None => self.members.clone(),
        }
    }

    /// Removes the faults that aim at a leader or a follower, also from the parts that are left out. Named ones stay.
    pub fn forget_leader(&mut self) {
        let is_aimed = |fault: Fault| fault.needs().contains(&Need::Leader);
        let is_named = |fault: Fault| self.named_faults.contains_key(&fault.to_string());
        self.faults = self.faults.iter().filter(|fault| !is_aimed(*fault) || is_named(*fault)).collect();
        self.left_out.retain(|_, parts| {
            parts.retain(|part| !Fault::all().any(|fault| is_aimed(fault) && fault.to_string() == *part));
            !parts.is_empty()
        });
    }

    /// Treats `kill` as named if no fault is. Without a restart, a store that forgets everything would be `valid`.
    pub fn demand_restart(&mut self) {
        let is_plain_kill = |fault: &Fault| matches!(fault, Fault::Kill(_)) && fault.needs().is_empty();
        let kills: FaultSet = self.faults.iter().filter(is_plain_kill).collect();
        if self.named_faults.is_empty() && !kills.is_empty() {
            self.named_faults.insert(Family::Kill.to_string(), kills);
        }
    }

    /// Takes faults out of the rounds, and names the reason.
    pub fn remove_faults(&mut self, is_removed: impl Fn(Fault) -> bool, reason: &str) {
        let (removed, kept): (Vec<Fault>, Vec<Fault>) =
            self.faults.iter().partition(|fault| is_removed(*fault));
        removed.iter().for_each(|fault| self.leave_out(fault, reason));
        self.faults = kept.into_iter().collect();
    }

    pub fn leave_out(&mut self, part: impl ToString, reason: impl Into<String>) {
        let parts = self.left_out.entry(reason.into()).or_default();
        if !parts.contains(&part.to_string()) {
            parts.push(part.to_string());
        }
    }

    /// The same with only the faults that always find their moment, if it has any.
    pub fn with_sure_faults(&self) -> Option<Space> {
        let is_sure = |fault: &Fault| fault.needs().is_empty() && fault.nodes_min() == 1;
        let faults: FaultSet = self.faults.iter().filter(is_sure).collect();
        (!faults.is_empty()).then(|| Space { faults, ..self.clone() })
    }

    /// The request of a round.
    pub fn draw(&self, user: &Request, Draw { seed, ease, longest, due }: Draw<'_>) -> Request {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(STREAM);
        // In turn, so that a short search has each.
        let workload = &self.workloads[(seed % self.workloads.len() as u64) as usize];
        let mut size = self.sizes.choose(rng).copied();
        let mut faults = self.draw_faults(workload, size, seed, ease, rng);
        let turn: FaultSet = due.iter().filter_map(|name| self.draw_named(name, workload, rng)).collect();
        if let Some(least) = turn.iter().map(Fault::nodes_min).max() {
            size = size.iter().chain(&self.sizes).copied().find(|size| *size >= least);
            faults = turn;
        }
        let gap = *self.gaps.choose(rng).expect("a space has gaps");
        let overlap = [1, 2, 2, 3, self.overlap_max]
            .choose(rng)
            .filter(|_| ease == 0)
            .map_or(1, |drawn| self.overlap_max.min(*drawn));
        let length =
            (gap * GAPS).clamp(LENGTH[0], LENGTH[1]).max(gap * GAPS_MIN).min(longest) * (2 + ease) / 2;

        let mut round = calm(user, workload, length, seed);
        for choice in self.choices.iter().filter_map(|values| values.choose(rng)) {
            choice.apply(user, &mut round);
        }
        if ease > 0 {
            Choice::Deadline(EASED_DEADLINE).apply(user, &mut round);
        }
        self.draw_load(&mut round, workload, ease, rng);
        round.load.activities = self.draw_activities(seed);
        round.hosts.nodes = size.map(Nodes::Count).or(round.hosts.nodes);
        round.checks.must_recover = true;
        round.load.scenario.clone_from(&user.load.scenario);
        round.load.scenario_text.clone_from(&user.load.scenario_text);
        if !faults.is_empty() {
            round.faults.names = Some(faults.names().join(","));
            round.faults.overlap = Some(overlap);
            round.faults.rough = Some(gap * (1 + ease));
            round.faults.fault_time = user.faults.fault_time.or((ease > 0).then_some(gap));
            round.faults.fault_at.clone_from(&user.faults.fault_at);
        }
        round
    }

    /// They have a stream of their own, so that the other choices of a seed do not depend on them.
    fn draw_activities(&self, seed: u64) -> Option<String> {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(ACTIVITY_STREAM);
        let count = *ACTIVITIES.choose(rng)?;
        let names: Vec<&str> = self.activities.sample(rng, count).map(String::as_str).collect();
        (!names.is_empty()).then(|| names.join(","))
    }

    fn draw_load(&self, round: &mut Request, workload: &Workload, ease: u32, rng: &mut ChaCha8Rng) {
        if workload.open.contains(&"rate") {
            round.load.rate = Rate::new(self.fitting(if ease > 0 {
                RATES[0]
            } else {
                RATES[rng.random_range(0..RATES.len())]
            }));
        }
        for (name, values) in LOAD.iter().filter(|(name, _)| ease == 0 && workload.open.contains(name)) {
            if let Some(&value @ 1..) = values.choose(rng) {
                set_load(round, name, value);
            }
        }
    }

    /// One of the faults that a name stands for, if the workload can have any.
    fn draw_named(&self, name: &str, workload: &Workload, rng: &mut ChaCha8Rng) -> Option<Fault> {
        let largest = self.sizes.iter().copied().max();
        let fits = |fault: &Fault| self.faults.contains(*fault) && workload.allows(*fault, largest);
        let is_meant = |fault: &Fault| fault.family().to_string() == name || fault.to_string() == name;
        let of_family = || self.faults.iter().filter(is_meant).collect();
        let faults: Vec<Fault> =
            self.named_faults.get(name).cloned().unwrap_or_else(of_family).iter().filter(fits).collect();
        faults.choose(rng).copied()
    }

    fn draw_faults(
        &self,
        workload: &Workload,
        size: Option<usize>,
        seed: u64,
        ease: u32,
        rng: &mut ChaCha8Rng,
    ) -> FaultSet {
        let fits = |fault: &Fault| workload.allows(*fault, size);
        let all: FaultSet = self.faults.iter().filter(fits).collect();
        let share = (FAMILIES / all.families().into_iter().map(weight).sum::<f64>()).min(0.5);
        let mut chosen = Vec::new();
        // Faults on messages alone hardly change the leader.
        let is_enough = |chosen: &[Fault]| {
            chosen.iter().any(|fault| fault.family() != Family::Message || all.families().len() == 1)
        };
        while !all.is_empty() && !is_enough(&chosen) {
            chosen.clear();
            for family in all.families() {
                if rng.random_bool(share * weight(family)) {
                    let members: Vec<Fault> = all.iter().filter(|fault| fault.family() == family).collect();
                    let count = rng.random_range(1..=3);
                    chosen.extend(members.sample(rng, count));
                    // Wrong state on a follower shows only when that node leads.
                    chosen.extend(
                        members
                            .iter()
                            .find(|fault| fault.needs().contains(&Need::Leader))
                            .filter(|_| rng.random()),
                    );
                }
            }
        }
        // Every second round takes the next fault in turn, so that no search misses one by chance.
        let turn = (seed / 2).checked_rem(self.faults.iter().count() as u64).filter(|_| seed % 2 == 1);
        chosen.extend(turn.and_then(|turn| self.faults.iter().nth(turn as usize)).filter(fits));
        // The drawn faults may never find their moment in this store. Kills and pauses come first, and always do.
        let sure = all.iter().find(|fault| fault.needs().is_empty()).or(all.iter().next());
        chosen.into_iter().chain(sure.filter(|_| ease > 0)).collect()
    }
}

/// Cut links and disturbed messages cost almost nothing. A restart takes CPU time, and a disk must be made first. Rude clients and a busy
/// CPU have rounds of their own.
fn weight(family: Family) -> f64 {
    match family {
        Family::Partition | Family::Message => 1.6,
        Family::Stop => 0.1,
        Family::Disk | Family::Client | Family::Cpu => 0.25,
        Family::Kill | Family::Syscall => 0.6,
        _ => 1.0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn crash_points_are_no_sure_faults() {
        let sure = |names| {
            let faults = FaultSet::parse(names, &[], |_| None).unwrap();
            Some(Space { faults, ..Space::default() }.with_sure_faults()?.faults.names().join(","))
        };
        assert_eq!(sure("syscall-kill-at-rename,kill-one").as_deref(), Some("kill-one"));
        assert_eq!(sure("syscall-kill-at-rename"), None);
    }

    #[test]
    fn rounds_stay_within_the_space_and_cover_it() {
        let space = Space {
            choices: vec![vec![Choice::Deadline(Duration::from_secs(1))]],
            workloads: vec![Workload { name: "lin-kv".into(), ..Workload::default() }],
            faults: FaultSet::parse("kill-one,partition-ring,message", &[], |_| None).unwrap(),
            sizes: vec![3, 5],
            overlap_max: 1,
            gaps: vec![Duration::from_secs(1)],
            ..Space::default()
        };
        let mut seen = BTreeSet::new();
        let user = Request::default().with(|user| user.load.deadline = Some(Duration::from_secs(7)));
        for seed in 0..200 {
            let draw = || space.draw(&user, Draw { ease: seed as u32 % 3, ..Draw::of(seed) });
            let round = draw();
            assert_eq!(round, draw(), "seed {seed}");
            assert_eq!((round.overlap(), round.deadline()), (1, user.deadline()), "seed {seed}");
            let faults = round.faults.names.as_deref().unwrap();
            assert!(round.nodes() == 5 || !faults.contains("ring"), "seed {seed}");
            seen.extend(faults.split(',').map(str::to_owned));
        }
        assert_eq!(seen, space.faults.names().into_iter().collect());
    }

    #[test]
    fn due_faults_get_the_round_and_enough_nodes() {
        let parse = |names| FaultSet::parse(names, &[], |_| None).unwrap();
        let space = Space {
            workloads: vec![Workload::default()],
            faults: parse("kill,pause-one,partition-ring"),
            named_faults: ["kill", "pause", "partition-ring"].map(|name| (name.into(), parse(name))).into(),
            sizes: vec![3, 5],
            gaps: vec![Duration::from_secs(1)],
            ..Space::default()
        };
        for seed in 0..20 {
            let round =
                space.draw(&Request::default(), Draw { due: &["pause", "partition-ring"], ..Draw::of(seed) });
            assert_eq!((round.nodes(), round.faults.names.as_deref()), (5, Some("pause-one,partition-ring")));
        }
    }
}
