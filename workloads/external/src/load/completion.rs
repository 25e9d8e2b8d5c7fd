//! Decides what the response to a request proves.

use crate::protocol::calls::Response;
use crate::protocol::error_code::{KEY_DOES_NOT_EXIST, NOT_SUPPORTED, is_definite, name};
use crate::protocol::message::Body;
use crate::transport::network::Network;
use crate::workload::Request;
use checker::history::event::OpError;
use evidence::complaint::ComplaintKind;
use harness::Completion;
use serde_json::Value;

/// Kind of the error of a request without an answer.
const DEADLINE: &str = "deadline";
/// Kind of the error of a request to a process that does not run.
pub(crate) const REFUSED: &str = "refused";

/// Decides what a response proves, and complains if the node is to blame.
pub(crate) fn judge_and_complain(
    network: &Network,
    node: &str,
    request: &Request,
    response: &Response,
) -> Completion {
    let (completion, complaint) = judge(request, Some(response));
    if let (Some(kind), Response::Body(answer)) = (complaint, response) {
        let asked = request.body.get("type").and_then(Value::as_str).unwrap_or_default();
        let text = format!("`{asked}` was answered by {}", Value::from(answer.clone()));
        network.complaints.add(node, kind, None, &text);
    }
    completion
}

/// Decides what a response proves, and whether the node is to blame.
pub(crate) fn judge(request: &Request, response: Option<&Response>) -> (Completion, Option<ComplaintKind>) {
    let error = |kind: &str, text: &str| OpError { kind: kind.to_owned(), text: text.to_owned() };
    // A read without an answer changed nothing.
    let open = |error| if request.read_only { Completion::Fail(error) } else { Completion::Info(error) };
    let answer = match response {
        None => return (open(error(DEADLINE, "")), None),
        Some(Response::Refused) => {
            return (Completion::Fail(error(REFUSED, "the node's process does not run")), None);
        }
        Some(Response::Body(answer)) => answer,
    };
    let kind = answer.get("type").and_then(Value::as_str).unwrap_or_default();
    let asked = request.body.get("type").and_then(Value::as_str).unwrap_or_default();
    if kind == "error" {
        return refused(request, answer, open);
    }
    let result =
        (kind.strip_suffix("_ok") == Some(asked)).then(|| (request.result)(request, answer)).flatten();
    match result {
        Some(result) => (Completion::Ok(result, None), None),
        None => (open(error("malformed", "")), Some(ComplaintKind::WrongAnswer)),
    }
}

fn refused(
    request: &Request,
    answer: &Body,
    open: impl Fn(OpError) -> Completion,
) -> (Completion, Option<ComplaintKind>) {
    let text = answer.get("text").and_then(Value::as_str).unwrap_or_default().to_owned();
    let Some(code) = answer.get("code").and_then(Value::as_i64) else {
        return (open(OpError { kind: "malformed".to_owned(), text }), Some(ComplaintKind::WrongAnswer));
    };
    // A store that says that a key does not exist has read it.
    if code == KEY_DOES_NOT_EXIST && request.read_only && !request.is_verbatim {
        if request.key.is_some() {
            return (Completion::Ok(Value::Null, None), None);
        }
        // A counter or a set has no key, and an absent one is empty.
        if request.f == "read"
            && let Some(empty) = (request.result)(request, &Body::new())
        {
            return (Completion::Ok(empty, None), None);
        }
    }
    let error = OpError { kind: name(code), text };
    let complaint = (code == NOT_SUPPORTED).then_some(ComplaintKind::NotSupported);
    (if is_definite(code) { Completion::Fail(error) } else { open(error) }, complaint)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::message::body;
    use crate::workload::WorkloadName;
    use rand::SeedableRng;
    use rand_chacha::ChaCha8Rng;
    use serde_json::json;

    #[test]
    fn only_definite_errors_prove_that_a_write_had_no_effect() {
        let mut rng = ChaCha8Rng::seed_from_u64(3);
        let mut workload = WorkloadName::LinKv.create(&Default::default());
        let mut next = |f: &str| loop {
            let request = workload.next(&mut rng);
            if request.f == f {
                return request;
            }
        };
        let (read, write) = (next("read"), next("write"));
        let judged = |request: &Request, answer: Option<Value>| {
            let response = answer.map(|answer| Response::Body(body(answer)));
            let (outcome, complaint) = judge(request, response.as_ref());
            let outcome = match outcome {
                Completion::Ok(value, _) => format!("ok {value}"),
                Completion::Fail(error) => format!("fail {}", error.kind),
                Completion::Info(error) => format!("info {}", error.kind),
            };
            (outcome, complaint)
        };
        for (request, answer, outcome, complaint) in [
            (&write, None, "info deadline", None),
            (&read, None, "fail deadline", None),
            (&write, Some(json!({ "type": "error", "code": 11 })), "fail unavailable", None),
            (&write, Some(json!({ "type": "error", "code": 13 })), "info crash", None),
            (&write, Some(json!({ "type": "error", "code": 1500 })), "info code_1500", None),
            (
                &write,
                Some(json!({ "type": "error", "code": 10 })),
                "fail not_supported",
                Some(ComplaintKind::NotSupported),
            ),
            (&write, Some(json!({ "type": "error" })), "info malformed", Some(ComplaintKind::WrongAnswer)),
            (&write, Some(json!({ "type": "read_ok" })), "info malformed", Some(ComplaintKind::WrongAnswer)),
            (&write, Some(json!({ "type": "write_ok" })), "ok null", None),
            (&read, Some(json!({ "type": "error", "code": 20 })), "ok null", None),
            (&read, Some(json!({ "type": "read_ok", "value": 5 })), "ok 5", None),
            (&read, Some(json!({ "type": "read_ok", "value": 5.0 })), "ok 5", None),
            (
                &read,
                Some(json!({ "type": "read_ok", "value": "5" })),
                "fail malformed",
                Some(ComplaintKind::WrongAnswer),
            ),
            (&read, Some(json!({ "type": "read_ok" })), "fail malformed", Some(ComplaintKind::WrongAnswer)),
        ] {
            assert_eq!(judged(request, answer.clone()), (outcome.to_owned(), complaint), "{answer:?}");
        }
    }
}
