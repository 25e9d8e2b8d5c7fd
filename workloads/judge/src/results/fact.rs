//! The facts about a run on which other commands decide. `results.json` has them under `facts`, and as sentences among the notes.

use super::entry::Proposal;
use super::versions::Versions;
use crate::words::counted;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// Begins a note about something that a reader could take for tested.
pub const UNTESTED: &str = "not tested: ";

/// A fact about a run, for programs. Most are also stated in a note.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "fact", rename_all = "kebab-case")]
pub enum Fact {
    /// The outcome of a comparison with another execution on virtual time.
    Exactness { is_exact: bool, evidence: String },
    /// The tested `version`, `image` or `settings`.
    Tested { part: String, values: Vec<String> },
    /// Faults have changed the versions of nodes.
    Versions(Versions),
    /// The tested files, each with its fingerprint.
    Files { files: Vec<(String, String)> },
    /// A model judges the run, `beside` the usual checks of this workload or alone.
    Model { name: String, beside: Option<String> },
    /// The consistency level `of` transactions or of reads.
    Level { of: String, level: String },
    /// A finding of a ready store, as `STORE/NAME`. Together, these explain all anomalies of the run.
    Known { name: String },
    /// The same if another bug could have left this evidence.
    Similar { name: String },
    /// Something that the store does not promise with its settings, and that may explain the anomalies.
    Unpromised { what: String },
    /// The entry of the user's `findings.toml` that would accept the anomalies that no other entry accepts.
    Proposal(Proposal),
    /// Most answers came after the deadline.
    MostlyLate { late: u64, answers: u64, deadline: String },
    /// The families of `faults` that hit the leader, and the time of each failover. If no leader is known, they hit some node, and
    /// each time lasted until another node took a write. A fault on the `stalled` nodes then stopped all writes.
    Failovers {
        faults: Vec<String>,
        is_leader_known: bool,
        times_ms: Vec<u64>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        stalled: Vec<String>,
    },
    /// Faults should have led to a failover, and none did.
    NoFailover,
    /// Something that a reader could take for tested.
    Untested { what: String },
    /// The promised faults or families that the hosts cannot inject.
    ImpossibleFaults { names: Vec<String> },
    /// The shrunk run passes without this step, which is counted from 1. `difference` is the first one between the two runs.
    Contrast { number: usize, step: String, difference: String },
    /// The old leader and the new one both claimed to lead, at this time of the run.
    Rivals { nodes: [String; 2], at_ms: u64 },
    /// The store did not catch up within this time after healing. A longer timer of the store could explain that.
    WaitedInVain { seconds: u64 },
    /// Whether an anomaly after a power loss has also been seen on a disk like ext4.
    DiskModel { is_on_ext4: bool, evidence: String },
}

impl Fact {
    /// The other facts are told in `left_out`, or beside the anomalies.
    pub(super) fn has_note(&self) -> bool {
        !matches!(self, Fact::NoFailover | Fact::ImpossibleFaults { .. } | Fact::Proposal(_))
    }
}

impl fmt::Display for Fact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Fact::Exactness { is_exact: true, evidence } => write!(f, "exact: {evidence}"),
            Fact::Exactness { is_exact: false, evidence } => write!(f, "not exact: {evidence}"),
            Fact::Tested { part, values } => write!(f, "tested {part}: {}", values.join(", ")),
            Fact::Versions(versions) => write!(f, "versions: {versions}"),
            Fact::Files { files } => {
                let files: Vec<_> =
                    files.iter().map(|(name, fingerprint)| format!("{name} ({fingerprint})")).collect();
                write!(f, "tested files: {}", files.join(", "))
            }
            Fact::Model { name, beside: None } => write!(f, "tested guarantee: the model {name} alone"),
            Fact::Model { name, beside: Some(workload) } => {
                write!(f, "tested guarantee: the model {name} and the usual checks of {workload}")
            }
            Fact::Level { of, level } => write!(f, "{of} are checked against the level {level}"),
            Fact::Known { name } => write!(f, "the evidence fits the catalogued finding {name}"),
            Fact::Similar { name } => {
                write!(f, "the anomaly is similar to the catalogued finding {name}, but may be another bug")
            }
            Fact::Unpromised { what } => write!(f, "not promised: {what}"),
            Fact::MostlyLate { late, answers, deadline } => {
                write!(f, "{late} of {answers} answers came after {deadline}; raise --deadline")
            }
            Fact::Failovers { faults, is_leader_known, times_ms, stalled } => {
                write!(f, "failovers: {}", failovers(&faults.join(", "), *is_leader_known, times_ms, stalled))
            }
            Fact::Proposal(entry) => entry.fmt(f),
            Fact::NoFailover => f.write_str("no failover"),
            Fact::Untested { what } => write!(f, "{UNTESTED}{what}"),
            Fact::ImpossibleFaults { names } => write!(f, "{UNTESTED}{}", names.join(", ")),
            Fact::Contrast { number, step, difference } => write!(
                f,
                "without step {number}, {step}, the same seed is valid; from that step on, this run first differs from that one {difference}"
            ),
            Fact::WaitedInVain { seconds } => {
                write!(
                    f,
                    "the run waited {seconds} s for the store to catch up; --final-reads changes that wait"
                )
            }
            Fact::DiskModel { is_on_ext4: true, evidence } => {
                write!(f, "the anomaly needs no weaker disk than ext4: {evidence}")
            }
            Fact::DiskModel { is_on_ext4: false, evidence } => {
                write!(f, "the anomaly may need a file system that promises only what POSIX does: {evidence}")
            }
            Fact::Rivals { nodes: [old, new], at_ms } => {
                write!(
                    f,
                    "{old} and {new} both claimed to lead at {}, while {old} was cut off",
                    seconds(*at_ms)
                )
            }
        }
    }
}

fn seconds(ms: u64) -> String {
    format!("{:.1} s", ms as f64 / 1e3)
}

fn failovers(faults: &str, is_leader_known: bool, times_ms: &[u64], stalled: &[String]) -> String {
    let faults =
        if stalled.is_empty() { faults.to_owned() } else { format!("{faults} of {}", stalled.join(", ")) };
    let span =
        times_ms.iter().min().zip(times_ms.iter().max()).map(|(least, most)| [*least, *most].map(seconds));
    match (is_leader_known, span) {
        (true, None) => format!("{faults} hit the leader; no other node took over"),
        (true, Some([least, most])) => {
            let times = if least == most { most } else { format!("{least} to {most}") };
            format!(
                "{faults} hit the leader; another node took over {}, after {times}",
                counted(times_ms.len(), "time")
            )
        }
        (false, None) => format!("no leader is known; during {faults}, no other node took a write"),
        (false, Some([_, most])) => {
            format!(
                "none is proved, since no leader is known; during {faults}, the other nodes took some writes after at most {most}"
            )
        }
    }
}
