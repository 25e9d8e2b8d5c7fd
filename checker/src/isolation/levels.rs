//! Tells which consistency levels an anomaly rules out.
//!
//! The lattice and what each level forbids follow Adya ("Weak Consistency", 1999), Bailis et al. ("Highly
//! Available Transactions", VLDB 2013), Cerone, Bernardi and Gotsman ("A Framework for Transactional
//! Consistency Models", CONCUR 2015), Daudjee and Salem ("Lazy Database Replication with Snapshot
//! Isolation", VLDB 2006) and <https://jepsen.io/consistency>.
//!
//! The lattice has every implication of Elle's between these levels. It adds those that hold because transactions read
//! single keys and no predicates: consistent view is then the same as parallel snapshot isolation (Cerone, Gotsman and
//! Yang, "Algebraic Laws for Weak Consistency", CONCUR 2017), and repeatable read demands a serial order.

use std::collections::BTreeSet;

use serde::Serialize;

use crate::anomaly_kind::AnomalyKind;
use crate::quorum_levels;
use crate::verdict::AnomalyKind::*;
use crate::workloads::STRICT_SERIALIZABLE;

struct Level {
    name: &'static str,
    /// Weaker levels that it implies directly.
    implies: &'static [&'static str],
    /// Anomalies that it forbids in addition to those levels.
    forbids: &'static [AnomalyKind],
}

/// The strongest level.
pub const STRONGEST: &str = STRICT_SERIALIZABLE;

/// The strongest level that does not require real-time order.
pub(crate) const STRONGEST_OF_SESSIONS: &str = "strong-session-serializable";

/// Serializable, and linearizable for each key.
pub(crate) const PER_KEY: &str = "serializable-per-key-linearizable";

/// All levels, from weak to strong.
const LEVELS: [Level; 25] = [
    Level {
        name: "read-uncommitted",
        implies: &[],
        forbids: &[G0, DuplicateElement, CyclicVersions, PhantomElement, PhantomValue, FutureRead],
    },
    Level {
        name: "read-committed",
        implies: &["read-uncommitted"],
        forbids: &[G1a, G1b, G1c, DirtyUpdate, IncompatibleOrder],
    },
    Level { name: "monotonic-atomic-view", implies: &["read-committed"], forbids: &[NonMonotonicRead] },
    Level { name: "cursor-stability", implies: &["read-committed"], forbids: &[LostUpdate] },
    Level { name: "read-atomic", implies: &["monotonic-atomic-view"], forbids: &[Internal, FracturedRead] },
    Level { name: "causal-cerone", implies: &["read-atomic"], forbids: &[CausalViolation] },
    Level { name: "update-atomic", implies: &["read-atomic"], forbids: &[LostUpdate] },
    Level { name: "prefix", implies: &["causal-cerone"], forbids: &[LongFork] },
    Level {
        name: "consistent-view",
        implies: &["cursor-stability", "causal-cerone", "update-atomic"],
        forbids: &[GSingle],
    },
    Level { name: "parallel-snapshot-isolation", implies: &["consistent-view"], forbids: &[] },
    Level {
        name: "snapshot-isolation",
        implies: &["prefix", "parallel-snapshot-isolation"],
        forbids: &[GNonadjacent],
    },
    Level {
        name: "repeatable-read",
        implies: &["cursor-stability", "update-atomic", "prefix"],
        forbids: &[GSingle, GNonadjacent, G2Item, NotSerializable],
    },
    Level { name: "serializable", implies: &["repeatable-read", "snapshot-isolation"], forbids: &[] },
    Level { name: "strong-session-read-uncommitted", implies: &["read-uncommitted"], forbids: &[G0Process] },
    Level {
        name: "strong-session-read-committed",
        implies: &["read-committed", "strong-session-read-uncommitted"],
        forbids: &[G1cProcess],
    },
    Level {
        name: "strong-session-monotonic-atomic-view",
        implies: &["monotonic-atomic-view", "strong-session-read-committed"],
        forbids: &[NonMonotonicReadProcess],
    },
    Level {
        name: "strong-session-read-atomic",
        implies: &["read-atomic", "strong-session-monotonic-atomic-view"],
        forbids: &[FracturedReadProcess, StaleReadProcess],
    },
    Level {
        name: "strong-session-causal",
        implies: &["causal-cerone", "strong-session-read-atomic"],
        forbids: &[CausalViolationProcess],
    },
    Level {
        name: "strong-session-snapshot-isolation",
        implies: &["snapshot-isolation", "strong-session-causal"],
        forbids: &[GSingleProcess, GNonadjacentProcess],
    },
    Level {
        name: "strong-session-serializable",
        implies: &["serializable", "strong-session-snapshot-isolation"],
        forbids: &[G2ItemProcess, NotSerializableProcess],
    },
    Level {
        name: "strong-read-uncommitted",
        implies: &["strong-session-read-uncommitted"],
        forbids: &[G0Realtime],
    },
    Level {
        name: "strong-read-committed",
        implies: &["strong-session-read-committed", "strong-read-uncommitted"],
        forbids: &[G1cRealtime],
    },
    Level {
        name: "strong-snapshot-isolation",
        implies: &["strong-session-snapshot-isolation", "strong-read-committed"],
        forbids: &[GSingleRealtime, GNonadjacentRealtime, LostAppend],
    },
    Level { name: PER_KEY, implies: &["serializable"], forbids: &[NotLinearizable, LostAppend] },
    Level {
        name: "strict-serializable",
        implies: &["strong-session-serializable", "strong-snapshot-isolation", PER_KEY],
        forbids: &[G2ItemRealtime, NotSerializableRealtime, WrongAnswer],
    },
];

