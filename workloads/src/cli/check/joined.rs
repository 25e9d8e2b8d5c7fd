//! Histories with a file for each client.

use checker::History;
use checker::budget::Budget;
use checker::history::import::Mapping;
use checker::history::import::file::Form;
use judge::{Conclusion, WorkloadResult};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Joins files if they are the logs of several clients of one run: no client is in two of them, or none names a client,
/// and their times overlap. Times that are not those of a calendar overlap for unrelated runs too. Such files are joined
/// only if one of them `accuses` the store by itself, since it may lack the writes of the others.
///
/// # Errors
/// The reason why such files have no common order, such as times in different zones. Each alone would lack the writes of
/// the others.
pub(super) fn logs_of_clients(
    files: &[PathBuf],
    mapping: &Mapping,
    budget: &Budget,
    accuses: impl Fn(&Path) -> bool,
) -> Result<Option<(Form, History)>, String> {
    let Some(Logs { file_of, have_dates }) = survey(files, mapping, budget) else { return Ok(None) };
    let (form, history) = match mapping.read_joined(files, budget) {
        Ok(joined) => joined,
        Err(_) if !have_dates => return Ok(None),
        Err(error) => {
            return Err(format!(
                "{error}\nThe files have different clients and were read as one history; if they are not, check each by itself"
            ));
        }
    };
    let is_one = overlap(&history, file_of, files.len()) == Some(true)
        && (have_dates || files.iter().any(|file| accuses(file)));
    Ok(is_one.then_some((form, history)))
}

/// Turns the anomalies of joined files into doubts, because each file may have its own clock.
pub(super) fn doubt_the_clock(result: &mut WorkloadResult) {
    for check in result.checks.iter_mut().filter(|check| check.verdict == Conclusion::Anomaly) {
        check.verdict = Conclusion::Unknown;
        // They would be printed as losses.
        check.counts.clear();
        check.reasons.push(
            "not observed: whether the files share a clock, since their times are no dates. If each has its own, record \
             Unix times; if they are of different runs, check each by itself. Otherwise --map doubts=none gives this anomaly:"
                .to_owned(),
        );
        let first = std::mem::take(&mut check.anomalies).into_iter().next();
        check.reasons.extend(first.map(|anomaly| format!("  {}", anomaly.sentence)));
        result.verdict = Conclusion::Unknown;
    }
}

/// Files that may be the logs of several clients.
struct Logs {
    /// The file of each client; empty if no file names its clients.
    file_of: BTreeMap<String, usize>,
    have_dates: bool,
}

/// Returns `None` if the files cannot be joined.
fn survey(files: &[PathBuf], mapping: &Mapping, budget: &Budget) -> Option<Logs> {
    // A pipe can be read only once.
    if files.len() < 2 || !files.iter().all(|file| file.is_file()) {
        return None;
    }
    let mut file_of: BTreeMap<String, usize> = BTreeMap::new();
    let (mut without_names, mut with_dates) = (0, 0);
    for (number, path) in files.iter().enumerate() {
        let (form, history) = mapping.read(path, budget).ok()?;
        let has_dates = history.origin().has_dates();
        // A file of Jepsen has a whole run, with times since its start.
        if !(form == Form::Json || form == Form::Edn && has_dates) {
            return None;
        }
        with_dates += usize::from(has_dates);
        match clients(&history) {
            None => without_names += 1,
            Some(clients) => {
                for client in clients {
                    if file_of.insert(client, number).is_some() {
                        return None;
                    }
                }
            }
        }
    }
    let are_alike = [without_names, with_dates].iter().all(|count| [0, files.len()].contains(count));
    are_alike.then_some(Logs { file_of, have_dates: with_dates > 0 })
}

/// Returns whether the times of the files in a joined history overlap.
fn overlap(history: &History, mut file_of: BTreeMap<String, usize>, files: usize) -> Option<bool> {
    if file_of.is_empty() {
        file_of = clients(history)?.into_iter().zip(0..).collect();
        if file_of.len() != files {
            return None;
        }
    }
    let mut spans = vec![(u64::MAX, 0); files];
    for operation in history.operations() {
        let (from, until) = &mut spans[*file_of.get(&history.client_of(operation)?)?];
        *from = operation.invoked.t.min(*from);
        *until = operation.ended().unwrap_or(operation.invoked).t.max(*until);
    }
    spans.sort();
    let mut latest = spans[0].1;
    let overlap = spans.iter().all(|(from, until)| {
        let overlaps = *from <= latest;
        latest = latest.max(*until);
        overlaps
    });
    Some(overlap)
}

/// Returns the clients of a history; `None` if it does not name them.
fn clients(history: &History) -> Option<BTreeSet<String>> {
    history.operations().iter().map(|operation| history.client_of(operation)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use checker::Options;
    use std::fs;

    fn joined(logs: [&str; 2]) -> bool {
        let folder = tempfile::tempdir().unwrap();
        let files = logs.iter().enumerate().map(|(number, log)| {
            let path = folder.path().join(format!("{number}.jsonl"));
            fs::write(&path, log).unwrap();
            path
        });
        let budget = Budget::new(&Options::default());
        logs_of_clients(&files.collect::<Vec<_>>(), &Mapping::default(), &budget, |_| false)
            .unwrap()
            .is_some()
    }

    #[test]
    fn tables_are_joined_too() {
        let folder = tempfile::tempdir().unwrap();
        let logs = ["a.csv", "b.csv"].map(|name| folder.path().join(name));
        for (path, client) in logs.iter().zip(["A", "B"]) {
            let start = 1_767_261_600.5;
            let row = format!("{start},{},{client},write,x,1", start + 1.0);
            fs::write(path, format!("start,end,client,op,key,value\n{row}\n")).unwrap();
        }
        let (_, history) =
            logs_of_clients(&logs, &Mapping::default(), &Budget::new(&Options::default()), |_| false)
                .unwrap()
                .expect("one history");
        assert_eq!(history.operations().len(), 2);
    }

    #[test]
    fn files_may_name_the_clients() {
        let log = |value: u64, from: f64| {
            let event = |kind: &str, time: f64| {
                format!("{{\"type\":\"{kind}\",\"f\":\"write\",\"value\":{value},\"time\":{time}}}\n")
            };
            event("invoke", from) + &event("ok", from + 2.5) + &event("invoke", from + 3.0)
        };
        let now = 1_714_557_601.5;
        assert!(joined([&log(1, now), &log(2, now + 1.0)]));
        assert!(!joined([&log(1, now), &log(2, now + 100.0)]), "another run");
    }

    #[test]
    fn logs_of_different_clients_at_the_same_time_are_joined() {
        let log = |client: &str, from: f64| {
            let event = |kind: &str, time: f64| {
                format!("{{\"type\":\"{kind}\",\"process\":\"{client}\",\"f\":\"read\",\"time\":{time}}}\n")
            };
            event("invoke", from) + &event("ok", from + 2.5)
        };
        let now = 1_714_557_601.5;
        assert!(joined([&log("a", now), &log("b", now + 1.0)]));
        assert!(!joined([&log("a", now), &log("a", now + 1.0)]), "the same client");
        assert!(!joined([&log("a", now), &log("b", now + 100.0)]), "another run");
        assert!(!joined([&log("a", 1.5), &log("b", 2.5)]), "each file may be a run of its own");
    }
}
