//! A process that ended by itself, and what its status and its log say of the reason.

use crate::stack;
use nix::sys::signal::Signal;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The field of a node's proof that holds the status of a crash.
const CRASHED: &str = "crashed";

/// A process that ended by itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Crash {
    /// Name of the node.
    pub node: String,
    /// Exit status or signal.
    pub status: String,
    /// Last lines of the process's log when the crash was noticed.
    pub log_tail: String,
    /// The line of its log that matches one of the store's own patterns for crashes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
}

impl Crash {
    /// The line of its log that shows why it ended.
    pub fn reason(&self) -> String {
        let words = stack::last_words(&self.log_tail);
        // The message of a panic may go on in the next line.
        self.cause.clone().filter(|cause| !words.contains(cause)).unwrap_or(words)
    }

    /// The end of its log, after the cause if a stack trace has pushed that out.
    pub fn excerpt(&self) -> String {
        match self.cause.as_ref().filter(|cause| !self.log_tail.contains(*cause)) {
            Some(cause) => format!("{cause}\n{}", self.log_tail),
            None => self.log_tail.clone(),
        }
    }

    /// Whether SIGKILL ended the process.
    pub fn is_kill(&self) -> bool {
        self.status.contains("SIGKILL") || signal(&self.status) == Some(Signal::SIGKILL)
    }

    /// Whether the process ended of an invalid memory access.
    pub fn is_invalid_access(&self) -> bool {
        is_invalid_access(&self.status)
    }

    /// The crashes that a fault has seen where it allowed a refusal. The testbed does not list them.
    pub fn in_proof(proof: &Value) -> Vec<Crash> {
        let crash = |(node, seen): (&String, &Value)| {
            let status = seen[CRASHED].as_str()?;
            let log = seen["log"].as_str().unwrap_or_default();
            Some(Crash {
                node: node.clone(),
                status: status.to_owned(),
                log_tail: log.to_owned(),
                cause: None,
            })
        };
        proof.as_object().into_iter().flatten().filter_map(crash).collect()
    }
}

/// Adds a crash to the proof of its node, for [`Crash::in_proof`].
pub fn note_crash(proof: &mut Value, status: &str, log: &str) {
    proof[CRASHED] = status.into();
    proof["log"] = log.into();
}

/// The signal in a status. Shells and container runtimes report the signal n as the exit status 128 + n.
fn signal(status: &str) -> Option<Signal> {
    let number_after = |word: &str| {
        let rest = status.split_once(word)?.1.trim_start_matches([':', ' ']);
        rest.split(|letter: char| !letter.is_ascii_digit()).next()?.parse::<i32>().ok()
    };
    let code = number_after("exit status").or_else(|| number_after("exit code"));
    Signal::try_from(number_after("signal").or_else(|| Some(code? - 128))?).ok()
}

/// A program may choose an exit status or an abort to refuse its files, but none of these signals.
pub fn is_invalid_access(status: &str) -> bool {
    matches!(signal(status), Some(Signal::SIGSEGV | Signal::SIGBUS | Signal::SIGILL | Signal::SIGFPE))
}
