//! Removes the keys that a run wrote to an existing store.

use super::member::Member;
use etcd::driver::{Client, DriverError};
use proto::etcdserverpb::{DeleteRangeRequest, RangeRequest};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// Keys per delete request. Small, because other clients wait for it.
const PAGE: usize = 1000;
/// Timeout of each request.
const DEADLINE: Duration = Duration::from_secs(5);
/// If no member has answered for this long, the remaining keys are left in the store.
const SILENCE_MAX: Duration = Duration::from_secs(10);
/// Delay before the next member is tried.
const RETRY: Duration = Duration::from_millis(100);

/// Deletes all keys with the given `prefix`, and revokes their leases. Returns the number of deleted keys.
///
/// # Errors
/// A text that tells the user how to remove the remaining keys.
///
/// # Panics
/// If `members` is empty.
pub async fn remove_keys(members: &[Member], prefix: &str) -> Result<u64, String> {
    let mut removed = 0;
    let mut failures = 0;
    let mut answered = Instant::now();
    loop {
        let member = &members[failures % members.len()];
        match remove_page(&mut member.client(DEADLINE), prefix).await {
            Ok(0) => return Ok(removed),
            Ok(count) => {
                removed += count;
                answered = Instant::now();
            }
            Err(error) if answered.elapsed() > SILENCE_MAX => {
                return Err(format!(
                    "the run's keys are still in the store ({}: {error}); `etcdctl del --prefix {prefix}` removes them",
                    member.name
                ));
            }
            Err(_) => {
                failures += 1;
                tokio::time::sleep(RETRY).await;
            }
        }
    }
}

async fn remove_page(client: &mut Client, prefix: &str) -> Result<u64, DriverError> {
    let range = RangeRequest {
        key: prefix.as_bytes().to_vec().into(),
        range_end: after(prefix).into(),
        limit: PAGE as i64,
        keys_only: true,
        ..RangeRequest::default()
    };
    let found = client.range(range).await?.kvs;
    let (Some(first), Some(last)) = (found.first(), found.last()) else { return Ok(0) };
    let mut past_last = last.key.to_vec();
    past_last.push(0);
    let keys = DeleteRangeRequest {
        key: first.key.clone(),
        range_end: past_last.into(),
        ..DeleteRangeRequest::default()
    };
    client.delete_range(keys).await?;
    let leases: BTreeSet<i64> = found.iter().map(|kv| kv.lease).filter(|lease| *lease != 0).collect();
    for lease in leases {
        // An error is fine: the lease may have expired, or may also belong to keys of the next page.
        let _ = client.lease_revoke(lease).await;
    }
    Ok(found.len() as u64)
}

/// The end of the range of all keys that begin with `prefix`, which ends with `/`.
fn after(prefix: &str) -> Vec<u8> {
    let mut end = prefix.as_bytes().to_vec();
    if let Some(last) = end.last_mut() {
        *last += 1;
    }
    end
}
