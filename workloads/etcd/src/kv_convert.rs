//! Converts requests and responses between the types of `kv` histories and protobuf messages.
//!
//! Keys and values of the workload are text. Only a broken store can return invalid UTF-8, which is converted to
//! U+FFFD, and therefore matches no written value.

use crate::driver::DriverError;
use crate::request;
use checker::spec::kv_types::{
    Compare, CompareOp, CompareTarget, DeleteRequest, KeyRange, KeyValue, PutRequest, RangeRequest, Request,
    Response, Selection, SortTarget, TxnRequest,
};
use proto::etcdserverpb::compare::{CompareResult, TargetUnion};
use proto::etcdserverpb::{self as pb, request_op, response_op};
use proto::mvccpb;

pub(super) fn range_request(range: &RangeRequest) -> pb::RangeRequest {
    let (key, range_end) = key_range(&range.keys);
    pb::RangeRequest {
        key: key.into(),
        range_end: range_end.into(),
        limit: range.limit,
        revision: range.revision,
        serializable: range.serializable,
        count_only: range.count_only,
        keys_only: range.keys_only,
        sort_order: sort_order(&range.selection).into(),
        sort_target: range.selection.sort.map_or(pb::range_request::SortTarget::Key, sort_target).into(),
        min_mod_revision: range.selection.min_mod_revision,
        max_mod_revision: range.selection.max_mod_revision,
        min_create_revision: range.selection.min_create_revision,
        max_create_revision: range.selection.max_create_revision,
    }
}

fn sort_order(selection: &Selection) -> pb::range_request::SortOrder {
    match (selection.sort, selection.descending) {
        (None, false) => pb::range_request::SortOrder::None,
        (Some(_), false) => pb::range_request::SortOrder::Ascend,
        (_, true) => pb::range_request::SortOrder::Descend,
    }
}

fn sort_target(target: SortTarget) -> pb::range_request::SortTarget {
    match target {
        SortTarget::Key => pb::range_request::SortTarget::Key,
        SortTarget::Version => pb::range_request::SortTarget::Version,
        SortTarget::Create => pb::range_request::SortTarget::Create,
        SortTarget::Mod => pb::range_request::SortTarget::Mod,
        SortTarget::Value => pb::range_request::SortTarget::Value,
    }
}

pub(super) fn put_request(put: &PutRequest) -> pb::PutRequest {
    pb::PutRequest { prev_kv: put.prev_kv, ..request::put(&put.key, &put.value) }
}

pub(super) fn delete_request(delete: &DeleteRequest) -> pb::DeleteRangeRequest {
    let (key, range_end) = key_range(&delete.keys);
    pb::DeleteRangeRequest { key: key.into(), range_end: range_end.into(), prev_kv: delete.prev_kv }
}

pub(super) fn txn_request(txn: &TxnRequest) -> pb::TxnRequest {
    pb::TxnRequest {
        compare: txn.compare.iter().map(compare).collect(),
        success: txn.success.iter().map(request_op).collect(),
        failure: txn.failure.iter().map(request_op).collect(),
    }
}

pub(super) fn key_range(keys: &KeyRange) -> (String, String) {
    (keys.key.clone(), keys.end.clone().unwrap_or_default())
}

pub(super) fn compare(compare: &Compare) -> pb::Compare {
    let (key, range_end) = key_range(&compare.keys);
    let result = match compare.op {
        CompareOp::Equal => CompareResult::Equal,
        CompareOp::NotEqual => CompareResult::NotEqual,
        CompareOp::Greater => CompareResult::Greater,
        CompareOp::Less => CompareResult::Less,
    };
    let operand = match &compare.target {
        CompareTarget::Version(n) => TargetUnion::Version(*n),
        CompareTarget::CreateRevision(n) => TargetUnion::CreateRevision(*n),
        CompareTarget::ModRevision(n) => TargetUnion::ModRevision(*n),
        CompareTarget::Value(v) => TargetUnion::Value(v.clone().into()),
        CompareTarget::Lease(n) => TargetUnion::Lease(*n),
    };
    pb::Compare { result: result.into(), range_end: range_end.into(), ..request::equals(&key, operand) }
}

fn request_op(request: &Request) -> pb::RequestOp {
    let request = match request {
        Request::Range(range) => Some(request_op::Request::RequestRange(range_request(range))),
        Request::Put(put) => Some(request_op::Request::RequestPut(put_request(put))),
        Request::Delete(delete) => Some(request_op::Request::RequestDeleteRange(delete_request(delete))),
        Request::Txn(txn) => Some(request_op::Request::RequestTxn(txn_request(txn))),
        // The API has no compactions inside transactions, and the generator creates none.
        Request::Compact { .. } => None,
    };
    pb::RequestOp { request }
}

