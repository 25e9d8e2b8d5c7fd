//! Readings of errors as the answer that a key was absent.

use std::collections::BTreeSet;

use rustc_hash::{FxHashMap, FxHashSet};

use super::super::hints::{Author, Hints};
use super::super::mapping::flag;
use super::super::words::{is_absence, is_no_error, letters, may_be_absence};
use super::reading::Reading;
use crate::history::clients::only_reads;
use crate::history::event::OpError;
use crate::history::{History, Json, Moment, OpId, Operation, Outcome};
use crate::workloads::Spec;

pub(super) fn all(history: &History) -> impl Iterator<Item = Reading> {
    let applies = history.operations().iter().any(|call| unchecked_error(history, call).is_some());
    let readings = applies.then_some([by_words, by_persistence]).into_iter().flatten();
    readings.filter_map(|reading| reading(history))
}

/// Returns whether one of these readings takes the error of a call at its word.
pub(crate) fn is_checked_as_absence(history: &History, call: &Operation) -> bool {
    !Hints::of(history).has_no_doubts
        && unchecked_error(history, call).is_some_and(|(_, error)| words_of_absence(call, error).is_some())
}

/// Errors such as `zk: node does not exist` are about the key. They may also be about a server or a session.
fn by_words(history: &History) -> Option<Reading> {
    as_absences(history, words_of_absence)
}

fn words_of_absence(call: &Operation, error: &OpError) -> Option<String> {
    let key = call.key.as_deref().unwrap_or_default();
    let says_absent =
        |text: &&String| may_be_absence(text, key) || is_absence(text, key) && !is_no_error(text);
    [&error.text, &error.kind].into_iter().find(says_absent).cloned()
}

/// No list has the words of every library. But a lost key stays unreadable while the store serves other calls, and no write gets its error.
fn by_persistence(history: &History) -> Option<Reading> {
    let mut last_answers = FxHashMap::default();
    let mut of_writes = FxHashSet::default();
    for call in history.operations() {
        match &call.outcome {
            Outcome::Ok { at, .. } if is_read(call) => {
                let last = last_answers.entry(call.key.as_deref()).or_insert(*at);
                *last = (*last).max(*at);
            }
            Outcome::Fail { error, .. } | Outcome::Info { error: Some(error), .. }
                if !is_read(call) && call.f != "cas" =>
            {
                of_writes.extend(text(error).map(cause));
            }
            _ => {}
        }
    }
    let last_served = history.operations().iter().rfind(|call| call.is_ok())?.invoked;
    as_absences(history, |call, error| {
        let is_suspect = is_read(call)
            && last_answers.get(&call.key.as_deref()).copied() < call.ended()
            && call.ended() < Some(last_served);
        text(error).filter(|text| is_suspect && !of_writes.contains(&cause(text))).map(str::to_owned)
    })
}

/// Returns the failed reads whose error may hide a lost object of any spec: no write got it, and the store has served a later call.
pub(crate) fn suspect_reads(history: &History) -> BTreeSet<OpId> {
    let Hints { stated, has_no_doubts, .. } = Hints::of(history);
    let last_served = history.operations().iter().rfind(|call| call.is_ok()).map(|call| call.invoked);
    let with_cause = |call: &Operation| match &call.outcome {
        Outcome::Fail { error, .. } | Outcome::Info { error: Some(error), .. } => text(error).map(cause),
        Outcome::Ok { .. } | Outcome::Info { error: None, .. } => None,
    };
    let failed = history.operations().iter().filter_map(|call| Some((call, with_cause(call)?)));
    let (reads, writes): (Vec<_>, Vec<_>) = failed.partition(|(call, _)| only_reads(call));
    let of_writes: FxHashSet<String> = writes.into_iter().map(|(_, cause)| cause).collect();
    let is_suspect = |(read, cause): &(&Operation, String)| {
        !has_no_doubts
            && !stated.contains(&read.id)
            && read.ended() < last_served
            && !of_writes.contains(cause)
    };
    reads.into_iter().filter(is_suspect).map(|(read, _)| read.id).collect()
}

fn text(error: &OpError) -> Option<&str> {
    [&*error.text, &error.kind].into_iter().find(|text| !is_no_error(text) && *text != "unknown")
}

/// The last clause of an error, without numbers. Libraries put the request and the address before the cause.
fn cause(text: &str) -> String {
    text.rsplit(':').next().unwrap_or(text).replace(|letter: char| !letter.is_alphabetic(), "")
}

fn is_read(call: &Operation) -> bool {
    matches!(call.f.as_str(), "read" | "get")
}

/// The end and the error of a call that looks at a register, unless the usual reading checks that error or takes it at its word.
fn unchecked_error<'a>(history: &History, call: &'a Operation) -> Option<(Moment, &'a OpError)> {
    let unchecked = match &call.outcome {
        Outcome::Info { at: Some(at), error: Some(error) } if is_read(call) || call.f == "cas" => {
            (*at, error)
        }
        Outcome::Fail { at, error } if is_read(call) && letters(&error.kind) != "keydoesnotexist" => {
            (*at, error)
        }
        _ => return None,
    };
    let Hints { author, stated, .. } = Hints::of(history);
    // At its word, a failed final read would make the verdict unknown in any case.
    let is_open = *author == Author::User || history.origin().is_foreign() && history.is_final(call);
    (is_open && !stated.contains(&call.id) && matches!(history.spec(), Spec::Register | Spec::Strings))
        .then_some(unchecked)
}

/// `words_of` returns the part of an error that may say that the key was absent.
fn as_absences(
    history: &History,
    words_of: impl Fn(&Operation, &OpError) -> Option<String>,
) -> Option<Reading> {
    let absence = |call: &Operation| {
        let (at, error) = unchecked_error(history, call)?;
        Some((at, words_of(call, error)?))
    };
    let (_, example) = history.operations().iter().find_map(absence)?;
    let mut other = history.clone();
    for call in other.operations_mut() {
        let Some((at, text)) = absence(call) else { continue };
        call.outcome = if call.f == "cas" {
            Outcome::Fail { at, error: OpError { kind: "key_does_not_exist".to_owned(), text } }
        } else {
            Outcome::Ok { at, value: Json::default(), rev: None }
        };
    }
    Some(Reading {
        history: other,
        assumes: format!("`{example}` means that the key was absent"),
        remedy: format!("pass {}", flag("outcome.absent", example.trim_start_matches("status "))),
    })
}
