//! The members as seen by the Raft thread: connections, membership changes, and leaving the cluster.

use super::outside::Transport;
use super::shared::Shared;
use crate::cluster::{self, Member, Roster};
use crate::net::Address;
use crate::runtime;
use raft::types::{LogIndex, Membership, NodeId, Role};
use raft::{MembershipChange, Raft};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

/// Number of election timeouts for which a removed member stays connected, so that it learns of its removal.
const LINGER_ELECTIONS: u32 = 5;
/// Number of election timeouts without a leader after which a removed member stops.
const LEADERLESS_ELECTIONS: u32 = 10;
/// Number of announcements above which those of unknown peers are ignored. Each costs a thread.
const ANNOUNCED_MAX: usize = 64;

/// The members as seen by the Raft thread.
pub(super) struct Members {
    shared: Arc<Shared>,
    own: NodeId,
    roster: Arc<Roster>,
    /// The addresses that peers have told last. The roster may be older than these, or newer.
    announced: BTreeMap<NodeId, Vec<Address>>,
    /// Removed members with their addresses, and the time until which they stay connected.
    leaving: BTreeMap<NodeId, (Vec<Address>, Instant)>,
    /// The time since which this member has been removed from the cluster.
    removed_since: Option<Instant>,
}

impl Members {
    pub(super) fn new(shared: &Arc<Shared>) -> Members {
        Members {
            shared: shared.clone(),
            own: shared.options.id,
            roster: shared.roster.read().clone(),
            announced: BTreeMap::new(),
            leaving: BTreeMap::new(),
            removed_since: None,
        }
    }

    /// Applies a new roster.
    pub(super) fn set_roster(&mut self, roster: Arc<Roster>, raft: &Raft, network: &mut dyn Transport) {
        let until = runtime::now() + LINGER_ELECTIONS * self.shared.options.election;
        for (id, member) in &self.roster.members {
            if !roster.members.contains_key(id) {
                self.leaving.insert(*id, (addresses(&member.peer_urls), until));
            }
        }
        self.roster = roster;
        self.connect(raft.membership(), network);
    }

    /// Also connects to a peer at the URLs that it has told.
    pub(super) fn add_announced(
        &mut self,
        peer: NodeId,
        urls: &[String],
        raft: &Raft,
        network: &mut dyn Transport,
    ) {
        if self.announced.len() < ANNOUNCED_MAX || self.shared.addresses.lock().contains_key(&peer) {
            self.announced.insert(peer, addresses(urls));
            self.connect(raft.membership(), network);
        }
    }

    /// Closes connections to members that were removed long enough ago. Raft may need their votes until then.
    pub(super) fn disconnect_removed(&mut self, now: Instant, raft: &Raft, network: &mut dyn Transport) {
        let before = self.leaving.len();
        self.leaving.retain(|id, (_, until)| *until > now || raft.membership().contains(*id));
        if self.leaving.len() != before {
            self.connect(raft.membership(), network);
        }
    }

    /// Connects to all current and recently removed members, and to those that Raft's membership still contains.
    pub(super) fn connect(&mut self, membership: &Membership, network: &mut dyn Transport) {
        let is_wanted = |id: &NodeId| !self.roster.removed.contains(id) || membership.contains(*id);
        let mut peers: BTreeMap<NodeId, Vec<Address>> =
            self.leaving.iter().map(|(id, (addresses, _))| (*id, addresses.clone())).collect();
        peers.extend(self.roster.members.iter().map(|(id, member)| (*id, addresses(&member.peer_urls))));
        self.announced.retain(|id, _| is_wanted(id) || self.leaving.contains_key(id));
        let mut further: Vec<_> = self.announced.clone().into_iter().collect();
        // The contacts date from this member's first start. They are newer than a roster that lacks that start.
        let is_joining = !self.roster.members.get(&self.own).is_some_and(Member::is_started);
        for (id, contact) in &self.shared.options.contacts.members {
            if is_wanted(id) && (is_joining || !peers.contains_key(id)) {
                further.push((*id, addresses(&contact.peer_urls)));
            }
        }
        for (id, mut addresses) in further {
            let known = peers.entry(id).or_default();
            addresses.retain(|address| !known.contains(address));
            known.extend(addresses);
        }
        self.shared.addresses.lock().clone_from(&peers);
        if let Err(error) = network.set_peers(&peers) {
            tracing::error!(%error, "cannot start a thread for a peer; tried again when the members change");
        }
    }

    /// The next membership change for Raft, if this member leads and can make one. Also publishes the learners that
    /// hold nearly the whole log.
    pub(super) fn next_change(&self, raft: &Raft) -> Option<MembershipChange> {
        let membership = raft.membership();
        if raft.role() == Role::Leader && !membership.learners.is_empty() {
            let last = raft.last_index();
            // Nine tenths of the log, as in etcd.
            let has_nearly_all = |id: &NodeId, matched: LogIndex| {
                membership.learners.contains(id) && u128::from(matched.0) * 10 >= u128::from(last.0) * 9
            };
            let caught_up: BTreeSet<NodeId> = raft
                .progress()
                .filter(|(id, progress)| has_nearly_all(id, progress.matched))
                .map(|(id, _)| id)
                .collect();
            *self.shared.caught_up.lock() = caught_up;
        }
        cluster::change_to_propose(&self.roster, raft)
    }

    /// Whether this member was removed and has no duties left, so that it should stop.
    pub(super) fn should_stop(&mut self, raft: &Raft) -> bool {
        let removed = self.roster.removed.contains(&self.own) && raft.role() != Role::Leader;
        let left_membership = raft.has_left();
        let Membership { voters, outgoing, .. } = raft.membership();
        // The other one of two voters is never elected alone, however long it was down.
        let is_one_of_two = [voters, outgoing].iter().any(|set| set.len() == 2 && set.contains(&self.own));
        // With its own removal in the log, but not committed, it is the one that can complete it.
        let is_needed = !left_membership && (is_one_of_two || !raft.membership().contains(self.own));
        if !removed || is_needed || !(left_membership || raft.leader().is_none()) {
            self.removed_since = None;
            return false;
        }
        let since = *self.removed_since.get_or_insert_with(runtime::now);
        let elections = if left_membership { 1 } else { LEADERLESS_ELECTIONS };
        runtime::now() - since >= elections * self.shared.options.election
    }
}

/// The addresses in a member's peer URLs.
fn addresses(urls: &[String]) -> Vec<Address> {
    urls.iter().map(|url| Address::of_url(url)).collect()
}
