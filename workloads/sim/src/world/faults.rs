//! Injects the faults, tracks the membership, and heals the cluster at the end.

use super::{Event, World};
use crate::clients::Process;
use crate::disk::{Part, SimFiles};
use crate::faults::{FaultKind, LeaderFault, Moment};
use crate::member::{Effects, Member, peer_url};
use crate::time::{Micros, SECOND, TICK_US};
use raft::Role;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use server::cluster::Roster;
use server::proto::internal::command::Request;
use server::proto::internal::{MemberAdd, MemberPromote, MemberRemove};
use server::replica::Input;
use std::cmp::Reverse;
use std::collections::BTreeSet;

const FLAP_DOWN_US: Micros = 200_000;
/// Maximum time until it loses power again.
const FLAP_LIFE_US: Micros = 1_200_000;

impl World {
    pub(super) fn begin_fault(&mut self, fault: usize) {
        if self.healed {
            return;
        }
        self.hash_event(8, fault);
        let kind = self.plan.faults[fault].kind.clone();
        self.log(|| format!("fault {}: {kind:?}", fault + 1));
        let everyone = 0..self.members.len();
        match kind {
            FaultKind::Crash(at) => self.crash(at),
            FaultKind::BitRot(at) => {
                self.crash(at);
                let part = self.part_to_damage();
                self.members[at].files.flip_bit(&mut self.rng, part);
            }
            FaultKind::Misdirected(at) => {
                self.crash(at);
                let part = self.part_to_damage();
                self.members[at].files.misdirect_write(&mut self.rng, part);
            }
            FaultKind::DiskLost(at) => {
                self.crash(at);
                self.members[at].files = SimFiles::default();
                self.lost_disks.insert(at);
            }
            FaultKind::Join { at, learner } => {
                self.non_members.remove(&at);
                if self.plan.faults[fault].for_us == 0 {
                    self.start(at);
                }
                let member_id = self.members[at].id.0;
                let peer_urls = vec![peer_url(self.members[at].id)];
                let add = MemberAdd { member_id, peer_urls, is_learner: learner };
                self.change_roster(at, Request::MemberAdd(add));
            }
            FaultKind::Promote(at) => {
                let member_id = self.members[at].id.0;
                self.change_roster(at, Request::MemberPromote(MemberPromote { member_id }));
            }
            FaultKind::Leave(at) => {
                let member_id = self.members[at].id.0;
                self.change_roster(at, Request::MemberRemove(MemberRemove { member_id }));
            }
            FaultKind::Pause(at) => {
                self.paused.entry(at).or_default();
            }
            FaultKind::Partition(side) => self.cut_off(&side),
            FaultKind::OneWay(from, to) => {
                self.blocked_links.insert((from, to));
            }
            FaultKind::SlowNetwork(extra) => self.extra_delay_us = extra,
            FaultKind::FlushFails(at) if self.members[at].is_up() => self.members[at].files.fail_sync(),
            FaultKind::DiskFull(at) if self.members[at].is_up() => self.members[at].files.fail_append(),
            FaultKind::FlushFails(_) | FaultKind::DiskFull(_) => {}
            FaultKind::SlowFlush(at) => {
                self.flushes_stuck_until.insert(at, self.now + self.plan.faults[fault].for_us);
            }
            FaultKind::Leader(leader_fault) => {
                let newest = self.leaders.iter().max_by_key(|(_, term)| **term);
                if let Some(at) = newest.map(|(at, _)| *at) {
                    self.inject(at, leader_fault, self.plan.faults[fault].for_us);
                }
            }
            FaultKind::Transfer(to) => self.transfer(to),
            FaultKind::Administration => self.administer(),
            FaultKind::Alarm => self.raise_alarm(),
            FaultKind::RepeatedRestarts(at) => self.restart_again(at, fault),
            FaultKind::Blackout => everyone.for_each(|at| self.crash(at)),
            FaultKind::PowerLossAt { .. } => {
                self.armed_faults.insert(fault);
            }
        }
    }

