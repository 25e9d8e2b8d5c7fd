//! Proofs of faults in words. The program's own shape of a proof is JSON, which the reports' data keep.

use super::progress::plain;
use serde_json::{Map, Value};

/// Formats the evidence that a fault took effect. Values without words of their own are shown as `name value`.
pub(super) fn proof_text(proof: &Value) -> String {
    let Value::Object(fields) = proof else { return plain(proof) };
    let mut parts: Vec<String> = Vec::new();
    let mut after = String::new();
    for (name, value) in fields {
        match (&name[..], value) {
            ("proved_after_ms", ms) => after = format!(" (after {ms} ms)"),
            ("touched", seen) => parts.insert(0, plain(seen)),
            ("missed", seen) => return format!("none, it missed the store: {}", plain(seen)),
            ("probes", Value::Object(links)) => parts.extend(probes(links)),
            ("dropped", Value::Object(links)) => {
                let packets: u64 = links.values().filter_map(Value::as_u64).sum();
                parts.push(format!("{packets} packets dropped"));
            }
            ("lag_entries", lag) => parts.push(format!("{lag} entries behind")),
            (_, Value::Object(node)) => parts.push(format!("{name} {}", of_node(node))),
            _ => parts.push(format!("{} {}", name.replace('_', " "), plain(value))),
        }
    }
    parts.join("; ") + &after
}

fn of_node(fields: &Map<String, Value>) -> String {
    let mut parts = Vec::new();
    for (name, value) in fields {
        parts.push(match (&name[..], value.as_str()) {
            ("ended", Some(status)) => {
                match status.split_once('(').and_then(|(_, rest)| rest.split_once(')')) {
                    Some((signal, _)) if status.starts_with("signal") => format!("ended by {signal}"),
                    _ => format!("ended with {status}"),
                }
            }
            ("port", Some("refuses")) => "its port refused connections".to_owned(),
            ("port", Some("silent")) => "its port did not answer".to_owned(),
            ("state", Some("T")) => "stopped".to_owned(),
            // Only of use together with the logs.
            ("pid", _) => continue,
            _ => format!("{} {}", name.replace('_', " "), plain(value)),
        });
    }
    parts.join(", ")
}

/// The links, by what became of a probe.
fn probes(links: &Map<String, Value>) -> Vec<String> {
    let with = |wanted: &str| -> Vec<&str> {
        links.iter().filter(|(_, outcome)| *outcome == wanted).map(|(link, _)| &link[..]).collect()
    };
    let mut outcomes: Vec<&str> = links.values().filter_map(Value::as_str).collect();
    outcomes.sort();
    outcomes.dedup();
    let told = |outcome: &str| {
        let verb = match outcome {
            "arrived" => "open",
            "lost" => "probes lost",
            "not_connected" => "not connected",
            other => other,
        };
        format!("{verb}: {}", with(outcome).join(" "))
    };
    outcomes.into_iter().map(told).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn proofs_are_sentences() {
        let killed = json!({
            "n1": { "ended": "signal: 9 (SIGKILL)", "pid": 29, "port": "refuses" }, "proved_after_ms": 1
        });
        let cut = json!({
            "dropped": { "n1->n2": 20, "n3->n2": 20 },
            "probes": { "n1->n2": "lost", "n2->n1": "arrived", "n3->n2": "lost" },
            "proved_after_ms": 310
        });
        for (proof, text) in [
            (killed, "n1 ended by SIGKILL, its port refused connections (after 1 ms)"),
            (cut, "40 packets dropped; open: n2->n1; probes lost: n1->n2 n3->n2 (after 310 ms)"),
            (json!({ "n2": { "pid": 30, "state": "T" } }), "n2 stopped"),
            (json!({ "lag_entries": 177 }), "177 entries behind"),
            (json!({ "packets": 12 }), "packets 12"),
            (json!("gone"), "gone"),
        ] {
            assert_eq!(proof_text(&proof), text);
        }
    }
}
