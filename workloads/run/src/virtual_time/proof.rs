//! Compares two executions of a run. It is exact only if their traces of system calls and their histories are equal.

use super::execution::Execution;
use super::record::{FOLDER, Record, TRACE};
use cluster::virtual_time::node_at;
use judge::{Fact, Results};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Write};
use std::path::Path;
use supervisor::Event;

/// The outcome of a comparison of two executions.
pub(super) struct Proof {
    pub(super) is_exact: bool,
    evidence: String,
}

impl Proof {
    fn failed(evidence: String) -> Proof {
        Proof { is_exact: false, evidence }
    }

    pub(super) fn into_fact(self) -> Fact {
        Fact::Exactness { is_exact: self.is_exact, evidence: self.evidence }
    }
}

/// Executes the run again; `None` after an interruption. A second run that differs stays.
pub(super) async fn repeat(first: &Execution<'_>, results: &Results) -> Option<Proof> {
    let _ = writeln!(secrets::stderr(), "running the seed again, to see whether it repeats exactly");
    let folder = &first.folder.join(FOLDER).join("again");
    let proof = match (Execution { folder, ..*first }).complete().await {
        _ if first.stop.is_stopped() => None,
        Ok(_) => Some(compare(first.folder, results, folder, "a second run")),
        Err(failure) => Some(Proof::failed(format!("a second run failed: {failure}"))),
    };
    if proof.as_ref().is_none_or(|proof| proof.is_exact) {
        crate::trial::remove(folder);
    }
    proof
}

/// `name` is that of the `other` run.
pub(super) fn compare(run: &Path, results: &Results, other: &Path, name: &str) -> Proof {
    let proof = || -> io::Result<Proof> {
        let [own, earlier] = [Record::read(run)?, Record::read(other)?];
        let mut differences = Vec::new();
        if own.outcome.hash != earlier.outcome.hash {
            let events = supervisor::first_difference(&run.join(TRACE), &other.join(TRACE));
            differences
                .push(events.ok().flatten().map_or_else(|| "in its system calls".to_owned(), describe));
        }
        for history in results.workloads.iter().map(|workload| &workload.history) {
            if let Some(line) = first_different_line(&run.join(history), &other.join(history))? {
                differences.push(format!("in line {line} of {}", history.display()));
                break;
            }
        }
        if differences.is_empty() {
            let supervisor::Outcome { calls, hash, .. } = own.outcome;
            let evidence =
                format!("{name} has the same history and the same {calls} system calls (hash {hash:016x})");
            return Ok(Proof { is_exact: true, evidence });
        }
        let cause = likely_cause(&own, &earlier);
        Ok(Proof::failed(format!("{name} first differs {}; {cause}", differences.join(", and "))))
    };
    proof().unwrap_or_else(|error| {
        Proof::failed(format!("{name} in {} cannot be compared: {error}", other.display()))
    })
}

pub(super) fn describe(events: [Option<Event>; 2]) -> String {
    let [own, other] = events.map(|event| match event {
        Some(Event { time_ns, host, thread, call }) => {
            let host = node_at(host).map_or_else(|| "the harness".to_owned(), |node| node.to_string());
            format!("system call {call} of thread {thread} of {host} at {:.9} s", time_ns as f64 / 1e9)
        }
        None => "its end".to_owned(),
    });
    format!("with {other}, instead of {own}")
}

fn likely_cause(own: &Record, other: &Record) -> String {
    let names = own.variables.keys().chain(other.variables.keys()).map(String::as_str);
    let changed: BTreeSet<_> =
        names.filter(|name| own.variables.get(*name) != other.variables.get(*name)).collect();
    if changed.is_empty() {
        return "a program or a file that it reads may have changed".to_owned();
    }
    format!("these variables have changed: {}", Vec::from_iter(changed).join(", "))
}

/// Counted from 1.
fn first_different_line(first: &Path, second: &Path) -> io::Result<Option<usize>> {
    let lines = |path| File::open(path).map(|file| BufReader::new(file).split(b'\n'));
    let mut number = 1;
    for (one, other) in lines(first)?.zip(lines(second)?) {
        if one? != other? {
            return Ok(Some(number));
        }
        number += 1;
    }
    Ok((fs::metadata(first)?.len() != fs::metadata(second)?.len()).then_some(number))
}
