//! Values that the reference cannot predict, but that must agree from answer to answer: headers, hashes, and the names
//! of members. They do not depend on which writes of unknown outcome took effect.

use super::json::{list, signed, unsigned};
use super::record::{Call, Scope};
use super::refusal::Refusal;
use serde_json::Value;
use std::collections::BTreeMap;

/// Methods whose responses have no header in etcd.
const WITHOUT_HEADER: [&str; 5] = ["Defragment", "MoveLeader", "Snapshot", "HealthCheck", "HealthWatch"];

#[derive(Clone, Default)]
pub(super) struct Facts {
    pub(super) scope: Scope,
    /// The highest revision in any header.
    pub(super) revision: i64,
    /// The history is compacted at least up to this revision.
    pub(super) compacted: i64,
    /// The number of the last token that was issued before this turn.
    pub(super) old_tokens: u64,
    /// The version in the latest status.
    pub(super) version: Option<String>,
    tokens: u64,
    cluster: u64,
    /// The member of this turn; 0 before its first response.
    pub(super) member: u64,
    /// The term in the latest header of this turn.
    term: u64,
    /// Later headers of this turn have at least this term, since the member has handed over to another leader.
    term_min: u64,
    /// Hashes by compacted and hashed revision.
    hashes: BTreeMap<(i64, i64), u64>,
    /// The latest response to `Hash`: its revision, its hash, and [`Facts::compacted`] before it.
    whole_hash: Option<(i64, u64, i64)>,
    /// Number of equal hashes of different revisions. One may be chance, since a hash has 32 bits.
    collisions: u32,
    /// The names and URLs that members have published, by id and field.
    attributes: BTreeMap<(u64, &'static str), Value>,
}

/// What an answer should have been, given the earlier ones.
#[derive(Debug)]
pub(super) struct Expected(pub(super) String);

fn require(holds: bool, expected: impl FnOnce() -> String) -> Result<(), Expected> {
    if holds { Ok(()) } else { Err(Expected(expected())) }
}

impl Facts {
    pub(super) fn begin_turn(&mut self, scope: Scope) {
        (self.scope, self.member, self.old_tokens) = (scope, 0, self.tokens);
        (self.term, self.term_min) = (0, 1);
    }

    /// Learns from a call. Returns what was expected, if the answer contradicts earlier ones.
    pub(super) fn note(&mut self, call: &Call, is_concurrent: bool) -> Result<(), Expected> {
        if call.method == "HashKV" && call.refusal() == Some(Refusal::Compacted) {
            // Some releases of etcd also refuse the compacted revision itself.
            let least = signed(&call.request["revision"]) + i64::from(self.scope.simulated);
            self.compacted = self.compacted.max(least);
        }
        let Some(response) = &call.response else { return Ok(()) };
        if !WITHOUT_HEADER.contains(&call.method.as_str()) {
            self.note_header(call, is_concurrent)?;
        }
        match call.method.as_str() {
            "Authenticate" => self.tokens = unsigned(&response["token"]),
            "Status" => self.version = response["version"].as_str().map(str::to_owned),
            "MoveLeader" if unsigned(&call.request["targetID"]) != self.member => {
                self.term_min = self.term + 1
            }
            "Hash" => self.note_whole_hash(response)?,
            "HashKV" => self.note_hash(signed(&call.request["revision"]), response)?,
            _ => {}
        }
        list(&response["members"]).iter().try_for_each(|member| self.note_attributes(member))
    }

    fn note_header(&mut self, call: &Call, is_concurrent: bool) -> Result<(), Expected> {
        let header = &call.answer()["header"];
        let before = self.revision;
        let revision = signed(&header["revision"]);
        self.revision = before.max(revision);
        // A proxy in front of another store may write headers of its own.
        if !self.scope.own_store {
            return Ok(());
        }
        for (field, known) in [("cluster_id", &mut self.cluster), ("member_id", &mut self.member)] {
            let id = unsigned(&header[field]);
            require(id != 0, || format!("a header with a {field}"))?;
            require(*known == 0 || *known == id, || format!("the {field} {known}, as before"))?;
            *known = id;
        }
        self.term = unsigned(&header["raft_term"]);
        require(self.term >= self.term_min, || format!("a raft_term of at least {}", self.term_min))?;
        let least = match call.method.as_str() {
            method if method.starts_with("Member") => 0,
            _ if is_concurrent => 1,
            "Put" | "Proclaim" => before + 1,
            _ => before.max(1),
        };
        require(revision >= least, || format!("a revision of at least {least}"))
    }

    fn note_hash(&mut self, asked: i64, response: &Value) -> Result<(), Expected> {
        let newest = signed(&response["header"]["revision"]);
        require(asked <= newest, || "the refusal of a future revision".into())?;
        let at = if asked == 0 { newest } else { asked };
        let hash = unsigned(&response["hash"]);
        let compacted = signed(&response["compact_revision"]);
        require(compacted <= at && compacted != 0, || format!("a compact_revision of -1, or up to {at}"))?;
        // For the revisions of its last compactions, etcd repeats the hashes that it calculated then.
        if asked != 0 && at <= self.compacted && !self.scope.simulated {
            return Ok(());
        }
        let least = self.compacted;
        require(compacted.max(0) >= least, || format!("a compact_revision of at least {least}"))?;
        self.compacted = compacted.max(0);
        if let Some((_, whole, _)) = self.whole_hash.filter(|it| (it.0, it.2) == (at, self.compacted)) {
            // Assay's server calculates the same hash in two ways.
            require(!self.scope.simulated || hash == whole, || format!("the hash {whole}, as from Hash"))?;
        }
        let earlier = self.hashes.range((compacted, 0)..(compacted, at)).next_back().map(|(_, hash)| *hash);
        match self.hashes.insert((compacted, at), hash) {
            Some(known) => require(hash == known, || format!("the hash {known}, as before at revision {at}")),
            None => self.note_other_hash(earlier, hash),
        }
    }

    fn note_whole_hash(&mut self, response: &Value) -> Result<(), Expected> {
        let revision = signed(&response["header"]["revision"]);
        let hash = unsigned(&response["hash"]);
        let earlier = self.whole_hash.replace((revision, hash, self.compacted));
        // etcd hashes its file, which may lack the latest revisions.
        let earlier = earlier.filter(|earlier| self.scope.simulated && earlier.0 != revision);
        self.note_other_hash(earlier.map(|earlier| earlier.1), hash)
    }

    fn note_other_hash(&mut self, earlier: Option<u64>, hash: u64) -> Result<(), Expected> {
        self.collisions += u32::from(earlier == Some(hash));
        require(self.collisions < 2, || "another hash than that of an earlier revision".into())
    }

    fn note_attributes(&mut self, member: &Value) -> Result<(), Expected> {
        let id = unsigned(&member["ID"]);
        for field in ["name", "clientURLs"] {
            let known = self.attributes.entry((id, field)).or_default();
            require(known.is_null() || *known == member[field], || {
                format!("{field} {known} of member {id}")
            })?;
            known.clone_from(&member[field]);
        }
        Ok(())
    }
}
