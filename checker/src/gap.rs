//! The answers that a check compared only in part or not at all, and whether `valid` may stand beside them.
//!
//! A check that runs out of time or memory has a [`Why`] instead, which always gives `unknown`.

use crate::verdict::{CheckResult, Verdict, Why};

/// One kind of such answers. Its name is the key of their number in [`CheckResult::counts`], and so part of `results.json`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gap {
    name: &'static str,
    standing: Standing,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Standing {
    /// The guarantee allows any answer here.
    Unpromised,
    /// The answers got a weaker comparison, and an exact one of other answers would show the same mistake.
    Approximated,
    /// The guarantee covers the answers, and no other answer supplies this evidence.
    Unjudged { missing: &'static str },
}

impl Gap {
    /// The final balances are compared exactly. So is the last read of a counter.
    pub(crate) const BOUNDED_READS: Gap = Gap::approximated("reads compared with bounds only");
    /// Each is compared with the transfers, and the final balances exactly.
    pub(crate) const UNORDERED_READS: Gap = Gap::approximated("reads not compared with each other");
    /// The grant bounds them, and the end of the lease is observed.
    pub(crate) const REMAINING_TIMES: Gap = Gap::approximated("remaining times not compared with the clock");
    /// Their values are compared, and later events of the key must continue their versions.
    pub(crate) const EVENT_VERSIONS: Gap = Gap::approximated("versions of events not compared");

    /// No request asked for their receipts, or unanswered ones excuse their absence.
    pub const UNREAD_WRITES: Gap = Gap::unpromised("writes not read back");
    /// The key of the number of acknowledged writes, in the counts that have [`Gap::UNREAD_WRITES`].
    pub const ALL_WRITES: &str = "acknowledged writes";

    pub(crate) const LOCK_REFUSALS: Gap = Gap::unpromised("reasons of refusals not compared");
    pub(crate) const CAS_REFUSALS: Gap = Gap::unpromised("refusals of cas not compared");
    pub(crate) const SERIALIZABLE_READS: Gap = Gap::unpromised("serializable reads not compared");
    pub(crate) const UNORDERED_WRITES: Gap =
        Gap::unpromised("writes not compared, since an earlier write on another node has won");
    pub(crate) const INITIAL_VALUES: Gap = Gap::unpromised("reads of initial values not compared");
    pub(crate) const UNCOMMITTED_POLLS: Gap =
        Gap::unpromised("polls of uncommitted transactions not compared");
    pub(crate) const UNSHARED_COMMITS: Gap =
        Gap::unpromised("logs whose committed offsets differ between nodes, and were not compared");
    /// By function, for the specs that give it no result.
    pub(crate) const ANSWERS: [(&str, Gap); 11] = [
        ("write", Gap::unpromised("answers to write not compared")),
        ("put", Gap::unpromised("answers to put not compared")),
        ("delete", Gap::unpromised("answers to delete not compared")),
        ("add", Gap::unpromised("answers to add not compared")),
        ("remove", Gap::unpromised("answers to remove not compared")),
        ("append", Gap::unpromised("answers to append not compared")),
        ("enqueue", Gap::unpromised("answers to enqueue not compared")),
        ("push", Gap::unpromised("answers to push not compared")),
        ("acquire", Gap::unpromised("answers to acquire not compared")),
        ("release", Gap::unpromised("answers to release not compared")),
        ("transfer", Gap::unpromised("answers to transfer not compared")),
    ];

    pub(crate) const TRANSFERS: Gap = Gap::unjudged(
        "transfers not compared with balances",
        "whether transfers were kept: each needs `from`, `to` and a whole `amount`, and the reads must show its accounts",
    );
    pub(crate) const LIVING_LEASES: Gap = Gap::unjudged(
        "leases whose end was not compared",
        "whether all leases expire: keys were left, and no later read without a fault has seen them go or outwaited their TTL",
    );
    pub(crate) const UNWRITTEN_VALUES: Gap = Gap::unjudged(
        "reads of further unwritten values not compared",
        "the writes of some values: reads of one key found several that no transaction wrote, and only one can be its initial value",
    );

    const OTHERS: [Gap; 15] = [
        Gap::UNREAD_WRITES,
        Gap::UNSHARED_COMMITS,
        Gap::UNCOMMITTED_POLLS,
        Gap::BOUNDED_READS,
        Gap::UNORDERED_READS,
        Gap::REMAINING_TIMES,
        Gap::EVENT_VERSIONS,
        Gap::LOCK_REFUSALS,
        Gap::CAS_REFUSALS,
        Gap::SERIALIZABLE_READS,
        Gap::UNORDERED_WRITES,
        Gap::INITIAL_VALUES,
        Gap::TRANSFERS,
        Gap::LIVING_LEASES,
        Gap::UNWRITTEN_VALUES,
    ];

    const fn unpromised(name: &'static str) -> Gap {
        Gap { name, standing: Standing::Unpromised }
    }

    const fn approximated(name: &'static str) -> Gap {
        Gap { name, standing: Standing::Approximated }
    }

    const fn unjudged(name: &'static str, missing: &'static str) -> Gap {
        Gap { name, standing: Standing::Unjudged { missing } }
    }

    /// Returns the gap that has this key in the counts of a check.
    pub fn named(name: &str) -> Option<Gap> {
        Gap::OTHERS.into_iter().chain(Gap::ANSWERS.map(|(_, gap)| gap)).find(|gap| gap.name == name)
    }

    /// Adds a number of answers to a result, and weighs them.
    pub(crate) fn add_to(self, result: &mut CheckResult, count: usize) {
        assert_eq!(Gap::named(self.name), Some(self), "reports would not show this gap");
        if count == 0 {
            return;
        }
        *result.counts.entry(self.name).or_default() += count as u64;
        match self.standing {
            Standing::Unpromised | Standing::Approximated => {}
            Standing::Unjudged { missing } => {
                let doubt = Verdict::unknown(Why::NotObserved { what: missing.to_owned() });
                result.verdict = std::mem::take(&mut result.verdict).merge(doubt);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unjudged_answer_rules_out_valid() {
        for (gap, count, verdict) in [
            (Gap::LOCK_REFUSALS, 3, "valid"),
            (Gap::BOUNDED_READS, 3, "valid"),
            (Gap::TRANSFERS, 0, "valid"),
            (Gap::TRANSFERS, 3, "unknown"),
        ] {
            let mut result = CheckResult {
                check: "any",
                verdict: Verdict::Valid,
                decided_by: "nothing",
                elapsed: Default::default(),
                counts: Default::default(),
                lacking: Default::default(),
                levels: None,
            };
            gap.add_to(&mut result, count);
            assert_eq!(result.verdict.name(), verdict, "{gap:?}");
            assert_eq!(result.counts.get(gap.name), (count > 0).then_some(&3), "{gap:?}");
        }
    }
}
