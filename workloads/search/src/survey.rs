//! Calm runs before the rounds. They show that the store starts, and remove from the space what it was not built for: a
//! failure there would be a false alarm.

use super::budget::Pace;
use super::calibration;
use super::capacity::Capacity;
use super::doubt::{has_doubt, malformed, shows_wrong_answer};
use super::election::{Election, Reign, has_centre};
use super::kinds::has_own_pace;
use super::message_profile::MessageProfile;
use super::outcome::Outcome;
use crate::announce::{announce, next_aloud};
use crate::episode_run::EpisodeRun;
use crate::episodes::set_episodes;
use cluster::faults::Family;
use evidence::duration;
use judge::{Conclusion, DoubtKind, Results};
use report::{figures, parse_time};
use run::failure::Failure;
use run::request::Request;
use run::runner::Stop;
use run::setup::assumed::has_data;
use run::setup::rounds::{Choice, Space, calm};
use run::trial;
use run::trial::{Order, Pool, Trial, Width};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// The kind of a run without faults, in the table of runs.
pub(super) const CALM: &str = "calm";
/// Times of the load. A store that served too little gets the next one, since its first election may take long.
const LENGTHS: [Duration; 3] = [Duration::from_secs(2), Duration::from_secs(6), Duration::from_secs(25)];
/// Time limit for a run of a guessed workload, as a multiple of its time under load.
const GUESS_TIMES: u32 = 3;
/// Further numbers of nodes for a program that elects no leader. Its messages may then take several hops.
const LARGE_SIZES: [usize; 2] = [7, 9];
/// A fixed primary gets no successor, so the wait for one takes only this share of the search's time, within these limits.
const SUCCESSION_SHARE: f64 = 0.05;
const SUCCESSION_TIME: [Duration; 2] = [Duration::from_secs(2), Duration::from_secs(15)];

pub(super) struct Survey<'a> {
    pub(super) request: &'a Request,
    pub(super) space: &'a mut Space,
    pub(super) outcome: &'a mut Outcome,
    pub(super) capacity: &'a mut Capacity,
    pub(super) out: &'a Path,
    pub(super) width: Width,
    pub(super) stop: &'a Stop,
    /// The end of the search's time.
    pub(super) end: Instant,
    /// When its runs are interrupted.
    pub(super) cut_off: Option<Instant>,
}

/// The calm run that the store has served.
#[derive(Clone, Copy)]
pub(super) struct Calm {
    /// The time of its load, and its real time.
    pub(super) length: Duration,
    pub(super) took: Duration,
    pub(super) pace: Pace,
}

impl Calm {
    /// A guess for servers that have had no calm run, and start in this time.
    pub(super) fn after(start_up: Duration) -> Calm {
        Calm { length: LENGTHS[1], took: start_up + LENGTHS[1], pace: Pace::Plus(start_up.as_secs_f64()) }
    }
}

/// A run without faults under the workload of this index, with the first value of each varied variable.
pub(super) fn calm_run(
    user: &Request,
    space: &Space,
    workload: usize,
    length: Duration,
    seed: u64,
) -> Request {
    let mut request = calm(user, &space.workloads[workload], length, seed);
    for values in &space.choices {
        if let [variable @ Choice::Variable(..), ..] = &values[..] {
            variable.apply(user, &mut request);
        }
    }
    request
}

