//! The ways in which a step fails.

use super::fields::Mistake;
use crate::Impossible;
use cluster::ClusterError;
use cluster::faults::ordered::NoEffect;
use evidence::steps::Played;
use std::io;

/// Why the steps cannot go on, as a sentence.
#[derive(Debug)]
pub(super) enum Miss {
    Unreached(String),
    /// An `expect` or an `until` does not hold.
    Unexpected(String),
    /// An `assert` does not hold.
    Violated(String),
}

/// `place` names the step.
pub(super) fn add_miss(played: &mut Played, place: &str, miss: Miss) {
    match miss {
        Miss::Unreached(why) | Miss::Unexpected(why) => {
            played.doubts.push(format!("{place} was not reached: {why}"))
        }
        Miss::Violated(why) => played.violations.push(format!("{place} does not hold: {why}")),
    }
}

impl From<Mistake> for Miss {
    fn from(Mistake(why): Mistake) -> Miss {
        Miss::Unreached(why)
    }
}

impl From<NoEffect> for Miss {
    fn from(error: NoEffect) -> Miss {
        Miss::Unreached(error.to_string())
    }
}

impl From<ClusterError> for Miss {
    fn from(error: ClusterError) -> Miss {
        Miss::Unreached(error.to_string())
    }
}

impl From<Impossible> for Miss {
    fn from(Impossible(why): Impossible) -> Miss {
        Miss::Unreached(why)
    }
}

impl From<io::Error> for Miss {
    fn from(error: io::Error) -> Miss {
        Miss::Unreached(format!("the harness failed: {error}"))
    }
}
