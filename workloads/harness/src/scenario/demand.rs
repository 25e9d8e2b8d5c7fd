//! What a step demands of an answer.

use super::command;
use super::fields::{Fields, Mistake};
use crate::Completion;
use crate::ending::text;
use cluster::testbed::gate::includes;
use serde_json::{Value, json};
use std::fmt;

pub(super) const OUTCOMES: [&str; 3] = ["ok", "fail", "info"];

/// The consequence of another answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Force {
    /// The scenario has not reached its situation.
    Expect,
    /// The store is wrong.
    Assert,
    /// The step tries again.
    Until,
}

impl Force {
    pub(super) fn key(self) -> &'static str {
        match self {
            Force::Expect => "expect",
            Force::Assert => "assert",
            Force::Until => "until",
        }
    }
}

#[derive(Clone, Debug, PartialEq)]
enum Answer {
    Is(String),
    IsNot(String),
    /// `ok` with this result. An object may have further fields.
    Returns(Value),
}

#[derive(Clone, Debug, PartialEq)]
pub struct Demand {
    pub(super) force: Force,
    answer: Answer,
}

impl Demand {
    pub(super) fn success(force: Force) -> Demand {
        Demand { force, answer: Answer::Is("ok".to_owned()) }
    }

    pub(super) fn read(fields: &mut Fields) -> Result<Option<Demand>, Mistake> {
        let mut found = None;
        for force in [Force::Expect, Force::Assert, Force::Until] {
            let key = force.key();
            let answer = match fields.value(key) {
                None => continue,
                Some(Value::String(word)) if OUTCOMES.contains(&word.trim_start_matches('!')) => word
                    .strip_prefix('!')
                    .map_or(Answer::Is(word.clone()), |other| Answer::IsNot(other.to_owned())),
                Some(Value::Object(table)) if table.len() == 1 && table.contains_key("value") => {
                    Answer::Returns(table["value"].clone())
                }
                Some(other) => {
                    let choices = r#""ok", "fail", "info", one of these after `!`, or { value = RESULT }"#;
                    return Err(Mistake(format!("`{key}`: {other} is no outcome; write {choices}")));
                }
            };
            if found.replace(Demand { force, answer }).is_some() {
                return Err(Mistake("a step has only one of `expect`, `assert` and `until`".to_owned()));
            }
        }
        Ok(found)
    }

    /// The value of its field.
    pub(super) fn as_written(&self) -> Value {
        match &self.answer {
            Answer::Is(word) => word.clone().into(),
            Answer::IsNot(word) => format!("!{word}").into(),
            Answer::Returns(value) => json!({"value": value}),
        }
    }

    pub(super) fn is_met(&self, completion: &Completion) -> bool {
        match (&self.answer, completion) {
            _ if command::obstacle(completion).is_some() => false,
            (Answer::Is(word), _) => outcome(completion) == word,
            (Answer::IsNot(word), _) => outcome(completion) != word,
            (Answer::Returns(Value::Object(fields)), Completion::Ok(result, _)) => includes(result, fields),
            // A read of etcd's API has its revision and its version beside the value.
            (Answer::Returns(value), Completion::Ok(result, _)) => {
                let result = result.get("value").unwrap_or(result);
                // The output of a command is always text.
                value == result
                    || result
                        .as_str()
                        .is_some_and(|text| text.parse::<Value>().is_ok_and(|parsed| parsed == *value))
            }
            (Answer::Returns(_), Completion::Fail(_) | Completion::Info(_)) => false,
        }
    }

    /// The sentence for an answer that does not meet it.
    pub(super) fn complaint(&self, node: &str, completion: &Completion) -> String {
        let seen = match completion {
            Completion::Ok(Value::Null, _) if !matches!(self.answer, Answer::Returns(_)) => "`ok`".to_owned(),
            Completion::Ok(result, _) => format!("`ok` with {:.200}", result.to_string()),
            Completion::Fail(error) | Completion::Info(error) => {
                format!("`{}` ({})", outcome(completion), text(error))
            }
        };
        format!("the outcome at {node} was {seen}, and the step demands {self}")
    }
}

impl fmt::Display for Demand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.answer {
            Answer::Is(word) => write!(f, "`{word}`"),
            Answer::IsNot(word) => write!(f, "another one than `{word}`"),
            Answer::Returns(value) => write!(f, "`ok` with {value}"),
        }
    }
}

pub(super) fn outcome(completion: &Completion) -> &'static str {
    match completion {
        Completion::Ok(..) => "ok",
        Completion::Fail(_) => "fail",
        Completion::Info(_) => "info",
    }
}

/// An answer as a test gets it.
pub(super) fn to_json(node: &str, completion: &Completion) -> Value {
    match completion {
        Completion::Ok(value, _) => json!({"node": node, "outcome": "ok", "value": value}),
        Completion::Fail(error) | Completion::Info(error) => {
            json!({"node": node, "outcome": outcome(completion), "error": text(error)})
        }
    }
}
