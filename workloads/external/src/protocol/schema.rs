//! The schemas that Maelstrom applies to answers. It treats an answer that violates one like a missing answer. Source:
//! `defrpc` in its `client.clj` and its workloads.

use super::message::Body;
use serde_json::Value;

/// Returns why Maelstrom would refuse an answer, or misread it.
pub(crate) fn violation(answer: &Body) -> Option<String> {
    let kind = answer.get("type")?.as_str()?;
    let result = match kind {
        "topology_ok" | "broadcast_ok" | "add_ok" | "write_ok" | "cas_ok" | "commit_offsets_ok" => None,
        "echo_ok" => Some("echo"),
        "generate_ok" => Some("id"),
        "read_ok" if answer.contains_key("messages") => Some("messages"),
        "read_ok" => Some("value"),
        "txn_ok" => Some("txn"),
        "send_ok" => Some("offset"),
        "poll_ok" => Some("msgs"),
        "list_committed_offsets_ok" => Some("offsets"),
        _ => return None,
    };
    let is_known = |field: &str| Some(field) == result || ["type", "msg_id", "in_reply_to"].contains(&field);
    if let Some(field) = answer.keys().find(|field| !is_known(field)) {
        return Some(format!("Maelstrom allows no field `{field}` in `{kind}`; leave it out"));
    }
    if let Some(id) = answer.get("msg_id").filter(|id| !id.is_i64() && !id.is_u64()) {
        return Some(format!("`msg_id` of `{kind}` is {id}; send an integer, or leave it out"));
    }
    let altered = altered_integer(answer.get(result.filter(|field| *field != "id")?)?)?;
    Some(format!("`{kind}` has {altered}, but clients write integers; return them in that form"))
}

/// Finds an integer in the form of a string or a fraction. The checks would take it for the integer.
fn altered_integer(value: &Value) -> Option<&Value> {
    match value {
        Value::Array(all) => all.iter().find_map(altered_integer),
        // These are the logs of a poll, or an integer beyond 64 bits.
        Value::Object(all) => all.values().find_map(altered_integer),
        Value::String(text) => text.parse::<i64>().ok().map(|_| value),
        Value::Number(number) => number.is_f64().then_some(value),
        Value::Null | Value::Bool(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::message::body;
    use serde_json::json;

    #[test]
    fn further_fields_and_altered_integers_are_refused() {
        for (answer, named) in [
            (json!({ "type": "broadcast_ok", "in_reply_to": 1, "msg_id": 2 }), None),
            (json!({ "type": "broadcast_ok", "message": 3 }), Some("`message`")),
            (json!({ "type": "read_ok", "messages": [1], "value": 1 }), Some("`value`")),
            (json!({ "type": "read_ok", "messages": [1, "2"] }), Some("\"2\"")),
            (json!({ "type": "poll_ok", "msgs": { "7": [[0, 1.0]] } }), Some("1.0")),
            (json!({ "type": "add_ok", "msg_id": null }), Some("`msg_id`")),
            (json!({ "type": "generate_ok", "id": "12" }), None),
            (json!({ "type": "error", "code": 11, "hint": "n2" }), None),
        ] {
            match (violation(&body(answer.clone())), named) {
                (Some(why), Some(named)) => assert!(why.contains(named), "{why}"),
                (why, named) => assert_eq!(why.as_deref(), named, "{answer}"),
            }
        }
    }
}