pub(super) fn range_response(range: &RangeRequest, answer: &pb::RangeResponse) -> Response {
    let mut kvs: Vec<KeyValue> = answer.kvs.iter().map(pair).collect();
    // etcd does not specify the order of pairs with equal fields, and the checks expect key order.
    let field: Option<fn(&KeyValue) -> i64> = match range.selection.sort {
        Some(SortTarget::Version) => Some(|pair| pair.version),
        Some(SortTarget::Create) => Some(|pair| pair.create_revision),
        Some(SortTarget::Mod) => Some(|pair| pair.mod_revision),
        // Keys and the values of this workload are unique.
        Some(SortTarget::Key | SortTarget::Value) | None => None,
    };
    if let Some(field) = field {
        kvs.chunk_by_mut(|a, b| field(a) == field(b))
            .for_each(|equal| equal.sort_by(|a, b| a.key.cmp(&b.key)));
    }
    Response::Range { kvs, count: answer.count, more: answer.more }
}

pub(super) fn put_response(answer: &pb::PutResponse) -> Response {
    Response::Put { prev: answer.prev_kv.as_ref().map(pair) }
}

pub(super) fn delete_response(answer: &pb::DeleteRangeResponse) -> Response {
    Response::Delete { deleted: answer.deleted, prevs: answer.prev_kvs.iter().map(pair).collect() }
}

pub(super) fn txn_response(txn: &TxnRequest, answer: &pb::TxnResponse) -> Result<Response, DriverError> {
    let branch = if answer.succeeded { &txn.success } else { &txn.failure };
    let responses = answer.responses.iter().enumerate().map(|(at, op)| response_op(branch.get(at), op));
    let responses: Result<Vec<Response>, DriverError> = responses.collect();
    Ok(Response::Txn { succeeded: answer.succeeded, responses: responses? })
}

fn response_op(request: Option<&Request>, op: &pb::ResponseOp) -> Result<Response, DriverError> {
    match (request, &op.response) {
        (Some(Request::Range(range)), Some(response_op::Response::ResponseRange(answer))) => {
            Ok(range_response(range, answer))
        }
        (Some(Request::Put(_)), Some(response_op::Response::ResponsePut(put))) => Ok(put_response(put)),
        (Some(Request::Delete(_)), Some(response_op::Response::ResponseDeleteRange(delete))) => {
            Ok(delete_response(delete))
        }
        (Some(Request::Txn(txn)), Some(response_op::Response::ResponseTxn(answer))) => {
            txn_response(txn, answer)
        }
        (_, None) => Err(DriverError::Malformed { text: "an empty answer within a transaction's".into() }),
        (_, Some(_)) => {
            Err(DriverError::Malformed { text: "a transaction's answer to another request".into() })
        }
    }
}

fn pair(kv: &mvccpb::KeyValue) -> KeyValue {
    KeyValue {
        key: String::from_utf8_lossy(&kv.key).into_owned(),
        value: String::from_utf8_lossy(&kv.value).into_owned(),
        create_revision: kv.create_revision,
        mod_revision: kv.mod_revision,
        version: kv.version,
        lease: kv.lease,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transaction_reaches_the_wire_whole() {
        let nested = serde_json::json!({"txn": {
            "compare": [{"key": "kv/a", "end": "kv/c", "op": "<", "mod_revision": 9}],
            "success": [{"delete": {"key": "kv/a", "end": "kv/c", "prev_kv": true}}],
            "failure": [{"range": {"key": "kv/a", "end": "kv/c", "limit": 2, "revision": 5}}],
        }});
        let nested = serde_json::from_value(nested).unwrap();
        let txn = txn_request(&TxnRequest { success: vec![nested], ..TxnRequest::default() });
        let Some(request_op::Request::RequestTxn(inner)) = &txn.success[0].request else {
            panic!("{txn:?}");
        };
        assert_eq!(inner.compare[0].result(), CompareResult::Less);
        assert_eq!(inner.compare[0].target_union, Some(TargetUnion::ModRevision(9)));
        assert_eq!(&inner.compare[0].range_end[..], b"kv/c");
        let Some(request_op::Request::RequestRange(range)) = &inner.failure[0].request else {
            panic!("{inner:?}");
        };
        assert_eq!((range.limit, range.revision), (2, 5));
    }

    #[test]
    fn txn_response_is_complete_or_malformed() {
        let kv =
            mvccpb::KeyValue { key: "a".into(), value: "\u{1}".into(), version: 3, ..Default::default() };
        let put = pb::PutResponse { header: None, prev_kv: Some(kv) };
        let op = pb::ResponseOp { response: Some(response_op::Response::ResponsePut(put)) };
        let mut answer = pb::TxnResponse { header: None, succeeded: true, responses: vec![op] };
        let put = Request::Put(PutRequest::default());
        let txn = TxnRequest { success: vec![put.clone(), put], ..TxnRequest::default() };
        let Response::Txn { succeeded: true, responses } = txn_response(&txn, &answer).unwrap() else {
            panic!("{answer:?}");
        };
        assert!(matches!(&responses[..], [Response::Put { prev: Some(kv) }] if kv.version == 3));
        answer.responses.push(pb::ResponseOp { response: None });
        assert_eq!(txn_response(&txn, &answer).unwrap_err().kind(), "malformed");
    }
}
