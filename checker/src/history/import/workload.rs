//! Infers the workload of an imported history from its functions and values.

use std::collections::BTreeSet;

use rustc_hash::FxHashSet;

use super::super::Json;
use super::super::json::JsonKind;
use super::super::text::{self, Parts};
use super::normalize::{Arguments, steps};

/// Maximum number of added elements remembered to distinguish a set from a counter.
const ADDED_MAX: usize = 1_000;

/// The functions and values of a history.
#[derive(Debug, Default)]
pub(super) struct Survey {
    functions: BTreeSet<String>,
    /// Names of steps, in quotes.
    steps: BTreeSet<String>,
    /// Number of reads invoked with `[key nil]`, and of those invoked with `[key]` or `{key}`.
    with_key: u64,
    with_only_key: u64,
    /// Number of other invocations without a key, and of answers to reads.
    without_key: u64,
    answers_without_key: u64,
    /// Whether `remove` was called without saying what.
    removes_any: bool,
    reads_found: ReadTypes,
    has_text_answers: bool,
    /// Whether a whole list was written to a register.
    wrote_list: bool,
    /// Whether a value other than text was put.
    put_other: bool,
    added: FxHashSet<String>,
    added_again: bool,
    /// Whether an addition has another form than `[key [id nil]]` and `[key [nil id]]`.
    added_plainly: bool,
    /// Whether a transaction sends or polls.
    uses_logs: bool,
}

/// The types of the responses to reads.
#[derive(Debug, Default)]
struct ReadTypes {
    list: bool,
    /// Whether a list may be a set of plain values: it has no inner list, and is not one value repeated.
    set: bool,
    map: bool,
    number: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Guess {
    pub(super) workload: &'static str,
    /// The end of a sentence.
    pub(super) reason: String,
}

impl Survey {
    pub(super) fn invocation(&mut self, f: &str, value: &Json) {
        if !self.functions.contains(f) {
            self.functions.insert(f.to_owned());
        }
        if let Some(steps) = steps(value) {
            for [name, ..] in steps {
                if !self.steps.contains(name) {
                    self.steps.insert(name.to_owned());
                }
            }
            return;
        }
        match f {
            "write" => self.wrote_list |= value.kind() == JsonKind::Array,
            "put" => self.put_other |= value.kind() != JsonKind::String,
            "add" | "insert" if self.added.len() < ADDED_MAX => {
                self.added_again |= !self.added.insert(value.to_string());
                let ids = pair(value).and_then(|[_, ids]| two(text::parts(ids)?));
                self.added_plainly |= ids.is_none_or(|[one, other]| (one == "null") == (other == "null"));
            }
            "remove" => self.removes_any |= value.is_null(),
            "txn" => self.uses_logs |= value.mentions("[\"send\"") || value.mentions("[\"poll\""),
            _ => {}
        }
        let reads = || matches!(f, "read" | "get" | "dequeue" | "pop" | "acquire" | "release");
        match pair(value) {
            Some([_, "null"]) if reads() => self.with_key += 1,
            // `[key [old new]]`, `[key old new]`, or a register without a key.
            Some(_) => {}
            None if f == "cas" && value.kind() == JsonKind::Array => {}
            None => match Arguments::of(value) {
                Some(arguments) if arguments.is_only_key() && reads() => self.with_only_key += 1,
                Some(arguments) if !arguments.is_only_key() || f == "delete" => {}
                Some(_) | None => self.without_key += 1,
            },
        }
    }

    pub(super) fn answer(&mut self, f: &str, value: &Json) {
        self.has_text_answers |= value.kind() == JsonKind::String;
        if f == "contains" {
            match pair(value) {
                Some([_, "true" | "false"]) => self.with_key += 1,
                _ => self.answers_without_key += 1,
            }
        }
        if f == "read" && steps(value).is_none() {
            let pair = pair(value);
            // If the response has no key, the read has none either, and its argument is a pair.
            self.answers_without_key += u64::from(pair.is_none() && !value.is_null());
            let kind =
                pair.filter(|_| self.is_keyed()).map_or(value.kind(), |[_, value]| JsonKind::of(value));
            self.reads_found.list |= kind == JsonKind::Array;
            self.reads_found.set =
                self.reads_found.set || self.is_keyed() || value.parts().is_some_and(may_be_set);
            self.reads_found.map |= kind == JsonKind::Object;
            self.reads_found.number |= kind == JsonKind::Number;
        }
    }

    pub(super) fn functions(&self) -> usize {
        self.functions.len()
    }

    pub(super) fn has_text_answers(&self) -> bool {
        self.has_text_answers
    }

    /// Returns whether a function was called.
    pub(super) fn knows(&self, f: &str) -> bool {
        self.functions.contains(f)
    }

    /// Returns whether the first part of every value is its key, as with `jepsen.independent`.
    pub(super) fn is_keyed(&self) -> bool {
        let answers = self.with_key > 0 && self.with_only_key == 0 && self.answers_without_key == 0;
        self.without_key == 0 && (answers || self.with_only_key > 0 && self.with_key == 0)
    }

