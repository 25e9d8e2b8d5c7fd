//! The `findings.toml` of a store.

use checker::Symptom;
use judge::{NO_TICKET, Signature};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};
use toml::value::{Date, Datetime};

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Findings {
    pub finding: Vec<ListedFinding>,
    /// These show too seldom for `assay gallery`, so they have no run.
    pub rare: Vec<ListedFinding>,
}

impl Findings {
    pub fn parse(text: &str) -> Findings {
        toml::from_str(text).expect("a test reads all findings")
    }
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct ListedFinding {
    pub name: String,
    pub what: String,
    pub source: String,
    pub kind: Kind,
    pub script: Option<String>,
    /// Arguments of `assay run`.
    pub run: String,
    /// The affected releases, if the arguments do not choose one.
    pub releases: Option<Vec<String>>,
    /// Further arguments and a release, with which the run must be valid.
    pub control: String,
    pub control_release: String,
    pub shown_by: Vec<String>,
    /// A finding without it is never recognised.
    pub evidence: Option<Evidence>,
    /// The workload whose data the bug damages. Once it has shown, it explains each further anomaly of that workload.
    pub(crate) damages: Option<String>,
    /// In the user's file: the link to the ticket of a bug, and the cases that do not fail a gate meanwhile.
    pub(crate) ticket: String,
    pub(crate) accepts: Vec<Signature>,
    /// The last day, in UTC, on which it accepts them.
    #[serde(deserialize_with = "date")]
    pub(crate) until: Option<Date>,
}

/// With or without quotes.
fn date<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Date>, D::Error> {
    let value = toml::Value::deserialize(deserializer)?;
    let time: Option<Datetime> = value.as_datetime().copied().or_else(|| value.as_str()?.parse().ok());
    time.and_then(|time| time.date)
        .map(Some)
        .ok_or_else(|| D::Error::custom("write a date, as in until = 2030-01-31"))
}

impl ListedFinding {
    /// Why it accepts nothing on this day, which is written like `2030-01-31`.
    pub(crate) fn lapse(&self, today: &str) -> Option<String> {
        let name = &self.name;
        if self.ticket.to_ascii_uppercase().contains(NO_TICKET) {
            return Some(format!(
                "The entry {name:?} accepts nothing until its `ticket` is the link to your ticket."
            ));
        }
        let until = self.until.filter(|until| until.to_string().as_str() < today)?;
        Some(format!("The entry {name:?} accepted it until {until}. Fix the bug, or move that date."))
    }
}

/// How a finding relates to its source.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    #[default]
    Bug,
    Setting,
    Similar,
    /// No report of it was found; the source is the code at fault.
    New,
}

/// All conditions must hold.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Evidence {
    /// The register has this symptom, or a vaguer one. Unless that is a lost write, no write is lost.
    pub(crate) symptom: Option<Symptom>,
    /// The run has one of these settings, as `NAME=VALUE`.
    pub settings: Vec<String>,
    /// A fault whose name begins with one of these had begun by the end of the witness.
    pub faults: Vec<String>,
    /// The longest time from the end of that fault to this operation, in seconds.
    pub(crate) within_s: Option<f64>,
    /// That fault hit the leader.
    pub(crate) on_leader: bool,
    /// The anomaly quotes this text.
    pub logged: String,
    /// The log of a node has this text.
    pub(crate) in_logs: Option<String>,
    /// An operation of the witness is this request.
    pub request: Option<String>,
    /// An operation of the witness failed with this error.
    pub refused: Option<String>,
    /// An operation of the witness found no such key.
    pub absent: bool,
    /// The same, after a write of that key with an unknown outcome.
    pub(crate) vanished: bool,
    /// A watch of etcd began at the revision of a compaction, and skipped a deletion of that revision.
    pub(crate) skipped_compacted_deletion: bool,
}

impl Evidence {
    /// Whether it has a mark of the bug itself, without which it names no finding. Any bug of the store may need the same settings, faults and requests.
    pub(crate) fn is_specific(&self) -> bool {
        !self.logged.is_empty()
            || self.in_logs.is_some()
            || self.refused.is_some()
            || self.vanished
            || self.on_leader
    }
}
