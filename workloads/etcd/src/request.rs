//! The requests of etcd's API that several workloads send.

use crate::driver::{Client, DriverError, revision};
use proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use proto::etcdserverpb::request_op::Request;
use proto::etcdserverpb::{Compare, DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest};
use proto::mvccpb::KeyValue;

/// A linearizable read of one key.
pub(crate) fn get(key: &str) -> RangeRequest {
    RangeRequest { key: key.to_owned().into(), ..RangeRequest::default() }
}

pub(crate) fn range(key: &str, end: String) -> RangeRequest {
    RangeRequest { range_end: end.into(), ..get(key) }
}

pub(crate) fn put(key: &str, value: impl ToString) -> PutRequest {
    PutRequest { key: key.to_owned().into(), value: value.to_string().into(), ..PutRequest::default() }
}

pub(crate) fn delete(key: &str) -> DeleteRangeRequest {
    DeleteRangeRequest { key: key.to_owned().into(), ..DeleteRangeRequest::default() }
}

pub(crate) fn equals(key: &str, operand: TargetUnion) -> Compare {
    let target = match operand {
        TargetUnion::Version(_) => CompareTarget::Version,
        TargetUnion::CreateRevision(_) => CompareTarget::Create,
        TargetUnion::ModRevision(_) => CompareTarget::Mod,
        TargetUnion::Value(_) => CompareTarget::Value,
        TargetUnion::Lease(_) => CompareTarget::Lease,
    };
    Compare {
        result: CompareResult::Equal.into(),
        target: target.into(),
        key: key.to_owned().into(),
        range_end: Default::default(),
        target_union: Some(operand),
    }
}

pub(crate) fn txn(compare: Vec<Compare>, success: impl IntoIterator<Item = Request>) -> TxnRequest {
    let success = success.into_iter().map(|request| RequestOp { request: Some(request) }).collect();
    TxnRequest { compare, success, failure: Vec::new() }
}

/// Returns the revision of the puts, or `None` if a comparison failed.
pub(crate) async fn put_if(
    client: &mut Client,
    compare: Vec<Compare>,
    puts: Vec<PutRequest>,
) -> Result<Option<i64>, DriverError> {
    let answer = client.txn(txn(compare, puts.into_iter().map(Request::RequestPut))).await?;
    let rev = revision(answer.header.as_ref())?;
    Ok(answer.succeeded.then_some(rev))
}

/// The pair in the response to [`get`].
pub(crate) fn only_pair(kvs: &[KeyValue]) -> Result<Option<&KeyValue>, DriverError> {
    match kvs.len() {
        0 | 1 => Ok(kvs.first()),
        count => Err(DriverError::Malformed { text: format!("{count} pairs for one key") }),
    }
}