    /// Asks the leader of the latest term to hand over to another member, which may be unreachable.
    pub(crate) fn transfer(&mut self, to: usize) {
        if let Some(at) = self.working_leader().filter(|at| *at != to) {
            self.members[at].input(Input::Transfer(self.members[to].id));
            self.step(at, Effects::default());
        }
    }

    /// Restarts a member repeatedly until the fault ends.
    fn restart_again(&mut self, at: usize, fault: usize) {
        if self.now < self.plan.faults[fault].at_us + self.plan.faults[fault].for_us {
            let down_us = self.rng.random_range(1_000..FLAP_DOWN_US);
            let next = self.rng.random_range(FLAP_DOWN_US..FLAP_LIFE_US);
            self.inject(at, LeaderFault::PowerLoss, down_us);
            self.queue_in(next, Event::FaultBegins(fault));
        }
    }

    /// Blocks all links between these members and the others.
    pub(crate) fn cut_off(&mut self, side: &[usize]) {
        for other in (0..self.members.len()).filter(|other| !side.contains(other)) {
            self.blocked_links.extend(side.iter().flat_map(|one| [(*one, other), (other, *one)]));
        }
    }

    pub(crate) fn cut_off_with_learners(&mut self, mut side: Vec<usize>) {
        side.extend(&self.learners);
        self.cut_off(&side);
    }

    /// Injects a leader fault at a member for a limited time.
    fn inject(&mut self, at: usize, leader_fault: LeaderFault, for_us: Micros) {
        match leader_fault {
            LeaderFault::PowerLoss => self.crash(at),
            LeaderFault::Isolation => {
                // A minority of the initial members may stay connected to it.
                let nodes = self.plan.nodes as usize;
                let with = if nodes < 5 { 0 } else { self.rng.random_range(0..nodes.div_ceil(2) - 1) };
                let side = (0..=with).map(|offset| (at + offset) % self.members.len()).collect();
                self.cut_off_with_learners(side);
                self.propose_blanks(at, self.plan.isolated_entries);
            }
            LeaderFault::Pause => {
                self.paused.entry(at).or_default();
            }
            LeaderFault::StuckFlushes => {
                self.flushes_stuck_until.insert(at, self.now + for_us);
            }
        }
        self.queue_in(for_us, Event::Recover(at, leader_fault));
    }

    pub(super) fn recover(&mut self, at: usize, leader_fault: LeaderFault) {
        match leader_fault {
            LeaderFault::PowerLoss => self.start(at),
            // Links that are blocked after the healing belong to a check.
            LeaderFault::Isolation if self.healed => {}
            LeaderFault::Isolation => self.blocked_links.clear(),
            LeaderFault::Pause => self.resume(at),
            // The end was set at the start.
            LeaderFault::StuckFlushes => {}
        }
    }

    fn part_to_damage(&mut self) -> Part {
        if self.rng.random_bool(0.6) { Part::Log } else { Part::Images }
    }

    /// Called when a member reaches a moment at which a fault may hit it.
    pub(super) fn on_moment(&mut self, at: usize, moment: Moment) {
        // If several faults match, the latest one counts.
        let mut kinds = self.armed_faults.iter().rev().map(|fault| &self.plan.faults[*fault].kind);
        let found = kinds.find_map(|kind| match kind {
            FaultKind::PowerLossAt { moment: aimed, after_us, down_us } if *aimed == moment => {
                Some((*after_us, *down_us))
            }
            _ => None,
        });
        let Some((after_us, down_us)) = found else { return };
        // Elections are rare. Acknowledgements are frequent, and most of them must succeed.
        let chance = match moment {
            Moment::Leads => 0.8,
            Moment::Votes | Moment::TakesImage => 0.5,
            Moment::Acknowledges => 0.02,
        };
        if self.rng.random_bool(chance) {
            let after = self.rng.random_range(0..=after_us);
            let down_us = self.rng.random_range(0..=down_us);
            let incarnation = self.members[at].incarnation;
            self.queue_in(after, Event::PowerLoss { at, incarnation, down_us });
        }
    }

