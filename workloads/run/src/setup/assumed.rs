//! The promise of a store that has no system file to state it: a program, or the services of compose files.

use super::faults::fault_names;
use super::promise::BASIC;
use super::rounds::{Workload, calm};
use super::store::StoreKind;
use crate::failure::Failure;
use crate::request::{Checks, Clock, Output, Request, Series};
use crate::trial;
use external::Subject;
use generator::Rate;
use std::any::Any;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use std::{env, fs};

/// Carries the result of the calm runs into namespaces, where this program starts over.
const VARIABLE: &str = "ASSAY_ASSUMED_FAULTS";
const CALM_LOAD: Duration = Duration::from_secs(1);
const CALM_RATE: u64 = 100;
/// It only ends the waits for a program that does not answer. A slow program must not look like one.
const CALM_DEADLINE: Duration = Duration::from_secs(5);
const CALM_LIMIT: Duration = Duration::from_secs(60);

/// What a program has shown in runs without faults.
#[derive(Clone, Copy, Debug, Default)]
struct Shown {
    answers: bool,
    stores_data: bool,
    sends_messages: bool,
}

impl Shown {
    /// The part of [`BASIC`] that the program can survive, and that can touch it.
    fn faults(self) -> String {
        let applies = |name: &&str| match *name {
            "partition" => self.sends_messages,
            "pause" => self.answers || self.stores_data || self.sends_messages,
            _ => self.stores_data,
        };
        let names: Vec<&str> = BASIC.split(',').filter(applies).collect();
        if names.is_empty() { "none".to_owned() } else { names.join(",") }
    }
}

/// The part of [`BASIC`] that can touch a store which is no program. For a node without data, a power loss is a kill.
pub(crate) fn basic_faults(subject: &Subject) -> Vec<&'static str> {
    let has_disks = !subject.is_application();
    BASIC.split(',').filter(|name| has_disks || !name.starts_with("disk-")).collect()
}

/// Gives the store the promise that a search assumes, unless the request names faults. Must be called before any thread starts.
pub fn assume_promise(request: &Request, tested: Arc<dyn StoreKind>) -> Result<Arc<dyn StoreKind>, Failure> {
    // `assay test` has the defaults of Maelstrom.
    let is_open = fault_names(request).is_none() && !request.maelstrom.is_strict;
    let Some(subject) = (&*tested as &dyn Any).downcast_ref::<Subject>() else { return Ok(tested) };
    let faults = match env::var(VARIABLE) {
        // The pods of a StatefulSet outlive the run, so their owner must ask for faults.
        _ if !is_open || subject.system_file().is_some() || subject.stateful_set().is_some() => {
            return Ok(tested);
        }
        _ if !subject.can_run_offline() => basic_faults(subject).join(","),
        Ok(faults) => faults,
        Err(_) => hand_over(observe(request, subject)?.faults()),
    };
    Ok(Arc::new(subject.clone().with_assumed_faults(faults)))
}

/// The faults of [`BASIC`] that a program or an application does not get, with the reason.
pub(crate) fn unassumed(subject: &Subject) -> Vec<String> {
    if subject.is_application() {
        let what = "power losses: the nodes have no writable volume, and a target gets no disk; test the target as a store of its own";
        return vec![what.to_owned()];
    }
    let Some(faults) = subject.assumed_faults() else { return Vec::new() };
    if faults == "none" {
        let why = "the program has answered nothing in a run without a network, like the adapter of a running store";
        return vec![format!("restarts and pauses: {why}; if it is a store, name them with --faults")];
    }
    let restarts = "kills and power losses: the program stores nothing in $ASSAY_DATA_DIR; if it survives them, name them with --faults";
    let partitions = "partitions: the nodes send each other no messages";
    let lacks_partitions = !faults.contains("partition") && subject.members() > 1;
    let all = [(!faults.contains("kill")).then_some(restarts), lacks_partitions.then_some(partitions)];
    all.into_iter().flatten().map(str::to_owned).collect()
}

/// Runs each workload briefly. The program has no network then, since it may be the adapter of a store that must stay empty.
fn observe(request: &Request, subject: &Subject) -> Result<Shown, Failure> {
    let alone = Request {
        series: Series::default(),
        output: Output::default(),
        clock: Clock::default(),
        checks: Checks { final_reads: Some(CALM_LOAD), ..Checks::default() },
        ..request.clone()
    };
    let folder = tempfile::tempdir()?;
    let mut shown = Shown::default();
    for (number, run) in subject.runs(&alone)?.iter().enumerate() {
        let workload = Workload { name: run.workload().to_owned(), ..Workload::default() };
        let mut run = calm(run, &workload, CALM_LOAD, request.seed.unwrap_or(1));
        run.load.rate = Rate::new(CALM_RATE.min(run.rate().per_s()));
        run.load.deadline = Some(CALM_DEADLINE.max(run.deadline()));
        let out = folder.path().join(number.to_string());
        // The run itself reports a program that does not start.
        if let Ok(trial) = trial::run_offline(run, &out, CALM_LIMIT)? {
            shown.answers |= trial.results.total().ok > 0;
            shown.sends_messages |= report::figures::message_types(&trial.results).next().is_some();
        }
        shown.stores_data |= has_data(&out);
        if shown.stores_data && (shown.sends_messages || subject.members() == 1) {
            break;
        }
    }
    Ok(shown)
}

/// Whether a node of the round in this folder has left a file in its data folder.
pub fn has_data(run: &Path) -> bool {
    let entries =
        |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    entries(&run.join("nodes")).any(|path| {
        path.extension().is_some_and(|ending| ending == "data") && entries(&path).next().is_some()
    })
}

#[expect(unsafe_code, reason = "a process that moves into namespaces keeps only its arguments and variables")]
fn hand_over(faults: String) -> String {
    // SAFETY: no other thread runs, which the move into namespaces demands too.
    unsafe { env::set_var(VARIABLE, &faults) };
    faults
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn program_gets_the_faults_that_it_can_survive() {
        let faults =
            |answers, stores_data, sends_messages| Shown { answers, stores_data, sends_messages }.faults();
        assert_eq!(faults(true, true, true), BASIC);
        assert_eq!(faults(false, true, false), "kill,kill-all,pause,disk-power-loss,disk-power-loss-all");
        assert_eq!(faults(true, false, true), "pause,partition");
        assert_eq!(faults(true, false, false), "pause");
        assert_eq!(faults(false, false, false), "none");
    }
}
