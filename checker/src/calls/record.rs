//! Calls as they are recorded in a history.

use super::json::text;
use super::refusal::Refusal;
use crate::spec::kv_types::is_default;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The error of a call on a stream whose watch has ended because its events were compacted.
pub const BEHIND_COMPACTION: &str = "a watch fell behind a compaction";

/// The circumstances of a run. They decide which calls are sent, and what the reference may assume.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Scope {
    /// The run started the store, and each client talks to one member.
    #[serde(skip_serializing_if = "is_default")]
    pub own_store: bool,
    /// No other workload uses the store.
    #[serde(skip_serializing_if = "is_default")]
    pub alone: bool,
    /// No fault adds, removes or upgrades members.
    #[serde(skip_serializing_if = "is_default")]
    pub fixed_members: bool,
    /// The harness has enabled authentication, and changes users of its own.
    #[serde(skip_serializing_if = "is_default")]
    pub has_auth: bool,
    /// The store is Assay's server in the simulator. So its intended differences from etcd apply, and the harness does
    /// not depend on its API.
    #[serde(skip_serializing_if = "is_default")]
    pub simulated: bool,
    /// Nothing fails and nothing is late, so the store must answer every call that need not wait.
    #[serde(skip_serializing_if = "is_default")]
    pub is_calm: bool,
    /// The store's quota in bytes, if the workload is meant to fill it; otherwise 0.
    #[serde(skip_serializing_if = "is_default")]
    pub quota_bytes: u64,
}

/// Consecutive calls over one connection. The first is a linearizable read, so the member has applied all earlier calls.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Turn {
    /// Position among the turns of the run, from 0.
    pub number: u64,
    /// Each episode has keys, leases, users and roles of its own.
    pub episode: u64,
    /// The same in all turns.
    pub scope: Scope,
    /// In order.
    pub calls: Vec<Call>,
}

/// A request with its outcome.
///
/// Messages have the field names of etcd's definitions. Bytes are text, in which `*N` stands for N bytes of padding.
/// Lists of users, roles and leases lack those of other episodes and clients.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Call {
    /// The method's name without its service; `HealthCheck` and `HealthWatch` for those of the health service.
    pub method: String,
    /// The credentials.
    #[serde(rename = "as", skip_serializing_if = "is_default")]
    pub caller: Caller,
    /// The request.
    pub request: Value,
    /// The first response. It has the number of a token instead of its text. The response to a progress request has the
    /// events since the previous one in `delivered`.
    #[serde(skip_serializing_if = "is_default")]
    pub response: Option<Value>,
    /// Set if there is no response.
    #[serde(skip_serializing_if = "is_default")]
    pub error: Option<Failure>,
    /// Whether the request was sent on the turn's watch stream.
    #[serde(skip_serializing_if = "is_default")]
    pub on_stream: bool,
    /// Whether the next call was sent while this one was waiting.
    #[serde(skip_serializing_if = "is_default")]
    pub overlaps_next: bool,
}

/// The credentials of a call.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Caller {
    /// Those of the harness: the role `root` if it has enabled authentication, and otherwise none.
    #[default]
    Harness,
    /// No token.
    Nobody,
    /// A token that the store has not issued.
    Forged,
    /// The token with this number. The numbers grow with each login.
    Token(u64),
}

/// An error of a call.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Failure {
    /// The name of the gRPC code, if the driver has kept it.
    #[serde(skip_serializing_if = "is_default")]
    pub code: Option<String>,
    /// The server's or the driver's text.
    pub text: String,
    /// Whether the driver knows that the request had no effect.
    #[serde(skip_serializing_if = "is_default")]
    pub definite: bool,
}

impl Call {
    /// A call with the credentials of the harness, before it is sent.
    pub fn new(method: &str, request: Value) -> Call {
        Call { method: method.into(), request, ..Call::default() }
    }

    /// Whether the store gave a response or a refusal. Other errors, such as timeouts, are judged only in a calm run.
    pub fn is_answered(&self) -> bool {
        self.response.is_some() || self.refusal().is_some()
    }

    /// Whether the call may have changed the store, or may still do so.
    pub fn is_in_doubt(&self) -> bool {
        let is_definite = self.error.as_ref().is_some_and(|error| error.definite) && !self.queues();
        self.writes() && !self.is_answered() && !is_definite
    }

    /// Whether the call may change state that the reference keeps beyond a turn.
    pub fn writes(&self) -> bool {
        let action = text(&self.request["action"]);
        match self.method.as_str() {
            "Alarm" => action != "GET",
            "Downgrade" => action != "VALIDATE",
            "UserGet" | "UserList" | "RoleGet" | "RoleList" => false,
            "Put" | "DeleteRange" | "Txn" | "LeaseGrant" | "LeaseRevoke" | "Lock" | "Unlock" | "Campaign"
            | "Proclaim" | "Resign" | "MemberAdd" | "MemberRemove" | "MemberUpdate" => true,
            _ => self.is_auth_change(),
        }
    }

    /// Whether a write concerns the whole cluster, and not only its episode.
    pub fn is_global(&self) -> bool {
        let names_root = |field: &str| self.request[field] == "root";
        match self.method.as_str() {
            "Alarm" | "Downgrade" | "AuthEnable" | "AuthDisable" => true,
            "Put" => self.is_ballast(),
            "RoleDelete" => names_root("role"),
            method => method.starts_with("Member") || names_root("name") || names_root("user"),
        }
    }

    /// Whether the call puts more than half of the quota under a key that is never deleted. So it has room only once.
    pub fn is_ballast(&self) -> bool {
        self.method == "Put" && text(&self.request["key"]).ends_with("/ballast")
    }

    pub(super) fn is_auth_change(&self) -> bool {
        ["User", "Role", "AuthEnable", "AuthDisable"].iter().any(|start| self.method.starts_with(start))
    }

    /// Whether the server puts a key into a queue and then waits. An error of a later step leaves the key in place.
    pub(super) fn queues(&self) -> bool {
        matches!(self.method.as_str(), "Lock" | "Campaign")
    }

    pub(super) fn refusal(&self) -> Option<Refusal> {
        let refusal = Refusal::of(&self.error.as_ref()?.text)?;
        (!self.queues() || refusal == Refusal::LeaseNotFound).then_some(refusal)
    }

    /// The response; null if there is none.
    pub(super) fn answer(&self) -> &Value {
        self.response.as_ref().unwrap_or(&Value::Null)
    }
}
