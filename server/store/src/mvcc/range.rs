//! Reads.

use super::Store;
use super::answer::{Answer, Pair};
use super::key_range::KeyRange;
use super::version::Version;
use super::write::header;
use crate::error::ApiError;
use crate::pool::Progress;
use crate::proto::etcdserverpb::range_request::{SortOrder, SortTarget};
use crate::proto::etcdserverpb::{RangeRequest, RangeResponse};

impl Store {
    /// Reads keys at the newest revision, or at an older one (a negative revision means the newest).
    ///
    /// `count` is the number of keys in the range, independently of the limit and the filters. The time is proportional
    /// to the number of keys in the range.
    ///
    /// # Errors
    /// [`ApiError::EmptyKey`], [`ApiError::InvalidSortOption`]; [`ApiError::Compacted`] below the compaction
    /// revision, [`ApiError::FutureRevision`] above the newest one; [`ApiError::TooManyRequests`] if the
    /// [pool](Self::pool) has no room for the response.
    pub fn range(&self, request: &RangeRequest) -> Result<RangeResponse, ApiError> {
        let order = check_range(request)?;
        let mut answer = Answer::new(Progress::Refusable);
        let response =
            self.read(request, order, self.readable_revision(request)?, self.revision(), &mut answer);
        answer.check().map(|()| response)
    }

    pub(super) fn readable_revision(&self, request: &RangeRequest) -> Result<i64, ApiError> {
        let current = self.revision();
        let future = request.revision > current;
        planted!(self, FutureRevisionServed => let future = false);
        planted!(CurrentRevisionRefused if request.revision == current => let future = true);
        if future {
            return Err(ApiError::FutureRevision);
        }
        let at = if request.revision > 0 { request.revision } else { current };
        let compacted = at < self.compact_revision();
        planted!(self, CompactedRevisionServed => let compacted = false);
        planted!(self, CompactedRevisionRefused if at == self.compact_revision() => let compacted = true);
        if compacted {
            return Err(ApiError::Compacted);
        }
        Ok(at)
    }

    /// Reads at the readable revision `at`. `current` is the revision for the header.
    pub(super) fn read(
        &self,
        request: &RangeRequest,
        order: Order,
        at: i64,
        current: i64,
        answer: &mut Answer,
    ) -> RangeResponse {
        if answer.check().is_err() {
            return RangeResponse::default();
        }
        let (pairs, more, count) = self.select(request, order, at);
        RangeResponse {
            header: header(current),
            kvs: answer.kvs(self, &pairs, request.keys_only),
            more,
            count: i64::try_from(count).expect("fewer than 2^63 keys"),
        }
    }

    /// The pairs that a range returns, whether the limit leaves out others, and the total number of keys.
    pub(super) fn select(
        &self,
        request: &RangeRequest,
        order: Order,
        at: i64,
    ) -> (Vec<Pair<'_>>, bool, usize) {
        let range = KeyRange::new(&request.key, &request.range_end);
        let limit = usize::try_from(request.limit).unwrap_or(0);
        let (mut found, count) = if request.count_only {
            (Vec::new(), self.visible(range, at).count())
        } else if order == Order::Key(Direction::Ascend) {
            self.read_in_key_order(request, range, at, limit)
        } else {
            self.read_sorted(request, range, at, limit, order)
        };
        planted!(self, CountIncludesTombstones => let count = self.count_with_tombstones(range, at));
        planted!(self, CountLimited if limit > 0 => let count = count.min(limit));
        let more = limit > 0 && found.len() > limit;
        planted!(self, MoreAtLimit if limit > 0 && found.len() == limit => let more = true);
        if more {
            found.truncate(limit);
        }
        (found, more, count)
    }

    /// Up to `limit + 1` pairs that pass the filters, in key order, and the total number of keys.
    fn read_in_key_order(
        &self,
        request: &RangeRequest,
        range: KeyRange<'_>,
        at: i64,
        limit: usize,
    ) -> (Vec<Pair<'_>>, usize) {
        let found_max = if limit > 0 { limit.saturating_add(1) } else { usize::MAX };
        let mut found = Vec::new();
        let mut count = 0;
        for pair in self.visible(range, at) {
            count += 1;
            planted!(self, LimitBeforeFilters if count > found_max => continue);
            if found.len() < found_max && matches_filters(request, pair.1) {
                found.push(pair);
            }
        }
        (found, count)
    }