    /// Isolates a leader in the middle of a membership change, or asks it to hand over, possibly to a member that is out
    /// of reach.
    pub(super) fn interrupt_change(&mut self, leader: usize) {
        let others: Vec<usize> = self.participants().into_iter().filter(|at| *at != leader).collect();
        let Some(&to) = others.choose(&mut self.rng).filter(|_| !self.healed) else { return };
        let for_us = self.plan.election_timeout_us();
        match self.rng.random_range(0..3) {
            0 => return self.inject(leader, LeaderFault::Isolation, for_us),
            1 => {
                self.block(leader, to);
                self.queue_in(for_us, Event::Recover(to, LeaderFault::Isolation));
            }
            _ => {}
        }
        self.transfer(to);
    }

    /// A member that has just stored a snapshot may lose power. Its next start must complete the installation, and the
    /// start after that shows whether it did.
    pub(super) fn interrupt_install(&mut self, at: usize) {
        if self.rng.random() {
            let (incarnation, down_us) = (self.members[at].incarnation, TICK_US);
            self.lose_power(at, incarnation, down_us);
            let after = self.rng.random_range(SECOND / 4..SECOND);
            self.queue_in(after, Event::PowerLoss { at, incarnation: incarnation + 1, down_us });
        }
    }

    pub(super) fn lose_power(&mut self, at: usize, incarnation: u64, down_us: Micros) {
        if !self.healed && self.members[at].incarnation == incarnation && self.members[at].is_up() {
            self.hash_event(10, at);
            self.crash(at);
            self.queue_in(down_us, Event::Recover(at, LeaderFault::PowerLoss));
        }
    }

    pub(super) fn end_fault(&mut self, fault: usize) {
        if self.healed {
            return;
        }
        let kind = self.plan.faults[fault].kind.clone();
        self.log(|| format!("fault {} ends", fault + 1));
        match kind {
            FaultKind::Crash(at)
            | FaultKind::BitRot(at)
            | FaultKind::Misdirected(at)
            | FaultKind::DiskLost(at)
            | FaultKind::Join { at, .. }
            | FaultKind::RepeatedRestarts(at) => self.start(at),
            FaultKind::Alarm => self.keeps_alarm = false,
            FaultKind::Blackout => (0..self.members.len()).for_each(|at| self.start(at)),
            FaultKind::Administration
            | FaultKind::Promote(_)
            | FaultKind::Leave(_)
            | FaultKind::Leader(_)
            | FaultKind::Transfer(_) => {}
            FaultKind::FlushFails(at) | FaultKind::DiskFull(at) => {
                self.crash(at);
                self.start(at);
            }
            FaultKind::Pause(at) => self.resume(at),
            FaultKind::Partition(_) | FaultKind::OneWay(..) => self.blocked_links.clear(),
            FaultKind::SlowNetwork(_) => self.extra_delay_us = 0,
            FaultKind::SlowFlush(at) => {
                self.flushes_stuck_until.remove(&at);
            }
            FaultKind::PowerLossAt { .. } => {
                self.armed_faults.remove(&fault);
            }
        }
    }

    /// Sends a roster change to a random member except `but`.
    fn change_roster(&mut self, but: usize, request: Request) {
        let up: Vec<usize> = (0..self.members.len())
            .filter(|at| *at != but && self.members[*at].is_up() && !self.paused.contains_key(at))
            .collect();
        if up.is_empty() {
            return;
        }
        let asked = up[self.rng.random_range(0..up.len())];
        self.log(|| format!("n{} is asked: {request:?}", asked + 1));
        self.members[asked].propose_change(request);
        self.step(asked, Effects::default());
    }

