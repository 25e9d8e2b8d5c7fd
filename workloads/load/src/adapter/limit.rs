//! Decides from observations whether the adapters, and not the store, limited a load.

use super::nodes::ADAPTER_SUFFIX;
use crate::flaw::{Flaw, FlawKind, InsideTimes};
use crate::resources::Usage;
use crate::summary::{BenchResults, Row};
use std::ops::RangeInclusive;

/// A process that uses this many cores needs all of one core, and cannot use a second one. An interpreter with a global
/// lock exceeds 1 by the time in its system calls.
const ONE_CORE: RangeInclusive<f64> = 0.9..=1.5;
/// Processes limit a machine if they take more than this share of the CPU time that other programs leave...
const MACHINE_SHARE_MAX: f64 = 0.5;
/// ...and at least this many cores.
const CORES_MIN: f64 = 0.4;
/// An adapter that wants this many cores has work nearly all the time...
const WANTED_CORES_MIN: f64 = 0.75;
/// ...and is starved if it waits for this share of them.
const STARVED_SHARE_MIN: f64 = 0.15;
/// An adapter reads too slowly if requests spend more than this share of their service time unread...
const UNREAD_SHARE_MAX: f64 = 0.25;
/// ...and more than this time on average. Waking a process takes less.
const UNREAD_MS_FREE: f64 = 1.0;
/// A limit must hold in this share of the intervals. A short stall of the store also stops an adapter.
const INTERVAL_SHARE_MIN: f64 = 0.25;

/// Above this share of the machine, other programs keep an adapter from reading.
const OTHERS_SHARE_MAX: f64 = 0.25;

/// The samples of one node in one interval.
#[derive(Clone, Copy, Debug, Default)]
struct Samples {
    count: u64,
    /// Sums of the numbers of requests over all samples.
    in_flight: f64,
    unread: f64,
    sent: u64,
}

#[derive(Debug, Default)]
struct NodeWaits {
    /// Number and total size of all requests.
    requests: u64,
    bytes: u64,
    intervals: Vec<Samples>,
}

/// Samples of the requests that wait unread in the pipes.
#[derive(Debug, Default)]
pub(super) struct Waits(Vec<NodeWaits>);

impl Waits {
    pub(super) fn new(nodes: usize) -> Waits {
        Waits((0..nodes).map(|_| NodeWaits::default()).collect())
    }

    pub(super) fn count(&mut self, node: usize, bytes: usize) {
        let node = &mut self.0[node];
        node.requests += 1;
        node.bytes += bytes as u64;
        if let Some(samples) = node.intervals.last_mut() {
            samples.sent += 1;
        }
    }

    /// Adds a sample. Behind a full pipe more requests wait than it holds, so all count as unread.
    pub(super) fn sample(
        &mut self,
        interval: u64,
        node: usize,
        in_flight: usize,
        unread_bytes: usize,
        is_full: bool,
    ) {
        let node = &mut self.0[node];
        let unread = unread_bytes as f64 * node.requests as f64 / node.bytes.max(1) as f64;
        node.intervals.resize(interval as usize + 1, Samples::default());
        let samples = &mut node.intervals[interval as usize];
        samples.count += 1;
        samples.in_flight += in_flight as f64;
        samples.unread += if is_full { in_flight as f64 } else { unread.min(in_flight as f64) };
    }

    /// The share of their service time that a node's requests spent unread, if that is too long.
    fn excess(&self, node: usize, row: &Row) -> Option<f64> {
        let samples = self.0.get(node)?.intervals.get((row.t_s / row.length_s).round() as usize)?;
        // Little's law: the mean wait is the mean number of waiting requests divided by their rate.
        let unread = samples.unread / samples.count.max(1) as f64;
        let wait_ms = unread * row.length_s * 1e3 / samples.sent.max(1) as f64;
        let share = samples.unread / samples.in_flight.max(1.0);
        (share > UNREAD_SHARE_MAX && wait_ms > UNREAD_MS_FREE).then_some(share)
    }
}