    /// Returns the workload of the history; `unknown` if no workload has these functions.
    pub(super) fn guess(&self) -> Guess {
        let has = |f: &str| self.functions.contains(f);
        let only = |names: &[&str]| self.functions.iter().all(|f| names.contains(&f.as_str()));
        let step = |name: &str| self.steps.contains(&format!("\"{name}\""));
        let found = &self.reads_found;
        let guess =
            |workload, and: &str| Guess { workload, reason: format!("{}{and}", self.functions_told()) };
        let steps = |workload, reason: &str| Guess { workload, reason: reason.to_owned() };
        if step("append") {
            return steps("append", "its transactions append to lists");
        }
        if step("r") || step("w") {
            return if only(&["read", "write"]) {
                steps("long-fork", "its reads read several registers at once")
            } else {
                steps("rw-register", "its transactions read and write registers")
            };
        }
        if step("read") || step("write") {
            return steps("multi-register", "its operations read and write several registers at once");
        }
        if self.functions.is_empty() {
            return guess("unknown", "");
        }
        const LOGS: [&str; 8] = [
            "send",
            "poll",
            "list_committed_offsets",
            "txn",
            "assign",
            "subscribe",
            "crash",
            "debug-topic-partitions",
        ];
        match () {
            () if (has("send") || has("poll") || self.uses_logs) && only(&LOGS) => guess("kafka", ""),
            () if only(&["add", "insert"]) && !self.added_plainly => {
                guess("g2", ", each of one of two ids of a key")
            }
            () if only(&["acquire", "release"]) => guess("mutex", ""),
            () if has("transfer") => guess("bank", ""),
            () if only(&["read"]) && found.map => guess("bank", ", which finds the balances of accounts"),
            () if self.removes_any && only(&["add", "remove"]) => {
                guess("queue", ", which does not say what to remove")
            }
            () if (has("remove") || has("contains")) && only(&["add", "remove", "contains", "read"]) => {
                guess("members", "")
            }
            () if has("add") && has("get") && only(&["add", "get", "read"]) => guess("counter", ""),
            () if (has("add") || has("insert")) && only(&["add", "insert", "read"]) && found.list => {
                guess("set", ", and reads find lists")
            }
            () if has("add") && only(&["add", "read"]) && found.number => {
                guess("counter", ", and reads find numbers")
            }
            () if has("add") && only(&["add", "read"]) && self.added_again => {
                guess("counter", ", and the same number is added again")
            }
            () if has("add") && only(&["add", "read"]) => guess("set", ", and no element is added twice"),
            () if has("enqueue") && only(&["enqueue", "dequeue", "drain"]) => {
                guess("queue", ", in any order (`--spec fifo-queue` compares the order)")
            }
            () if only(&["rpush", "lpop"]) || only(&["lpush", "rpop"]) => {
                guess("fifo-queue", ", at opposite ends")
            }
            () if only(&["rpush", "rpop"]) || only(&["lpush", "lpop"]) => guess("stack", ", at one end"),
            () if has("rpush") && only(&["rpush", "read"]) => guess("append", ""),
            () if has("offer") && only(&["offer", "poll"]) => guess("queue", ""),
            () if has("take") && only(&["put", "take"]) => guess("queue", ""),
            () if has("receive") && only(&["send", "receive"]) => guess("queue", ""),
            () if has("push") && only(&["push", "pop", "drain"]) => guess("stack", ""),
            () if has("broadcast") && only(&["broadcast", "read"]) => guess("broadcast", ""),
            () if only(&["echo"]) => guess("echo", ""),
            () if only(&["generate"]) => guess("unique-ids", ""),
            () if has("append") && only(&["append", "read"]) && found.list => {
                guess("append", ", and reads find lists")
            }
            () if has("append") && only(&["append", "read"]) => guess("log", ""),
            () if only(&["get", "put", "append"]) && !self.put_other => guess("strings", ""),
            () if has("write") && only(&["read", "write"]) && found.list && !self.wrote_list => {
                if found.set {
                    guess("set", ", and reads find lists of what was written")
                } else {
                    guess("unknown", ", and reads find lists that are no sets")
                }
            }
            () if only(&["read", "get", "write", "put", "cas", "getset", "delete", "insert", "remove"]) => {
                guess("register", "")
            }
            () => guess("unknown", ""),
        }
    }

    /// Formats the functions, for example `its functions are read and write`.
    fn functions_told(&self) -> String {
        const TOLD: usize = 8;
        let names: Vec<String> = self.functions.iter().take(TOLD).map(|f| format!("`{f}`")).collect();
        let more = if self.functions.len() > TOLD { ", ..." } else { "" };
        match names.as_slice() {
            [] => "it has no calls".to_owned(),
            [one] => format!("its only function is {one}"),
            [first @ .., last] => format!("its functions are {} and {last}{more}", first.join(", ")),
        }
    }
}

fn may_be_set(elements: Parts<'_>) -> bool {
    let elements: Vec<_> = elements.collect();
    let is_repeated = elements.len() > 1 && elements.iter().all(|element| *element == elements[0]);
    !is_repeated && elements.iter().all(|element| JsonKind::of(element) != JsonKind::Array)
}

/// Returns the elements of an array of two.
fn pair(value: &Json) -> Option<[&str; 2]> {
    two(value.parts()?)
}

fn two(mut parts: Parts<'_>) -> Option<[&str; 2]> {
    let pair = [parts.next()?, parts.next()?];
    parts.next().is_none().then_some(pair)
}
