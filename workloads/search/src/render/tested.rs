//! What a search has done to the store, what is left, and how to go on.

use super::{Row, first_of, list};
use crate::coverage::add;
use crate::outcome::Outcome;
use crate::required::Counts;
use checker::render::visible;
use judge::words::counted;
use std::collections::BTreeSet;

/// The columns of the map whose situations end a process.
const CRASHES: [&str; 3] = ["crash", "crash all", "stall"];
/// The columns whose rows name nothing that the store does, or whose situations have no fault.
const UNAIMED: [&str; 4] = ["fault", "long fault", "image", "watch"];

/// The call and its file, such as `sync wal.*`. The name of a situation has them in backticks, after `before` or `after`.
fn call_of(situation: &str) -> Option<&str> {
    let (_, rest) = situation.split_once(" before `").or_else(|| situation.split_once(" after `"))?;
    rest.split('`').next()
}

impl Outcome {
    pub(crate) fn tested_rows(&self) -> Vec<Row> {
        let covered = &self.coverage;
        let workloads =
            covered.workloads.iter().map(|(name, rounds)| format!("{name} ({})", counted(rounds, "round")));
        let family = |fault: &str| fault.split('-').next().unwrap_or(fault).to_owned();
        let mut families = Counts::new();
        add(&mut families, covered.faults.iter().map(|(fault, count)| (family(fault), *count)));
        let aimed = self.cells.reached().filter(|[_, column, _]| !UNAIMED.contains(column));
        // A store without followers gets these writes too.
        let during: BTreeSet<&str> =
            aimed.map(|[row, ..]| row.trim_end_matches(" through a follower")).collect();
        let mut rows = vec![
            ("workloads", workloads.collect::<Vec<_>>().join(", ")),
            ("faults", list(&families)),
            ("during", first_of(&during.into_iter().collect::<Vec<_>>())),
            ("crashes", self.crashes()),
        ];
        let failovers = covered.leader_changes.max(self.cells.has_seen_failover().into());
        rows.extend((failovers > 0).then(|| ("failovers", format!("at least {failovers}"))));
        rows.extend(covered.versions.iter().map(|[old, new]| ("versions", format!("from {old} to {new}"))));
        rows.extend(self.cells.of_own_files().map(|(file, [reached, all])| {
            let share = if reached == 0 {
                "no situation".to_owned()
            } else {
                format!("{reached} of {}", counted(all, "situation"))
            };
            ("your file", format!("{}: {share} reached", visible(file)))
        }));
        rows.retain(|(_, text)| !text.is_empty());
        rows
    }

    /// Empty if no crash was aimed at a call.
    fn crashes(&self) -> String {
        let crashes = self.cells.reached().filter(|[_, column, _]| CRASHES.contains(column));
        let calls: BTreeSet<&str> = crashes.filter_map(|[.., name]| call_of(name)).collect();
        let images = self.cells.reached().filter(|[_, column, _]| *column == "image").count();
        let at_calls = (!calls.is_empty()).then(|| format!("at {} of call", counted(calls.len(), "kind")));
        let restarts =
            (images > 0).then(|| format!("{} from crash images", counted(images, "different restart")));
        at_calls.into_iter().chain(restarts).collect::<Vec<_>>().join("; ")
    }

    /// Empty if the searches of this store have reached all its situations.
    pub(super) fn remaining(&self) -> String {
        match self.cells.remaining() {
            [0, _] => String::new(),
            [left, all] => {
                format!("{left} of {all} situations, which no search of this store has reached yet")
            }
        }
    }

    /// For a search that has passed.
    pub(super) fn next_step(&self) -> &'static str {
        match self.cells.remaining() {
            [0, _] => "to test more, raise --time-limit, or see `assay manual search`",
            _ => {
                "search again to go on with those situations, or raise --time-limit; see `assay manual search`"
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use std::path::Path;

    #[test]
    fn valid_search_speaks_of_the_store() {
        let mut outcome = Outcome::new(String::new(), 1);
        outcome.coverage.rounds = 2;
        outcome.coverage.workloads.insert("lin-kv".into(), 2);
        let reached = json!({"tries": 1, "arose": 1});
        let map = json!({"has_seen_failover": true, "own_rows": ["mine.toml", "other.toml"], "areas": {
            "mine.toml": {"fault": {"known": 2, "ever": 2, "played": {"mine": reached}}},
            "a write": {"crash": {"known": 10, "ever": 3, "played": {
                "a write, a crash before `sync wal` of the leader, then reads": reached,
                "a write, a crash after `sync wal` of the witness, then reads": reached,
                "a write, a crash after `rename snap`, then reads": reached,
                "a write, a crash after `unlink wal`, then reads": {"tries": 1},
            }}},
            "an election": {"watch": {"known": 1, "ever": 1, "played": {"an election, watched": reached}}},
        }});
        outcome.cells = serde_json::from_value(map).unwrap();
        outcome.add_unknown("fault-without-effect", String::new(), Path::new("round-1"), false);
        outcome.conclude();
        let screen = outcome.screen(Path::new("out"), "assay", false).text(false);
        for line in [
            "workloads   lin-kv (2 rounds)\n",
            "during      a write\n",
            "crashes     at 2 kinds of call\n",
            "failovers   at least 1\n",
            "your file   mine.toml: 1 of 2 situations reached\n",
            "your file   other.toml: no situation reached\n",
            "remaining   7 of 13 situations",
            "retried     1 run without a verdict",
            "next        search again",
        ] {
            assert!(screen.contains(line), "{line}: {screen}");
        }
    }
}
