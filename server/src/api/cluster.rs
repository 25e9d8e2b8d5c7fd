//! The Cluster service: lists and changes the members.
//!
//! A change is answered only after Raft's membership has followed the roster, so a member that was reported as removed
//! has no vote any more.

use super::{Api, validate};
use crate::auth::Needs;
use crate::backend::Backend;
use crate::cluster::{Member as RosterMember, joining_member_id};
use crate::error::ApiError;
use crate::proto::etcdserverpb::{
    Member, MemberAddRequest, MemberAddResponse, MemberListRequest, MemberListResponse, MemberPromoteRequest,
    MemberPromoteResponse, MemberRemoveRequest, MemberRemoveResponse, MemberUpdateRequest,
    MemberUpdateResponse,
};
use crate::proto::internal::command::Request;
use crate::proto::internal::{MemberAdd, MemberPromote, MemberRemove, MemberUpdate};
use crate::runtime;
use raft::types::NodeId;
use std::time::{Duration, Instant, UNIX_EPOCH};

/// Time for which a peer must have been connected to count as healthy. As in etcd.
const HEALTHY_AFTER: Duration = Duration::from_secs(5);

impl<B: Backend> Api<B> {
    /// Lists the members by id. The header has no revision, as in etcd.
    ///
    /// # Errors
    /// Why no quorum confirmed the list, if `linearizable` is set.
    pub(crate) async fn member_list(
        &self,
        request: MemberListRequest,
    ) -> Result<MemberListResponse, ApiError> {
        if request.linearizable {
            self.backend.read_index().await?;
        }
        self.authorize(Needs::User)?;
        Ok(MemberListResponse { header: self.header(0), members: self.members() })
    }

    /// Adds a member, which can then be started.
    ///
    /// # Errors
    /// [`ApiError::BadMemberUrls`]; why the roster refuses the change; with strict checks
    /// [`ApiError::NotEnoughStarted`] and [`ApiError::Unhealthy`]; or why the outcome is unknown.
    pub(crate) async fn member_add(&self, request: MemberAddRequest) -> Result<MemberAddResponse, ApiError> {
        let MemberAddRequest { peer_ur_ls, is_learner } = request;
        // Invalid URLs are reported before missing permissions, as in etcd.
        let peer_urls = validate::member_urls(peer_ur_ls)?;
        self.authorize(Needs::Root)?;
        if self.limits.strict_reconfig_check {
            let roster = self.backend.roster();
            if !is_learner && !roster.may_add_voter() {
                return Err(ApiError::NotEnoughStarted);
            }
            let voters = roster.voters().count();
            // As in etcd 3.6, the new member does not count towards the quorum of the new size yet. A single member may
            // always get a second one.
            if voters > 1 && self.healthy_voters() < voters.div_ceil(2) + 1 {
                return Err(ApiError::Unhealthy);
            }
        }
        let now = runtime::wall_clock().duration_since(UNIX_EPOCH).unwrap_or_default();
        let id = joining_member_id(&peer_urls, now.as_secs());
        let add = MemberAdd { member_id: id.0, peer_urls: peer_urls.clone(), is_learner };
        self.propose(Request::MemberAdd(add)).await?;
        self.backend.membership_becomes(|membership| membership.contains(id)).await?;
        let member = RosterMember { peer_urls, is_learner, ..RosterMember::default() };
        let member = Some(to_member(id, &member));
        Ok(MemberAddResponse { header: self.header(0), member, members: self.members() })
    }

    /// Removes a member permanently.
    ///
    /// # Errors
    /// As [`member_add`](Self::member_add).
    pub(crate) async fn member_remove(
        &self,
        request: MemberRemoveRequest,
    ) -> Result<MemberRemoveResponse, ApiError> {
        self.authorize(Needs::Root)?;
        let id = NodeId(request.id);
        if self.limits.strict_reconfig_check {
            self.check_removal(id)?;
        }
        self.propose(Request::MemberRemove(MemberRemove { member_id: id.0 })).await?;
        self.backend.membership_becomes(|membership| !membership.contains(id)).await?;
        Ok(MemberRemoveResponse { header: self.header(0), members: self.members() })
    }

