//! Process numbers.
//!
//! A process has one call at a time. If a client continues after a call without a response, that call stays open, and
//! the client counts as a new process. The new process number keeps the client's number in its last digits. A read without a
//! response has no effect, so its process goes on, and the session with it.

use serde_json::Value;

use super::event::ProcessId;
use super::operation::Operation;

/// Client numbers are below this. The digits above count the calls that the client left open.
pub(crate) const CLIENTS_MAX: u64 = 1_000_000_000_000;
/// Process numbers from here on stand for single operations whose client is unknown.
const UNNAMED: ProcessId = 1_000_000_000_000_000_000;

/// Returns the number of a client's current process, given the number of calls that the client has left open.
pub(super) fn process_after(client: u64, left_open: u64) -> ProcessId {
    client.wrapping_add(left_open.wrapping_mul(CLIENTS_MAX))
}

/// Returns a process of the same client that has no other operation. `n` counts the calls of this function.
pub(super) fn process_apart(process: ProcessId, n: u64) -> ProcessId {
    // Counts down, since `process_after` counts up.
    let digits = UNNAMED / CLIENTS_MAX - 1;
    process_after(process % CLIENTS_MAX, digits - n % digits)
}

/// Returns the process of the `n`th operation whose client is unknown.
pub(super) fn unnamed(n: u64) -> ProcessId {
    UNNAMED.saturating_add(n)
}

/// Returns the number of a process's client, as in the history; `None` if the history names no client.
pub(crate) fn client(process: ProcessId) -> Option<u64> {
    (process < UNNAMED).then_some(process % CLIENTS_MAX)
}

/// Whether the call is a read, or a transaction of reads.
pub(super) fn only_reads(operation: &Operation) -> bool {
    let are_reads = |steps: &Vec<Value>| steps.iter().all(|step| step[0] == "r");
    match operation.f.as_str() {
        "read" | "get" => true,
        "txn" => operation.value.read().as_array().is_some_and(are_reads),
        _ => false,
    }
}
