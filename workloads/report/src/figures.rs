//! The figures by which Maelstrom's challenges are graded. They are counts of checks, so `results.json` has them too.

use checker::gap::Gap;
use judge::{Check, Results, UNTESTED};
use std::collections::BTreeMap;

const MESSAGES: &str = "server_messages";
const OPERATIONS: &str = "operations";
/// Begins the name of the count of a type of messages.
const OF_TYPE: &str = "type ";
/// Begins the name of the count that marks an assertion as violated. Its label follows.
pub const BROKEN: &str = "broken ";
/// The counts that the check of a broadcast or a set reports.
const STABLE: [&str; 4] = ["stable_median_ms", "stable_p95_ms", "stable_p99_ms", "stable_max_ms"];

/// The check that all messages followed the protocol, with the number of those among nodes and services.
pub fn of_messages(messages: u64, operations: u64, types: BTreeMap<String, u64>) -> Check {
    let types = types.into_iter().map(|(name, count)| (format!("{OF_TYPE}{name}"), count));
    let counts = [(MESSAGES.to_owned(), messages), (OPERATIONS.to_owned(), operations)]
        .into_iter()
        .chain(types)
        .collect();
    Check { name: "protocol".into(), decided_by: "reading each message".into(), counts, ..Check::default() }
}

/// Number of the messages of each type between the nodes of a program.
pub fn message_types(results: &Results) -> impl Iterator<Item = (String, u64)> {
    let counts = results.checks.iter().flat_map(|check| &check.counts);
    counts.filter_map(|(name, count)| Some((name.strip_prefix(OF_TYPE)?.to_owned(), *count)))
}

/// The figures of all checks, a line each.
pub(super) fn all(results: &Results) -> impl Iterator<Item = String> {
    results.workloads.iter().flat_map(|workload| &workload.checks).chain(&results.checks).filter_map(describe)
}

/// Describes the answers that a check did not compare, or only in part, a line for each kind.
pub(super) fn uncompared(check: &Check) -> impl Iterator<Item = String> {
    check.counts.iter().filter_map(|(name, count)| {
        Some(match (Gap::named(name)?, check.counts.get(Gap::ALL_WRITES)) {
            (Gap::UNREAD_WRITES, Some(all)) => {
                format!("{UNTESTED}{count} of {all} writes were not read back")
            }
            _ => format!("{name}: {count}"),
        })
    })
}

pub(super) fn describe(check: &Check) -> Option<String> {
    let count = |name: &str| check.counts.get(name).copied();
    if let [Some(median), Some(p95), Some(p99), Some(max)] = STABLE.map(count) {
        return Some(format!(
            "stable latencies, until every read has an element: median {median} ms, p95 {p95} ms, p99 {p99} ms, max {max} ms"
        ));
    }
    let (messages, operations) = (count(MESSAGES)?, count(OPERATIONS)?);
    Some(format!(
        "messages per operation (msgs-per-op): {:.2} between servers",
        messages as f64 / operations.max(1) as f64
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uncompared_answers_get_a_line() {
        let counts = [("answers to put not compared".to_owned(), 12), ("operations".to_owned(), 30)].into();
        let check = Check { counts, ..Check::default() };
        assert_eq!(Vec::from_iter(uncompared(&check)), ["answers to put not compared: 12"]);
        let counts = [("writes not read back".to_owned(), 12), (Gap::ALL_WRITES.to_owned(), 400)].into();
        let check = Check { counts, ..Check::default() };
        assert_eq!(
            uncompared(&check).collect::<Vec<_>>(),
            ["not tested: 12 of 400 writes were not read back"]
        );
    }
}
