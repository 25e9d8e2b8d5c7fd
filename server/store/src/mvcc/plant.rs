//! The bug of a single store, and the longer parts of planted bugs.

use super::Store;
use super::key_range::KeyRange;
use super::version::Version;
use crate::plant::{self, Plant};
use crate::proto::etcdserverpb::RequestOp;
use crate::proto::etcdserverpb::request_op::Request;

impl Store {
    /// Plants a bug in this store.
    pub fn set_plant(&mut self, plant: Option<Plant>) {
        self.plant = plant;
    }

    /// Whether this bug is planted in the store, the thread or the process.
    pub(super) fn planted(&self, plant: Plant) -> bool {
        self.plant == Some(plant) || plant::is(plant)
    }

    pub(super) fn count_with_tombstones(&self, range: KeyRange<'_>, at: i64) -> usize {
        self.histories(range).filter(|(_, history)| history.written_at(at).is_some()).count()
    }
}

impl Version {
    /// The same put of a new key, with the version number 2.
    pub(super) fn as_second(&self, key: &[u8]) -> Version {
        Version::restored(key, self.modified(), [self.main, 2, self.lease()], self.value())
    }
}

pub(super) fn has_put(ops: &[RequestOp]) -> bool {
    ops.iter().any(|op| matches!(op.request, Some(Request::RequestPut(_))))
}
