//! The traits through which the tests use a spec.

use std::hash::Hash;

use checker::Options;
use serde_json::Value;

use super::draw::Draw;
use super::operation::{Op, Outcome, Request};

/// A plain implementation of one object that serves one request at a time.
pub(crate) trait Reference: Sized {
    /// Each key has its own.
    type State: Clone + Default + Eq + Hash;

    fn new(spec: &'static str, draw: &mut Draw) -> Self;

    fn request(&self, state: &Self::State, draw: &mut Draw) -> Request;

    /// Returns each right outcome of a request, with the state after it.
    fn outcomes(&self, state: &Self::State, request: &Request) -> Vec<(Outcome, Self::State)>;

    /// The requests to each object before all others.
    fn first_requests(&self) -> Vec<Request> {
        Vec::new()
    }

    /// The requests to each object after all others have ended.
    fn final_requests(&self) -> Vec<Request> {
        Vec::new()
    }

    fn keys(&self, draw: &mut Draw) -> Vec<Option<String>> {
        match draw.below(3) {
            0 => vec![None],
            _ => draw.keys.map(|key| Some(key.to_owned())).into(),
        }
    }

    /// Whether reads may be old. Then a file must be able to mark the final ones.
    fn reads_may_lag(&self) -> bool {
        false
    }

    /// Converts the operations to the form in which a client records them.
    fn record(&self, _ops: &mut [Op]) {}

    /// The errors that say something about the state. Any other `fail` says only that there was no effect.
    fn refusals(&self, _f: &str) -> &'static [&'static str] {
        &[]
    }

    /// The functions that answer nothing. Jepsen repeats their argument instead.
    fn acknowledged(&self) -> &'static [&'static str] {
        &[]
    }

    /// Returns whether a recorded outcome says the same as a right one.
    fn agrees(&self, op: &Op, right: &Outcome) -> bool {
        op.outcome == *right
    }

    /// Returns whether a changed operation still has the form of its function. Others can only be `unknown`, so few of
    /// them are tried.
    fn is_well_formed(&self, _changed: &Op, _before: &Op) -> bool {
        true
    }

    /// Whether only Assay's own format can hold the history.
    fn needs_own_format(&self, _ops: &[Op]) -> bool {
        false
    }

    /// Events of Assay's own format that precede the operations, without `i` and `t`.
    fn preamble(&self) -> Vec<Value> {
        Vec::new()
    }

    /// The field that holds the answers to a function in the files of other tools, if it has one of its own.
    fn answer_field(&self, _f: &str) -> Option<&'static str> {
        None
    }

    /// The value for `--initial` that describes the start.
    fn initial(&self) -> Option<Value> {
        None
    }

    /// Replaces the level that was drawn, or the default.
    fn at_level(self, level: &'static str) -> Self {
        panic!("the reference has no definition of {level}")
    }

    fn options(&self, options: Options) -> Options {
        options
    }
}

/// A reference with the guarantee that the manual states for its spec.
pub(crate) trait Guarantee: Reference {
    /// Decides by brute force whether a history keeps the guarantee.
    fn allows(&self, ops: &[Op]) -> bool;

    /// Returns whether the last reads of an object certainly lack an acknowledged write. Only a guarantee that allows
    /// old reads even then needs to answer.
    fn ends_without_a_write(&self, _ops: &[Op]) -> bool {
        false
    }
}
