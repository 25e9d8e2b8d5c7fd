//! Compares two executions of a run. It is exact only if their traces of system calls and their histories are equal.

use super::{
    execution::Execution,
    record::{FOLDER, Record, TRACE},
};
use crate::{cluster::virtual_time::node_at, report::Results};
use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{self, BufRead, BufReader, Write},
    path::Path,
};
use supervisor::Event;

const EXACT: &str = "exact: ";
const NOT_EXACT: &str = "not exact: ";

/// Whether a run is proved to repeat exactly, with the note that says so; `None` if it was executed once.
pub(crate) fn exactness(results: &Results) -> Option<(bool, &str)> {
    let note = results.notes.iter().find(|note| note.starts_with(EXACT) || note.starts_with(NOT_EXACT))?;
    Some((note.starts_with(EXACT), note))
}

/// Executes the run again, and returns the note; `None` after an interruption. A second run that differs stays.
pub(super) async fn repeat(first: &Execution<'_>, results: &Results) -> Option<String> {
    let _ = writeln!(io::stderr(), "running the seed again, to see whether it repeats exactly");
    let folder = &first.folder.join(FOLDER).join("again");
    let note = match (Execution { folder, ..*first }).complete().await {
        _ if first.stop.is_stopped() => None,
        Ok(_) => Some(compare(first.folder, results, folder, "a second run")),
        Err(failure) => Some(format!("{NOT_EXACT}a second run failed: {failure}")),
    };
    if note.as_ref().is_none_or(|note| note.starts_with(EXACT)) {
        crate::trial::remove(folder);
    }
    note
}

/// The note for `run`. `name` is that of the `other` one.
pub(super) fn compare(run: &Path, results: &Results, other: &Path, name: &str) -> String {
    let note = || -> io::Result<String> {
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
            return Ok(format!(
                "{EXACT}{name} has the same history and the same {calls} system calls (hash {hash:016x})"
            ));
        }
        Ok(format!(
            "{NOT_EXACT}{name} first differs {}; {}",
            differences.join(", and "),
            likely_cause(&own, &earlier)
        ))
    };
    note().unwrap_or_else(|error| {
        format!("{NOT_EXACT}{name} in {} cannot be compared: {error}", other.display())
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