    /// The pairs that pass the filters, sorted, and the total number of keys.
    fn read_sorted(
        &self,
        request: &RangeRequest,
        range: KeyRange<'_>,
        at: i64,
        limit: usize,
        order: Order,
    ) -> (Vec<Pair<'_>>, usize) {
        let mut found: Vec<Pair<'_>> = self.visible(range, at).collect();
        let count = found.len();
        // As in etcd: without an explicit sort order, only the first `limit + 1` pairs in key order are sorted.
        let limits_first = request.sort_order() == SortOrder::None && limit > 0 && !has_filters(request);
        planted!(self, LimitBeforeSort if limit > 0 => let limits_first = true);
        if limits_first {
            found.truncate(limit.saturating_add(1));
        }
        found.retain(|(_, version)| matches_filters(request, version));
        planted!(self, SortIgnored if !matches!(order, Order::Key(_)) => let order = Order::Key(Direction::Ascend));
        sort(&mut found, order);
        (found, count)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Direction {
    Ascend,
    Descend,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Order {
    Key(Direction),
    Version(Direction),
    Create(Direction),
    Mod(Direction),
    Value(Direction),
}

/// Checks a range request independently of the store's content. Returns its sort order; the default is ascending.
pub(super) fn check_range(request: &RangeRequest) -> Result<Order, ApiError> {
    if request.key.is_empty() {
        return Err(ApiError::EmptyKey);
    }
    let direction = match SortOrder::try_from(request.sort_order) {
        Ok(SortOrder::None | SortOrder::Ascend) => Direction::Ascend,
        Ok(SortOrder::Descend) => Direction::Descend,
        Err(_) => return Err(ApiError::InvalidSortOption),
    };
    planted!(SortTargetNeedsOrder if request.sort_order == 0 => return Ok(Order::Key(direction)));
    match SortTarget::try_from(request.sort_target) {
        Ok(SortTarget::Key) => Ok(Order::Key(direction)),
        Ok(SortTarget::Version) => Ok(Order::Version(direction)),
        Ok(SortTarget::Create) => Ok(Order::Create(direction)),
        Ok(SortTarget::Mod) => Ok(Order::Mod(direction)),
        Ok(SortTarget::Value) => Ok(Order::Value(direction)),
        Err(_) => Err(ApiError::InvalidSortOption),
    }
}

pub(super) fn has_filters(request: &RangeRequest) -> bool {
    [
        request.min_mod_revision,
        request.max_mod_revision,
        request.min_create_revision,
        request.max_create_revision,
    ] != [0; 4]
}

fn matches_filters(request: &RangeRequest, version: &Version) -> bool {
    let is_within = |value: i64, min: i64, max: i64| (min == 0 || value >= min) && (max == 0 || value <= max);
    planted!(MinRevisionExcluded if version.main == request.min_mod_revision => return false);
    let mod_matches = is_within(version.main, request.min_mod_revision, request.max_mod_revision);
    planted!(CreateFiltersIgnored => return mod_matches);
    mod_matches && is_within(version.created(), request.min_create_revision, request.max_create_revision)
}

/// Sorts pairs that are in key order. Pairs that compare as equal stay in key order.
fn sort(found: &mut [Pair<'_>], order: Order) {
    let (direction, compare): (_, fn(&Version, &Version) -> std::cmp::Ordering) = match order {
        Order::Key(Direction::Ascend) => return,
        Order::Key(Direction::Descend) => return found.reverse(),
        Order::Version(direction) => (direction, |one, other| one.number().cmp(&other.number())),
        Order::Create(direction) => (direction, |one, other| one.created().cmp(&other.created())),
        Order::Mod(direction) => (direction, |one, other| one.main.cmp(&other.main)),
        Order::Value(direction) => (direction, |one, other| one.value().cmp(other.value())),
    };
    found.sort_by(|(_, one), (_, other)| match direction {
        Direction::Ascend => compare(one, other),
        Direction::Descend => compare(other, one),
    });
}
