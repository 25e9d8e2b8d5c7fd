//! The folder `virtual-time` of a run: the input of its execution, and the evidence.

pub(super) use crate::folder::VIRTUAL_TIME as FOLDER;
use cluster::faults::PlanFile;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

pub(super) const TRACE: &str = "virtual-time/calls";
/// The messages of the supervised run.
pub(super) const OUTPUT: &str = "virtual-time/output.log";
const RECORD: &str = "virtual-time/execution.json";
pub(super) const VERSION: u32 = 1;
/// Where the supervised run sees its folder. Paths reach the nodes, so they must be the same in every run.
pub(super) const MOUNT: &str = "/run/assay";

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) v: u32,
    #[serde(flatten)]
    pub(super) outcome: supervisor::Outcome,
    /// A checksum of each variable of the environment.
    pub(super) variables: BTreeMap<String, u8>,
    /// As `/proc/PID/ns/pid` names it.
    pub(super) pid_namespace: PathBuf,
}

impl Record {
    pub(super) fn read(run: &Path) -> io::Result<Record> {
        match serde_json::from_slice(&fs::read(run.join(RECORD))?)? {
            record @ Record { v: VERSION, .. } => Ok(record),
            Record { v, .. } => {
                Err(io::Error::other(format!("{RECORD} has version {v}, this program knows {VERSION}")))
            }
        }
    }

    pub(super) fn write(&self, run: &Path) -> io::Result<()> {
        fs::write(run.join(RECORD), serde_json::to_string_pretty(self)? + "\n")
    }
}

/// Whether a run was on virtual time, with just these flags and faults.
pub(super) fn has_plan(run: &Path, plan: &PlanFile) -> bool {
    PlanFile::read(&run.join(FOLDER)).is_ok_and(|other| other == *plan)
}
