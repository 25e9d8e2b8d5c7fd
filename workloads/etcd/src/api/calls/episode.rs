//! The course of an episode: it prepares its names, takes random steps, reads everything, and cleans up.

use super::draw::{Draw, KEYS, Names, ROLES, Theme, USERS};
use super::knowledge::Knowledge;
use crate::{Scope, Space};
use checker::calls::Call;
use generator::{Purpose, rng};
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::collections::VecDeque;
use std::iter::repeat_n;
use std::ops::Range;
use std::time::Duration;

const STEPS: Range<usize> = 20..80;
/// Number of writes of unknown outcome after which an episode only reads.
const DOUBTS_MAX: u32 = 3;
/// An episode ends after this time, long before its leases and its tokens do.
const AGE_MAX: Duration = Duration::from_secs(200);

#[derive(Clone)]
enum EpisodeStep {
    Call(Call),
    Random,
    Restore,
}

pub(super) struct Episode {
    pub number: u64,
    names: Names,
    scope: Scope,
    rng: ChaCha8Rng,
    /// A theme that occurs twice is drawn twice as often.
    themes: Vec<Theme>,
    steps: VecDeque<EpisodeStep>,
    doubts: u32,
    begun: Duration,
}

impl Episode {
    pub(super) fn new(space: &Space, number: u64, scope: Scope, seed: u64, now: Duration) -> Episode {
        let mut rng = rng(seed, Purpose::Workload("api episode"));
        let names = Names::new(Space::new(space.prefix(), &number.to_string()), &mut rng);
        let possible = Theme::possible_in(scope);
        let mut themes = vec![Theme::Keys, Theme::Leases];
        for theme in possible.sample(&mut rng, 2) {
            themes.extend(repeat_n(*theme, 2));
        }
        if themes.contains(&Theme::Access) {
            themes.extend([Theme::Keys, Theme::Users]);
        }
        let knowledge = &Knowledge::default();
        let first = Draw { rng: &mut rng, names: &names, scope, knowledge }.preparation(&themes);
        let mut steps: VecDeque<EpisodeStep> = first.into_iter().map(EpisodeStep::Call).collect();
        steps.extend(repeat_n(EpisodeStep::Random, rng.random_range(STEPS)));
        let mut episode = Episode { number, names, scope, rng, themes, steps, doubts: 0, begun: now };
        let (reads, removals) = (episode.read_all(), episode.remove_all());
        episode.steps.extend(reads.into_iter().map(EpisodeStep::Call));
        episode.steps.push_back(EpisodeStep::Restore);
        episode.steps.extend(removals.into_iter().map(EpisodeStep::Call));
        episode
    }

    /// The final turns read the last episode again and again.
    pub(super) fn is_over(&self, now: Duration, is_final: bool) -> bool {
        self.steps.is_empty() && !is_final || now > self.begun + AGE_MAX
    }

    pub(super) fn note_doubt(&mut self) {
        self.doubts += 1;
    }

    /// Returns calls that belong into one turn; `None` at the end of the episode.
    pub(super) fn next_step(&mut self, knowledge: &Knowledge, may_affect_all: bool) -> Option<Vec<Call>> {
        loop {
            let calls = match self.steps.pop_front()? {
                EpisodeStep::Restore => return Some(knowledge.restoring_calls()),
                EpisodeStep::Call(call) => vec![call],
                EpisodeStep::Random if self.doubts >= DOUBTS_MAX => continue,
                EpisodeStep::Random => {
                    let theme = *self.themes.choose(&mut self.rng)?;
                    let mut draw =
                        Draw { rng: &mut self.rng, names: &self.names, scope: self.scope, knowledge };
                    draw.step(theme, self.themes.contains(&Theme::Access))
                }
            };
            let may_write =
                |call: &Call| if call.is_global() { may_affect_all } else { self.doubts < DOUBTS_MAX };
            if calls.iter().all(|call| !call.writes() || may_write(call)) {
                return Some(calls);
            }
        }
    }

    pub(super) fn read_keys(&self) -> Call {
        Call::new("Range", self.names.all())
    }

    pub(super) fn read_all(&self) -> Vec<Call> {
        let time_to_live = |id| Call::new("LeaseTimeToLive", json!({ "ID": id, "keys": true }));
        let mut calls = Vec::from(self.names.leases.map(time_to_live));
        if self.themes.contains(&Theme::Users) {
            calls.extend((0..USERS).map(|at| Call::new("UserGet", json!({ "name": self.names.user(at) }))));
            calls.extend((0..ROLES).map(|at| Call::new("RoleGet", json!({ "role": self.names.role(at) }))));
        }
        if self.scope.own_store {
            calls.push(Call::new("AuthStatus", json!({})));
            calls.push(Call::new("HashKV", json!({})));
            calls.push(Call::new("Alarm", json!({ "action": "GET", "alarm": "NONE" })));
        }
        if Theme::possible_in(self.scope).contains(&Theme::Members) {
            calls.push(Call::new("MemberList", json!({ "linearizable": true })));
        }
        calls
    }

    pub(super) fn revoke_leases(&self) -> [Call; 2] {
        self.names.leases.map(|id| Call::new("LeaseRevoke", json!({ "ID": id })))
    }

    fn remove_all(&self) -> Vec<Call> {
        let mut calls = Vec::from(self.revoke_leases());
        calls.push(Call::new("DeleteRange", self.names.span(0, KEYS)));
        if self.themes.contains(&Theme::Users) {
            calls
                .extend((0..USERS).map(|at| Call::new("UserDelete", json!({ "name": self.names.user(at) }))));
            calls
                .extend((0..ROLES).map(|at| Call::new("RoleDelete", json!({ "role": self.names.role(at) }))));
        }
        calls
    }

    /// Removes the users, roles and leases of other episodes and clients from the lists in a response.
    pub(super) fn keep_own_names(&self, method: &str, response: &mut Value) {
        let is_own = |element: &Value| match element.as_str() {
            Some(name) => {
                name.starts_with(self.names.space.prefix()) || self.scope.simulated && name == "root"
            }
            None => self.names.leases.iter().any(|id| element["ID"] == *id),
        };
        let field = match method {
            "UserList" => "users",
            "RoleList" => "roles",
            "LeaseLeases" => "leases",
            _ => return,
        };
        if let Some(Value::Array(elements)) = response.get_mut(field) {
            elements.retain(is_own);
        }
    }
}
