//! What the end of an operation shows about its node.

use evidence::gap::is_answer;
use generator::Completion;

/// The kind of error of an operation that was drawn, but not sent. It is not in the history.
pub const NOT_SENT: &str = "not_sent";

/// Whether a node that works has turned the request away, as a follower does.
pub(crate) fn is_refusal(completion: &Completion) -> bool {
    matches!(completion, Completion::Fail(error) if ["unavailable", "abort"].contains(&&*error.kind))
}

/// Whether the store itself has answered.
pub fn is_service(completion: &Completion) -> bool {
    match completion {
        Completion::Ok(..) => true,
        Completion::Fail(error) => is_answer(&error.kind),
        Completion::Info(_) => false,
    }
}
