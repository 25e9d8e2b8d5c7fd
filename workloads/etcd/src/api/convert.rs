//! Sends the requests of sessions, and converts the responses for the history.

use crate::driver::{Client, DriverError, revision};
use crate::kv_convert::{compare, delete_request, key_range};
use checker::session::{Answer, Pair, Put, Range, Refusal, Request, ValueOrder};
use proto::etcdserverpb::range_request::{SortOrder, SortTarget};
use proto::etcdserverpb::{self as pb, request_op, response_op};
use proto::mvccpb::KeyValue;

/// TTL of leases in s. No session lasts that long.
const TTL_S: i64 = 3_600;
const PADDING: &str = ".";
/// The ends of etcd's error texts.
const REFUSALS: [(&str, Refusal); 10] = [
    ("key not found", Refusal::KeyNotFound),
    ("requested lease not found", Refusal::LeaseNotFound),
    ("lease already exists", Refusal::LeaseExists),
    ("duplicate key given in txn request", Refusal::DuplicateKey),
    ("key is not provided", Refusal::Invalid),
    ("value is provided", Refusal::Invalid),
    ("lease is provided", Refusal::Invalid),
    ("invalid sort option", Refusal::Invalid),
    ("too many operations in txn request", Refusal::Invalid),
    ("too large lease TTL", Refusal::Invalid),
];

/// Returns the answer and its revision. A [`Refusal`] is an answer.
pub(super) async fn send(request: &Request, client: &mut Client) -> Result<(Answer, i64), DriverError> {
    let answered = match request {
        Request::Range(range) => {
            client.range(range_request(range)).await.map(|it| (it.header, range_answer(&it)))
        }
        Request::Put(put) => client.put(put_request(put)).await.map(|it| (it.header, put_answer(&it))),
        Request::Delete(delete) => {
            client.delete_range(delete_request(delete)).await.map(|it| (it.header, delete_answer(&it)))
        }
        Request::Txn(txn) => {
            let [success, failure] =
                [&txn.success, &txn.failure].map(|ops| ops.iter().map(request_op).collect());
            let request =
                pb::TxnRequest { compare: txn.compare.iter().map(compare).collect(), success, failure };
            client.txn(request).await.map(|it| (it.header, txn_answer(&it)))
        }
        Request::Grant(id) => client.lease_grant_as(*id, TTL_S).await.map(|it| (it.header, Answer::Done)),
        Request::Revoke(id) => client.lease_revoke(*id).await.map(|it| (it.header, Answer::Done)),
    };
    match answered {
        Ok((header, answer)) => Ok((answer, revision(header.as_ref())?)),
        Err(error) => {
            let text = error.op_error().text;
            let known = REFUSALS.iter().find(|(end, _)| text.ends_with(end));
            known.map(|(_, refusal)| (Answer::Refused(*refusal), 0)).ok_or(error)
        }
    }
}

fn range_request(range: &Range) -> pb::RangeRequest {
    let (key, range_end) = key_range(&range.keys);
    let order = match range.by_value {
        None | Some(ValueOrder::None) => SortOrder::None,
        Some(ValueOrder::Ascend) => SortOrder::Ascend,
        Some(ValueOrder::Descend) => SortOrder::Descend,
    };
    pb::RangeRequest {
        key: key.into(),
        range_end: range_end.into(),
        limit: range.limit as i64,
        keys_only: range.keys_only,
        sort_order: order.into(),
        sort_target: range.by_value.map_or(SortTarget::Key, |_| SortTarget::Value).into(),
        ..pb::RangeRequest::default()
    }
}

fn put_request(put: &Put) -> pb::PutRequest {
    let &Put { ref key, ref value, lease, prev_kv, ignore_value, ignore_lease } = put;
    let value = match value.split_once('*') {
        Some((value, bytes)) => {
            value.to_owned() + &PADDING.repeat(bytes.parse().expect("the script wrote it"))
        }
        None => value.clone(),
    };
    pb::PutRequest {
        key: key.clone().into(),
        value: value.into(),
        lease,
        prev_kv,
        ignore_value,
        ignore_lease,
    }
}

fn request_op(request: &Request) -> pb::RequestOp {
    let request = match request {
        Request::Range(range) => request_op::Request::RequestRange(range_request(range)),
        Request::Put(put) => request_op::Request::RequestPut(put_request(put)),
        Request::Delete(delete) => request_op::Request::RequestDeleteRange(delete_request(delete)),
        Request::Txn(_) | Request::Grant(_) | Request::Revoke(_) => {
            unreachable!("the script puts no {request:?} into a transaction")
        }
    };
    pb::RequestOp { request: Some(request) }
}

fn range_answer(response: &pb::RangeResponse) -> Answer {
    Answer::Range {
        pairs: response.kvs.iter().map(pair).collect(),
        count: response.count,
        more: response.more,
    }
}

fn put_answer(response: &pb::PutResponse) -> Answer {
    Answer::Put(response.prev_kv.as_ref().map(pair))
}

fn delete_answer(response: &pb::DeleteRangeResponse) -> Answer {
    Answer::Delete { deleted: response.deleted, prevs: response.prev_kvs.iter().map(pair).collect() }
}

fn txn_answer(response: &pb::TxnResponse) -> Answer {
    let answer = |response: &response_op::Response| match response {
        response_op::Response::ResponseRange(range) => range_answer(range),
        response_op::Response::ResponsePut(put) => put_answer(put),
        response_op::Response::ResponseDeleteRange(delete) => delete_answer(delete),
        response_op::Response::ResponseTxn(txn) => txn_answer(txn),
    };
    let answers = response.responses.iter().filter_map(|op| op.response.as_ref()).map(answer).collect();
    Answer::Txn { succeeded: response.succeeded, answers }
}

pub(super) fn pair(kv: &KeyValue) -> Pair {
    let padded = String::from_utf8_lossy(&kv.value);
    let value = match padded.split_once(PADDING) {
        Some((value, rest)) if rest == PADDING.repeat(rest.len()) => format!("{value}*{}", rest.len() + 1),
        Some(_) | None => padded.into_owned(),
    };
    let &KeyValue { create_revision, mod_revision, version, lease, .. } = kv;
    Pair {
        key: String::from_utf8_lossy(&kv.key).into_owned(),
        value,
        create_revision,
        mod_revision,
        version,
        lease,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn padding_is_sent_in_full_and_recorded_as_its_length() {
        for (value, bytes) in [("v0001", 5), ("v0001*600", 605), ("", 0)] {
            let sent = put_request(&Put { value: value.into(), ..Put::default() }).value;
            assert_eq!(sent.len(), bytes);
            assert_eq!(pair(&KeyValue { value: sent, ..KeyValue::default() }).value, value);
        }
        assert_eq!(pair(&KeyValue { value: "v1..x.".into(), ..KeyValue::default() }).value, "v1..x.");
    }
}
