//! Waits until all members are up and agree, and records their status.

use super::member::{Member, statuses};
use crate::runner::Stop;
use checker::history::event::What;
use etcd::driver::Client;
use harness::Unsettled;
use proto::etcdserverpb::{DeleteRangeRequest, HashKvResponse, RangeRequest, StatusResponse};
use serde_json::json;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// A key that is never written.
pub(super) const ABSENT: &str = "assay/absent";
/// Timeout of each request to a member.
const DEADLINE: Duration = Duration::from_secs(2);
/// Polling interval.
const POLL: Duration = Duration::from_millis(50);
/// If the members still disagree after this time, another entry is written.
const WRITE_AGAIN: Duration = Duration::from_secs(2);

/// The store's latest revision, from a linearizable read.
///
/// # Errors
/// Why no member answered within `within`.
pub(super) async fn newest_revision(members: &[Member], within: Duration) -> Result<i64, String> {
    let end = Instant::now() + within;
    loop {
        let mut last = String::new();
        for member in members {
            let request = RangeRequest { key: ABSENT.into(), count_only: true, ..RangeRequest::default() };
            let answer = member.client(DEADLINE).range(request).await;
            match answer.and_then(|answer| etcd::driver::revision(answer.header.as_ref())) {
                Ok(revision) => return Ok(revision),
                Err(error) => last = format!("{} ({}): {error}", member.name, member.url),
            }
        }
        if Instant::now() >= end {
            return Err(format!("no member answers a linearizable read within {within:?}; {last}"));
        }
        tokio::time::sleep(POLL).await;
    }
}

/// Returns why the store refuses a request that every run makes, if the run's user lacks the right.
pub(super) async fn refusal(members: &[Member]) -> Option<String> {
    for member in members {
        match member.client(DEADLINE).status().await {
            Ok(_) => return None,
            Err(error) => {
                if let Some(text) = error.denial() {
                    return Some(format!(
                        "{} does not tell this user its status ({text}); name a user with the role `root` in --user",
                        member.url
                    ));
                }
            }
        }
    }
    None
}

/// Waits until every member answers, and all have applied the same index under the same leader. Returns `status` and
/// `hashkv` of each member at that time.
///
/// First, one entry is written, because a member that was restored from a snapshot reports an old applied index until
/// the next entry. The entry deletes `absent`, which no client of the store writes, so it creates no revision.
///
/// # Errors
/// The condition that was not met within `within`.
pub(super) async fn settle_with(
    members: &[Member],
    absent: &str,
    within: Duration,
    stop: &Stop,
) -> Result<Vec<What>, Unsettled> {
    let end = Instant::now() + within;
    let mut clients: Vec<Client> = members.iter().map(|member| member.client(DEADLINE)).collect();
    let mut written: Option<Instant> = None;
    loop {
        let Unsettled { why, node } = match look(members, &mut clients, absent, &mut written).await {
            Ok(observations) => return Ok(observations),
            Err(missing) => missing,
        };
        if Instant::now() >= end {
            return Err(Unsettled { why: format!("after {:.0} s {why}", within.as_secs_f64()), node });
        }
        if stop.is_stopped() {
            return Err(Unsettled { why: format!("interrupted while {why}"), node });
        }
        tokio::time::sleep(POLL).await;
    }
}

/// Polls all members once. Returns their observations, or the condition that is not met.
async fn look(
    members: &[Member],
    clients: &mut [Client],
    absent: &str,
    written: &mut Option<Instant>,
) -> Result<Vec<What>, Unsettled> {
    let silent = |(name, error): (String, etcd::driver::DriverError)| {
        of_member(&name, &format!("does not answer: {error}"))
    };
    let before = statuses(members, clients).await.map_err(silent)?;
    if written.is_none_or(|at| at.elapsed() > WRITE_AGAIN) {
        let request = DeleteRangeRequest { key: absent.to_owned().into(), ..DeleteRangeRequest::default() };
        let answer = clients[0].delete_range(request).await;
        answer.map_err(|error| of_member(&members[0].name, &format!("takes no write: {error}")))?;
        *written = Some(Instant::now());
        return Err(of_all("the members have not been looked at since the last write"));
    }
    agree(members, &before)?;
    let mut hashes = Vec::with_capacity(members.len());
    for (member, client) in members.iter().zip(&mut *clients) {
        let hash = client.hash_kv(0).await;
        hashes.push(hash.map_err(|error| of_member(&member.name, &format!("gives no hash: {error}")))?);
    }
    // The hashes are comparable only if nothing was applied in the meantime.
    let after = statuses(members, clients).await.map_err(silent)?;
    agree(members, &after)?;
    if applied(&before) != applied(&after) {
        return Err(of_all("something is still being applied"));
    }
    Ok(observations(members, &after, &hashes))
}

fn of_member(name: &str, lack: &str) -> Unsettled {
    Unsettled { why: format!("{name} {lack}"), node: Some(name.to_owned()) }
}

