//! The `findings.toml` of a store.

use serde::{Deserialize, Serialize};

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct Findings {
    pub(crate) finding: Vec<ListedFinding>,
    /// These show too seldom for `assay gallery`, so they have no run.
    pub(crate) rare: Vec<ListedFinding>,
    pub(crate) rare_crash: Vec<RareCrash>,
}

impl Findings {
    pub(crate) fn parse(text: &str) -> Findings {
        toml::from_str(text).expect("a test reads all findings")
    }
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct ListedFinding {
    pub(crate) name: String,
    pub(crate) what: String,
    pub(crate) source: String,
    pub(crate) kind: Kind,
    pub(crate) script: Option<String>,
    /// Arguments of `assay run`.
    pub(crate) run: String,
    /// The affected releases, if the arguments do not choose one.
    pub(crate) releases: Option<Vec<String>>,
    /// Further arguments and a release, with which the run must be valid.
    pub(crate) control: String,
    pub(crate) control_release: String,
    pub(crate) shown_by: Vec<String>,
    /// A finding without it is never recognised.
    pub(crate) evidence: Option<Evidence>,
}

/// How a finding relates to its source.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Kind {
    #[default]
    Bug,
    Setting,
    Similar,
    /// No report of it was found; the source is the code at fault.
    New,
}

/// A bug that the controls have too. It is neither a find nor a false alarm.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct RareCrash {
    pub(crate) issue: u32,
    pub(crate) logged: String,
}

/// All conditions must hold.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct Evidence {
    /// The run has one of these settings, as `NAME=VALUE`.
    pub(crate) settings: Vec<String>,
    /// A fault whose name begins with one of these had begun by the end of the witness's last operation.
    pub(crate) faults: Vec<String>,
    /// The longest time from the end of that fault to this operation, in seconds.
    pub(crate) within_s: Option<f64>,
    /// The anomaly quotes this text.
    pub(crate) logged: String,
    /// The log of a node has this text.
    pub(crate) in_logs: Option<String>,
    /// An operation of the witness is this request.
    pub(crate) request: Option<String>,
    /// An operation of the witness failed with this error.
    pub(crate) refused: Option<String>,
    /// An operation of the witness found no such key.
    pub(crate) absent: bool,
    /// The same, after a write of that key with an unknown outcome.
    pub(crate) vanished: bool,
    /// A watch of etcd began at the revision of a compaction, and skipped a deletion of that revision.
    pub(crate) skipped_compacted_deletion: bool,
}

impl Evidence {
    /// Whether it has a mark of the bug itself. Any bug of the store may need the same settings, faults and requests.
    pub(crate) fn is_specific(&self) -> bool {
        !self.logged.is_empty() || self.in_logs.is_some() || self.refused.is_some() || self.vanished
    }
}
