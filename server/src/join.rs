//! Joins a running cluster: a new member asks an existing one for the list of members.

use crate::cluster::{Origin, Roster};
use crate::config::Config;
use crate::disk::{Birth, Identity};
use crate::net::{self, Address, Party, Settings};
use crate::node::questions::{MembersAnswer, Question};
use crate::tls::PeerTls;
use raft::types::{Membership, NodeId};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fmt, io, thread};

/// How long to keep asking, because the other members may just be restarting.
const JOIN_TIMEOUT: Duration = Duration::from_secs(5);
/// Pause before all members are asked again.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Why a member cannot join.
#[derive(Debug)]
pub enum JoinError {
    /// `--initial-cluster` names no other member.
    Alone,
    /// No member responded.
    Silent {
        /// The URLs that were called.
        asked: Vec<String>,
        /// The error of the last attempt.
        last: io::Error,
    },
    /// The cluster has no member with these peer URLs.
    Stranger {
        /// This member's peer URLs.
        urls: Vec<String>,
        /// The members' peer URLs.
        members: Vec<String>,
    },
    /// The cluster knows this member as one that has already started.
    StartedBefore {
        /// The member's id.
        id: NodeId,
        /// The member's name.
        name: String,
    },
}

impl fmt::Display for JoinError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Alone => write!(
                f,
                "--initial-cluster-state is `existing`, --data-dir holds no member, and --initial-cluster names \
                 no other member to ask. Name the members of the cluster to join, or write `new`."
            ),
            Self::Silent { asked, last } => write!(
                f,
                "--initial-cluster: no member of the cluster answers at {}: {last}. Start one of them, or \
                 correct the URLs.",
                asked.join(", ")
            ),
            Self::Stranger { urls, members } => write!(
                f,
                "--initial-cluster: the cluster has no member at {}; its members are at {}. Add this one first: \
                 etcdctl member add NAME --peer-urls={}",
                urls.join(","),
                members.join(", "),
                urls.join(",")
            ),
            Self::StartedBefore { id, name } => write!(
                f,
                "--data-dir holds no member, but the cluster knows this one as {name} ({:x}), which has voted \
                 and must not forget it. Restore its data directory, or remove it and add it again: \
                 etcdctl member remove {:x}",
                id.0, id.0
            ),
        }
    }
}

impl std::error::Error for JoinError {}

/// Determines this member's id in the cluster that it joins, and the initial data of its directory.
///
/// # Errors
/// See [`JoinError`].
pub(crate) fn join(config: &Config, tls: Option<Arc<PeerTls>>) -> Result<(Identity, Birth), JoinError> {
    let configured = &config.cluster;
    let own_urls =
        configured.roster.members.get(&configured.id).map_or_else(Vec::new, |own| own.peer_urls.clone());
    let others = configured.roster.members.iter().filter(|(id, _)| **id != configured.id);
    let asked: Vec<String> = others.flat_map(|(_, member)| member.peer_urls.clone()).collect();
    if asked.is_empty() {
        return Err(JoinError::Alone);
    }
    let answer = ask_any(config, tls, &asked).map_err(|last| JoinError::Silent { asked, last })?;
    let (identity, contacts) = find(&own_urls, &answer)?;
    tracing::info!(node = %identity.node, cluster = identity.cluster, "joining a cluster");
    let origin = Origin { birth: answer.birth, contacts };
    // The membership stays empty until a leader sends the log; until then the member never campaigns.
    Ok((identity, Birth { membership: Membership::default(), roster: origin.encode() }))
}

fn ask_any(config: &Config, tls: Option<Arc<PeerTls>>, urls: &[String]) -> io::Result<MembersAnswer> {
    let own = Party { cluster: 0, node: NodeId(0) };
    let settings = Settings {
        own,
        heartbeat: config.heartbeat,
        election: config.election,
        tls,
        metrics: Arc::default(),
        connections_max: 0,
    };
    let until = Instant::now() + JOIN_TIMEOUT;
    loop {
        let mut last = io::Error::from(io::ErrorKind::NotFound);
        for url in urls {
            match net::ask(&Address::of_url(url), &settings, None, Question::Members.encode()) {
                Ok(answer) => match MembersAnswer::decode(answer) {
                    Ok(answer) => return Ok(answer),
                    Err(error) => last = io::Error::other(error),
                },
                Err(error) => last = error,
            }
        }
        if Instant::now() >= until {
            return Err(last);
        }
        thread::sleep(RETRY_PAUSE);
    }
}

fn find(own_urls: &[String], answer: &MembersAnswer) -> Result<(Identity, Roster), JoinError> {
    let sorted = |urls: &[String]| {
        let mut urls = urls.to_vec();
        urls.sort();
        urls
    };
    let wanted = sorted(own_urls);
    let mut members = answer.roster.members.iter();
    let Some((id, member)) = members.find(|(_, member)| sorted(&member.peer_urls) == wanted) else {
        let members = answer.roster.members.values().flat_map(|member| member.peer_urls.clone());
        return Err(JoinError::Stranger { urls: wanted, members: members.collect() });
    };
    if member.is_started() {
        return Err(JoinError::StartedBefore { id: *id, name: member.name.clone() });
    }
    let identity = Identity { cluster: answer.cluster_id, node: *id };
    Ok((identity, Roster { removed: Default::default(), ..answer.roster.clone() }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn urls(urls: &[&str]) -> Vec<String> {
        urls.iter().map(|url| url.to_string()).collect()
    }

    #[test]
    fn joining_member_is_found_by_its_urls() {
        let birth = Roster::of_new_cluster(&[("a".to_string(), urls(&["http://a:1"]))].into(), "t");
        let mut roster = birth.clone();
        roster.add(NodeId(7), &urls(&["http://c:1", "http://b:1"]), false).expect("it is new");
        let mut answer = MembersAnswer { cluster_id: birth.cluster_id(), birth, roster };
        let (identity, contacts) = find(&urls(&["http://b:1", "http://c:1"]), &answer).expect("it was added");
        assert_eq!(identity, Identity { cluster: answer.cluster_id, node: NodeId(7) });
        assert_eq!(contacts.members.len(), 2);
        let error = find(&urls(&["http://z:1"]), &answer).expect_err("it was not").to_string();
        assert!(error.contains("http://z:1") && error.contains("http://a:1"), "{error}");
        answer.roster.publish(NodeId(7), "b", &[]);
        let error = find(&urls(&["http://b:1", "http://c:1"]), &answer).expect_err("its data is lost");
        assert!(error.to_string().contains("member remove 7"), "{error}");
    }
}