/// Other names of levels, as Adya, Elle and Maelstrom use them.
const ALIASES: [(&str, &str); 20] = [
    ("PL-1", "read-uncommitted"),
    ("PL-2", "read-committed"),
    ("PL-CS", "cursor-stability"),
    // Only Cerone et al. leave the order of a session out of causal consistency.
    ("causal", "strong-session-causal"),
    ("PL-2+", "consistent-view"),
    ("PL-SI", "snapshot-isolation"),
    ("PL-2.99", "repeatable-read"),
    ("PL-3", "serializable"),
    ("conflict-serializable", "serializable"),
    ("view-serializable", "serializable"),
    ("1SR", "serializable"),
    ("strong-session-PL-1", "strong-session-read-uncommitted"),
    ("strong-session-PL-2", "strong-session-read-committed"),
    ("session-serializable", STRONGEST_OF_SESSIONS),
    ("sequential", STRONGEST_OF_SESSIONS),
    ("strong-PL-1", "strong-read-uncommitted"),
    ("strong-PL-2", "strong-read-committed"),
    ("PL-SS", STRONGEST),
    ("strong-serializable", STRONGEST),
    ("linearizable", STRONGEST),
];

/// Levels of Elle that no check decides: their names, and a level that implies them.
const UNCHECKED: [(&[&str], &str); 4] = [
    (&["monotonic-view", "PL-2L"], "consistent-view"),
    (&["forward-consistent-view", "PL-FCV", "monotonic-snapshot-read", "PL-MSR"], "snapshot-isolation"),
    (&["update-serializable", "PL-3U"], "serializable"),
    (&["PRAM"], "strong-session-causal"),
];

/// The consistency levels that hold or do not hold.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Levels {
    /// The weakest levels that are violated.
    pub broken: Vec<&'static str>,
    /// Levels that are violated because they imply one in `broken`.
    pub also_broken: Vec<&'static str>,
    /// The strongest levels that no anomaly rules out.
    pub possible: Vec<&'static str>,
}

/// Returns the names of all levels of transactions, from weak to strong.
pub fn names() -> impl Iterator<Item = &'static str> {
    LEVELS.iter().map(|level| level.name)
}

/// Returns [`names`], and the levels that only registers and sets have.
pub fn all_names() -> impl Iterator<Item = &'static str> {
    names().chain(quorum_levels::ALL.iter().map(|level| level.name))
}

/// Returns the level with this name or alias. For example, `linearizable` is strict serializability.
pub fn named(name: &str) -> Option<&'static str> {
    let mut all = all_names().map(|level| (level, level)).chain(ALIASES);
    all.find(|(known, _)| known.eq_ignore_ascii_case(name)).map(|(_, level)| level)
}

/// Like [`named`], for a name that a user gave.
///
/// # Errors
/// A message that says which levels to use instead.
pub fn parse(name: &str) -> Result<&'static str, String> {
    named(name).ok_or_else(|| {
        let is_named = |names: &[&str]| names.iter().any(|known| known.eq_ignore_ascii_case(name));
        match UNCHECKED.iter().find(|(names, _)| is_named(names)) {
            Some((_, stronger)) => {
                format!(
                    "no check decides the level {name}; use {stronger}, which implies it, or a weaker level"
                )
            }
            None => {
                format!("there is no such level; there are {}", all_names().collect::<Vec<_>>().join(", "))
            }
        }
    })
}

/// Returns whether `level` implies `other`. Each level implies itself.
pub fn implies(level: &str, other: &str) -> bool {
    let [level, other] = [level, other].map(|name| named(name).unwrap_or(name));
    reaches(level, other)
}

