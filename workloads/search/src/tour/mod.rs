//! The tour with which a search of servers opens: a fixed list of situations, at the extreme settings and then at the defaults.
//!
//! Each stop disturbs one node, makes it answer for the result, and waits long enough. No stop knows a store.

mod checklist;
mod steps;
mod stop;
#[cfg(test)]
mod tests;

use super::point::Point;
use crate::episode_run::EpisodeRun;
use crate::episodes::{Episode, episodes_of, set_episodes};
use checker::sort::SharedSort;
pub(super) use checklist::Checklist;
use checklist::{State, Visit};
use generator::Rate;
use harness::scenario::{Reach, Step};
use judge::Results;
use run::request::Request;
use run::setup::rounds::{Choice, Space, calm};
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;
use steps::Writer;
use stop::{Company, Stop};

/// Each further workload would add some minutes. The first of these names that a store has gets the stops that are played once.
const WORKLOADS_MAX: usize = 3;
const PREFERRED: [&str; 4] = ["lin-kv", "register", "lock", "lease"];
/// The calls that publish, remove or persist a file, in the order of their stops.
const CALLS: [&str; 3] = ["rename", "unlink", "sync"];
const CALLS_MAX: usize = 24;
/// The length of a round: a fixed time, or a multiple of its cluster's start time.
const ROUND_MIN: Duration = Duration::from_secs(90);
const ROUND_STARTS: u32 = 6;
const RATE: u64 = 30;
/// Maximum number of rounds for a stop that lacks its event or its verdict.
const TRIES: u32 = 2;

#[derive(Default)]
pub(super) struct Tour {
    entries: Vec<Entry>,
    /// Whether a node has taken over from another; `None` until a stop has waited for that.
    has_seen_failover: Option<bool>,
    /// The position of a variable that keeps its default among the extreme settings. One value may keep a store from serving, and would
    /// then cost all others their verdicts.
    spared: Option<usize>,
}

struct Entry {
    stop: Stop,
    is_extreme: bool,
    workload: String,
    state: State,
    tries: u32,
    /// The number of the round that has it now.
    round: Option<u64>,
}

impl Entry {
    fn is_open(&self) -> bool {
        self.round.is_none()
            && self.state != State::Done
            && self.state != State::Finding
            && self.tries < TRIES
    }

    /// Entries with the same leg can share a cluster. The smallest one comes first.
    fn leg(&self, space: &Space) -> (u32, bool, Company) {
        (self.tries, !self.is_extreme, self.stop.company(space))
    }
}

/// The lists of values that a round draws from, as far as they are settings of the store.
fn variables(space: &Space) -> impl Iterator<Item = &Vec<Choice>> {
    space.choices.iter().filter(|values| matches!(values[..], [Choice::Variable(..) | Choice::Swarm, ..]))
}

impl Tour {
    /// A program gets no tour, since its basic situations do the same with single messages.
    pub(super) fn new(space: &Space, user: &Request) -> Tour {
        let mut tour = Tour::default();
        if space.shows_messages || super::kinds::has_own_pace(user) {
            return tour;
        }
        let mut workloads: Vec<String> = space.workload_names().collect();
        workloads.shared_sort_by_key(|name| {
            PREFERRED.iter().position(|first| first == name).unwrap_or(usize::MAX)
        });
        workloads.dedup();
        workloads.truncate(WORKLOADS_MAX);
        let with = |is_extreme| user.with(|round| tour.set_variables(space, user, round, is_extreme));
        let has_extremes = with(true) != with(false);
        for is_extreme in has_extremes.then_some(true).into_iter().chain([false]) {
            for (at, workload) in workloads.iter().enumerate() {
                let once = if at == 0 { stop::of_first_workload(space) } else { Vec::new() };
                tour.add(once.into_iter().chain(stop::of_each_workload(space)), is_extreme, workload);
            }
        }
        tour
    }

    /// Gives a round the last value of each variable, or else the first.
    fn set_variables(&self, space: &Space, user: &Request, round: &mut Request, is_extreme: bool) {
        for (at, values) in variables(space).enumerate() {
            if is_extreme && self.spared != Some(at) {
                values[values.len() - 1].apply(user, round);
            } else if let default @ Choice::Variable(..) = &values[0] {
                default.apply(user, round);
            }
        }
    }

    /// Spares the next variable if a round with the present extreme settings has not served to its end.
    pub(super) fn note_outage(&mut self, space: &Space, user: &Request, round: &Request) {
        let extreme = user.with(|extreme| self.set_variables(space, user, extreme, true));
        let count = variables(space).count();
        if count > 1 && extreme.store.env == round.store.env {
            self.spared = Some(self.spared.map_or(0, |at| (at + 1) % count));
        }
    }

