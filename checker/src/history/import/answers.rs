//! Answers that are words or flags: `(nil)` to a read, `CONFLICT` to a write, a token or nothing to an acquired lock.

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::super::event::OpError;
use super::super::{Json, Operation, Outcome};
use super::hints::Author;
use super::results::writes_zero;
use super::words::{HELD, Named, READS, is_absence, letters, named};
use super::workload::Survey;

/// Functions that do nothing if they are refused, and whose answer tells whether they were.
const CONDITIONAL: [&str; 2] = ["acquire", "cas"];

/// Finds out what answers mean that are words or flags. `seen` tells which passes over the operations are needed.
pub(super) fn settle(operations: &mut [Operation], seen: &Survey, author: Author) {
    if seen.has_text_answers() {
        operations.iter_mut().for_each(read_flag);
    }
    for f in CONDITIONAL.into_iter().filter(|f| seen.knows(f)) {
        refuse_unanswered(operations, f);
    }
    if !seen.has_text_answers() {
        return;
    }
    let mut written = FxHashMap::default();
    for at in 0..operations.len() {
        let answer = operations[at].answer().and_then(Json::as_str);
        let Some(word) = answer.filter(|word| may_be_word(word)).map(str::to_owned) else { continue };
        let is_read = READS.contains(&operations[at].f.as_str());
        let is_timeout = matches!(&*letters(&word), "timeout" | "timedout");
        let meaning = if is_read && !is_timeout { None } else { named(&word) };
        if !(is_read && is_absence(&word, "")) && matches!(meaning, None | Some(Named::Ok)) {
            continue;
        }
        // A word that was written is a value.
        let is_value = *written.entry(word.clone()).or_insert_with(|| is_written(operations, &word));
        let Outcome::Ok { at: end, value, .. } = &mut operations[at].outcome else { continue };
        if is_value {
            continue;
        }
        let error = OpError { kind: word, text: String::new() };
        match meaning {
            None => *value = Json::default(),
            Some(_) if author == Author::Tool => {}
            Some(Named::Fail) => operations[at].outcome = Outcome::Fail { at: *end, error },
            Some(_) => operations[at].outcome = Outcome::Info { at: Some(*end), error: Some(error) },
        }
    }
}

/// Converts `true` and `false` in tables, where they may also be text, unless the call returned a value.
fn read_flag(operation: &mut Operation) {
    let returns_value =
        !matches!(operation.f.as_str(), "contains" | "remove") && READS.contains(&operation.f.as_str());
    if let Outcome::Ok { value, .. } = &mut operation.outcome
        && let Some(word) = value.as_str()
        && (word.eq_ignore_ascii_case("true") || word.eq_ignore_ascii_case("false"))
        && !returns_value
        && operation.value.as_str() != Some(word)
    {
        *value = Value::from(word.eq_ignore_ascii_case("true")).into();
    }
}

/// Returns whether a text may describe an outcome. Most values have a digit.
fn may_be_word(text: &str) -> bool {
    !text.bytes().any(|byte| byte.is_ascii_digit()) || text.contains("404")
}

fn is_written(operations: &[Operation], word: &str) -> bool {
    let quoted = Value::from(word).to_string();
    operations
        .iter()
        .filter(|operation| {
            operation.f == "getset" || !READS.contains(&operation.f.as_str()) && operation.f != "delete"
        })
        .any(|operation| operation.value.as_str() == Some(word) || operation.value.mentions(&quoted))
}

/// If the successful calls of `f` were answered with a token or a word, those without such an answer were refused.
fn refuse_unanswered(operations: &mut [Operation], f: &str) {
    let calls = || operations.iter().filter(|operation| operation.f == f);
    let answers: Vec<&Json> = calls().filter_map(Operation::answer).collect();
    let tells = |answer: &&Json| !answer.is_null() && answer.as_bool().is_none();
    // A compare-and-set may repeat its arguments.
    if !answers.iter().any(tells)
        || calls().all(|call| call.answer().is_none_or(|answer| *answer == call.value))
        || answers.iter().any(|answer| answer.parts().is_some() || answer.fields().is_some())
    {
        return;
    }
    let is_refusal = |answer: &Json| {
        answer.is_null()
            || answer.as_str().is_some_and(|word| {
                is_absence(word, "")
                    || HELD.iter().any(|held| word.eq_ignore_ascii_case(held))
                    || matches!(named(word), Some(Named::Fail | Named::NotDone))
            })
    };
    let has_words = answers.iter().any(|answer| answer.as_str().is_some());
    // 1 and 0 are yes and no, unless they are the first two of increasing tokens, or new values.
    let mut numbers = answers.iter().filter_map(|answer| answer.as_i64()).peekable();
    let yes_or_no = numbers.peek().is_some_and(|first| *first != 0 || f == "cas" || has_words)
        && numbers.all(|number| matches!(number, 0 | 1));
    let yes_or_no = yes_or_no && !(f == "cas" && calls().any(writes_zero));
    // If every call was answered with `locked`, that means success.
    let is_open = |answer: &Json| answer.as_str().is_some_and(|word| named(word) == Some(Named::Open));
    if answers.iter().all(|answer| is_refusal(answer) || is_open(answer)) {
        return;
    }
    for operation in operations.iter_mut().filter(|operation| operation.f == f) {
        let Outcome::Ok { at, value, .. } = &mut operation.outcome else { continue };
        let is_no = yes_or_no && value.as_i64() == Some(0);
        if is_no && f == "cas" {
            *value = Value::from(false).into();
        } else if is_no || is_refusal(value) {
            let error = OpError { kind: "refused".to_owned(), text: String::new() };
            operation.outcome = Outcome::Fail { at: *at, error };
        } else if f == "cas"
            && value.as_bool().is_none()
            && (yes_or_no || value.as_str().is_some_and(|word| named(word) == Some(Named::Ok)))
        {
            *value = Json::default();
        }
    }
}
