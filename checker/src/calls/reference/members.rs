//! The Cluster service. The workload removes no voter, and adds only learners that never start.

use super::state::{Input, Member, Outcome, State, refuse};
use crate::calls::json::{flag, list, text, unsigned};
use crate::calls::pattern::{ANY, SOME, known, unordered};
use crate::calls::refusal::Refusal;
use serde_json::{Value, json};

impl Member {
    fn of(message: &Value) -> Member {
        let urls = list(&message["peerURLs"]).to_vec();
        Member { id: unsigned(&message["ID"]), urls, is_learner: flag(&message["isLearner"]) }
    }

    fn pattern(&self, input: Input<'_>) -> Value {
        let (name, client_urls) = match (self.is_learner, input.scope().simulated) {
            (true, _) => ("", ""),
            (false, true) => (ANY, ANY),
            // A member publishes its URLs some time after its start.
            (false, false) => (SOME, ANY),
        };
        json!({
            "ID": known(self.id), "peerURLs": unordered(self.urls.clone()), "isLearner": self.is_learner,
            "name": name, "clientURLs": client_urls,
        })
    }

    fn has_bad_urls(&self) -> bool {
        let has_port = |url: &Value| text(url).strip_prefix("http://").is_some_and(|rest| rest.contains(':'));
        self.urls.is_empty() || !self.urls.iter().all(has_port)
    }
}

impl State {
    pub(super) fn member_call(&mut self, input: Input<'_>) -> Outcome {
        let (method, answer) = (input.call.method.as_str(), input.call.answer());
        let asked = Member::of(&input.call.request);
        let at = self.members.iter().position(|member| member.id == asked.id);
        let has_url = |other: &Member| other.urls.iter().any(|url| asked.urls.contains(url));
        let is_taken = self.members.iter().enumerate().any(|(i, other)| has_url(other) && Some(i) != at);
        let mut added = Value::Null;
        match method {
            "MemberAdd" => {
                let has_learner = self.members.iter().any(|member| member.is_learner);
                refuse([
                    (asked.has_bad_urls(), Refusal::BadUrls),
                    (self.members.iter().any(has_url), Refusal::UrlExists),
                    (asked.is_learner && has_learner, Refusal::TooManyLearners),
                ])?;
                let member = Member { id: unsigned(&answer["member"]["ID"]), ..asked };
                added = member.pattern(input);
                self.members.push(member);
            }
            "MemberRemove" => _ = self.members.remove(at.ok_or(vec![Refusal::MemberNotFound])?),
            "MemberUpdate" => {
                let at = at.ok_or(vec![Refusal::MemberNotFound])?;
                refuse([(asked.has_bad_urls(), Refusal::BadUrls), (is_taken, Refusal::UrlExists)])?;
                self.members[at].urls = asked.urls;
            }
            "MemberPromote" => {
                return Err(vec![match at {
                    None => Refusal::MemberNotFound,
                    Some(at) if self.members[at].is_learner => Refusal::LearnerNotReady,
                    Some(_) => Refusal::NotLearner,
                }]);
            }
            _ if self.members.is_empty() => {
                self.members = list(&answer["members"]).iter().map(Member::of).collect();
                let own = unsigned(&answer["header"]["member_id"]);
                if !self.members.iter().any(|member| member.id == own) {
                    return Ok(json!({ "members": [{ "ID": own }, "and the others"] }));
                }
            }
            _ => {}
        }
        // The store chooses the id of a new member, whose addition may have had no response.
        for member in self.members.iter_mut().filter(|member| member.id == 0) {
            let mut listed = list(&answer["members"]).iter().map(Member::of);
            member.id = listed.find(|listed| listed.urls == member.urls).map_or(0, |listed| listed.id);
        }
        // The list is read after the change, so it may show a later one.
        let members = if input.has_doubts && method != "MemberList" {
            SOME.into()
        } else {
            unordered(self.members.iter().map(|member| member.pattern(input)))
        };
        Ok(json!({ "member": added, "members": members }))
    }
}
