//! The Maintenance and Health services, and the effects of alarms.

use super::keys::contains;
use super::state::{Input, Outcome, State, refuse};
use crate::calls::json::{list, signed, text, unsigned};
use crate::calls::pattern::{ANY, SOME, between, one_of, unordered};
use crate::calls::record::Call;
use crate::calls::refusal::Refusal;
use serde_json::{Value, json};

/// No store reaches this revision.
const FAR_FUTURE: i64 = 1 << 60;
/// A status has this error while its member knows no leader.
const NO_LEADER: &str = "etcdserver: no leader";

/// Refusals that depend on timing, on the member's role, or on other clients.
pub(super) fn possible_refusals(input: Input<'_>) -> Vec<Refusal> {
    let scope = input.scope();
    let revision = signed(&input.call.request["revision"]);
    match input.call.method.as_str() {
        "MemberAdd" | "MemberRemove" => vec![Refusal::Unhealthy, Refusal::NotEnoughStarted],
        // etcd looks at the progress of a member before it looks at its role.
        "MemberPromote" if !scope.simulated => vec![Refusal::LearnerNotReady],
        "MoveLeader" => vec![Refusal::NotLeader],
        // `Facts` compares the next hash with a refusal of a compacted revision.
        "HashKV" if revision > input.facts.revision => vec![Refusal::FutureRevision, Refusal::Compacted],
        "HashKV" if revision > 0 => vec![Refusal::Compacted],
        _ if !scope.own_store => vec![Refusal::NoSpace, Refusal::Corrupt],
        _ => Vec::new(),
    }
}

/// The alarm that a member raises when it refuses a call for its quota. It may fail to do so, and the refusal is the same.
pub(in crate::calls) fn alarm_after(call: &Call, member: u64) -> Option<Call> {
    let may_be_refused = !call.is_answered() || call.refusal() == Some(Refusal::NoSpace);
    (call.is_ballast() && may_be_refused)
        .then(|| Call::new("Alarm", json!({ "action": "ACTIVATE", "memberID": member, "alarm": "NOSPACE" })))
}

impl State {
    pub(super) fn take_ballast(&mut self) -> Outcome {
        refuse([(std::mem::replace(&mut self.has_ballast, true), Refusal::NoSpace)]).map(|()| json!({}))
    }

    /// The refusal of a call that an active alarm forbids.
    pub(super) fn alarm_against(&self, input: Input<'_>) -> Option<Refusal> {
        let has = |wanted: &str| self.alarms.iter().any(|(kind, _)| kind == wanted);
        let is_any =
            |methods: &[&str]| methods.iter().any(|it| contains(&input.call.method, &input.call.request, it));
        let needs_space = || is_any(&["Put", "LeaseGrant", "Lock", "Campaign", "Proclaim"]);
        if has("CORRUPT")
            && (needs_space() || is_any(&["DeleteRange", "LeaseRevoke", "Compact", "Unlock", "Resign"]))
        {
            return Some(Refusal::Corrupt);
        }
        (has("NOSPACE") && needs_space()).then_some(Refusal::NoSpace)
    }

    pub(super) fn cluster_call(&mut self, input: Input<'_>) -> Outcome {
        let request = &input.call.request;
        let is_service = text(&request["service"]).is_empty();
        match input.call.method.as_str() {
            "Alarm" => Ok(json!({ "alarms": self.alarm(request) })),
            "Status" => Ok(self.status(input)),
            "Downgrade" => self.change_downgrade(request, input.facts.version.as_deref()),
            "Hash" => Ok(json!({ "hash": ANY })),
            "HashKV" | "Compact" => {
                let revision = signed(&request["revision"]);
                let is_compacted = input.scope().simulated && (1..input.facts.compacted).contains(&revision);
                refuse([
                    (revision >= FAR_FUTURE, Refusal::FutureRevision),
                    (is_compacted, Refusal::Compacted),
                ])?;
                // etcd tells the hashed revision since 3.6.
                let hashed = one_of([0, if revision == 0 { input.revision() } else { revision }]);
                Ok(json!({ "hash": ANY, "compact_revision": ANY, "hash_revision": hashed }))
            }
            "Snapshot" => Ok(json!({ "blob": SOME, "remaining_bytes": ANY, "version": ANY })),
            "MoveLeader" => {
                let target = unsigned(&request["targetID"]);
                let is_voter = self.members.iter().any(|member| member.id == target && !member.is_learner);
                refuse([(!is_voter, Refusal::BadTransferee)]).map(|()| json!({}))
            }
            "HealthCheck" => {
                refuse([(!is_service, Refusal::UnknownService)]).map(|()| json!({ "status": "SERVING" }))
            }
            "HealthWatch" => Ok(json!({ "status": if is_service { "SERVING" } else { "SERVICE_UNKNOWN" } })),
            _ => Ok(json!({})),
        }
    }