    fn add(&mut self, stops: impl Iterator<Item = Stop>, is_extreme: bool, workload: &str) {
        let entry = |stop| Entry {
            stop,
            is_extreme,
            workload: workload.to_owned(),
            state: State::NoTime,
            tries: 0,
            round: None,
        };
        self.entries.extend(stops.map(entry));
    }

    /// Whether a stop waits for its first round.
    pub(super) fn is_open(&self) -> bool {
        self.entries.iter().any(|entry| entry.is_open() && entry.tries == 0)
    }

    /// The next round, with stops for at most `longest`; `None` if no stop fits.
    pub(super) fn next_round(
        &mut self,
        space: &Space,
        user: &Request,
        [number, seed]: [u64; 2],
        longest: Duration,
    ) -> Option<Request> {
        let fitting =
            self.entries.iter().filter(|entry| entry.is_open() && entry.stop.length(space) <= longest);
        let first = fitting.min_by_key(|entry| entry.leg(space))?;
        let leg @ (tries, is_default, company) = first.leg(space);
        let workload = first.workload.clone();
        let mut writer = Writer::new(space, &workload, self.has_seen_failover == Some(false));
        let mut episodes = vec![Episode::of(Step::sleep_ms(1))];
        let mut left =
            longest.min(ROUND_MIN.max(space.start_up * ROUND_STARTS).max(first.stop.length(space)));
        for entry in &mut self.entries {
            if entry.is_open()
                && entry.leg(space) == leg
                && entry.workload == workload
                && let Some(rest) = left.checked_sub(entry.stop.length(space))
            {
                left = rest;
                entry.round = Some(number);
                episodes.push(writer.episode(&entry.stop, episodes.len()));
            }
        }
        let mut round = calm(user, &space.workloads[0], Duration::ZERO, seed);
        self.set_variables(space, user, &mut round, !is_default);
        round.checks.must_recover = company != Company::Unpromised;
        // Some checks have too little evidence without a load, so a second try has one.
        let has_load = match company {
            Company::Opening | Company::Crashes => true,
            Company::Quiet | Company::CatchUps => tries > 0,
            Company::Unpromised => false,
        };
        round.load.rate = if has_load { user.load.rate.or(Rate::new(space.fitting(RATE))) } else { None };
        round.load.workload = Some(workload);
        set_episodes(&mut round, &episodes);
        Some(round)
    }

    /// Whether the round of this number has a fault that the store need not survive.
    pub(super) fn is_unpromised(&self, number: u64) -> bool {
        self.entries.iter().any(|entry| entry.round == Some(number) && entry.stop == Stop::FullDisk)
    }

    /// Takes the stops back from a round that the search itself has cut off.
    pub(super) fn take_back(&mut self, number: u64) {
        self.entries.iter_mut().for_each(|entry| _ = entry.round.take_if(|round| *round == number));
    }

    /// Gives up the extreme settings if the round of this number had them, and returns whether it had.
    pub(super) fn drop_extremes(&mut self, number: u64) -> bool {
        let is_extreme = self.entries.iter().any(|entry| entry.round == Some(number) && entry.is_extreme);
        for entry in self
            .entries
            .iter_mut()
            .filter(|entry| is_extreme && entry.is_extreme && entry.state == State::NoTime)
        {
            entry.state = State::NoVerdict;
            entry.tries = TRIES;
        }
        is_extreme
    }

