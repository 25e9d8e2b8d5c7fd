//! What the answers so far have told. It only makes requests meaningful; the check does not rely on it.

use crate::Scope;
use checker::calls::{Call, Caller};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Position from the end of the character that is changed in a forged token. It is within the signature of a JWT, and
/// before the log index in a token of etcd, which a member would wait for.
const FORGED_FROM_END: usize = 12;

#[derive(Default)]
pub(super) struct Knowledge {
    pub is_auth_on: bool,
    pub root_token: Option<u64>,
    /// The numbers of the tokens of this episode's users, and of earlier tokens of `root`.
    pub user_tokens: Vec<u64>,
    /// The texts of those tokens and of that of `root`.
    tokens: BTreeMap<u64, String>,
    logins: u64,
    /// The latest `LeaderKey` of each lease.
    pub leader_keys: BTreeMap<i64, Value>,
    pub members: Vec<Value>,
    /// The header of the latest response that has a revision.
    pub header: Value,
    /// The latest response to `HashKV`.
    pub hash: Value,
    /// The latest response to `Status`.
    pub status: Value,
    alarms: Vec<Value>,
}

impl Knowledge {
    pub(super) fn begin_episode(&mut self) {
        self.tokens.retain(|number, _| Some(*number) == self.root_token);
        self.user_tokens.clear();
        self.leader_keys.clear();
    }

    pub(super) fn needs_root_token(&self) -> bool {
        self.is_auth_on && self.root_token.is_none()
    }

    pub(super) fn token(&self, number: u64) -> &str {
        self.tokens.get(&number).map_or("", String::as_str)
    }

    /// The latest token with one character changed.
    pub(super) fn forged_token(&self) -> String {
        let mut token: Vec<char> =
            self.tokens.values().next_back().map_or("forged.1", String::as_str).chars().collect();
        let at = token.len().saturating_sub(FORGED_FROM_END);
        token.iter_mut().skip(at).take(1).for_each(|old| *old = if *old == 'A' { 'B' } else { 'A' });
        token.into_iter().collect()
    }

    /// Replaces the text of a new token by its number.
    pub(super) fn learn(&mut self, call: &mut Call, scope: Scope) {
        let Some(response) = &mut call.response else { return self.learn_from_error(call, scope) };
        let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
        if response["header"]["revision"].is_number() {
            self.header = response["header"].clone();
        }
        match call.method.as_str() {
            "Authenticate" => {
                let Some(token) = response["token"].as_str() else { return };
                self.logins += 1;
                self.tokens.insert(self.logins, token.into());
                response["token"] = self.logins.into();
                if call.request["name"] == "root" {
                    self.root_token = Some(self.logins)
                } else {
                    self.user_tokens.push(self.logins)
                }
            }
            "AuthEnable" => self.is_auth_on = true,
            "AuthDisable" => self.note_auth_off(),
            "AuthStatus" if scope.simulated && response["enabled"] != true => self.note_auth_off(),
            "Campaign" => {
                let lease = call.request["lease"].as_i64().unwrap_or_default();
                self.leader_keys.insert(lease, response["leader"].clone());
            }
            "HashKV" => self.hash = response.clone(),
            "Status" => self.status = response.clone(),
            "Alarm" if scope.alone && call.request["action"] == "GET" => {
                self.alarms = list(&response["alarms"])
            }
            _ if response["members"].is_array() => self.members = list(&response["members"]),
            _ => {}
        }
    }

    fn learn_from_error(&mut self, call: &Call, scope: Scope) {
        let Some(error) = call.error.as_ref().filter(|_| scope.simulated && !call.on_stream) else { return };
        let is_root = call.caller == self.root_token.map_or(Caller::Harness, Caller::Token);
        if error.text.ends_with("authentication is not enabled") {
            self.note_auth_off();
        } else if is_root
            && ["invalid auth token", "user name is empty"].iter().any(|it| error.text.ends_with(it))
        {
            self.user_tokens.extend(self.root_token.take());
            self.is_auth_on = true;
        }
    }

    fn note_auth_off(&mut self) {
        self.user_tokens.extend(self.root_token.take());
        self.is_auth_on = false;
    }

    /// The calls that undo what concerns the whole cluster, as the latest reads have shown it.
    pub(super) fn restoring_calls(&self) -> Vec<Call> {
        let disarm = |alarm: &Value| {
            let request =
                json!({ "action": "DEACTIVATE", "memberID": alarm["memberID"], "alarm": alarm["alarm"] });
            Call::new("Alarm", request)
        };
        let mut calls: Vec<Call> = self.alarms.iter().map(disarm).collect();
        let learners = self.members.iter().filter(|member| member["isLearner"] == true);
        calls.extend(learners.map(|learner| Call::new("MemberRemove", json!({ "ID": learner["ID"] }))));
        calls.extend(self.is_auth_on.then(|| Call::new("AuthDisable", json!({}))));
        calls
    }
}
