//! Takes a member away from a healthy cluster, and brings it back.

use super::World;
use crate::time::Micros;
use bytes::Bytes;
use raft::{Body, Message, Role, StepError, Term};
use rand::RngExt as _;
use server::node::stepped::Packet;
use server::replica::PeerMessage;

const CAMPAIGN_MESSAGES_MAX: usize = 64;

impl World {
    /// The leader of the latest term, and that term.
    pub(crate) fn leader(&self) -> Option<(usize, Term)> {
        let terms =
            (0..self.members.len()).filter(|at| self.leads(*at)).filter_map(|at| Some((at, self.term(at)?)));
        terms.max_by_key(|(_, term)| *term)
    }

    pub(crate) fn leads(&self, at: usize) -> bool {
        self.members[at].raft().is_some_and(|raft| raft.role() == Role::Leader)
    }

    /// Keeps a message that was sent, if it belongs to an election or a transfer.
    pub(super) fn remember(&mut self, message: &Message) {
        if let Body::PreVote { .. }
        | Body::PreVoteReply { .. }
        | Body::Vote { .. }
        | Body::VoteReply { .. }
        | Body::TimeoutNow = message.body
        {
            self.campaign_messages.truncate(CAMPAIGN_MESSAGES_MAX - 1);
            self.campaign_messages.push_front(message.clone());
        }
    }

    /// Delivers the kept messages of the terms before `term` once more.
    pub(crate) fn repeat_messages_before(&mut self, term: Term) {
        for message in self.campaign_messages.clone().into_iter().rev().filter(|message| message.term < term)
        {
            let [from, to] = [message.from, message.to].map(|id| (id.0 - 1) as usize);
            self.deliver(from, to, &Packet::of(PeerMessage::Raft(message)));
        }
    }

    /// Runs until a member has just sent a request for votes, at most until `until`.
    pub(crate) fn run_until_campaign(&mut self, at: usize, until: Micros) {
        let id = self.members[at].id;
        self.campaign_messages.retain(|message| message.from != id);
        while let Some(next) = self.next_at().filter(|next| *next <= until && self.violation.is_none())
            && !self.campaign_messages.iter().any(|message| message.from == id)
        {
            self.run_until(next);
        }
    }

    pub(crate) fn term(&self, at: usize) -> Option<Term> {
        self.members[at].raft().map(raft::Raft::term)
    }

    /// This voter, or another one that takes part if this one leads.
    pub(crate) fn follower_near(&self, voter: usize) -> Option<usize> {
        let (leader, _) = self.leader()?;
        let voters = &self.members[leader].raft()?.membership().voters;
        let follows = |at: &usize| *at != leader && voters.contains(&self.members[*at].id);
        [voter].into_iter().chain(self.participants()).find(follows)
    }

    /// A random voter without which the others are still a majority.
    pub(crate) fn spare_voter(&mut self) -> Option<usize> {
        let (leader, _) = self.leader()?;
        let voters = self.members[leader].raft()?.membership().voters.clone();
        let there: Vec<usize> =
            self.participants().into_iter().filter(|at| voters.contains(&self.members[*at].id)).collect();
        let others = there.len().checked_sub(1)?;
        (2 * others > voters.len()).then(|| there[self.rng.random_range(0..there.len())])
    }

    /// Whether the others are a majority in every membership that a member knows, also in both halves of a joint one.
    pub(crate) fn can_spare(&self, at: usize) -> bool {
        let id = self.members[at].id;
        let memberships = self.members.iter().filter_map(|member| Some(member.raft()?.membership()));
        memberships
            .flat_map(|membership| [&membership.voters, &membership.outgoing])
            .all(|voters| !voters.contains(&id) || 2 * (voters.len() - 1) > voters.len())
    }

    /// Blocks all messages to and from a member, and asks the leader to hand over to it. That cannot succeed, and must
    /// not keep the others from serving.
    pub(crate) fn isolate(&mut self, at: usize) {
        self.log(|| format!("n{} is cut off", at + 1));
        self.cut_off(&[at]);
        self.transfer(at);
    }

    /// Whether a leader would refuse a proposal because it is handing over. Asks a copy, so that nothing changes.
    pub(crate) fn refuses_writes(&self, leader: usize) -> bool {
        let Some(raft) = self.members[leader].raft() else { return false };
        let proposed = raft.clone().step(raft::Input::Propose(Bytes::new()));
        matches!(proposed, Err(StepError::Transferring { .. }))
    }

    pub(crate) fn block(&mut self, from: usize, to: usize) {
        self.log(|| format!("nothing passes from n{} to n{}", from + 1, to + 1));
        self.blocked_links.insert((from, to));
    }

    /// Whether a leader without uncommitted entries would refuse a proposal for their size. Asks a copy.
    pub(crate) fn counts_committed_bytes(&self, leader: usize) -> bool {
        /// Larger limits are not reached in a run.
        const LIMIT_MAX: usize = 1 << 20;
        let Some(raft) = self.members[leader].raft() else { return false };
        let limit = raft.config().max_uncommitted_bytes;
        limit <= LIMIT_MAX
            && raft.commit() == raft.log().last_index()
            && raft.clone().step(raft::Input::Propose(vec![0; limit].into()))
                == Err(StepError::TooManyUncommitted)
    }

    /// Unblocks all messages.
    pub(crate) fn reconnect(&mut self) {
        self.log(|| "all members are connected again".to_string());
        self.blocked_links.clear();
    }
}
