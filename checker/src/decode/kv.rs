//! Decodes `range`, `put`, `delete`, `txn` and `compact` on a whole store.

use super::{Decoded, Typed, decode_each, unknown, wrong};
use crate::history::lint::ProblemKind;
use crate::history::{History, Operation, Outcome};
use crate::spec::kv::{Answer, KvOp};
use crate::spec::kv_types::{Request, Response};

/// Decodes a history of the `kv` workload.
pub fn kv(history: &History) -> Decoded<KvOp> {
    decode_each(history, typed)
}

/// Decodes one operation on a store; `None` for a serializable read, which need not be linearizable.
///
/// # Errors
/// The reason if the operation does not fit the workload.
pub(crate) fn kv_op(operation: &Operation) -> Result<Option<KvOp>, ProblemKind> {
    let Typed { op, serializable } = typed(operation)?;
    Ok((!serializable).then_some(op))
}

fn typed(operation: &Operation) -> Result<Typed<KvOp>, ProblemKind> {
    if !matches!(operation.f.as_str(), "range" | "put" | "delete" | "txn" | "compact") {
        return Err(unknown(operation));
    }
    let request: Request =
        operation.value.parse().map_err(|error| wrong(operation, format!("not a request: {error}")))?;
    if request.name() != operation.f {
        return Err(wrong(operation, format!("the request is a {}", request.name())));
    }
    let answer = match &operation.outcome {
        Outcome::Fail { .. } | Outcome::Info { .. } => None,
        Outcome::Ok { value, rev, .. } => {
            let response: Response =
                value.parse().map_err(|error| wrong(operation, format!("not a response: {error}")))?;
            if !answers(&request, &response) {
                return Err(wrong(operation, "the response is another request's"));
            }
            Some(Answer { response, rev: *rev })
        }
    };
    let serializable = serializable(&request);
    Ok(Typed { op: KvOp { request, answer }, serializable })
}

/// Returns whether a member may answer from its local state: a serializable range request, or a transaction with
/// nothing else. For etcd, this includes a transaction that only compares.
pub(crate) fn serializable(request: &Request) -> bool {
    match request {
        Request::Range(range) => range.serializable,
        Request::Txn(txn) => {
            let mut all = txn.success.iter().chain(&txn.failure);
            all.all(|request| matches!(request, Request::Range(range) if range.serializable))
        }
        Request::Put(_) | Request::Delete(_) | Request::Compact { .. } => false,
    }
}

fn answers(request: &Request, response: &Response) -> bool {
    match (request, response) {
        (Request::Range(_), Response::Range { .. })
        | (Request::Put(_), Response::Put { .. })
        | (Request::Delete(_), Response::Delete { .. })
        | (Request::Compact { .. }, Response::Compact {}) => true,
        (Request::Txn(txn), Response::Txn { succeeded, responses }) => {
            let branch = txn.branch(*succeeded);
            branch.len() == responses.len()
                && branch.iter().zip(responses).all(|(request, response)| answers(request, response))
        }
        _ => false,
    }
}
