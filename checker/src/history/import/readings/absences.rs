//! Readings of errors as the answer that a key was absent.

use rustc_hash::{FxHashMap, FxHashSet};

use super::super::words::{is_absence, is_no_error, is_outage, is_vague, letters, may_be_absence};
use super::reading::Reading;
use crate::history::event::OpError;
use crate::history::{History, Json, Moment, Operation, Outcome};
use crate::workloads::Spec;

pub(super) fn all(history: &History) -> impl Iterator<Item = Reading> {
    let applies = has_foreign_registers(history)
        && history.operations().iter().any(|call| unchecked_error(call).is_some());
    let readings = applies.then_some([by_words, by_persistence]).into_iter().flatten();
    readings.filter_map(|reading| reading(history))
}

/// Returns whether one of these readings takes the error of a call at its word.
pub(crate) fn is_checked_as_absence(history: &History, call: &Operation) -> bool {
    has_foreign_registers(history)
        && unchecked_error(call).is_some_and(|(_, error)| words_of_absence(call, error).is_some())
}

fn has_foreign_registers(history: &History) -> bool {
    history.origin().is_foreign() && matches!(history.spec(), Spec::Register | Spec::Strings)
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

/// No list has the words of every library. But a lost key stays unreadable, with an error that no write gets.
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
                of_writes.insert([&error.text, &error.kind]);
            }
            _ => {}
        }
    }
    as_absences(history, |call, error| {
        let key = call.key.as_deref();
        let texts = [&error.text, &error.kind];
        let is_suspect = is_read(call)
            && last_answers.get(&key).copied() < unchecked_error(call).map(|(at, _)| at)
            && !of_writes.contains(&texts)
            && !texts.iter().any(|text| is_outage(text, key.unwrap_or_default()));
        texts.into_iter().find(|text| is_suspect && !is_vague(text)).cloned()
    })
}

fn is_read(call: &Operation) -> bool {
    matches!(call.f.as_str(), "read" | "get")
}

/// The end and the error of a call that looks at its key, unless the usual reading checks that error.
fn unchecked_error(call: &Operation) -> Option<(Moment, &OpError)> {
    match &call.outcome {
        Outcome::Info { at: Some(at), error: Some(error) } if is_read(call) || call.f == "cas" => {
            Some((*at, error))
        }
        Outcome::Fail { at, error } if is_read(call) && letters(&error.kind) != "keydoesnotexist" => {
            Some((*at, error))
        }
        _ => None,
    }
}

/// `words_of` returns the part of an error that may say that the key was absent.
fn as_absences(
    history: &History,
    words_of: impl Fn(&Operation, &OpError) -> Option<String>,
) -> Option<Reading> {
    let absence = |call: &Operation| {
        let (at, error) = unchecked_error(call)?;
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
        remedy: "record it as `key_does_not_exist`, or else as `unavailable`".to_owned(),
    })
}
