//! References to variables, which stand for secrets in stored commands. A shell expands them too, and fails if one is unset.

use crate::known::KNOWN;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::{env, fmt};

const START: &str = "${";
const END: &str = ":?unset}";
/// The variable in which a child process gets the values, as a JSON object. Other users can read its arguments, but not this.
pub(crate) const HANDED_OVER: &str = "ASSAY_SECRETS";

/// The values of the references that this process has made, resolved or been handed.
static VALUES: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part<'a> {
    Text(&'a str),
    Reference { name: &'a str, written: &'a str },
}

/// The name of a variable that a reference needs.
#[derive(Debug, PartialEq, Eq)]
pub struct Missing(pub String);

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "the run was given a secret that its folder does not keep; put it into the environment variable {}",
            self.0
        )
    }
}

fn is_of_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_'
}

/// Splits a word at its references. No part is empty.
pub fn parts(word: &str) -> Vec<Part<'_>> {
    let mut parts = Vec::new();
    let mut done = 0;
    for (at, _) in word.match_indices(START) {
        let rest = &word[at + START.len()..];
        let (name, after) = rest.split_at(rest.find(|letter| !is_of_name(letter)).unwrap_or(rest.len()));
        if !name.is_empty() && after.starts_with(END) {
            let end = word.len() - after.len() + END.len();
            parts.extend([Part::Text(&word[done..at]), Part::Reference { name, written: &word[at..end] }]);
            done = end;
        }
    }
    parts.push(Part::Text(&word[done..]));
    parts.retain(|part| *part != Part::Text(""));
    parts
}

/// A reference to a secret. Its name is `wanted`, with a number if another secret has that.
pub(crate) fn refer(wanted: &str, secret: &str) -> String {
    let mut base = wanted.replace(|letter| !is_of_name(letter), "_");
    if base.starts_with(|letter: char| letter.is_ascii_digit()) {
        base.insert(0, '_');
    }
    let mut values = VALUES.lock();
    let mut name = base.clone();
    for number in 2.. {
        if values.entry(name.clone()).or_insert_with(|| secret.to_owned()) == secret {
            break;
        }
        name = format!("{base}_{number}");
    }
    format!("{START}{name}{END}")
}

/// The value for a reference, without a look at the environment.
pub(crate) fn held(name: &str) -> Option<String> {
    VALUES.lock().get(name).cloned()
}

fn hold(name: &str, value: &str) {
    VALUES.lock().insert(name.to_owned(), value.to_owned());
    KNOWN.write().add(value);
}

pub(crate) fn take_over() {
    let text = env::var(HANDED_OVER).unwrap_or_default();
    let values: BTreeMap<String, String> = serde_json::from_str(&text).unwrap_or_default();
    values.iter().for_each(|(name, value)| hold(name, value));
}

/// The value for a reference: that of the parent process, or else that of the environment.
///
/// # Errors
/// If the variable is unset or empty.
pub fn value_of(name: &str) -> Result<String, Missing> {
    let value = held(name).or_else(|| env::var(name).ok().filter(|value| !value.is_empty()));
    value.inspect(|value| hold(name, value)).ok_or_else(|| Missing(name.to_owned()))
}

/// Replaces each reference by the value for its name. It stays if there is none.
pub fn restore(word: &str, value: &mut dyn FnMut(&str) -> Option<String>) -> String {
    let text = |part| match part {
        Part::Text(text) => text.to_owned(),
        Part::Reference { name, written } => value(name).unwrap_or_else(|| written.to_owned()),
    };
    parts(word).into_iter().map(text).collect()
}

/// An argument of this process as the user typed it.
pub fn restore_handed_over(word: &str) -> String {
    restore(word, &mut held)
}
