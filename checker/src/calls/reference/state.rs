//! The state of the reference, and the input and output of its steps.

use crate::calls::facts::Facts;
use crate::calls::json::{signed, text};
use crate::calls::pattern::known;
use crate::calls::record::{Call, Scope};
use crate::calls::refusal::Refusal;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

pub(super) const ROOT: &str = "root";

/// The pattern of the response, or all reasons to refuse the request, of which a store may name any. Without a reason,
/// the request must wait.
pub(in crate::calls) type Outcome = Result<Value, Vec<Refusal>>;

/// Fails with the refusals whose conditions hold.
pub(super) fn refuse<const N: usize>(conditions: [(bool, Refusal); N]) -> Result<(), Vec<Refusal>> {
    let reasons: Vec<Refusal> = conditions.iter().filter(|(holds, _)| *holds).map(|(_, it)| *it).collect();
    if reasons.is_empty() { Ok(()) } else { Err(reasons) }
}

/// A call and its circumstances. The reference takes values that the store may choose, such as ids, from the response.
#[derive(Clone, Copy)]
pub(in crate::calls) struct Input<'a> {
    pub call: &'a Call,
    pub facts: &'a Facts,
    /// Whether a write of unknown outcome may take effect during the call.
    pub has_doubts: bool,
    /// Number of changes of other users and roles that may still take effect.
    pub old_doubts: u64,
}

impl Input<'_> {
    pub(super) fn scope(&self) -> Scope {
        self.facts.scope
    }

    /// The revision in the response; 0 if there is none.
    pub(super) fn revision(&self) -> i64 {
        signed(&self.call.answer()["header"]["revision"])
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::calls) struct State {
    /// A lower bound of the number of changes of users and roles; 0 until the store has told it.
    pub(super) auth_revision: u64,
    pub(super) auth_enabled: bool,
    /// In the order of their creation.
    pub(super) pairs: Vec<KnownPair>,
    /// The TTL of each lease, in s.
    pub(super) leases: BTreeMap<i64, i64>,
    pub(super) users: BTreeMap<String, User>,
    /// The type of each permission, by role and range.
    pub(super) roles: BTreeMap<String, BTreeMap<Span, String>>,
    /// The user of each valid token.
    pub(super) tokens: BTreeMap<u64, String>,
    /// The watches of the turn's stream.
    pub(super) watches: BTreeMap<i64, OpenWatch>,
    /// Kind and member of each alarm.
    pub(super) alarms: BTreeSet<(String, u64)>,
    /// Whether more than half of the quota is used.
    pub(super) has_ballast: bool,
    /// Empty until the store has listed them.
    pub(super) members: Vec<Member>,
    pub(super) downgrade: Option<String>,
}

impl State {
    pub(in crate::calls) fn end_watches(&mut self) {
        self.watches.clear();
    }

    pub(in crate::calls) fn end_episode(&mut self) {
        self.pairs.clear();
        self.leases.clear();
        self.users.retain(|name, _| name == ROOT);
        self.roles.retain(|name, _| name == ROOT);
        self.tokens.retain(|_, user| user == ROOT);
    }
}

/// A key with its value. A revision is 0 if no response has told it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct KnownPair {
    pub key: String,
    pub value: String,
    pub created: i64,
    pub modified: i64,
    pub version: i64,
    pub lease: i64,
}

impl KnownPair {
    pub(super) fn pattern(&self) -> Value {
        json!({
            "key": self.key, "value": self.value, "version": self.version, "lease": self.lease,
            "create_revision": known(self.created), "mod_revision": known(self.modified),
        })
    }
}

/// A key and a range end, as in requests.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Span {
    pub key: String,
    pub end: String,
}

impl Span {
    pub(super) fn of(request: &Value) -> Span {
        Span { key: text(&request["key"]).into(), end: text(&request["range_end"]).into() }
    }

    pub(super) fn single(key: &str) -> Span {
        Span { key: key.into(), end: String::new() }
    }

    pub(super) fn contains(&self, key: &str) -> bool {
        match self.end.as_str() {
            "" => key == self.key,
            "\0" => key >= self.key.as_str(),
            end => (self.key.as_str()..end).contains(&key),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        !self.contains(&self.key)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct User {
    /// `None` if no password is accepted.
    pub password: Option<String>,
    /// Whether the user was added with the option `no_password`, which is permanent.
    pub never_logs_in: bool,
    pub roles: BTreeSet<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct OpenWatch {
    pub span: Span,
    pub filters: Vec<Value>,
    /// Patterns of the events since the last progress notification.
    pub events: Vec<Value>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Member {
    /// 0 if no response has told it.
    pub id: u64,
    pub urls: Vec<Value>,
    /// The workload adds learners, and never starts them.
    pub is_learner: bool,
}
