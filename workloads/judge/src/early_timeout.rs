//! Notices an adapter that gives its requests up long before the faults end. A store may repeat or answer a request after an outage, but
//! only while its client still waits.

use checker::History;
use checker::history::Outcome;

pub(super) const LATE_EFFECTS: &str = "late effects of requests: the client gives up long before the faults end; if you have an adapter, raise its timeout above their length";
/// A faster error is a refusal or a broken connection, and no timeout.
const TIMEOUT_MIN_NS: u64 = 100_000_000;
/// The client of the harness ends a request with these errors, and the adapter may still wait.
const OWN_ERRORS: [&str; 2] = ["deadline", "aborted"];
const TIMEOUTS_MIN: usize = 3;

/// Whether some requests ended without an outcome in the first half of their time under a fault, and none has waited much longer.
pub(super) fn is_seen(history: &History) -> bool {
    let mut longest_ns = 0;
    let mut timeouts_ns = Vec::new();
    for operation in history.operations() {
        let Some(ended) = operation.ended() else { continue };
        let waited_ns = ended.t.saturating_sub(operation.invoked.t);
        longest_ns = longest_ns.max(waited_ns);
        let is_given_up = matches!(&operation.outcome, Outcome::Info { error: Some(error), .. } if !OWN_ERRORS.contains(&&*error.kind));
        let mut begun = history.faults().iter().filter(|fault| fault.start < operation.invoked);
        if is_given_up
            && waited_ns >= TIMEOUT_MIN_NS
            && begun.any(|fault| fault.end.is_some_and(|end| end.t > ended.t + waited_ns))
        {
            timeouts_ns.push(waited_ns);
        }
    }
    timeouts_ns.into_iter().filter(|timeout_ns| timeout_ns * 2 > longest_ns).count() >= TIMEOUTS_MIN
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// Three writes begin with a fault of 4 s, and end with this error.
    fn is_seen_after(waited_ms: u64, error: &str) -> bool {
        let fault = |kind, ms: u64| json!({"t": ms * 1_000_000, "type": kind, "f": "partition", "fault": 0, "value": {}, "proof": {}});
        let write = |kind, ms: u64, p| json!({"t": ms * 1_000_000, "type": kind, "p": p, "f": "write", "key": "1", "value": p});
        let mut events = vec![fault("nemesis_start", 0)];
        events.extend((0..3).map(|p| write("invoke", 1, p)));
        for p in 0..3 {
            let mut end = write("info", waited_ms, p);
            end["error"] = json!({"kind": error, "text": ""});
            events.push(end);
        }
        events.push(fault("nemesis_end", 4000));
        let mut text =
            json!({"v": 1, "seed": 1, "scenario": "s", "system": "s", "nodes": 1, "clock": "monotonic_ns"})
                .to_string();
        for (i, mut event) in events.into_iter().enumerate() {
            event["i"] = i.into();
            text += &format!("\n{event}");
        }
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, text + "\n").unwrap();
        is_seen(&History::load(file.path()).unwrap())
    }

    #[test]
    fn only_short_timeouts_of_the_adapter_count() {
        assert!(is_seen_after(1000, "timeout"));
        for (waited_ms, error) in [(1000, "deadline"), (5, "crash"), (3000, "timeout")] {
            assert!(!is_seen_after(waited_ms, error), "{waited_ms} {error}");
        }
    }
}