impl Survey<'_> {
    /// Adds the findings of these runs to the outcome.
    ///
    /// # Errors
    /// If the store does not serve without faults.
    pub(super) fn run(&mut self) -> Result<(Calm, MessageProfile), Failure> {
        let mut profile = MessageProfile::default();
        let (length, took) = self.plain_runs(&mut profile)?;
        if self.space.shows_messages && profile.election.is_none() && !self.space.sizes.is_empty() {
            self.space.sizes.extend(LARGE_SIZES);
        }
        Ok((Calm { length, took, pace: Pace::of(took, length, self.request.clock.virtual_time) }, profile))
    }

    /// Learns from the messages of a program whether and how it chooses a leader. Returns the reign of a leader that was not elected.
    fn observe(&mut self, served: &[(Order<usize>, Results)], profile: &mut MessageProfile) -> Option<Reign> {
        let mut has_leader = !self.space.shows_messages;
        let mut reign = None;
        for (order, results) in served {
            let (journal, nodes) = profile.read_traffic(&order.out, results);
            profile.election = profile.election.take().or_else(|| Election::of(&journal, &nodes));
            has_leader |= profile.election.is_some() || has_centre(&journal, &nodes);
            reign = reign.or_else(|| Reign::of(&journal, &nodes));
        }
        if !has_leader {
            self.space.forget_leader();
            self.outcome.lacks_leader = true;
        }
        if has_leader && profile.election.is_none() { reign } else { None }
    }

    /// Gives a program each cause of messages in turn. That also shows the election of a store whose first leader is appointed, as in
    /// Viewstamped Replication and many kinds of Paxos: `reign` is that of such a leader.
    fn teach(&mut self, reign: Option<&Reign>, profile: &mut MessageProfile) {
        let patience = self.end.saturating_duration_since(Instant::now()).mul_f64(SUCCESSION_SHARE);
        let patience = Duration::from_secs(patience.as_secs()).min(SUCCESSION_TIME[1]);
        if profile.message_types.is_empty()
            || self.space.members.len() < 3
            || patience < SUCCESSION_TIME[0]
            || has_own_pace(self.request)
            || self.outcome.new_findings() > 0
        {
            return;
        }
        let heartbeat = profile
            .election
            .as_ref()
            .map(|election| &election.heartbeat)
            .or(reign.map(|reign| &reign.heartbeat))
            .cloned();
        let (causes, episodes): (Vec<_>, Vec<_>) =
            calibration::episodes(self.space, heartbeat.as_deref(), patience).into_iter().unzip();
        let mut order = self.order("lesson", 0, patience * 4, ());
        order.request.load.rate = None;
        set_episodes(&mut order.request, &episodes);
        let mut order = Some(order);
        let Some((Order { request, out, .. }, trial)) =
            next_aloud(&mut self.pool(), "watching the store's messages", || order.take())
        else {
            return;
        };
        if let Ok(trial) = trial {
            self.outcome.time.add_run(CALM, &request, &trial, &out);
            let (journal, nodes) = profile.read_traffic(&out, &trial.results);
            let start_s = parse_time(&trial.results.run.started).unwrap_or_default();
            let ends: Vec<u64> = EpisodeRun::all(&request, &out)
                .iter()
                .map(|episode| ((start_s + episode.end_s) * 1e6) as u64)
                .collect();
            let episodes: Vec<_> = causes.into_iter().zip(calibration::by_episode(&journal, &ends)).collect();
            profile.learn_calibration(&episodes, &nodes, reign);
            if self.outcome.add_finding(&trial.results, &out) {
                return;
            }
        }
        trial::remove(&out);
    }

    fn pool<T>(&self) -> Pool<T> {
        let mut pool = Pool::new(self.width, self.stop);
        self.cut_off.inspect(|end| pool.end_at(*end));
        pool
    }

    fn order<T>(&self, name: &str, workload: usize, length: Duration, tag: T) -> Order<T> {
        // A run would wait long for the final answers to a workload that the program lacks.
        let limit =
            if self.space.guesses_workloads { length * GUESS_TIMES } else { length + trial::OVERHEAD };
        let request = calm_run(self.request, self.space, workload, length, self.outcome.seed);
        Order { request, out: self.out.join(format!("calm-{name}")), limit, is_alone: false, tag }
    }

    /// Runs the first workload, or each if they are guessed. Returns the time of load that the store needed, and the real
    /// time of such a run.
    fn plain_runs(&mut self, profile: &mut MessageProfile) -> Result<(Duration, Duration), Failure> {
        let guesses = self.space.guesses_workloads;
        let mut pool = self.pool();
        let mut failure: Option<Unserved> = None;
        let mut candidates: Vec<usize> = (0..if guesses { self.space.workloads.len() } else { 1 }).collect();
        for length in LENGTHS {
            if failure.is_some() {
                announce(&format!("the store served too little; trying it for {}", duration::format(length)));
            }
            let mut waiting = candidates.clone().into_iter();
            let mut answered = Vec::new();
            let mut served = Vec::new();
            let mut longest = Duration::ZERO;
            while let Some((order, trial)) = next_aloud(&mut pool, "trying the store without faults", || {
                waiting.next().map(|at| {
                    self.order(
                        &format!("{}-{}s", self.space.workloads[at].name, length.as_secs()),
                        at,
                        length,
                        at,
                    )
                })
            }) {
                let is_cut_off = pool.is_stopped() && !self.stop.is_stopped();
                if is_cut_off && !trial.as_ref().is_ok_and(|trial| is_served(&trial.results, guesses)) {
                    continue;
                }
                let trial = trial?;
                self.outcome.time.add_run(CALM, &order.request, &trial, &order.out);
                let Trial { results, took, .. } = trial;
                if is_served(&results, guesses) {
                    longest = longest.max(took);
                    served.push((order, results));
                    continue;
                }
                let text = format!(
                    "a run without faults got no verdict: {}\nSee {}",
                    results.sentence(),
                    order.out.display()
                );
                let guess = guesses.then_some(&*self.space.workloads[order.tag].name);
                if ends_the_search(&results, guess) && !self.stop.is_stopped() {
                    return Err(Failure::Unknown(text));
                }
                let answers = results.total().ok;
                answered.extend((answers > 0).then_some(order.tag));
                let worse = Unserved { answers, folder: order.out, text }.replace_if_better(&mut failure);
                worse.iter().for_each(|run| trial::remove(&run.folder));
            }
            if !served.is_empty() || self.stop.is_stopped() {
                failure.iter().for_each(|run| trial::remove(&run.folder));
                let reign = self.observe(&served, profile);
                self.accept(served)?;
                self.teach(reign.as_ref(), profile);
                return Ok((length, longest));
            }
            if pool.is_stopped() {
                let earlier = failure.map(|run| format!(". Before that, {}", run.text)).unwrap_or_default();
                let why =
                    "the time ended before the store had passed a run without faults; raise --time-limit";
                return Err(Failure::Unknown(format!("{why}{earlier}")));
            }
            // A store that has answered some workloads is not just slow to start. One that has not may need the time.
            if !answered.is_empty() {
                candidates = answered;
                if guesses && Instant::now() >= self.end {
                    break;
                }
            }
        }
        let Unserved { text, .. } = failure.expect("each run is served or a failure");
        Err(if guesses {
            Failure::Usage(format!(
                "name a --workload; none got a verdict. With the one that got the most answers, {text}"
            ))
        } else {
            Failure::Unknown(text)
        })
    }

    fn accept(&mut self, mut served: Vec<(Order<usize>, Results)>) -> Result<(), Failure> {
        let space = &mut *self.space;
        served.sort_by_key(|(order, _)| order.tag);
        if space.guesses_workloads && !served.is_empty() {
            space.workloads = served.iter().map(|(order, _)| space.workloads[order.tag].clone()).collect();
            // Some workloads share their requests, and differ in their guarantees.
            if served.len() > 1 && served.iter().any(|(_, results)| results.verdict != Conclusion::Valid) {
                let names: Vec<&str> = space.workloads.iter().map(|workload| &*workload.name).collect();
                let text = format!(
                    "the program answers the requests of {}; name those that it is meant for with --workload",
                    names.join(", ")
                );
                return Err(Failure::Usage(text));
            }
        }
        if space.guesses_durability
            && !served.is_empty()
            && !served.iter().any(|(order, _)| has_data(&order.out))
        {
            let keeps_memory =
                |family| matches!(family, Family::Pause | Family::Cpu | Family::Partition | Family::Message);
            for family in space.faults.families().into_iter().filter(|family| !keeps_memory(*family)) {
                space.leave_out(family, "the program stores nothing in $ASSAY_DATA_DIR; if it survives them, name them with --faults");
            }
            space.faults = space.faults.iter().filter(|fault| keeps_memory(fault.family())).collect();
            space.sizes.retain(|size| *size > 1);
            // The faults that remain need nothing of the machine.
            space.gaps_of_promise.clear();
            space.impossible_faults.clear();
        }
        let is_silent = |(_, results): &(_, Results)| figures::message_types(results).next().is_none();
        if space.guesses_durability && !served.is_empty() && served.iter().all(is_silent) {
            let on_links = BTreeSet::from([Family::Partition, Family::Message]);
            for family in &space.faults.families() & &on_links {
                space.leave_out(family, "the nodes send each other no messages");
            }
            space.faults = space.faults.iter().filter(|fault| !on_links.contains(&fault.family())).collect();
        }
        for (order, results) in served {
            self.capacity.learn(&results);
            if !self.outcome.add_finding(&results, &order.out) {
                trial::remove(&order.out);
            }
        }
        Ok(())
    }
}

