//! The searches for a mutant.

use super::list::Mutant;
use crate::usage::cpu_s;
use etcd::scenario::WorkloadName;
use model::raft::{Bounds, Named, Search, Walks};
use serde::{Deserialize, Serialize};
use server::plant::{Area, Plant};
use std::fmt;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    /// Seeds of each random search.
    pub(crate) repeat: u64,
    /// For each of these seeds.
    pub(crate) cpu_limit: std::time::Duration,
    /// Distinct states of a breadth-first search.
    pub(crate) states: usize,
    pub(crate) seeds: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Method {
    Bfs,
    Walks,
    Sim,
}

impl Method {
    pub(crate) const ALL: [Method; 3] = [Method::Bfs, Method::Walks, Method::Sim];
}

impl fmt::Display for Method {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Method::Bfs => "breadth first",
            Method::Walks => "walks",
            Method::Sim => "simulation",
        })
    }
}

/// A successful search: its CPU time, and the check that found the bug.
#[derive(Clone)]
struct Found {
    cpu_s: f64,
    by: String,
}

/// The results of all searches of one kind for a mutant.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub(crate) struct Cell {
    tried: u64,
    found: Option<Finds>,
}

#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
struct Finds {
    count: u64,
    /// Median CPU time, in seconds.
    median_s: f64,
    worst_s: f64,
    /// The checks that found it, the most frequent one first.
    by: String,
}

impl Cell {
    fn new(tried: u64, found: &[Found]) -> Cell {
        let mut times: Vec<f64> = found.iter().map(|found| found.cpu_s).collect();
        times.sort_by(f64::total_cmp);
        let Some(&worst_s) = times.last() else { return Cell { tried, found: None } };
        // The most frequent check, followed by the names of the others.
        let mut by: Vec<(&str, usize)> = Vec::new();
        for found in found {
            match by.iter_mut().find(|(name, _)| *name == found.by) {
                Some((_, count)) => *count += 1,
                None => by.push((&found.by, 1)),
            }
        }
        by.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        let by: Vec<&str> = by.into_iter().map(|(name, _)| name).take(3).collect();
        let (count, median_s) = (found.len() as u64, times[times.len() / 2]);
        Cell { tried, found: Some(Finds { count, median_s, worst_s, by: by.join(", ") }) }
    }

    pub(crate) fn is_found(&self) -> bool {
        self.found.is_some()
    }

    /// Median CPU time of the successful searches.
    pub(crate) fn median_s(&self) -> Option<f64> {
        self.found.as_ref().map(|found| found.median_s)
    }

    /// The inverse of [`Cell::text`], with rounded times.
    pub(super) fn parse(text: &str) -> Option<Cell> {
        let Some((numbers, by)) = text.split_once(" s: ") else {
            let misses = [0, 1].map(|tried| Cell { tried, found: None });
            return misses.into_iter().find(|cell| cell.text() == text);
        };
        let (counts, times) = numbers.split_once(", ").unwrap_or(("1/1", numbers));
        let (count, tried) = counts.split_once('/')?;
        let (median, worst) = times.split_once(" s, ").unwrap_or((times, times));
        let finds = Finds {
            count: count.parse().ok()?,
            median_s: median.parse().ok()?,
            worst_s: worst.parse().ok()?,
            by: by.into(),
        };
        Some(Cell { tried: tried.parse().ok()?, found: Some(finds) })
    }

    pub(crate) fn text(&self) -> String {
        match (self.tried, &self.found) {
            (0, _) => "-".into(),
            (_, None) => "not found".into(),
            (1, Some(Finds { median_s, by, .. })) => format!("{median_s:.2} s: {by}"),
            (tried, Some(Finds { count, median_s, worst_s, by })) => {
                format!("{count}/{tried}, {median_s:.2} s, {worst_s:.2} s: {by}")
            }
        }
    }
}

pub(crate) fn search(limits: &Limits, mutant: Mutant, method: Method) -> Cell {
    let has_core = mutant == Mutant::None || mutant.core().is_some();
    match method {
        Method::Bfs | Method::Walks if !has_core => Cell::default(),
        Method::Bfs => bfs(limits, mutant),
        Method::Walks => repeat(limits, |seed| walks(limits, mutant, seed)),
        Method::Sim => repeat(limits, |seed| simulation(limits, mutant, seed)),
    }
}

/// Searches once per seed. Ends after the first failure if there was no success before.
fn repeat(limits: &Limits, mut search: impl FnMut(u64) -> Option<String>) -> Cell {
    let mut found = Vec::new();
    for seed in 1..=limits.repeat {
        let before = cpu_s();
        match search(seed) {
            Some(by) => found.push(Found { cpu_s: cpu_s() - before, by }),
            None if found.is_empty() => return Cell::new(seed, &found),
            None => {}
        }
    }
    Cell::new(limits.repeat, &found)
}

/// A CPU time limit. Wall-clock time would depend on other load on the machine.
struct Budget {
    until_s: f64,
}

impl Budget {
    fn of(limits: &Limits) -> Budget {
        Budget { until_s: cpu_s() + limits.cpu_limit.as_secs_f64() }
    }

    fn is_left(&self) -> bool {
        cpu_s() < self.until_s
    }
}

