//! Readings of how calls ended.

use rustc_hash::FxHashMap;

use super::super::hints::UNKNOWN_STATUS;
use super::super::mapping::flag;
use super::super::words::{is_absence, letters};
use super::reading::Reading;
use crate::history::event::OpError;
use crate::history::{History, Json, Operation, Outcome};
use crate::workloads::Spec;

/// Answers such as `LOADING the dataset` are errors: the protocols of Redis and memcached begin these with a code in capitals.
pub(super) fn as_error_replies(history: &History) -> Option<Reading> {
    let is_reply = |value: &Json| {
        let code = value.as_str().and_then(|text| text.trim_start_matches('-').split_once(' '));
        code.is_some_and(|(code, _)| {
            code.len() > 2 && code.bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'_')
        })
    };
    let reply = history.operations().iter().filter_map(Operation::answer).find(|answer| is_reply(answer))?;
    if history
        .operations()
        .iter()
        .any(|call| !matches!(call.f.as_str(), "read" | "get") && is_reply(&call.value))
    {
        return None;
    }
    let mut other = history.clone();
    for call in other.operations_mut().iter_mut().filter(|call| call.answer().is_some_and(is_reply)) {
        call.outcome = Outcome::Info { at: call.returned(), error: None };
    }
    Some(Reading {
        history: other,
        assumes: format!("answers such as {reply} are errors"),
        remedy: "record them in the field `error`".to_owned(),
    })
}

/// A lock may be acquired again by its holder.
pub(super) fn as_reentrant(history: &History) -> impl Iterator<Item = Reading> {
    if history.spec() != Spec::Mutex {
        return None.into_iter();
    }
    let mut other = history.clone();
    let mut depths: FxHashMap<(Option<String>, u64), u32> = FxHashMap::default();
    let mut is_nested = false;
    for operation in other.operations_mut().iter_mut().filter(|operation| operation.is_ok()) {
        let depth = depths.entry((operation.key.clone(), operation.process)).or_default();
        let before = *depth;
        match operation.f.as_str() {
            "acquire" => *depth += 1,
            "release" => *depth = depth.saturating_sub(1),
            _ => continue,
        }
        // Only the first call of a holder, and its last release, concern the others.
        if before.max(*depth) > 1
            && let Some(at) = operation.returned()
        {
            is_nested = true;
            let error = OpError { kind: "nested".to_owned(), text: String::new() };
            operation.outcome = Outcome::Fail { at, error };
        }
    }
    let reading = is_nested.then(|| Reading {
        history: other,
        assumes: "a client that holds a lock may acquire it again".to_owned(),
        remedy: "record only the first acquisition and the last release".to_owned(),
    });
    reading.into_iter()
}

/// Conditional writes with a vague refusal found another version. They may also have lost against a concurrent request.
pub(super) fn as_mismatches(history: &History) -> Option<Reading> {
    let refusal = |operation: &Operation| match &operation.outcome {
        Outcome::Fail { at, error } | Outcome::Info { at: Some(at), error: Some(error) } => {
            let is_vague = matches!(
                letters(&error.kind).trim_start_matches("status"),
                "conflict" | "409" | "refused" | "rejected"
            );
            (is_vague && operation.value.mentions("\"version\"")).then(|| (*at, error.kind.clone()))
        }
        _ => None,
    };
    let (_, word) =
        history.spec().is_conditional().then(|| history.operations().iter().find_map(refusal))??;
    let mut other = history.clone();
    for operation in other.operations_mut() {
        if let Some((at, text)) = refusal(operation) {
            operation.outcome =
                Outcome::Fail { at, error: OpError { kind: "precondition_failed".to_owned(), text } };
        }
    }
    Some(Reading {
        history: other,
        assumes: format!("`{word}` means that the expected version was wrong"),
        remedy: "record the error as `precondition_failed`".to_owned(),
    })
}

/// A `cas` that failed with 412, `swapped: false` or "not found" has compared the value. Some servers answer so without a look.
pub(super) fn as_comparisons(history: &History) -> Option<Reading> {
    if history.spec() != Spec::Register {
        return None;
    }
    let refusal = |call: &Operation| {
        let Outcome::Fail { at, error } = &call.outcome else { return None };
        let kind = match letters(&error.kind).trim_start_matches("status") {
            _ if call.f != "cas" => return None,
            "keydoesnotexist" => return None,
            "refused" | "412" | "mismatch" | "valuemismatch" => "precondition_failed",
            "404" => "key_does_not_exist",
            _ if is_absence(&error.kind, call.key.as_deref().unwrap_or_default()) => "key_does_not_exist",
            _ => return None,
        };
        Some((*at, OpError { kind: kind.to_owned(), text: error.kind.clone() }))
    };
    let (_, example) = history.operations().iter().find_map(refusal)?;
    let mut other = history.clone();
    for call in other.operations_mut() {
        if let Some((at, error)) = refusal(call) {
            call.outcome = Outcome::Fail { at, error };
        }
    }
    Some(Reading {
        history: other,
        assumes: format!(
            "a `cas` that failed with an error such as `{}` found another value or none",
            example.text
        ),
        remedy: "record its error as `precondition_failed` or `key_does_not_exist`".to_owned(),
    })
}

/// Calls whose status is a word of unknown meaning succeeded.
pub(super) fn as_success(history: &History) -> Option<Reading> {
    let status = |operation: &Operation| match &operation.outcome {
        Outcome::Info { at, error: Some(error) } => {
            Some(((*at)?, error.kind.strip_prefix(UNKNOWN_STATUS)?.trim().to_owned()))
        }
        _ => None,
    };
    let word = history.operations().iter().find_map(|operation| Some(status(operation)?.1))?;
    let mut other = history.clone();
    for operation in other.operations_mut() {
        let answers = matches!(operation.f.as_str(), "read" | "get" | "dequeue" | "pop" | "contains");
        if let Some((at, _)) = status(operation)
            && !answers
        {
            operation.outcome = Outcome::Ok { at, value: Json::default(), rev: None };
        }
    }
    Some(Reading {
        history: other,
        assumes: format!("the status `{word}` means that a call succeeded"),
        remedy: format!("pass {}", flag("outcome.ok", &word)),
    })
}
