//! Which callers the store must deny.

use super::state::{Input, ROOT, Span, State, User};
use crate::calls::json::{flag, list, signed, text};
use crate::calls::record::Caller;
use crate::calls::refusal::Refusal;
use serde_json::Value;

/// Methods that ignore credentials.
const PUBLIC: [&str; 3] = ["Authenticate", "HealthCheck", "HealthWatch"];

impl State {
    pub(super) fn checks_callers(&self, input: Input<'_>) -> bool {
        self.auth_enabled || input.scope().has_auth
    }

    pub(super) fn denial(&self, input: Input<'_>) -> Option<Refusal> {
        let (method, request) = (input.call.method.as_str(), &input.call.request);
        // Of the requests on a stream, only the creation of a watch is checked.
        let is_of_watches = input.call.on_stream && request["create_request"].is_null();
        if !self.checks_callers(input) || PUBLIC.contains(&method) || is_of_watches {
            return None;
        }
        let name = match input.call.caller {
            Caller::Harness if input.scope().has_auth => return None,
            Caller::Harness | Caller::Nobody => return Some(Refusal::UserEmpty),
            Caller::Forged => None,
            Caller::Token(number) => self.tokens.get(&number),
        };
        let Some((name, user)) = name.and_then(|name| self.users.get_key_value(name)) else {
            return Some(Refusal::InvalidToken);
        };
        let is_permitted = user.roles.contains(ROOT)
            || method == "UserGet" && request["name"] == **name
            || Rights { state: self, user }.permit(method, request);
        (!is_permitted).then_some(Refusal::Denied)
    }

    /// Denials that depend on more than the reference knows.
    pub(super) fn possible_denials(&self, input: Input<'_>) -> Vec<Refusal> {
        let (scope, call) = (input.scope(), input.call);
        let is_harness = call.caller == Caller::Harness;
        let has_token = matches!(call.caller, Caller::Token(_) | Caller::Forged);
        // A member of etcd forgets all tokens when it stops.
        let may_be_forgotten = match call.caller {
            Caller::Token(number) => !scope.simulated && number <= input.facts.old_tokens,
            Caller::Harness | Caller::Nobody | Caller::Forged => is_harness && scope.has_auth,
        };
        // Other clients' leases may have keys that the user must not read. etcd 3.5 tells only root its status.
        let may_need_more = call.method == "LeaseLeases" || call.method == "Status" && !scope.simulated;
        let is_root = |number| self.tokens.get(&number).is_some_and(|name| name == ROOT);
        let is_user = matches!(call.caller, Caller::Token(number) if !is_root(number));
        let is_checked = self.checks_callers(input);
        let denials = [
            (Refusal::InvalidToken, may_be_forgotten),
            (Refusal::OldAuthRevision, scope.has_auth || input.has_doubts),
            // Authentication was enabled after the member had ignored the token.
            (Refusal::UserEmpty, is_checked && has_token && input.has_doubts),
            (Refusal::Denied, is_checked && is_user && may_need_more),
        ];
        denials.into_iter().filter(|(_, may)| *may || !scope.own_store).map(|(denial, _)| denial).collect()
    }
}

/// The rights of a user without the role `root`.
struct Rights<'a> {
    state: &'a State,
    user: &'a User,
}

impl Rights<'_> {
    fn permit(&self, method: &str, request: &Value) -> bool {
        let span = Span::of(request);
        let may_see_previous = || !flag(&request["prev_kv"]) || self.cover("READ", &span);
        let lease = signed(&request["ID"]);
        match method {
            "Range" => self.cover("READ", &span),
            "Put" => {
                let lease = signed(&request["lease"]);
                self.cover("WRITE", &span) && may_see_previous() && self.cover_lease("WRITE", lease)
            }
            "DeleteRange" => self.cover("WRITE", &span) && may_see_previous(),
            "Txn" => {
                let mut parts = ["success", "failure"].into_iter().flat_map(|branch| list(&request[branch]));
                list(&request["compare"]).iter().all(|compare| self.cover("READ", &Span::of(compare)))
                    && parts.all(|part| super::keys::part(part).is_none_or(|it| self.permit(it.0, it.2)))
            }
            "Watch" => self.cover("READ", &Span::of(&request["create_request"])),
            "LeaseRevoke" | "LeaseKeepAlive" => self.cover_lease("WRITE", lease),
            "LeaseTimeToLive" => !flag(&request["keys"]) || self.cover_lease("READ", lease),
            "LeaseLeases" => self.state.leases.keys().all(|lease| self.cover_lease("READ", *lease)),
            "RoleGet" => self.user.roles.contains(text(&request["role"])),
            "Alarm" => request["action"] == "GET",
            "LeaseGrant" | "MemberList" | "Status" => true,
            _ => false,
        }
    }

    fn cover_lease(&self, access: &str, lease: i64) -> bool {
        self.state.keys_of(lease).all(|key| self.cover(access, &Span::single(key)))
    }

    /// A gap in the permitted keys begins at the first wanted key, or where a permission ends. So only these keys need a
    /// test. Of an empty range, the first key must be permitted.
    fn cover(&self, access: &str, wanted: &Span) -> bool {
        let permissions = self.user.roles.iter().filter_map(|role| self.state.roles.get(role)).flatten();
        let spans: Vec<&Span> =
            permissions.filter(|(_, kind)| kind.contains(access)).map(|(span, _)| span).collect();
        let after =
            |span: &&Span| if span.end.is_empty() { format!("{}\0", span.key) } else { span.end.clone() };
        let mut keys = spans.iter().map(after).filter(|key| wanted.contains(key)).chain([wanted.key.clone()]);
        keys.all(|key| spans.iter().any(|span| span.contains(&key)))
    }
}