/// Bounds under which a mutant can show.
fn bounds(of: Named, mutant: Mutant) -> Bounds {
    let bounds = Bounds { mutation: mutant.core(), ..of.bounds() };
    let changes = mutant.is_of_membership() && bounds.reconfigs == 0;
    if changes { Bounds { reconfigs: 2, ..bounds } } else { bounds }
}

fn bfs(limits: &Limits, mutant: Mutant) -> Cell {
    let search = Search {
        // The options that are normally disabled to limit the search may be the ones that reveal the mutant.
        bounds: Bounds { unheard: true, late: true, ..bounds(Named::Standard, mutant) },
        threads: 1,
        states_max: Some(limits.states),
        time_max: None,
        ..Search::of(Named::Standard)
    };
    let before = cpu_s();
    let found = search.run(|_| {}).counterexample.map(|found| Found {
        cpu_s: cpu_s() - before,
        by: format!("{}, depth {}", found.broken.name(), found.actions.len()),
    });
    Cell::new(1, found.as_slice())
}

/// The configurations for random walks, used in turn, with the relative number of walks. `churn` gets more, because its
/// walks are short, and its bugs rare.
const WALKED: [(Named, u64); 6] = [
    (Named::Deep, 1),
    (Named::Churn, 8),
    (Named::Members, 1),
    (Named::Growing, 1),
    (Named::Five, 1),
    (Named::Exchange, 1),
];
/// Number of walks in the first round, and the maximum. It doubles in every round.
const WALKS_FIRST: u64 = 500;
const WALKS_MOST: u64 = 32_000;

fn walks(limits: &Limits, mutant: Mutant, seed: u64) -> Option<String> {
    let budget = Budget::of(limits);
    let (mut seed, mut count) = (seed << 32, WALKS_FIRST);
    // In every other round, messages carry only one entry. Some bugs with extra entries of a follower show only then.
    let mut batches = true;
    while budget.is_left() {
        for (named, share) in WALKED {
            let (bounds, walks_max) = (bounds(named, mutant), share * count);
            let bounds = Bounds { batches: bounds.batches && batches, ..bounds };
            let walks = Walks { bounds, seed, steps_max: 120, walks_max, time_max: None, threads: 1 };
            if let Some((_, found)) = walks.run().counterexample {
                return Some(found.broken.name().into());
            }
        }
        (seed, count, batches) = (seed + 1, (2 * count).min(WALKS_MOST), !batches);
    }
    None
}

fn simulation(limits: &Limits, mutant: Mutant, seed: u64) -> Option<String> {
    let budget = Budget::of(limits);
    let first = 1 + (seed - 1) * 1_000_000;
    let plans = (first..first + limits.seeds).map(sim::Plan::of);
    let mut in_time = plans.take_while(|_| budget.is_left());
    in_time.find_map(|mut plan| {
        match mutant {
            Mutant::None => {}
            Mutant::Core(mutation) => plan.core.mutation = Some(mutation),
            Mutant::Server(plant) => {
                plan.plant = Some(plant);
                // A bug in the store shows best under the most demanding workload.
                match plant.area() {
                    Area::Store | Area::Refusal => plan.set_workload(WorkloadName::Kv),
                    Area::Lease => plan.set_workload(WorkloadName::Lease),
                    Area::Watch => plan.set_workload(WorkloadName::Watch),
                    Area::Api => plan.set_workload(WorkloadName::Api),
                    Area::Auth => plan.set_workload(WorkloadName::Roles),
                    Area::Raft | Area::Disk | Area::Image | Area::Read | Area::Reply | Area::Members => {}
                }
                match plant {
                    // The lease data of a snapshot has no other checksum, and only leases use every option of a put.
                    Plant::ImageChecksumIgnored | Plant::IgnoreValueEmpties => {
                        plan.set_workload(WorkloadName::Lease);
                    }
                    Plant::WatchIdReused => plan.set_workload(WorkloadName::Api),
                    Plant::ReadOfEarlierLife => plan.restart_often(),
                    // A proposal must arrive in a later term than that in which it was sent.
                    Plant::ForwardedTermIgnored => {
                        plan.set_workload(WorkloadName::Kv);
                        plan.restart_often();
                    }
                    _ => {}
                }
            }
        }
        // A check that could not decide is no finding.
        let finding = sim::run(&plan, false).failure.filter(sim::Failure::is_finding);
        finding.map(|failure| failure.finder().to_string())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cell_shows_times_and_the_most_frequent_check_first() {
        let found = |times: &[(f64, &str)]| -> Vec<Found> {
            times.iter().map(|(cpu_s, by)| Found { cpu_s: *cpu_s, by: (*by).into() }).collect()
        };
        let cells = [
            Cell::default(),
            Cell::new(1, &[]),
            Cell::new(1, &found(&[(0.25, "log matching, depth 4")])),
            Cell::new(3, &found(&[(1.5, "invariants"), (0.5, "liveness"), (0.75, "liveness")])),
        ];
        let texts =
            ["-", "not found", "0.25 s: log matching, depth 4", "3/3, 0.75 s, 1.50 s: liveness, invariants"];
        assert_eq!(cells.map(|cell| cell.text()), texts);
    }
}
