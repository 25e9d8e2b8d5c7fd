//! Bounds the memory that the in-flight requests and responses of one member hold together.
//!
//! The pool only counts. It is no part of the replicated state: it decides whether a client gets a response, and never
//! whether a committed command is applied.

use crate::error::ApiError;
use bytes::Bytes;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

/// Capacity in bytes, in addition to the size of the store.
const CAPACITY_BYTES: usize = 512 << 20;
/// Maximum size in bytes of a claim that counts as small.
const SMALL_BYTES_MAX: usize = 64 << 10;
/// Bytes that only small claims may use, so that lease renewals and single keys are served beside large requests.
const RESERVE_BYTES: usize = 128 << 20;
/// Maximum size in bytes of a read that is served while backlogs fill the capacity.
const MEDIUM_BYTES_MAX: usize = 4 << 20;
/// Size in bytes up to which a response is not counted, which spares most calls an allocation.
pub const UNCOUNTED_BYTES_MAX: usize = 1 << 10;

/// The memory for the requests and responses of one member. A clone is another handle to the same pool.
#[derive(Clone, Debug, Default)]
pub struct Pool(Arc<Usage>);

#[derive(Debug, Default)]
struct Usage {
    claimed: AtomicUsize,
    /// The part of `claimed` that waits for clients: unread responses and incomplete requests.
    backlog: AtomicUsize,
    /// Number of times that memory was short.
    shortages: AtomicUsize,
    /// Size of the store in bytes at the last counted response. So one range over all keys always fits.
    store_bytes: AtomicUsize,
}

/// The progress of the request that needs memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Progress {
    /// The request has arrived. Backlogs do not count against it, so stalled clients refuse no write.
    Received,
    /// The request has had no effect, and the client may repeat it.
    Refusable,
    /// The request was carried out. Its response may use the capacity once more, because the claim that admitted the
    /// request still exists.
    CarriedOut,
}

/// Bytes of a [`Pool`], until this value is dropped.
#[derive(Debug)]
pub struct Claim {
    pool: Pool,
    bytes: usize,
    is_backlog: bool,
}

impl Pool {
    /// Claims memory for a request that has had no effect yet.
    ///
    /// # Errors
    /// [`ApiError::TooManyRequests`] if the pool is full.
    pub fn claim(&self, bytes: usize) -> Result<Claim, ApiError> {
        self.claim_part(Progress::Received, bytes, bytes)
    }

    /// Claims memory that waits for a client. Fails as [`hold`](Self::hold).
    pub fn claim_backlog(&self, bytes: usize) -> Result<Claim, ApiError> {
        self.add(Progress::CarriedOut, bytes, bytes)?;
        self.0.backlog.fetch_add(bytes, Relaxed);
        Ok(Claim { pool: self.clone(), bytes, is_backlog: true })
    }

    /// Counts memory that is already in use, and has a bound of its own.
    pub fn count(&self, bytes: usize) -> Claim {
        let mut claim = Claim { pool: self.clone(), bytes: 0, is_backlog: false };
        claim.set(bytes);
        claim
    }

    /// Counts an encoded response until the last part of the result is dropped.
    ///
    /// # Errors
    /// [`ApiError::RESPONSE_DROPPED`] if the pool is full. Never for a response of at most 64 KiB.
    pub fn hold(&self, response: impl Into<Bytes>) -> Result<Bytes, ApiError> {
        let response: Bytes = response.into();
        if response.len() <= UNCOUNTED_BYTES_MAX {
            return Ok(response);
        }
        Ok(self.claim_part(Progress::CarriedOut, response.len(), response.len())?.attach(response))
    }

    /// Number of bytes of all claims.
    pub fn claimed_bytes(&self) -> usize {
        self.0.claimed.load(Relaxed)
    }

    pub fn backlog_bytes(&self) -> usize {
        self.0.backlog.load(Relaxed)
    }

    pub fn is_half_full(&self) -> bool {
        self.claimed_bytes() > self.capacity() / 2
    }

    pub fn is_full_of_backlog(&self) -> bool {
        self.backlog_bytes() > self.capacity()
    }

    /// A number that changes while memory is short, which is a while before the first refusal.
    pub fn shortages(&self) -> usize {
        self.0.shortages.load(Relaxed)
    }

    pub fn report_shortage(&self) {
        self.0.shortages.fetch_add(1, Relaxed);
    }

    fn capacity(&self) -> usize {
        CAPACITY_BYTES + self.0.store_bytes.load(Relaxed)
    }

    fn check_shortage(&self, more: usize) {
        if self.claimed_bytes().saturating_add(more) > self.capacity() - RESERVE_BYTES {
            self.report_shortage();
        }
    }

    /// Claims `bytes` for a part of a response that has `total` bytes with that part.
    pub(crate) fn claim_part(
        &self,
        progress: Progress,
        bytes: usize,
        total: usize,
    ) -> Result<Claim, ApiError> {
        self.add(progress, bytes, total)?;
        Ok(Claim { pool: self.clone(), bytes, is_backlog: false })
    }

    pub(crate) fn set_store_bytes(&self, bytes: usize) {
        self.0.store_bytes.store(bytes, Relaxed);
    }

