//! The stored form of a store's findings: one file for each search, which also has the findings of the files that it replaces.

use crate::earlier::Earlier;
use cluster::faults::PlanLine;
use judge::Signature;
use run::request::Request;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

const VERSION: u32 = 1;
/// Older findings are forgotten, since their replays would leave a search no time.
const RECORDS_MAX: usize = 20;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Record {
    /// See `Finding::signature`.
    pub(super) signature: String,
    pub(super) finding: Earlier,
    /// In ms since 1970. Of two records of one finding, the later one holds.
    pub(super) updated_ms: u64,
    /// The versions, fingerprints and settings of the store that had it.
    pub(super) build: Vec<String>,
    /// The faults that a search must allow for the finding to be a bug.
    pub(super) promise: BTreeSet<String>,
    /// Whether its run tried something that the store need not survive, so that only a wrong answer counts.
    pub(super) may_crash: bool,
    /// Only the parts that a search draws. It names no store, and has no secret.
    pub(super) drawn: Request,
    pub(super) faults: Vec<PlanLine>,
}

impl Record {
    pub(super) fn identity(&self) -> Signature {
        Signature::parse(&self.signature)
            .unwrap_or_else(|| Signature { anomaly: self.finding.kind.clone(), ..Signature::default() })
    }

    pub(super) fn is(&self, other: &Signature) -> bool {
        self.identity().is_same_finding(other)
    }
}

#[derive(Serialize, Deserialize)]
struct File {
    v: u32,
    findings: Vec<Record>,
}

/// Returns the records, the latest first, and the files that had them. Other files are ignored.
pub(super) fn read_all(folder: &Path) -> (Vec<Record>, Vec<PathBuf>) {
    let mut records: Vec<Record> = Vec::new();
    let mut paths = Vec::new();
    for path in folder.read_dir().into_iter().flatten().flatten().map(|entry| entry.path()) {
        if let Some(file) = read(&path) {
            records.extend(file.findings);
            paths.push(path);
        }
    }
    records.sort_by_key(|record| Reverse(record.updated_ms));
    let mut latest: Vec<Record> = Vec::new();
    for record in records {
        if latest.len() < RECORDS_MAX && !latest.iter().any(|later| later.is(&record.identity())) {
            latest.push(record);
        }
    }
    (latest, paths)
}

fn read(path: &Path) -> Option<File> {
    let text = path.is_file().then(|| checker::text_file::read(path))?.ok()?;
    serde_json::from_str(&text).ok().filter(|file: &File| file.v == VERSION)
}

pub(super) fn write(path: &Path, findings: Vec<Record>) -> io::Result<()> {
    path.parent().into_iter().try_for_each(fs::create_dir_all)?;
    secrets::write(path, serde_json::to_vec(&File { v: VERSION, findings })?)
}
