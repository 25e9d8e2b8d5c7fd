//! Requests that no workload sends, because they change no key: those of an operator, and probes.

use super::World;
use crate::member::Effects;
use crate::service::OLD_LEASE;
use crate::time::{SECOND, TICK_US};
use etcd::WorkloadName;
use rand::RngExt as _;
use server::proto::etcdserverpb::alarm_request::AlarmAction;
use server::proto::etcdserverpb::downgrade_request::DowngradeAction;
use server::proto::etcdserverpb::{AlarmRequest, AlarmType, DowngradeRequest, Permission};
use server::proto::internal::auth_change::Change;
use server::proto::internal::command::Request;
use server::proto::internal::{
    AuthChange, AuthName, AuthRolePermission, AuthRoleRange, AuthUserRole, AuthUserSecret, MemberAttributes,
};

const ADMINISTRATION_REQUESTS: usize = 12;
/// Ticks between two probing reads of a member.
const READ_TICKS: u64 = 4;

impl World {
    /// The leader of the latest term, unless it is paused.
    pub(super) fn working_leader(&self) -> Option<usize> {
        let newest = self.leaders.iter().max_by_key(|(_, term)| **term).map(|(at, _)| *at);
        newest.filter(|at| !self.paused.contains_key(at))
    }

    /// Gives requests to a member's replica. No client waits for their outcome.
    pub(super) fn propose(&mut self, at: usize, requests: Vec<Request>) {
        if !self.paused.contains_key(&at) {
            requests.into_iter().for_each(|request| self.members[at].propose(request));
            self.step(at, Effects::default());
        }
    }

    /// Proposes entries that change nothing.
    pub(crate) fn propose_blanks(&mut self, at: usize, count: usize) {
        self.propose(at, vec![alarm(AlarmAction::Get); count]);
    }

    pub(crate) fn probe_read(&mut self, at: usize) {
        self.members[at].node().inspect(|node| node.begin_read());
        self.step(at, Effects::default());
    }

    pub(super) fn raise_alarm(&mut self) {
        self.keeps_alarm = true;
        if let Some(leader) = self.working_leader() {
            self.propose(leader, vec![alarm(AlarmAction::Activate)]);
        }
    }

    /// Sends the requests that are due at a member's tick.
    pub(super) fn on_tick(&mut self, at: usize) {
        if self.plan.probes_reads && !self.healed && (self.now / TICK_US).is_multiple_of(READ_TICKS) {
            self.probe_read(at);
        }
        if self.now % SECOND >= TICK_US || !self.leads(at) {
            return;
        }
        // An alarm may be committed long after it was raised, and the request to disarm it may be lost.
        if !self.keeps_alarm && self.has_alarm(at) {
            self.propose(at, vec![alarm(AlarmAction::Deactivate)]);
        }
        if !self.healed && !self.has_old_lease(at) {
            self.propose(at, vec![Request::LeaseGrant(OLD_LEASE)]);
        }
    }

    pub(crate) fn has_old_lease(&self, at: usize) -> bool {
        self.members[at].state().is_some_and(|state| state.leases().contains(OLD_LEASE.id))
    }

    /// Whether an alarm of the operator is active. The workload `api` disarms its own.
    pub(super) fn has_alarm(&self, at: usize) -> bool {
        self.plan.workload != WorkloadName::Api
            && self.members[at].state().is_some_and(|state| state.alarms().has(AlarmType::Nospace))
    }

    /// Changes the parts of the state that are not keys or leases. Invalid requests among them are refused.
    pub(super) fn administer(&mut self) {
        let Some(leader) = self.working_leader() else { return };
        let requests = (0..ADMINISTRATION_REQUESTS).map(|_| self.draw_request()).collect();
        self.propose(leader, requests);
    }

    fn draw_request(&mut self) -> Request {
        let [name, role, text] =
            ["user", "role", "text"].map(|kind| format!("{kind}{}", self.rng.random_range(0..2)));
        let change = match self.rng.random_range(0..16) {
            0..3 => {
                let hash = if self.rng.random_ratio(1, 4) { String::new() } else { text };
                Change::UserAdd(AuthUserSecret { name, hash })
            }
            3..6 => Change::RoleAdd(AuthName { name: role }),
            6..8 => Change::UserGrant(AuthUserRole { name, role }),
            8 => Change::UserRevoke(AuthUserRole { name, role }),
            9 => Change::UserPassword(AuthUserSecret { name, hash: text }),
            10 => Change::UserDelete(AuthName { name }),
            11 => Change::RoleDelete(AuthName { name: role }),
            12 => {
                let perm_type = self.rng.random_range(0..3);
                let permission = Permission { perm_type, key: text.into(), ..Permission::default() };
                Change::RoleGrant(AuthRolePermission { role, permission: Some(permission) })
            }
            13 => Change::RoleRevoke(AuthRoleRange { role, key: text.into(), ..AuthRoleRange::default() }),
            14 => {
                let member_id = self.rng.random_range(1..=self.plan.nodes);
                let client_urls = vec![text];
                return Request::MemberAttributes(MemberAttributes { member_id, name, client_urls });
            }
            _ => {
                let action =
                    if self.rng.random() { DowngradeAction::Enable } else { DowngradeAction::Cancel };
                return Request::Downgrade(DowngradeRequest { action: action.into(), version: text });
            }
        };
        Request::Auth(AuthChange { change: Some(change) })
    }
}

fn alarm(action: AlarmAction) -> Request {
    Request::Alarm(AlarmRequest { action: action.into(), member_id: 1, alarm: AlarmType::Nospace.into() })
}