    /// Ends all faults permanently.
    pub(crate) fn heal(&mut self) {
        self.healed = true;
        self.keeps_alarm = false;
        self.blocked_links.clear();
        self.extra_delay_us = 0;
        self.flushes_stuck_until.clear();
        self.armed_faults.clear();
        for at in 0..self.members.len() {
            let disk_may_be_bad = self.plan.faults.iter().any(|fault| {
                matches!(&fault.kind, FaultKind::FlushFails(of) | FaultKind::DiskFull(of) if *of == at)
            });
            self.resume(at);
            if disk_may_be_bad {
                self.crash(at);
            }
            self.start(at);
        }
    }

    /// Whether a majority follows a leader.
    pub(crate) fn is_led(&self) -> bool {
        let rafts = || self.members.iter().filter_map(Member::raft);
        rafts().filter(|raft| raft.role() == Role::Leader).any(|leader| {
            let follows = |raft: &&raft::Raft| {
                raft.term() == leader.term()
                    && raft.leader() == Some(leader.id())
                    && leader.membership().is_voter(raft.id())
            };
            2 * rafts().filter(follows).count() > leader.membership().voters.len()
        })
    }

    /// Whether all participating members have applied the same index and know the same leader among them, and whether
    /// Raft's membership matches the roster.
    pub(crate) fn has_converged(&self) -> bool {
        let part = self.participants();
        let members = || part.iter().map(|at| &self.members[*at]);
        let applied: BTreeSet<_> =
            members().map(|member| member.state().map(|state| state.applied())).collect();
        let leaders: BTreeSet<_> =
            members().map(|member| member.raft().and_then(|raft| raft.view().leader)).collect();
        members().all(Member::is_up)
            && applied.len() == 1
            && leaders.len() == 1
            && leaders.first().is_some_and(|leader| members().any(|member| Some(member.id) == *leader))
            && self.membership_is_settled()
            && !part.iter().any(|at| self.has_alarm(*at))
            && self.processes.iter().all(Process::is_free)
    }

    /// The roster of the running member that has applied the most.
    pub(super) fn newest_roster(&self) -> Option<Roster> {
        let nodes = self.members.iter().filter_map(|member| Some((member.id, member.node()?)));
        let (_, newest) = nodes.max_by_key(|(id, node)| (node.applied(), Reverse(*id)))?;
        Some(newest.state().roster().clone())
    }

    /// Whether a member is not known to be a learner, which refuses most requests.
    pub(crate) fn is_voter(&self, at: usize) -> bool {
        let id = self.members[at].id;
        let is_learner = |roster: &Roster| roster.members.get(&id).is_some_and(|own| own.is_learner);
        !self.members[at].state().is_some_and(|state| is_learner(state.roster()))
    }

    /// Indexes of the members in the latest roster, except those with an unusable disk.
    pub(crate) fn participants(&self) -> BTreeSet<usize> {
        let roster = self.newest_roster().unwrap_or_default();
        let named = (0..self.members.len()).filter(|at| roster.members.contains_key(&self.members[*at].id));
        named.filter(|at| !self.unusable_disks.contains(at)).collect()
    }

    /// Whether every leader's Raft membership matches the roster.
    fn membership_is_settled(&self) -> bool {
        let leads = |member: &&Member| member.raft().is_some_and(|raft| raft.role() == Role::Leader);
        let settled = |member: &Member| {
            let Some(state) = member.state() else { return false };
            let voters = state.roster().voters().map(|(id, _)| id);
            member.raft().is_some_and(|raft| {
                let membership = raft.membership();
                !membership.is_joint()
                    && membership.voters.iter().copied().eq(voters)
                    && membership.nodes().iter().eq(state.roster().members.keys())
            })
        };
        self.members.iter().filter(leads).all(settled)
    }
}