/// Whether a history must say which operations belong to one client. Levels of real time do without: they order those anyway.
pub fn needs_sessions(level: &str) -> bool {
    match quorum_levels::QuorumLevel::named(level) {
        Some(level) => level.allows_lag(),
        None => named(level).is_some_and(|level| level.starts_with("strong-session-")),
    }
}

fn reaches(level: &str, other: &str) -> bool {
    let weaker = LEVELS.iter().find(|row| row.name == level).map_or(&[][..], |row| row.implies);
    level == other || weaker.iter().any(|weaker| reaches(weaker, other))
}

/// Returns whether an anomaly of this kind rules out a level.
pub(crate) fn rules_out(kind: AnomalyKind, level: &str) -> bool {
    LEVELS.iter().any(|row| row.forbids.contains(&kind) && implies(level, row.name))
}

/// Returns the levels that the anomalies leave possible, and those that they rule out.
pub fn levels(found: impl IntoIterator<Item = AnomalyKind>) -> Levels {
    let found: BTreeSet<AnomalyKind> = found.into_iter().collect();
    // Each level follows those that it implies.
    let mut out: BTreeSet<&str> = BTreeSet::new();
    let mut levels = Levels::default();
    for level in &LEVELS {
        if level.implies.iter().any(|weaker| out.contains(weaker)) {
            levels.also_broken.push(level.name);
        } else if level.forbids.iter().any(|kind| found.contains(kind)) {
            levels.broken.push(level.name);
        } else {
            continue;
        }
        out.insert(level.name);
    }
    let holds = |name: &&str| !out.contains(name);
    let implied: BTreeSet<&str> =
        LEVELS.iter().filter(|level| holds(&level.name)).flat_map(|level| level.implies).copied().collect();
    levels.possible = names().filter(|name| holds(name) && !implied.contains(name)).collect();
    levels
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_are_listed_after_those_they_imply() {
        let mut before = BTreeSet::new();
        for level in &LEVELS {
            assert!(level.implies.iter().all(|weaker| before.contains(weaker)), "{}", level.name);
            before.insert(level.name);
        }
    }

    #[test]
    fn names_of_elle_are_known_or_refused_with_a_stronger_level() {
        for (alias, level) in ALIASES {
            assert_eq!((parse(alias), names().any(|name| name == level)), (Ok(level), true));
        }
        for (unchecked, stronger) in UNCHECKED {
            assert_eq!(named(stronger), Some(stronger));
            assert!(unchecked.iter().all(|name| parse(name).is_err_and(|why| why.contains(stronger))));
        }
        assert!(parse("eventual").is_err_and(|why| why.contains("read-uncommitted, read-committed")));
    }

    #[test]
    fn anomaly_rules_out_level_and_stronger_levels() {
        let none = levels([]);
        assert_eq!((none.broken.len(), none.possible), (0, vec!["strict-serializable"]));
        let skew = levels([G2Item]);
        assert_eq!(skew.broken, ["repeatable-read"]);
        assert_eq!(skew.also_broken, ["serializable", "strong-session-serializable", PER_KEY, STRONGEST]);
        assert_eq!(skew.possible, ["strong-snapshot-isolation"]);
        let stale = levels([GSingleRealtime]);
        assert_eq!(stale.broken, vec!["strong-snapshot-isolation"]);
        assert_eq!(stale.also_broken, vec!["strict-serializable"]);
        assert_eq!(stale.possible, ["strong-session-serializable", "strong-read-committed", PER_KEY]);
        assert!(rules_out(Internal, "repeatable-read") && rules_out(Internal, "consistent-view"));
        assert_eq!(levels([G0]).possible, Vec::<&str>::new());
        assert_eq!(levels([LostUpdate]).broken, ["cursor-stability", "update-atomic"]);
    }

    #[test]
    fn session_anomaly_keeps_levels_without_sessions() {
        let late = levels([CausalViolationProcess]);
        assert_eq!(late.broken, ["strong-session-causal"]);
        assert_eq!(late.possible, ["strong-session-read-atomic", "strong-read-committed", PER_KEY]);
        assert!(rules_out(NotSerializable, "strict-serializable"));
        assert!(!rules_out(NotSerializableRealtime, "strong-session-serializable"));
        assert!(implies("serializable", "causal-cerone") && !implies("causal-cerone", "serializable"));
        assert!(rules_out(StaleReadProcess, "causal") && !rules_out(StaleReadProcess, "causal-cerone"));
        assert_eq!(named("linearizable"), Some(STRONGEST));
        assert_eq!((named("eventual"), named(STRONGEST_OF_SESSIONS)), (None, Some(STRONGEST_OF_SESSIONS)));
    }
}
