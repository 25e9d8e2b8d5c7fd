//! The turns of a succession in which messages come again, or late, when their receiver has begun something new.

use super::election::Election;
use super::succession::{RESTART, Succession};
use crate::campaigns::turns::{Turn, quoted};

impl Succession<'_, '_> {
    /// A node that has fallen behind campaigns, and gets the ballots of an earlier election.
    pub(super) fn echo(&mut self, election: &Election) -> Option<Turn> {
        let verb = [("copy", "message-repeat"), ("hold", "message-hold")];
        let (verb, _) = verb.into_iter().find(|(_, fault)| self.dice.allows(fault))?;
        let mut turn = Turn::default();
        turn.step(r#"isolate = "new", as = "old""#);
        turn.step(self.send(&election.campaign, r#""!old""#) + r#", as = "candidate""#);
        turn.step(format!(r#"{verb} = {}, to = "candidate", as = "echo""#, quoted(&election.ballot)));
        let [ballot, within] = [quoted(&election.ballot), self.within()];
        let quorum = self.dice.nodes / 2;
        turn.step(format!(r#"after = "send", type = {ballot}, to = "candidate", nth = {quorum}, {within}"#));
        turn.step(r#"isolate = "candidate""#);
        if self.dice.allows("kill-one") {
            // It may have won, and a leader does not campaign.
            turn.step(format!(r#"kill = "candidate", {RESTART}"#));
        }
        turn.step(format!(
            r#"request = "write", to = "old", count = "1..3", until = "ok", {}"#,
            self.within()
        ));
        turn.step(self.send(&election.campaign, r#""candidate""#) + r#", nth = "10..60""#);
        turn.step(r#"release = "echo""#);
        turn.step(r#"heal = "all""#);
        turn.step(r#"sleep = "300ms""#);
        self.await_leader(&mut turn, "all");
        Some(turn)
    }

    /// In a minority of two, the answers to a leader and to a candidate come twice.
    pub(super) fn stutter(&mut self, election: &Election) -> Option<Turn> {
        if !self.dice.allows("message-repeat") {
            return None;
        }
        let [ballot, acknowledgement] =
            [&election.ballot, &election.acknowledgement].map(|name| quoted(name));
        let within = self.within();
        let mut turn = Turn::default();
        turn.step(r#"isolate = ["new", "friend"], as = "old""#);
        turn.step(format!(r#"copy = {acknowledgement}, from = "old", to = "old", as = "echo""#));
        turn.step(r#"request = "write", to = "new", count = "1..4", wait = false"#);
        turn.step(r#"sleep = "50ms""#);
        turn.step(r#"release = "echo""#);
        turn.step(format!(r#"request = "write", to = ["any", "!old"], until = "ok", {within}"#));
        if self.dice.allows("kill-one") {
            turn.step(format!(r#"kill = "new", {RESTART}"#));
        }
        for _ in 0..2 {
            turn.step(format!(r#"copy = {ballot}, from = "old", to = "old", as = "echo""#));
            turn.step(format!(r#"after = "send", type = {ballot}, from = "old", to = "old", {within}"#));
            turn.step(r#"release = "echo""#);
            turn.step(r#"request = "write", to = "old", deadline = "100ms""#);
        }
        turn.step(r#"heal = "all""#);
        turn.step(r#"sleep = "300ms""#);
        self.await_leader(&mut turn, "all");
        Some(turn)
    }

    /// A leader returns with a minority, and gets the acknowledgements of its earlier reign.
    pub(super) fn late_acknowledgements(&mut self, election: &Election) -> Option<Turn> {
        if !self.dice.allows("message-hold") {
            return None;
        }
        let acknowledgement = quoted(&election.acknowledgement);
        let within = self.within();
        let mut turn = Turn::default();
        turn.step(r#"isolate = ["new", "friend"], as = "old""#);
        turn.step(format!(r#"hold = {acknowledgement}, from = "friend", to = "new", as = "late""#));
        turn.step(r#"request = "write", to = "new", count = "8..20", burst = true, deadline = "300ms""#);
        turn.step(format!(r#"request = "write", to = ["any", "!old"], until = "ok", {within}"#));
        turn.step(r#"isolate = "friend""#);
        turn.step(format!(r#"request = "write", to = "new", until = "ok", {within}"#));
        self.enthrone(&mut turn, election, "new");
        turn.step(format!(
            r#"after = "receive", type = {acknowledgement}, at = "new", nth = "4..8", others = ["friend"], {within}"#
        ));
        turn.step(r#"isolate = ["new", "friend"], as = "old""#);
        turn.step(r#"request = "write", to = "new", wait = false"#);
        turn.step(r#"sleep = "50ms""#);
        turn.step(r#"release = "late""#);
        turn.step(r#"sleep = "50ms""#);
        turn.step(r#"heal = "silence""#);
        turn.step(format!(r#"request = "write", to = ["any", "!old"], until = "ok", {within}"#));
        turn.step(r#"heal = "all""#);
        turn.step(r#"sleep = "300ms""#);
        self.await_leader(&mut turn, "all");
        Some(turn)
    }
}