    /// Takes note of a round that has ended in this folder. `results` is `None` if it has no verdict. The store's time for a failover
    /// goes into the space.
    pub(super) fn learn(
        &mut self,
        space: &mut Space,
        number: u64,
        round: &Request,
        results: Option<&Results>,
        folder: &Path,
    ) {
        let episode_runs = EpisodeRun::all(round, folder);
        let episodes = episodes_of(round);
        let of_anomaly = results
            .and_then(|results| EpisodeRun::of_anomaly(&episode_runs, results))
            .map(|episode| episode.max(1));
        let has_begun = episode_runs.iter().skip(1).any(EpisodeRun::has_begun);
        let mut watched = None;
        let mut at_finding = None;
        let entries = self.entries.iter_mut().filter(|entry| entry.round == Some(number));
        for (at, entry) in (1..).zip(entries) {
            entry.round = None;
            let episode_run = &episode_runs[at];
            if !episode_run.has_begun() && has_begun {
                continue;
            }
            entry.tries += 1;
            entry.state = match results {
                _ if of_anomaly == Some(at) => State::Finding,
                Some(_) if episode_run.has_reached_all() => State::Done,
                Some(_) if episode_run.is_complete() => State::InVain,
                // The round was wound up during this stop.
                Some(_) if has_begun => {
                    entry.tries -= u32::from(at > 1);
                    entry.state
                }
                Some(_) | None => State::NoVerdict,
            };
            if let (State::Finding, Stop::Failover(family, _)) = (entry.state, &entry.stop) {
                at_finding = Some(*family);
            }
            if let Stop::Watch { is_catching_up } = entry.stop {
                watched = Some((is_catching_up, entry.is_extreme, entry.workload.clone()));
            }
            if let Stop::Failover(..) = entry.stop
                && let Some(&(took_s, result)) = takeover(space, &episodes[at], episode_run)
            {
                let has_come = result == Reach::Reached;
                self.has_seen_failover = self.has_seen_failover.max(Some(has_come));
                if has_come {
                    space.note_failover(Duration::from_secs_f64(took_s));
                } else {
                    // A second try would wait the full time limit again.
                    entry.tries = TRIES;
                }
            }
        }
        // The same fault on another node would most likely show the same bug, at the cost of a start.
        for entry in self.entries.iter_mut().filter(|entry| entry.round.is_none()) {
            if matches!(entry.stop, Stop::Failover(family, _) if Some(family) == at_finding) {
                entry.tries = entry.tries.max(1);
            }
        }
        if let Some((is_catching_up, is_extreme, workload)) = watched {
            self.add_crashes(Point::of_calls(folder), is_catching_up, is_extreme, &workload);
        }
    }

    fn add_crashes(
        &mut self,
        mut points: Vec<Point>,
        is_catching_up: bool,
        is_extreme: bool,
        workload: &str,
    ) {
        let rank = |point: &Point| CALLS.iter().position(|call| point.is_call(call));
        points.retain(|point| rank(point).is_some());
        points.shared_sort_by_key(rank);
        points.truncate(CALLS_MAX);
        let mut stops: Vec<Stop> =
            points.into_iter().map(|point| Stop::Crash { point, is_catching_up }).collect();
        stops.retain(|stop| {
            self.entries.iter().all(|entry| entry.stop != *stop || entry.is_extreme != is_extreme)
        });
        self.add(stops.into_iter(), is_extreme, workload);
    }

    /// The faults of the catalogue for which stops that are done stand.
    pub(super) fn faults(&self) -> BTreeSet<String> {
        let done = self.entries.iter().filter(|entry| entry.state == State::Done);
        done.filter_map(|entry| entry.stop.fault()).collect()
    }

    pub(super) fn has_outlasted_timers(&self) -> bool {
        self.entries.iter().any(|entry| matches!(entry.stop, Stop::Outlast(..)) && entry.state == State::Done)
    }

    /// The state of the tour after the time `took`, in which up to `lanes` clusters have run side by side.
    pub(super) fn checklist(&self, space: &Space, took: Duration, lanes: u32) -> Checklist {
        let length = |is_played: bool| {
            let entries = self.entries.iter().filter(|entry| (entry.state != State::NoTime) == is_played);
            entries.map(|entry| entry.stop.length(space)).sum::<Duration>()
        };
        let [played, rest] = [true, false].map(length);
        let needs = if played.is_zero() { rest / lanes } else { took.mul_f64(rest.div_duration_f64(played)) };
        let visit = |Entry { stop, is_extreme, workload, state, .. }: &Entry| Visit {
            stop: stop.to_string(),
            is_extreme: *is_extreme,
            workload: workload.clone(),
            state: *state,
        };
        Checklist {
            visits: self.entries.iter().map(visit).collect(),
            needs_s: (!rest.is_zero()).then(|| (took + needs).as_secs().next_multiple_of(60)),
            has_seen_failover: self.has_seen_failover,
        }
    }
}

/// The duration in s and the result of the wait for another node, if that wait has come to its end.
fn takeover<'a>(space: &Space, episode: &Episode, episode_run: &'a EpisodeRun) -> Option<&'a (f64, Reach)> {
    let waits = [false, true].map(|lacks_failover| Writer::new(space, "", lacks_failover).takeover());
    let played = episode_run.played.get(episode.steps().iter().position(|step| waits.contains(step))?)?;
    matches!(played.1, Reach::Reached | Reach::Skipped).then_some(played)
}
