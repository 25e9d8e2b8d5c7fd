//! A file in the run's folder with the executed faults, so that they can be repeated.
//!
//! The first line of `faults.jsonl` contains the run's arguments. Every other line describes one fault: its start, its
//! duration, the seed and the leader from which its nodes were selected, and, for information, its result.

use crate::faults::{FaultRecord, Plan, Planned, Summary};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::fs;
use std::io;
use std::path::Path;

/// Version of the format.
const VERSION: u32 = 1;

/// How the run was started.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanHeader {
    /// Version of the format.
    pub v: u32,
    /// The arguments of `assay` that repeat the run, starting with `run`.
    pub args: Vec<String>,
}

/// A fault in the file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PlanLine {
    /// The phase in which it is injected, from 1.
    pub phase: usize,
    /// The fault.
    #[serde(flatten)]
    pub planned: Planned,
    /// Its result, if it has been executed.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub outcome: Value,
}

/// The content of the file.
#[derive(Clone, Debug, PartialEq)]
pub struct PlanFile {
    /// How the run was started.
    pub header: PlanHeader,
    /// The faults of the run, ordered by phase and time.
    pub lines: Vec<PlanLine>,
}

impl PlanFile {
    /// File name in a run's folder.
    pub const NAME: &str = "faults.jsonl";

    /// Creates the file's content for a run before its first phase.
    pub fn new(args: Vec<String>) -> PlanFile {
        PlanFile { header: PlanHeader { v: VERSION, args }, lines: Vec::new() }
    }

    /// Adds the plan of a phase.
    pub fn plan(&mut self, phase: usize, plan: &Plan) {
        self.lines.retain(|line| line.phase != phase);
        let line = |planned: &Planned| PlanLine { phase, planned: planned.clone(), outcome: Value::Null };
        self.lines.extend(plan.faults.iter().map(line));
    }

    /// Replaces the plan of a phase with its results.
    pub fn carried_out(&mut self, phase: usize, summary: &Summary) {
        self.lines.retain(|line| line.phase != phase);
        for FaultRecord { planned, result } in
            summary.outcomes.iter().filter(|record| !record.planned.is_ordered)
        {
            let outcome = serde_json::to_value(result).unwrap_or_default();
            self.lines.push(PlanLine { phase, planned: planned.clone(), outcome });
        }
        self.lines.sort_by_key(|line| (line.phase, line.planned.start_ms, line.planned.number));
    }

    /// The faults of a phase, for repetition, without those that were never reached.
    pub fn of_phase(&self, phase: usize) -> Vec<Planned> {
        let reached =
            |line: &&PlanLine| line.outcome.get("result").is_none_or(|result| result != "not_reached");
        let lines = self.lines.iter().filter(|line| line.phase == phase).filter(reached);
        lines.map(|line| line.planned.clone()).collect()
    }

    /// Writes the file to a run's folder.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write(&self, folder: &Path) -> io::Result<()> {
        let mut text = serde_json::to_vec(&self.header)?;
        text.push(b'\n');
        for line in &self.lines {
            serde_json::to_writer(&mut text, line)?;
            text.push(b'\n');
        }
        // The file is replaced atomically, so that readers see either the old or the new content.
        let path = folder.join(PlanFile::NAME);
        let fresh = path.with_extension("jsonl.new");
        secrets::mask_json(&mut text);
        fs::write(&fresh, text)?;
        fs::rename(fresh, path)
    }

    /// Reads the file from a run's folder.
    ///
    /// # Errors
    /// A text that names the file and the error.
    pub fn read(folder: &Path) -> Result<PlanFile, String> {
        let path = folder.join(PlanFile::NAME);
        let text = checker::text_file::read(&path).map_err(|error| {
            let path = path.display();
            format!("{path}: {error}; name the folder of a run that this version of assay has made")
        })?;
        let mut lines = text.lines().enumerate();
        let fault =
            |number: usize, error: serde_json::Error| format!("{}:{}: {error}", path.display(), number + 1);
        let Some((_, first)) = lines.next() else { return Err(format!("{} is empty", path.display())) };
        let header: PlanHeader = serde_json::from_str(first).map_err(|error| fault(0, error))?;
        if header.v != VERSION {
            return Err(format!(
                "{}: version {}, and this program knows {VERSION}",
                path.display(),
                header.v
            ));
        }
        let parsed = lines
            .filter(|(_, line)| !line.trim().is_empty())
            .map(|(number, line)| serde_json::from_str(line).map_err(|error| fault(number, error)));
        Ok(PlanFile { header, lines: parsed.collect::<Result<_, _>>()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NodeIndex;
    use crate::faults::{Fault, Result as FaultResult, Target, View};

    fn planned(number: u64, start_ms: u64) -> Planned {
        let view = Some(View { leader: Some(NodeIndex(2)), lagging: None });
        let fault = Fault::Kill(Target::Leader);
        Planned { number, view, ..Planned::new(fault, start_ms, 900, u64::MAX) }
    }

    #[test]
    fn executed_faults_are_read_back() {
        let folder = tempfile::tempdir().unwrap();
        let mut file = PlanFile::new(vec!["run".into(), "--seed".into(), "7".into()]);
        file.plan(1, &Plan::again(vec![planned(0, 5), planned(1, 10), planned(2, 20)], Default::default()));
        let outcome = |planned, result| FaultRecord { planned, result };
        let proved = FaultResult::Proved { start_ms: 12, end_ms: 30 };
        let outcomes = vec![
            outcome(planned(0, 11), proved),
            outcome(planned(1, 10), FaultResult::Skipped),
            outcome(planned(2, 20), FaultResult::NotReached),
        ];
        file.carried_out(1, &Summary { outcomes, ..Summary::default() });
        file.write(folder.path()).unwrap();
        let read = PlanFile::read(folder.path()).unwrap();
        assert_eq!(read, file);
        let reached = [planned(1, 10), planned(0, 11)];
        assert_eq!(read.of_phase(1), reached, "by their true times, without the last");
        assert!(read.of_phase(2).is_empty());
    }

    #[test]
    fn a_torn_file_is_refused_with_its_name_and_line() {
        let folder = tempfile::tempdir().unwrap();
        assert!(PlanFile::read(folder.path()).unwrap_err().contains("faults.jsonl"));
        fs::write(folder.path().join(PlanFile::NAME), "{\"v\":1,\"args\":[]}\n{\"phase\":1,\"numb").unwrap();
        assert!(PlanFile::read(folder.path()).unwrap_err().contains("faults.jsonl:2:"));
        fs::write(folder.path().join(PlanFile::NAME), "{\"v\":9,\"args\":[]}\n").unwrap();
        assert!(PlanFile::read(folder.path()).unwrap_err().contains("version 9"));
    }
}