    /// Adds `more` bytes to a claim that has `total` bytes afterwards.
    fn add(&self, progress: Progress, more: usize, total: usize) -> Result<(), ApiError> {
        self.check_shortage(more);
        let capacity = self.capacity();
        let beside_backlog = |bytes_max| capacity + self.backlog_bytes().min(bytes_max);
        let (limit, refusal) = match (progress, total <= SMALL_BYTES_MAX) {
            (Progress::Received, false) => (beside_backlog(capacity), ApiError::TooManyRequests),
            (Progress::Refusable, false) if total <= MEDIUM_BYTES_MAX => {
                (beside_backlog(RESERVE_BYTES), ApiError::TooManyRequests)
            }
            (Progress::Refusable, false) => (capacity, ApiError::TooManyRequests),
            (Progress::Received | Progress::Refusable, true) => {
                (2 * capacity + RESERVE_BYTES, ApiError::TooManyRequests)
            }
            (Progress::CarriedOut, false) => (2 * capacity, ApiError::RESPONSE_DROPPED),
            // The number of these is bounded by the claims of their requests.
            (Progress::CarriedOut, true) => (usize::MAX, ApiError::RESPONSE_DROPPED),
        };
        let add = |claimed: usize| claimed.checked_add(more).filter(|sum| *sum <= limit);
        self.0.claimed.try_update(Relaxed, Relaxed, add).map(drop).map_err(|_| refusal)
    }
}

impl Claim {
    /// Raises the claim to at least `bytes`.
    ///
    /// # Errors
    /// As [`Pool::claim`]. The claim keeps its size.
    pub fn grow_to(&mut self, bytes: usize) -> Result<(), ApiError> {
        if bytes > self.bytes {
            self.pool.add(Progress::Received, bytes - self.bytes, bytes)?;
            self.record(bytes);
        }
        Ok(())
    }

    /// Follows the size of memory that is already in use.
    pub fn set(&mut self, bytes: usize) {
        if bytes > self.bytes {
            self.pool.check_shortage(bytes - self.bytes);
        }
        if bytes != self.bytes {
            self.pool.0.claimed.fetch_add(bytes.wrapping_sub(self.bytes), Relaxed);
            self.record(bytes);
        }
    }

    fn record(&mut self, bytes: usize) {
        if self.is_backlog {
            self.pool.0.backlog.fetch_add(bytes.wrapping_sub(self.bytes), Relaxed);
        }
        self.bytes = bytes;
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn is_backlog(&self) -> bool {
        self.is_backlog
    }

    /// Keeps the claim until the last part of the result is dropped.
    pub fn attach(self, buffer: impl AsRef<[u8]> + Send + 'static) -> Bytes {
        attach(self, buffer)
    }
}

/// As [`Claim::attach`], for a value that owns a claim.
pub fn attach(claim: impl Send + 'static, buffer: impl AsRef<[u8]> + Send + 'static) -> Bytes {
    struct Counted<T, C> {
        buffer: T,
        _claim: C,
    }
    impl<T: AsRef<[u8]>, C> AsRef<[u8]> for Counted<T, C> {
        fn as_ref(&self) -> &[u8] {
            self.buffer.as_ref()
        }
    }
    Bytes::from_owner(Counted { buffer, _claim: claim })
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.set(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_requests_are_refused_first_and_small_responses_never() {
        let pool = Pool::default();
        let small = vec![0; SMALL_BYTES_MAX];
        let large = vec![0; SMALL_BYTES_MAX + 1];
        let granted = || {
            let claim = |buffer: &[u8]| pool.claim(buffer.len()).is_ok();
            let hold = |buffer: &[u8]| pool.hold(buffer.to_vec()).is_ok();
            [claim(&large), hold(&large), claim(&small), hold(&small)]
        };
        let mut claims = vec![pool.claim(CAPACITY_BYTES).expect("an empty pool")];
        assert_eq!(granted(), [false, true, true, true]);
        claims.push(
            pool.claim_part(Progress::CarriedOut, CAPACITY_BYTES, CAPACITY_BYTES)
                .expect("room for responses"),
        );
        assert_eq!(granted(), [false, false, true, true]);
        claims.extend(std::iter::from_fn(|| pool.claim(SMALL_BYTES_MAX).ok()));
        assert_eq!(granted(), [false, false, false, true]);
        claims.clear();
        assert_eq!((granted(), pool.claimed_bytes()), ([true; 4], 0));
    }

    #[test]
    fn claim_lasts_as_long_as_a_part_of_its_buffer() {
        let pool = Pool::default();
        let mut claim = pool.claim(10).expect("an empty pool");
        assert_eq!(claim.grow_to(CAPACITY_BYTES + 1), Err(ApiError::TooManyRequests));
        assert_eq!((claim.grow_to(30), claim.grow_to(20)), (Ok(()), Ok(())));
        let part = claim.attach([1, 2, 3]).slice(2..);
        assert_eq!(pool.claimed_bytes(), 30);
        drop(part);
        assert_eq!(pool.claimed_bytes(), 0);
    }

    #[test]
    fn only_medium_reads_are_served_beside_a_full_backlog() {
        let pool = Pool::default();
        let _backlog = pool.claim_backlog(CAPACITY_BYTES).expect("an empty pool");
        let is_served = |bytes| pool.claim_part(Progress::Refusable, bytes, bytes).is_ok();
        assert!(is_served(MEDIUM_BYTES_MAX) && !is_served(MEDIUM_BYTES_MAX + 1));
    }
}