/// The reasons why the adapters of these nodes were the limit; empty if they were not.
pub(super) fn flaws(
    nodes: &[String],
    waits: &Waits,
    inside: InsideTimes,
    results: &BenchResults,
) -> Vec<Flaw> {
    let measured = results.rows.iter().filter(|row| !row.outside);
    let rows: Vec<&Row> = measured.filter(|row| !is_disturbed(row, results) && !is_crowded(row)).collect();
    // The mean of the values, if enough intervals have one.
    let often = |value: &dyn Fn(&Row) -> Option<f64>| {
        let values: Vec<f64> = rows.iter().filter_map(|row| value(row)).collect();
        let is_often = !values.is_empty() && values.len() as f64 >= INTERVAL_SHARE_MIN * rows.len() as f64;
        is_often.then(|| values.iter().sum::<f64>() / values.len() as f64)
    };
    let (adapters, servers): (Vec<_>, Vec<_>) =
        results.servers.iter().partition(|(name, _)| name.ends_with(ADAPTER_SUFFIX));
    // One reason of a kind says enough, since all nodes run the same adapter.
    let of_core = adapters.iter().find_map(|(name, seen)| {
        let percent = often(&|row| fills_core(seen, row))? * 100.0;
        Some(format!("{}'s adapter used {percent:.0} % of one core", name.trim_end_matches(ADAPTER_SUFFIX)))
    });
    let of_cpu = of_core.or_else(|| {
        let percent = often(&|row| fills_machine(&adapters, row, results))? * 100.0;
        Some(format!("the adapters took {percent:.0} % of the machine's available CPU"))
    });
    // An adapter with a limit of concurrent requests also stops reading when the store has no CPU left.
    let is_store_busy = |row: &Row| {
        servers.iter().any(|(_, seen)| fills_core(seen, row).is_some())
            || fills_machine(&servers, row, results).is_some()
    };
    let of_pipe = nodes.iter().enumerate().find_map(|(at, name)| {
        let percent = often(&|row| waits.excess(at, row).filter(|_| !is_store_busy(row)))? * 100.0;
        Some(format!(
            "requests spent {percent:.0} % of their service time unread in the pipe of {name}'s adapter, so the store did \
             not get the full load; let it handle more requests at a time, or lower the load"
        ))
    });
    let of_cpu = of_cpu.map(|why| format!("{why}; use a faster adapter, or lower the load")).or_else(|| {
        adapters.iter().find_map(|(name, seen)| {
            let percent = often(&|row| starved_share(seen, row))? * 100.0;
            Some(format!(
                "{}'s adapter waited for a core during {percent:.0} % of its work; free the machine, or lower the load",
                name.trim_end_matches(ADAPTER_SUFFIX)
            ))
        })
    });
    let flaw = |(kind, why): (_, Option<String>)| {
        Some(Flaw::new(kind, format!("the adapter was the limit: {}", why?)))
    };
    [(FlawKind::Overhead, of_cpu), (FlawKind::Queue(inside), of_pipe)].into_iter().filter_map(flaw).collect()
}

/// Whether a fault lasts during the row, or the load has not yet recovered from one.
fn is_disturbed(row: &Row, results: &BenchResults) -> bool {
    results.faults.iter().any(|fault| {
        let until_s =
            fault.end_s.zip(fault.recovery_s).map_or(f64::INFINITY, |(end_s, more_s)| end_s + more_s);
        row.t_s + row.length_s > fault.start_s && row.t_s <= until_s
    })
}

/// Whether other programs were busy beside a load in slices, which hits both systems alike. The other system takes about as much as this one.
fn is_crowded(row: &Row) -> bool {
    row.cpu.is_some_and(|cpu| cpu.busy_share - 2.0 * cpu.own_share > OTHERS_SHARE_MAX)
}

/// The growth of a counter per second, between the two readings around the row.
fn rate_during(seen: &[Usage], row: &Row, count: fn(&Usage) -> f64) -> f64 {
    let after = seen.partition_point(|usage| usage.t_s < row.t_s + row.length_s / 2.0);
    let pair = after.checked_sub(1).and_then(|before| seen.get(before..=after));
    // The last two readings may be a moment apart, and the kernel counts hundredths of a second.
    pair.map_or(0.0, |pair| Usage::grown(pair, count) / (pair[1].t_s - pair[0].t_s).max(0.5))
}

fn cores_during(seen: &[Usage], row: &Row) -> f64 {
    rate_during(seen, row, |usage| usage.cpu_s)
}

