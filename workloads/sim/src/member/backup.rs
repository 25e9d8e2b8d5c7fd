//! Takes a backup of a member as `etcdctl snapshot save` does, and restores it.

use super::digest::{Digester, StateDigest};
use crate::port::{MemberApi, SimPort, Streamed};
use crate::time::SimTime;
use server::proto::etcdserverpb::{SnapshotRequest, SnapshotResponse};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

pub(super) struct Backup {
    blobs: Streamed<SnapshotResponse>,
    /// The last entry that the member had applied at the request.
    applied: u64,
    /// Whether an image may have replaced the state since the request. That ends a backup.
    may_fail: bool,
}

impl Backup {
    pub(super) fn begin(api: &MemberApi, time: &SimTime, applied: u64) -> Backup {
        let port = SimPort::new(api.clone(), time.clone(), Duration::MAX);
        let path = "/etcdserverpb.Maintenance/Snapshot";
        let blobs = port.read_stream(path, &SnapshotRequest {}, &[("token", &api.last_token())]);
        Backup { blobs, applied, may_fail: false }
    }

    /// `None` until the backup has ended. Then, unless it had a reason to fail, its last entry and the digest of its state.
    ///
    /// # Panics
    /// If it fails without a reason, cannot be restored, or is older than the request.
    pub(super) fn poll(&mut self, has_new_image: bool) -> Option<Option<(u64, StateDigest)>> {
        self.may_fail |= has_new_image;
        let Poll::Ready(read) = self.blobs.as_mut().poll(&mut Context::from_waker(Waker::noop())) else {
            return None;
        };
        Some(match read.and_then(|(blobs, end)| end.map(|()| blobs)) {
            Ok(blobs) => {
                let (index, digest) = restore(&blobs);
                // An empty backup would else pass for the state before the first entry.
                assert!(index >= self.applied, "a backup after entry {} ends at entry {index}", self.applied);
                Some((index, digest))
            }
            // The workload `api` enables authentication.
            Err(error) if error.denial().is_some() => None,
            Err(_) if self.may_fail => None,
            Err(error) => panic!("a backup fails: {error}"),
        })
    }
}

fn restore(blobs: &[SnapshotResponse]) -> (u64, StateDigest) {
    let mut file = Vec::new();
    let mut remaining: usize = blobs.iter().map(|response| response.blob.len()).sum();
    for response in blobs {
        file.extend_from_slice(&response.blob);
        remaining -= response.blob.len();
        assert_eq!(response.remaining_bytes, remaining as u64, "the remaining bytes of a backup");
    }
    let read = server::backup::read_bytes(&file);
    let (state, applied) = read.unwrap_or_else(|error| panic!("a backup cannot be restored: {error}"));
    state.audit();
    (applied, Digester::default().digest(&state))
}
