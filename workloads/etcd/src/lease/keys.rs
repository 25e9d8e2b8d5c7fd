//! The keys of a lease. After their first write they are written again in different ways, and some leave the lease.

use crate::driver::{Client, DriverError, revision};
use crate::request;
use checker::answers::{AlteredValue, LeaseStatus};
use proto::etcdserverpb::request_op::Request;
use proto::etcdserverpb::{LeaseTimeToLiveRequest, PutRequest};
use std::time::Duration;

/// TTL in s of the lease to which keys are moved. It outlasts every first lease.
const OTHER_TTL_S: i64 = 300;
/// Start of the names of keys that leave the lease.
const KEPT: &str = "kept";
/// Number of times that the attached keys are requested until they are right: a member that was just deposed may answer
/// from an old state.
const ATTACHED_TRIES: u32 = 5;
const ATTACHED_EVERY: Duration = Duration::from_millis(200);
/// Number of renewals in a row that must succeed before an ended lease counts as renewed. They take longer than any
/// leader stays in office without a quorum.
const RENEWAL_TRIES: u32 = 20;

/// How a key is written again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr, strum::VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum Rewrite {
    /// Not at all.
    Untouched,
    /// With another value under the same lease.
    SameLease,
    /// With another value and `ignore_lease`.
    IgnoreLease,
    /// With `ignore_value` under the same lease.
    IgnoreValue,
    /// Deleted, and then put under the same lease.
    Recreated,
    /// Without a lease, so that it outlives the lease.
    Detached,
    /// Under another lease, so that it outlives the first one.
    Moved,
}

impl Rewrite {
    /// The name in the history.
    pub(super) fn name(self) -> &'static str {
        self.into()
    }

    /// The key's value after both writes.
    fn value(self) -> &'static str {
        if matches!(self, Rewrite::Untouched | Rewrite::IgnoreValue) { "x" } else { "y" }
    }

    /// Whether the key is still attached to the lease, and so deleted with it.
    pub(super) fn stays(self) -> bool {
        !matches!(self, Rewrite::Detached | Rewrite::Moved)
    }
}

#[derive(Clone, Debug)]
pub(super) struct Keys {
    /// Start of their names.
    pub(super) prefix: String,
    pub(super) rewrites: Vec<Rewrite>,
    /// The lease to which keys were moved.
    other: Option<i64>,
}

/// The exclusive end of the range of all keys with this prefix, which ends with `/`.
pub(super) fn end_of(prefix: &str) -> String {
    format!("{}0", prefix.trim_end_matches('/'))
}

pub(super) fn ends_with_lease(key: &str) -> bool {
    !key.rsplit('/').next().is_some_and(|name| name.starts_with(KEPT))
}

impl Keys {
    pub(super) fn new(prefix: String, rewrites: &[Rewrite]) -> Keys {
        Keys { prefix, rewrites: rewrites.to_vec(), other: None }
    }

    fn all(&self) -> impl Iterator<Item = (String, Rewrite)> {
        self.rewrites.iter().enumerate().map(|(at, rewrite)| {
            let kept = if rewrite.stays() { "" } else { KEPT };
            (format!("{}{kept}{at}", self.prefix), *rewrite)
        })
    }

    /// The names of the keys that are deleted with the lease.
    pub(super) fn attached(&self) -> Vec<String> {
        self.all().filter(|(_, rewrite)| rewrite.stays()).map(|(key, _)| key).collect()
    }

    /// The names of the keys that outlive the lease.
    pub(super) fn kept(&self) -> Vec<String> {
        self.all().filter(|(_, rewrite)| !rewrite.stays()).map(|(key, _)| key).collect()
    }