    /// Returns the pattern of the alarms that the request lists or changes.
    fn alarm(&mut self, request: &Value) -> Value {
        let named = (text(&request["alarm"]).to_owned(), unsigned(&request["memberID"]));
        let alarms = match text(&request["action"]) {
            "GET" => self.alarms.iter().filter(|it| named.0 == "NONE" || named.0 == it.0).cloned().collect(),
            "ACTIVATE" if named.0 != "NONE" => {
                self.alarms.insert(named.clone());
                vec![named]
            }
            _ => Vec::from_iter(self.alarms.take(&named)),
        };
        unordered(alarms.iter().map(|(kind, member)| json!({ "memberID": member, "alarm": kind })))
    }

    fn status(&self, input: Input<'_>) -> Value {
        let answer = input.call.answer();
        // Go's protobuf library varies the blanks in this text.
        let as_written = |(kind, member): &(String, u64)| {
            let right = [format!("memberID:{member}"), format!("alarm:{kind}")];
            let mut errors = list(&answer["errors"]).iter().map(text);
            errors.find(|it| it.split_whitespace().eq(&right)).map_or(right.join(" "), str::to_owned)
        };
        let no_leader = answer["leader"].is_null().then(|| NO_LEADER.to_owned());
        let voters = self.members.iter().filter(|member| !member.is_learner).map(|member| member.id);
        let leader = if self.members.is_empty() { ANY.into() } else { one_of(voters.chain([0])) };
        // etcd has these fields since 3.6.
        let newer = if input.scope().simulated { SOME } else { ANY };
        let quota =
            Some(input.scope().quota_bytes).filter(|bytes| *bytes > 0).map_or(json!(newer), Value::from);
        json!({
            "version": SOME, "dbSize": SOME, "dbSizeInUse": between(1, signed(&answer["dbSize"])), "leader": leader,
            "raftIndex": SOME, "raftTerm": SOME, "raftAppliedIndex": SOME,
            "errors": unordered(self.alarms.iter().map(as_written).chain(no_leader)),
            "storageVersion": newer, "dbSizeQuota": quota,
            "downgradeInfo": { "enabled": self.downgrade.is_some(), "targetVersion": self.downgrade },
        })
    }

    /// Only the minor release before that of the members is a valid target.
    fn change_downgrade(&mut self, request: &Value, own: Option<&str>) -> Outcome {
        let release = |version: &str| {
            let mut numbers = version.split('.').map(|number| number.parse::<u32>().ok());
            Some((numbers.next()??, numbers.next()??))
        };
        let (major, minor) = own.and_then(release).unwrap_or_default();
        if request["action"] == "CANCEL" {
            self.downgrade.take().ok_or(vec![Refusal::NoDowngrade])?;
        } else {
            let target = release(text(&request["version"])).ok_or(vec![Refusal::DowngradeFormat])?;
            refuse([
                (Some(target) != minor.checked_sub(1).map(|minor| (major, minor)), Refusal::DowngradeTarget),
                (self.downgrade.is_some(), Refusal::Downgrading),
            ])?;
            if request["action"] == "ENABLE" {
                self.downgrade = Some(format!("{major}.{}.0", target.1));
            }
        }
        Ok(json!({ "version": format!("{major}.{minor}.0") }))
    }
}
