//! Requests for alarms, members, hashes and the other methods of an operator.

use super::dice::Draw;
use checker::calls::Call;
use serde_json::{Value, json};

/// An id that no member has.
const STRANGER: u64 = 77;
/// A revision that no store reaches.
const FAR_FUTURE: i64 = 1 << 60;

/// Adds the URLs at which a voter listens. Without them, its peers could not reach it after a restart.
fn with_real_urls_of(voter: &Value, urls: &Value) -> Value {
    let mut urls = urls.as_array().cloned().unwrap_or_default();
    for url in voter["peerURLs"].as_array().into_iter().flatten() {
        if url.as_str().is_some_and(|url| !url.ends_with(":0")) && !urls.contains(url) {
            urls.push(url.clone());
        }
    }
    urls.into()
}

impl Draw<'_> {
    /// With `CORRUPT`, the harness could not bring the members to the same entry. etcd also forgets the effect of one
    /// kind of alarm when the other is disarmed.
    pub(super) fn alarm_call(&mut self) -> Call {
        let kind = match self.below(6) {
            0 => "NONE",
            1 | 2 if self.scope.simulated => "CORRUPT",
            _ => "NOSPACE",
        };
        let action =
            self.pick(&["GET", "GET", "ACTIVATE", "ACTIVATE", "DEACTIVATE", "DEACTIVATE", "DEACTIVATE"]);
        if self.one_in(6) {
            Call::new("Status", json!({}))
        } else {
            let member = STRANGER + u64::from(self.one_in(4));
            Call::new("Alarm", json!({ "action": action, "memberID": member, "alarm": kind }))
        }
    }

    /// No process can listen on port 0, so the members' attempts to reach a learner fail at once.
    fn new_urls(&mut self) -> Value {
        let url = |_| format!("http://127.{}.{}.{}:0", self.below(256), self.below(256), 1 + self.below(254));
        let mut urls: Vec<String> = (0..2).map(url).collect();
        urls.truncate(1 + self.below(2));
        urls.into()
    }

    pub(super) fn member_call(&mut self) -> Call {
        let members = &self.knowledge.members;
        let voters: Vec<&Value> = members.iter().filter(|member| member["isLearner"] != true).collect();
        if voters.is_empty() {
            return Call::new("MemberList", json!({ "linearizable": true }));
        }
        let (voter, other) = (self.pick(&voters), self.pick(&voters));
        let learner = members.iter().find(|member| member["isLearner"] == true).filter(|_| !self.one_in(4));
        let no_voter = learner.map_or(STRANGER.into(), |learner| learner["ID"].clone());
        let bad_urls = self.pick(&[json!([]), json!(["no url"])]);
        let add =
            |urls, is_learner| Call::new("MemberAdd", json!({ "peerURLs": urls, "isLearner": is_learner }));
        let update = |id, urls| Call::new("MemberUpdate", json!({ "ID": id, "peerURLs": urls }));
        match self.below(20) {
            0..4 => add(self.new_urls(), true),
            4 => add(bad_urls, self.one_in(2)),
            // A simulated voter may have left since, so this addition could succeed there.
            5 => add(voter["peerURLs"].clone(), self.scope.simulated || self.one_in(2)),
            6 | 7 => Call::new("MemberRemove", json!({ "ID": no_voter })),
            // etcd 3.5.30 lists a learner as a voter after an update.
            8 | 9 if self.scope.simulated || learner.is_none() => update(&no_voter, self.new_urls()),
            10 if self.scope.simulated => update(&voter["ID"], with_real_urls_of(voter, &other["peerURLs"])),
            10 if other["peerURLs"].is_array() => update(&voter["ID"], other["peerURLs"].clone()),
            11 if self.scope.simulated => update(&voter["ID"], with_real_urls_of(voter, &self.new_urls())),
            // etcd 3.5 accepts invalid URLs here, and then panics.
            12 if self.scope.simulated => update(self.pick(&[&voter["ID"], &no_voter]), bad_urls),
            // etcd 3.5 forwards this request to the leader without its token.
            13 | 14 if !self.scope.has_auth => {
                Call::new("MemberPromote", json!({ "ID": self.pick(&[&voter["ID"], &no_voter]) }))
            }
            17 if self.scope.simulated && !self.scope.is_calm => {
                Call::new("MoveLeader", json!({ "targetID": voter["ID"] }))
            }
            // In real runs, the faults move the leader.
            15 | 16 => {
                let own = &self.knowledge.header["member_id"];
                Call::new("MoveLeader", json!({ "targetID": self.pick(&[own, &no_voter]) }))
            }
            _ => Call::new("MemberList", json!({ "linearizable": self.one_in(2) })),
        }
    }

    /// Hashes of revisions that other members have hashed, and of the first and last readable ones and their neighbours.
    pub(super) fn hash_calls(&mut self) -> Vec<Call> {
        let newest = &self.knowledge.header["revision"];
        let hash = &self.knowledge.hash;
        let [newest, hashed, compacted] = [newest, &hash["header"]["revision"], &hash["compact_revision"]]
            .map(|it| it.as_i64().unwrap_or(0));
        let hash_kv = |revision: i64| Call::new("HashKV", json!({ "revision": revision.max(0) }));
        match self.below(8) {
            0 if self.scope.alone => vec![Call::new("Hash", json!({})), hash_kv(0)],
            1 => vec![hash_kv(self.pick(&[newest, newest.saturating_add(1), FAR_FUTURE]))],
            2 | 3 => vec![hash_kv(compacted.saturating_add(self.pick(&[-1, 0, 1]))), hash_kv(0)],
            4 => vec![hash_kv(0)],
            _ => vec![hash_kv(hashed)],
        }
    }

    pub(super) fn maintenance_call(&mut self) -> Call {
        let service = self.pick(&["", "absent"]);
        match self.below(20) {
            0 => Call::new("HealthCheck", json!({ "service": service })),
            1 => Call::new("HealthWatch", json!({ "service": service })),
            2 if self.scope.alone => Call::new("Defragment", json!({})),
            3 if self.scope.alone => Call::new("Snapshot", json!({})),
            4 | 5 if self.scope.simulated => {
                Call::new("Compact", json!({ "revision": FAR_FUTURE, "physical": self.one_in(2) }))
            }
            6..13 if self.scope.simulated || self.scope.alone && self.scope.fixed_members => {
                self.downgrade_call()
            }
            _ => Call::new("Status", json!({})),
        }
    }

    /// An enabled downgrade would stop members of etcd.
    fn downgrade_call(&mut self) -> Call {
        let mut numbers = self.knowledge.status["version"].as_str().unwrap_or_default().split('.');
        let (Some(major), Some(Ok(minor))) = (numbers.next(), numbers.next().map(str::parse::<i32>)) else {
            return Call::new("Status", json!({}));
        };
        let version = match self.below(8) {
            0 => "latest".to_owned(),
            1 => format!("{major}.{minor}"),
            2 => format!("9.{}.0", minor - 1),
            _ => format!("{major}.{}{}", minor - 1, self.pick(&["", ".0"])),
        };
        let enable = if self.scope.simulated { "ENABLE" } else { "VALIDATE" };
        let request = json!({ "action": self.pick(&["VALIDATE", enable, "CANCEL"]), "version": version });
        Call::new("Downgrade", request)
    }
}
