//! The Lock service: mutual exclusion for clients without a client library.
//!
//! A lock is held while its key exists, which is at most as long as the lease that the key is attached to. A holder
//! that is paused or partitioned does not notice that its lease has expired. As in etcd, the lock alone therefore
//! cannot prevent two clients from acting at the same time; that needs a fencing token, by which operations are refused
//! once the lock is lost. For writes to the same store, use transactions that compare the lock's key:
//! `create_revision(key) = R`, where R is the key's creation revision when the lock was acquired. For other systems,
//! send R with each operation: it grows from holder to holder, so a system that has seen a larger R must refuse a
//! smaller one.

use super::Api;
use super::key_queue::QueueGuard;
use crate::backend::Backend;
use crate::proto::etcdserverpb::{DeleteRangeRequest, RangeRequest};
use crate::proto::v3lockpb::{LockRequest, LockResponse, UnlockRequest, UnlockResponse};
use bytes::Bytes;
use std::sync::Arc;
use tonic::Status;

/// The lease expired before the lock was acquired. The text is that of etcd's client library, which etcd's server uses.
const EXPIRED: &str = "mutex: session is expired";

/// Acquires the lock; waits until it is free.
///
/// # Errors
/// As in etcd, always with the code `Unknown`: the lease does not exist or expired while waiting; the cluster has no
/// leader.
pub(crate) async fn lock<B: Backend>(
    api: &Arc<Api<B>>,
    request: LockRequest,
) -> Result<LockResponse, Status> {
    let entry = api.enqueue(&request.name, request.lease, Bytes::new()).await.map_err(super::unknown)?;
    let guard = QueueGuard::new(api, &entry);
    api.wait_for_turn(&entry).await.map_err(super::unknown)?;
    // The lease may have expired while waiting.
    let own = RangeRequest { key: entry.key.clone(), ..RangeRequest::default() };
    let own = api.range(own).await.map_err(super::unknown)?;
    if own.kvs.first().is_none_or(|kv| kv.create_revision != entry.created) {
        return Err(Status::unknown(EXPIRED));
    }
    guard.keep();
    Ok(LockResponse { header: own.header, key: entry.key })
}

/// Releases the lock. It is not an error if the lock is not held.
///
/// # Errors
/// As in etcd, with the code `Unknown`.
pub(crate) async fn unlock<B: Backend>(
    api: &Arc<Api<B>>,
    request: UnlockRequest,
) -> Result<UnlockResponse, Status> {
    let delete = DeleteRangeRequest { key: request.key, ..DeleteRangeRequest::default() };
    let deleted = api.delete_range(delete).await.map_err(super::unknown)?;
    Ok(UnlockResponse { header: deleted.header })
}