fn of_all(why: &str) -> Unsettled {
    Unsettled { why: why.to_owned(), node: None }
}

fn applied(statuses: &[StatusResponse]) -> Vec<u64> {
    statuses.iter().map(|status| status.raft_applied_index).collect()
}

/// Fails if the members differ in their applied index or their leader.
fn agree(members: &[Member], statuses: &[StatusResponse]) -> Result<(), Unsettled> {
    let say = |what: &str, value: fn(&StatusResponse) -> u64| {
        let values: BTreeMap<&str, u64> =
            members.iter().map(|member| member.name.as_str()).zip(statuses.iter().map(value)).collect();
        let lowest = values.iter().min_by_key(|(_, value)| **value).map(|(name, _)| (*name).to_owned());
        Unsettled { why: format!("the members differ in their {what}: {values:?}"), node: lowest }
    };
    let Some(first) = statuses.first() else { return Err(of_all("there is no member")) };
    if first.leader == 0 {
        return Err(of_member(&members[0].name, "knows of no leader"));
    }
    if statuses.iter().any(|status| status.leader != first.leader) {
        return Err(say("leader", |status| status.leader));
    }
    if statuses.iter().any(|status| status.raft_applied_index != first.raft_applied_index) {
        return Err(say("applied index", |status| status.raft_applied_index));
    }
    Ok(())
}

fn observations(members: &[Member], statuses: &[StatusResponse], hashes: &[HashKvResponse]) -> Vec<What> {
    let member_id = |status: &StatusResponse| status.header.as_ref().map_or(0, |header| header.member_id);
    let names: BTreeMap<u64, &str> =
        statuses.iter().map(member_id).zip(members.iter().map(|member| member.name.as_str())).collect();
    let mut observations = Vec::new();
    for ((member, status), hash) in members.iter().zip(statuses).zip(hashes) {
        let revision = status.header.as_ref().map_or(0, |header| header.revision);
        observations.push(What::Observe {
            node: member.name.clone(),
            f: "status".into(),
            value: json!({
                "revision": revision,
                "raft_applied_index": status.raft_applied_index,
                "raft_term": status.raft_term,
                "leader": names.get(&status.leader),
                "member_id": member_id(status),
                "version": status.version,
            }),
        });
        observations.push(What::Observe {
            node: member.name.clone(),
            f: "hashkv".into(),
            value: json!({
                "revision": hash.header.as_ref().map_or(0, |header| header.revision),
                "hash": hash.hash,
                "compact_revision": hash.compact_revision,
            }),
        });
    }
    observations
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::etcdserverpb::ResponseHeader;

    fn members() -> Vec<Member> {
        Member::at(&["http://127.0.0.1:1".into(), "http://127.0.0.1:2".into()]).unwrap()
    }

    fn status(member_id: u64, leader: u64, applied: u64) -> StatusResponse {
        let header = ResponseHeader { member_id, revision: 9, ..ResponseHeader::default() };
        StatusResponse {
            header: Some(header),
            leader,
            raft_applied_index: applied,
            ..StatusResponse::default()
        }
    }

    #[test]
    fn members_agree_only_on_one_leader_and_one_applied_index() {
        for (first, second, say) in [
            (status(1, 1, 7), status(2, 1, 7), None),
            (status(1, 1, 7), status(2, 1, 6), Some("applied index: {\"n1\": 7, \"n2\": 6}")),
            (status(1, 1, 7), status(2, 2, 7), Some("leader: {\"n1\": 1, \"n2\": 2}")),
            (status(1, 0, 7), status(2, 0, 7), Some("n1 knows of no leader")),
        ] {
            match (agree(&members(), &[first, second]), say) {
                (Ok(()), None) => {}
                (Err(error), Some(say)) => assert!(error.why.contains(say), "{error:?}"),
                (other, say) => panic!("{other:?}, expected {say:?}"),
            }
        }
    }

    #[test]
    fn the_leader_is_observed_by_its_name() {
        let hash = HashKvResponse { hash: 3, ..HashKvResponse::default() };
        let all = observations(&members(), &[status(11, 22, 7), status(22, 22, 7)], &[hash, hash]);
        assert_eq!(all.len(), 4);
        let What::Observe { node, f, value } = &all[0] else { panic!("{all:?}") };
        assert_eq!((node.as_str(), f.as_str(), value["leader"].as_str()), ("n1", "status", Some("n2")));
    }

    #[tokio::test]
    async fn settle_reports_an_unreachable_store() {
        let stop = Stop::default();
        let error = settle_with(&members(), ABSENT, Duration::ZERO, &stop).await.unwrap_err();
        assert!(error.why.contains("n1 does not answer: refused"), "{error:?}");
        assert_eq!(error.node.as_deref(), Some("n1"));
        let error = newest_revision(&members(), Duration::ZERO).await.unwrap_err();
        assert!(error.contains("no member answers"), "{error}");
    }
}
