//! Puts the calls of all clients into one history.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufReader, Read};
use std::path::{Path, PathBuf};

use rustc_hash::FxHashMap;
use serde_json::{Value, json};

use super::super::event_limit::Limited;
use super::leases::Leases;
use super::report::ReportedCall;
use crate::history::clients::unnamed;
use crate::history::event::{Event, Header, OpError, What};
use crate::history::file::{ReadError, ReadErrorKind};
use crate::history::{Builder, History};

const OPERATIONS: &str = "operations.json";
const COMPACTED: &str = "required revision has been compacted";

/// Returns the entries of a folder whose names begin with `prefix`, in order.
fn entries(folder: &Path, prefix: &str) -> Vec<PathBuf> {
    let all = fs::read_dir(folder).into_iter().flatten().flatten();
    let named = all.filter(|entry| entry.file_name().to_string_lossy().starts_with(prefix));
    let mut paths: Vec<PathBuf> = named.map(|entry| entry.path()).collect();
    paths.sort();
    paths
}

/// Returns the files with this name in the folders of the clients.
fn of_clients(folder: &Path, name: &str) -> Vec<PathBuf> {
    entries(folder, "client-").iter().map(|client| client.join(name)).filter(|file| file.is_file()).collect()
}

/// Returns whether a folder is such a report. Other tools may name their files in the same way, with other calls.
pub(in crate::history::import) fn is_report(folder: &Path) -> bool {
    of_clients(folder, OPERATIONS).iter().any(|file| {
        let mut head = Vec::new();
        let read = fs::File::open(file).and_then(|file| file.take(1 << 12).read_to_end(&mut head));
        let head = String::from_utf8_lossy(&head);
        read.is_ok() && head.contains("\"Input\"") && head.contains("\"Type\"")
    })
}

/// Reads a report, whose files `open` opens.
pub(in crate::history::import) fn read<R: Read>(
    folder: &Path,
    open: impl Fn(&Path) -> Result<R, ReadError>,
) -> Result<History, ReadError> {
    let mut calls: Vec<ReportedCall> = Vec::new();
    for file in of_clients(folder, OPERATIONS) {
        let mut input = BufReader::new(Limited::new(open(&file)?));
        loop {
            input.get_mut().begin_event();
            let Some(call) = serde_json::Deserializer::from_reader(&mut input).into_iter().next() else {
                break;
            };
            calls.push(call.map_err(|error| {
                let line = error.line() as u64;
                let kind = if error.is_io() {
                    ReadErrorKind::Io(error.into())
                } else {
                    ReadErrorKind::Foreign(format!("not a call of etcd's robustness tests: {error}"))
                };
                ReadError::new(&file, line, kind)
            })?);
        }
    }
    calls.sort_by_key(|call| call.call);
    let mut reader = Reader::new(&calls);
    for call in &calls {
        reader.add(call).map_err(|why| {
            let why = format!("the call of client {} at {} ns {why}", call.client_id, call.call);
            ReadError::new(folder, 0, ReadErrorKind::Foreign(why))
        })?;
    }
    let mut history = reader.finish();
    let unjudged = &mut history.origin_mut().unjudged;
    let watching = of_clients(folder, "watch.json").len();
    unjudged.extend((watching > 0).then(|| format!("watches (of {watching} clients)")));
    unjudged.extend((!entries(folder, "server-").is_empty()).then(|| "the data of the members".to_owned()));
    Ok(history)
}

struct Reader {
    leases: Leases,
    /// The start of each answered call, and the lowest revision in the responses from there on.
    lowest: Vec<(u64, i64)>,
    highest: i64,
    /// The end of each client's latest call.
    ends: FxHashMap<u64, u64>,
    /// Events with their times, and whether they end a call.
    events: Vec<(u64, bool, What)>,
    /// The number of requests of each kind that are left out, or judged only in part.
    unjudged: BTreeMap<&'static str, u64>,
}

impl Reader {
    fn new(calls: &[ReportedCall]) -> Reader {
        let answered = calls.iter().filter(|call| call.is_answered() && call.output.revision > 0);
        let mut lowest: Vec<(u64, i64)> = answered.map(|call| (call.call, call.output.revision)).collect();
        let highest = lowest.iter().map(|(_, revision)| *revision).max().unwrap_or(1);
        for at in (1..lowest.len()).rev() {
            lowest[at - 1].1 = lowest[at - 1].1.min(lowest[at].1);
        }
        let (ends, events, unjudged) = Default::default();
        Reader { leases: Leases::new(calls), lowest, highest, ends, events, unjudged }
    }