/// The share of its work for which a busy process waited for a core, if that is too large. Its CPU time alone would look small.
fn starved_share(seen: &[Usage], row: &Row) -> Option<f64> {
    let starved = rate_during(seen, row, |usage| usage.starved_s);
    let wanted = starved + cores_during(seen, row);
    (wanted >= WANTED_CORES_MIN && starved >= STARVED_SHARE_MIN * wanted).then(|| starved / wanted)
}

/// The cores that a process used during the row, if one core was its limit.
fn fills_core(seen: &[Usage], row: &Row) -> Option<f64> {
    Some(cores_during(seen, row)).filter(|cores| ONE_CORE.contains(cores))
}

/// The share of the available CPU time that processes took during the row, if it is too large.
fn fills_machine(all: &[(&String, &Vec<Usage>)], row: &Row, results: &BenchResults) -> Option<f64> {
    let cores: f64 = all.iter().map(|(_, seen)| cores_during(seen, row)).sum();
    let available = results.machine.cores as f64 * (1.0 - results.others_share.unwrap_or(0.0));
    let share = cores / available.max(cores);
    (cores >= CORES_MIN && share > MACHINE_SHARE_MAX).then_some(share)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::summary::Machine;
    use evidence::timeline::Outage;

    /// Judges 8 s on four cores, with 100 requests in flight of which `unread` are unread in the first `seconds`.
    fn judge(
        adapter_cores: f64,
        server_cores: f64,
        unread: usize,
        seconds: u64,
        faults: &[Outage],
    ) -> String {
        let seen = |cores: f64| {
            let usage = |t| Usage { t_s: f64::from(t), cpu_s: cores * f64::from(t), ..Usage::default() };
            (0..=8).map(usage).collect()
        };
        let results = BenchResults {
            machine: Machine { cores: 4, ..Machine::default() },
            rows: (0..8).map(|t| Row { t_s: f64::from(t), length_s: 1.0, ..Row::default() }).collect(),
            servers: [("n1".into(), seen(server_cores)), ("n1 adapter".into(), seen(adapter_cores))].into(),
            faults: faults.to_vec(),
            ..BenchResults::default()
        };
        let mut waits = Waits::new(1);
        for interval in 0..8 {
            for _ in 0..1000 {
                waits.sample(interval, 0, 100, if interval < seconds { unread * 80 } else { 0 }, false);
                waits.count(0, 80);
            }
        }
        let flaws = flaws(&["n1".to_owned()], &waits, InsideTimes::default(), &results);
        flaws.into_iter().map(|flaw| flaw.sentence).collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn adapter_is_the_limit_by_cpu_or_unread_requests() {
        for (reasons, want) in [
            (judge(0.97, 0.2, 0, 0, &[]), "n1's adapter used 97 % of one core"),
            (judge(3.0, 0.2, 0, 0, &[]), "the adapters took 75 % of the machine's"),
            (judge(0.1, 0.2, 60, 8, &[]), "requests spent 60 % of their service time unread"),
        ] {
            assert!(reasons.contains(want) && reasons.lines().count() == 1, "{want}: {reasons}");
        }
    }

    #[test]
    fn busy_adapter_that_waits_for_a_core_is_starved() {
        let share = |cpu_s, starved_s| {
            let seen = [Usage::default(), Usage { t_s: 1.0, cpu_s, starved_s, ..Usage::default() }];
            starved_share(&seen, &Row { length_s: 1.0, ..Row::default() })
        };
        assert_eq!([share(0.25, 0.75), share(0.05, 0.15), share(0.8, 0.05)], [Some(0.75), None, None]);
    }

    #[test]
    fn store_and_faults_are_not_blamed_on_the_adapter() {
        let pause = Outage { end_s: Some(3.0), recovery_s: Some(0.5), ..Outage::default() };
        for (case, reasons) in [
            ("few unread requests", judge(0.5, 0.5, 10, 8, &[])),
            ("an adapter on several cores", judge(1.8, 1.8, 0, 0, &[])),
            ("a store that fills its core", judge(0.2, 1.0, 90, 8, &[])),
            ("a store that fills the machine", judge(0.2, 3.5, 90, 8, &[])),
            ("a short stall", judge(0.2, 0.2, 90, 1, &[])),
            ("a fault", judge(0.2, 0.2, 90, 4, &[pause])),
        ] {
            assert_eq!(reasons, "", "{case}");
        }
    }
}
