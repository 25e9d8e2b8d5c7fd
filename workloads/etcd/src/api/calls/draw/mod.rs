//! Draws the requests of an episode. Few names make most of them meet existing data, and many deserve a refusal.
//!
//! Where Assay's server is meant to differ from etcd 3.5, or etcd has a known bug, only simulated runs send the request.

mod auth;
mod cluster;
mod dice;
mod keys;
mod names;

pub(super) use auth::log_in_as_root;
pub(super) use dice::Draw;
pub(super) use names::{KEYS, Names, ROLES, USERS};

use crate::Scope;
use checker::calls::{Call, Caller};
use serde_json::json;

/// A part of the API on which an episode concentrates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Theme {
    Keys,
    Leases,
    Queues,
    Watches,
    Users,
    /// Authentication is enabled, and all requests have varying callers.
    Access,
    Alarms,
    Members,
    Maintenance,
}

impl Theme {
    /// The themes beside keys and leases that disturb neither other clients nor the harness.
    pub(super) fn possible_in(scope: Scope) -> Vec<Theme> {
        let has_access = scope.simulated || scope.alone && scope.has_auth;
        let themes = [
            (Theme::Queues, true),
            (Theme::Watches, scope.own_store),
            (Theme::Users, scope.own_store),
            (Theme::Maintenance, scope.own_store),
            (Theme::Access, has_access),
            (Theme::Access, has_access),
            // etcd 3.5 checks no permissions during an alarm.
            (Theme::Alarms, scope.alone && !scope.has_auth),
            (Theme::Members, scope.alone && scope.fixed_members),
        ];
        themes.into_iter().filter(|(_, is_possible)| *is_possible).map(|(theme, _)| theme).collect()
    }
}

impl Draw<'_> {
    /// The first calls of an episode.
    pub(super) fn preparation(&mut self, themes: &[Theme]) -> Vec<Call> {
        let mut calls: Vec<Call> = (0..2).map(|at| self.grant(self.names.leases[at])).collect();
        if themes.contains(&Theme::Users) {
            calls.extend(self.add_users());
        }
        if themes.contains(&Theme::Access) {
            calls.extend(self.begin_access());
        }
        if themes.contains(&Theme::Members) {
            calls.push(Call::new("MemberList", json!({ "linearizable": true })));
        }
        calls
    }

    pub(super) fn step(&mut self, theme: Theme, has_callers: bool) -> Vec<Call> {
        let mut call = match theme {
            Theme::Queues => return self.queue_calls(),
            Theme::Watches => return self.watch_calls(),
            Theme::Access if self.one_in(3) => return vec![self.log_in()],
            Theme::Access => self.any_call(),
            Theme::Maintenance if self.one_in(2) => return self.hash_calls(),
            Theme::Keys => self.key_call(),
            Theme::Leases => self.lease_call(),
            Theme::Users => self.user_call(),
            Theme::Alarms => self.alarm_call(),
            Theme::Members => self.member_call(),
            Theme::Maintenance => self.maintenance_call(),
        };
        if has_callers && call.caller == Caller::Harness {
            // Most changes of users must succeed, or the permissions would stay the same.
            let is_root = match theme {
                Theme::Access => false,
                Theme::Keys | Theme::Leases => self.one_in(4),
                _ => !self.one_in(4),
            };
            call.caller = if is_root { Caller::Harness } else { self.other_caller() };
        }
        vec![call]
    }

    /// A call of any service, for the check of its caller.
    fn any_call(&mut self) -> Call {
        let possible = Theme::possible_in(self.scope);
        match self.below(8) {
            0 => self.single_watch(),
            1 | 2 => self.user_call(),
            3 if possible.contains(&Theme::Members) => self.member_call(),
            4 if possible.contains(&Theme::Alarms) => self.alarm_call(),
            5 => self.lease_call(),
            6 => self.hash_calls().swap_remove(0),
            _ => self.maintenance_call(),
        }
    }

    fn other_caller(&mut self) -> Caller {
        let tokens = &self.knowledge.user_tokens;
        let token = match self.below(12) {
            0 => return Caller::Nobody,
            1 => return Caller::Forged,
            2..5 => tokens.get(self.below(tokens.len().max(1))),
            _ => tokens.last(),
        };
        token.map_or(Caller::Nobody, |number| Caller::Token(*number))
    }
}