    /// Writes all keys under the lease, and then again as planned. Returns the revision of the last write.
    pub(super) async fn write(&mut self, lease: i64, client: &mut Client) -> Result<i64, DriverError> {
        let first = |(key, _)| Request::RequestPut(put(key, "x", lease));
        let request = request::txn(Vec::new(), self.all().map(first));
        let mut written = revision(client.start_operation().txn(request).await?.header.as_ref())?;
        let keys: Vec<(String, Rewrite)> = self.all().collect();
        for (key, rewrite) in keys {
            let request = match rewrite {
                Rewrite::Untouched => continue,
                Rewrite::SameLease => put(key, "y", lease),
                Rewrite::IgnoreLease => PutRequest { ignore_lease: true, ..put(key, "y", 0) },
                Rewrite::IgnoreValue => PutRequest { ignore_value: true, ..put(key, "", lease) },
                Rewrite::Recreated => {
                    client.start_operation().delete_range(request::delete(&key)).await?;
                    put(key, "y", lease)
                }
                Rewrite::Detached => put(key, "y", 0),
                Rewrite::Moved => {
                    let other = match self.other {
                        Some(other) => other,
                        None => client.start_operation().lease_grant(OTHER_TTL_S).await?.id,
                    };
                    self.other = Some(other);
                    put(key, "y", other)
                }
            };
            written = revision(client.start_operation().put(request).await?.header.as_ref())?;
        }
        Ok(written)
    }

    /// Reads all keys, and returns one whose value is not the last written one. Keys may have ended with their lease.
    pub(super) async fn altered(&self, client: &mut Client) -> Option<AlteredValue> {
        let range = request::range(&self.prefix, end_of(&self.prefix));
        let pairs = client.start_operation().range(range).await.ok()?.kvs;
        self.all().find_map(|(key, rewrite)| {
            let pair = pairs.iter().find(|pair| pair.key == key.as_bytes())?;
            let written = rewrite.value().to_owned();
            let read = String::from_utf8_lossy(&pair.value).into_owned();
            (written != read).then_some(AlteredValue { key, written, read })
        })
    }

    /// Requests that the store accepts although the lease has ended: a put under it, and a renewal.
    pub(super) async fn accepted_after_end(&self, lease: i64, client: &mut Client) -> Vec<String> {
        let mut accepted = Vec::new();
        let key = format!("{}{KEPT}-late", self.prefix);
        if client.start_operation().put(put(key.clone(), "z", lease)).await.is_ok() {
            accepted.push("put".to_owned());
            let _ = client.start_operation().delete_range(request::delete(&key)).await;
        }
        // A leader that is being deposed may not know yet that the lease has ended.
        for _ in 0..RENEWAL_TRIES {
            match client.start_operation().lease_keep_alive(lease).await {
                Ok(ttl) if ttl > 0 => client.clock().sleep(ATTACHED_EVERY).await,
                Ok(_) | Err(_) => return accepted,
            }
        }
        accepted.push("renewal".to_owned());
        accepted
    }

    /// Requests the keys that the store considers attached to the lease. Returns `None` if the lease has ended.
    pub(super) async fn request_attached(&self, lease: i64, client: &mut Client) -> Option<LeaseStatus> {
        let clock = client.clock();
        let mut tries = 0;
        loop {
            let request = LeaseTimeToLiveRequest { id: lease, keys: true };
            let response = client.start_operation().lease_time_to_live(request).await.ok()?;
            let mut keys: Vec<String> =
                response.keys.iter().map(|key| String::from_utf8_lossy(key).into_owned()).collect();
            keys.sort();
            tries += 1;
            if response.ttl <= 0 {
                return None;
            }
            if keys == self.attached() || tries >= ATTACHED_TRIES {
                return Some(LeaseStatus { ttl_s: response.ttl, granted_ttl_s: response.granted_ttl, keys });
            }
            clock.sleep(ATTACHED_EVERY).await;
        }
    }

    pub(super) async fn delete_kept(&self, client: &mut Client) {
        for key in self.kept() {
            // A remaining key is ignored by all later reads.
            let _ = client.start_operation().delete_range(request::delete(&key)).await;
        }
        if let Some(other) = self.other {
            let _ = client.start_operation().lease_revoke(other).await;
        }
    }
}

fn put(key: String, value: &str, lease: i64) -> PutRequest {
    PutRequest { key: key.into(), value: value.to_owned().into(), lease, ..PutRequest::default() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use strum::VariantArray;

    #[test]
    fn names_tell_which_keys_end_with_the_lease() {
        let keys = Keys::new("lease/7/".into(), Rewrite::VARIANTS);
        assert_eq!(keys.kept(), ["lease/7/kept5", "lease/7/kept6"]);
        assert!(!keys.kept().iter().any(|key| ends_with_lease(key)));
        assert!(keys.attached().len() == 5 && keys.attached().iter().all(|key| ends_with_lease(key)));
    }
}