    fn leave_out(&mut self, what: &'static str) {
        *self.unjudged.entry(what).or_default() += 1;
    }

    /// Returns the request of `kv` that stands for a call; `None` if the call has no effect on keys.
    fn request(&mut self, call: &ReportedCall) -> Result<Option<Value>, String> {
        let input = &call.input;
        let request = match input.kind.as_str() {
            "range" => input.range.as_ref().map(|range| Some(range.request())),
            "txn" => input.txn.as_ref().map(|txn| Some(txn.request())),
            // A compaction at revision 0 removes nothing.
            "compact" => input.compact.as_ref().map(|compact| {
                (compact.revision > 0).then(|| json!({"compact": {"revision": compact.revision}}))
            }),
            "leaseRevoke" => {
                self.leave_out("whether revocations of leases deleted their keys");
                input.lease_revoke.as_ref().map(|lease| self.leases.revocation(call, lease.id))
            }
            kind @ ("leaseGrant" | "defragment") => {
                self.leave_out(if kind == "defragment" { "defragmentations" } else { "grants of leases" });
                Some(None)
            }
            other => return Err(format!("has the type `{other}`, whose effect on keys is unknown")),
        };
        request.ok_or_else(|| format!("has the type `{}`, but no such request", input.kind))
    }

    fn add(&mut self, call: &ReportedCall) -> Result<(), String> {
        if call.returned < call.call {
            return Err("ends before it starts".to_owned());
        }
        let Some(request) = self.request(call)? else { return Ok(()) };
        let f = request.as_object().and_then(|request| request.keys().next().cloned()).unwrap_or_default();
        let is_revocation = call.input.kind == "leaseRevoke";
        // Events of the same time are concurrent, so a call that touches the previous one needs a process of its own.
        let p = match self.ends.get(&call.client_id) {
            Some(end) if *end >= call.call => unnamed(self.events.len() as u64),
            _ => *self.ends.entry(call.client_id).insert_entry(call.returned).key(),
        };
        let invoke = What::Invoke { p, node: None, f: f.clone(), key: None, value: request.into() };
        self.events.push((call.call, false, invoke));
        let output = &call.output;
        let error = |kind: &str| OpError { kind: kind.to_owned(), text: String::new() };
        let end = if output.client_error.ends_with(COMPACTED) {
            let error = OpError { kind: "compacted".to_owned(), text: output.client_error.clone() };
            What::Fail { p, f, key: None, error }
        } else if !output.client_error.is_empty() || !call.is_answered() && f == "range" {
            self.leave_out("whether errors of reads and compactions are true");
            What::Fail { p, f, key: None, error: error(&format!("{}{}", output.client_error, output.error)) }
        } else if is_revocation || !call.is_answered() {
            let kind = if call.is_answered() { "revocation of a lease" } else { &output.error };
            What::Info { p, f, key: None, error: error(kind) }
        } else if let Some(compact) = call.input.compact.as_ref().filter(|_| f == "compact") {
            // The report has no revision for a compaction. That of a later call bounds it.
            let later = self.lowest.get(self.lowest.partition_point(|(start, _)| *start <= call.returned));
            let rev = later.map_or(self.highest.max(compact.revision), |(_, revision)| *revision);
            What::Ok { p, f, key: None, value: json!({"compact": {}}).into(), rev: Some(rev) }
        } else {
            if call.lacks_versions() {
                self.leave_out("versions of keys, which responses do not have");
            }
            let response = call.response().ok_or("has a response that does not fit its request")?;
            What::Ok { p, f, key: None, value: response.into(), rev: Some(output.revision) }
        };
        self.events.push((call.returned, true, end));
        Ok(())
    }

    fn finish(mut self) -> History {
        let mut builder = Builder::foreign(Header::new("kv", "etcd"));
        self.events.sort_by_key(|(t, ends, _)| (*t, *ends));
        for (i, (t, _, what)) in (0..).zip(self.events) {
            builder.push(0, Event { i, t, what });
        }
        let origin = builder.origin_mut();
        origin.start_known = true;
        "it is a report of etcd's robustness tests".clone_into(&mut origin.workload_reason);
        if self.unjudged.keys().any(|what| what.contains("leases")) {
            origin.assumptions.push("no lease expired".to_owned());
        }
        origin.unjudged.extend(self.unjudged.iter().map(|(what, count)| format!("{what} ({count})")));
        builder.finish()
    }
}