    /// Changes the peer URLs of a member.
    ///
    /// # Errors
    /// [`ApiError::BadMemberUrls`], [`ApiError::MemberNotFound`], [`ApiError::PeerUrlExists`], or why the outcome is
    /// unknown.
    pub(crate) async fn member_update(
        &self,
        request: MemberUpdateRequest,
    ) -> Result<MemberUpdateResponse, ApiError> {
        self.authorize(Needs::Root)?;
        let known = self.backend.roster().members.contains_key(&NodeId(request.id));
        // As in etcd, an unknown member is reported before invalid URLs.
        let peer_urls = validate::member_urls(request.peer_ur_ls)
            .map_err(|error| if known { error } else { ApiError::MemberNotFound })?;
        let update = MemberUpdate { member_id: request.id, peer_urls };
        self.propose(Request::MemberUpdate(update)).await?;
        Ok(MemberUpdateResponse { header: self.header(0), members: self.members() })
    }

    /// Promotes a learner to a voter.
    ///
    /// # Errors
    /// [`ApiError::MemberNotFound`], [`ApiError::MemberNotLearner`], [`ApiError::LearnerNotReady`];
    /// otherwise as [`member_add`](Self::member_add).
    pub(crate) async fn member_promote(
        &self,
        request: MemberPromoteRequest,
    ) -> Result<MemberPromoteResponse, ApiError> {
        let id = NodeId(request.id);
        self.backend.read_index().await?;
        self.authorize(Needs::Root)?;
        let roster = self.backend.roster();
        let is_learner = roster.members.get(&id).is_some_and(|member| member.is_learner);
        // If the member is not a learner, the roster returns the right error.
        if is_learner {
            if !self.backend.has_caught_up(id).await? {
                return Err(ApiError::LearnerNotReady);
            }
            if self.limits.strict_reconfig_check && !roster.may_add_voter() {
                return Err(ApiError::NotEnoughStarted);
            }
        }
        self.propose(Request::MemberPromote(MemberPromote { member_id: id.0 })).await?;
        self.backend.membership_becomes(|membership| membership.voters.contains(&id)).await?;
        Ok(MemberPromoteResponse { header: self.header(0), members: self.members() })
    }

    fn members(&self) -> Vec<Member> {
        self.backend.roster().members.iter().map(|(id, member)| to_member(*id, member)).collect()
    }

    /// Number of voters that have been connected long enough, including this member if it is a voter.
    fn healthy_voters(&self) -> usize {
        let own = self.backend.status().id;
        let healthy = |id| {
            let since: Option<Instant> = self.backend.connected_since(id);
            id == own || since.is_some_and(|since| runtime::now() - since >= HEALTHY_AFTER)
        };
        self.backend.roster().voters().filter(|(id, _)| healthy(*id)).count()
    }

    /// Checks that the cluster keeps its quorum without this member. Source: etcd's `mayRemoveMember`.
    fn check_removal(&self, id: NodeId) -> Result<(), ApiError> {
        let roster = self.backend.roster();
        match roster.members.get(&id) {
            None => return Err(ApiError::MemberNotFound),
            Some(member) if member.is_learner => return Ok(()),
            Some(_) if !roster.may_remove_voter(id) => return Err(ApiError::NotEnoughStarted),
            Some(_) => {}
        }
        // A disconnected member is not part of the working majority, so it can always be removed.
        if id != self.backend.status().id && self.backend.connected_since(id).is_none() {
            return Ok(());
        }
        let others_needed = 1 + (roster.voters().count() - 1) / 2;
        if self.healthy_voters() <= others_needed { Err(ApiError::Unhealthy) } else { Ok(()) }
    }
}

fn to_member(id: NodeId, member: &RosterMember) -> Member {
    Member {
        id: id.0,
        name: member.name.clone(),
        peer_ur_ls: member.peer_urls.clone(),
        client_ur_ls: member.client_urls.clone(),
        is_learner: member.is_learner,
    }
}