/// A calm run without a verdict.
struct Unserved {
    answers: u64,
    folder: PathBuf,
    text: String,
}

impl Unserved {
    /// Keeps the run with the most answers, since it is the likeliest workload. Returns the other one.
    fn replace_if_better(self, best: &mut Option<Unserved>) -> Option<Unserved> {
        if best.as_ref().is_some_and(|best| best.answers > self.answers) {
            Some(self)
        } else {
            best.replace(self)
        }
    }
}

/// Whether neither more time nor another workload can help after this run without a verdict. `guess` is its workload, if that was guessed.
fn ends_the_search(results: &Results, guess: Option<&str>) -> bool {
    // A program may end at the first request of another workload, but `echo` has none before its load.
    let has_not_started = results.workloads.is_empty()
        && !has_doubt(results, DoubtKind::Interrupted)
        && guess.is_none_or(|workload| workload == "echo");
    has_not_started
        || has_doubt(results, DoubtKind::StoreFull)
        || guess.is_none() && malformed(results).is_some()
}

/// Whether the store speaks the workload of this run, rightly or not.
fn is_served(results: &Results, is_guess: bool) -> bool {
    // A program for another workload may answer the reads of this one.
    let mut counts = results.workloads.iter().flat_map(|workload| &workload.counts);
    let takes_writes = !has_doubt(results, DoubtKind::HardlyAnyWrite)
        // An anomaly may have ended the run after a few writes.
        || counts.any(|(f, count)| f != "read" && count.ok == count.total());
    match results.verdict {
        Conclusion::Valid => true,
        Conclusion::Anomaly => {
            !results.workloads.is_empty()
                && (!is_guess || results.doubts.is_empty() || takes_writes && shows_wrong_answer(results))
        }
        // A node has crashed under load. The rounds will make that a finding.
        Conclusion::Unknown => !is_guess && has_doubt(results, DoubtKind::NoStore) && results.total().ok > 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::{Doubt, WorkloadResult};

    #[test]
    fn only_a_hopeless_calm_run_ends_the_search() {
        for (kind, has_load, guess, ends) in [
            (DoubtKind::NoStore, false, None, true),
            (DoubtKind::NoStore, false, Some("echo"), true),
            (DoubtKind::NoStore, false, Some("lin-kv"), false),
            (DoubtKind::Interrupted, false, None, false),
            (DoubtKind::HardlyServed, true, None, false),
            (DoubtKind::MalformedAnswers, true, None, true),
            (DoubtKind::MalformedAnswers, true, Some("lin-kv"), false),
        ] {
            let mut results = Results::default();
            results.doubt(Doubt::new(kind, ""));
            results.workloads.extend(has_load.then(WorkloadResult::default));
            assert_eq!(ends_the_search(&results, guess), ends, "{kind} {guess:?}");
        }
    }

    #[test]
    fn run_with_the_most_answers_explains_the_failure() {
        let mut best = None;
        let run = |answers| Unserved { answers, folder: PathBuf::new(), text: String::new() };
        let dropped =
            [3, 9, 5].map(|answers| run(answers).replace_if_better(&mut best).map(|run| run.answers));
        assert_eq!((dropped, best.map(|run| run.answers)), ([None, Some(3), Some(5)], Some(9)));
    }
}
