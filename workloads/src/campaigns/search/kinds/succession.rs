//! Rounds in which each leader gets only a few messages before the next one takes over.
//!
//! Between two turns, the role `new` is the latest leader, and `friend` another node. `old` is the node that a turn deposes.

use super::Dice;
use super::election::Election;
use crate::campaigns::turns::{Turn, quoted};
use harness::duration;
use std::time::Duration;

const TURNS: usize = 10;
/// Numbers of messages that a leader receives before its turn ends.
const REIGNS: [u32; 10] = [0, 0, 0, 1, 1, 2, 3, 4, 8, 30];
/// A step waits for so many elections, within these limits.
const ELECTIONS: u32 = 5;
const PATIENCE: [Duration; 2] = [Duration::from_secs(3), Duration::from_secs(20)];
/// Short enough that a node meets the messages for its last process.
const RESTART: &str = r#"for = "10ms""#;

pub(super) struct Succession<'a, 'b> {
    pub(super) dice: &'a mut Dice<'b>,
    /// Without it, the store itself tells who leads.
    pub(super) election: Option<&'a Election>,
}

impl Succession<'_, '_> {
    pub(super) fn turns(&mut self) -> Vec<Turn> {
        let mut opening = Turn::default();
        self.await_leader(&mut opening, "all");
        opening.step(r#"request = "write", to = "new", count = "1..24", burst = true"#);
        let mut turns = vec![opening];
        // As with faults, a round has only some of the moves.
        let has_echoes = self.dice.chance(0.4);
        let has_rivals = self.dice.chance(0.4);
        let restarts = self.dice.choose(&[0.0, 0.0, 0.3, 0.6]);
        for _ in 0..TURNS {
            let special = match self.election.filter(|_| self.dice.may_overlap) {
                Some(election) if has_echoes && self.dice.chance(0.3) => self.echo(election),
                Some(election) if has_rivals && self.dice.chance(0.5) => self.rivals(election),
                _ => None,
            };
            turns.push(special.unwrap_or_else(|| self.depose(restarts)));
        }
        if let Some(election) =
            self.election.filter(|_| self.dice.may_overlap && self.dice.allows("message-drop"))
        {
            turns.extend((1..=self.dice.nodes).map(|number| self.visit(election, &format!("n{number}"))));
        }
        turns
    }

    fn within(&self) -> String {
        let patience = self.election.map_or(PATIENCE[1], |election| election.took * ELECTIONS);
        format!(
            "within = \"{}\"",
            duration::format(Duration::from_secs(patience.clamp(PATIENCE[0], PATIENCE[1]).as_secs()))
        )
    }

    /// The step that waits until one of these nodes sends this type.
    fn send(&self, name: &str, from: &str) -> String {
        format!(r#"before = "send", type = {}, from = {from}, {}"#, quoted(name), self.within())
    }

    fn await_leader(&self, turn: &mut Turn, among: &str) {
        let event = match self.election {
            Some(election) => self.send(&election.heartbeat, &quoted(among)),
            None => format!(r#"wait = "leader", {}"#, self.within()),
        };
        turn.step(format!(r#"{event}, as = "new", others = ["friend"]"#));
    }

    /// Cuts the leader off, which reconnects its predecessor.
    fn depose(&mut self, restarts: f64) -> Turn {
        let mut turn = Turn::default();
        let has_friend =
            self.dice.nodes >= 5 && self.dice.allows("partition-minority") && self.dice.chance(0.5);
        turn.step(format!(
            r#"isolate = {}, as = "old""#,
            if has_friend { r#"["new", "friend"]"# } else { r#""new""# }
        ));
        if self.dice.chance(0.5) {
            let count = self.dice.choose(&["1..4", "3..40"]);
            turn.step(format!(r#"request = "write", to = "new", count = "{count}", wait = false"#));
        }
        if self.dice.may_overlap && self.dice.allows("kill-one") && self.dice.chance(restarts) {
            turn.step(r#"sleep = "50ms""#);
            turn.step(format!(r#"kill = "new", {RESTART}"#));
        }
        if let Some(election) = self.election {
            // The predecessor still sends heartbeats when it comes back, so only those after a campaign count.
            turn.step(self.send(&election.campaign, r#""!old""#));
        }
        self.await_leader(&mut turn, "!old");
        match self.dice.choose(&REIGNS) {
            0 => {}
            nth if self.election.is_some() => {
                turn.step(format!(r#"after = "receive", at = "new", nth = {nth}, {}"#, self.within()));
            }
            nth => turn.step(format!("sleep = \"{}ms\"", nth * 10)),
        }
        if self.dice.chance(0.25) {
            turn.step(r#"request = "write", to = "new", count = "1..4", burst = true, deadline = "1s""#);
        }
        turn
    }

    /// A node that has fallen behind campaigns, and gets the ballots of an earlier election.
    fn echo(&mut self, election: &Election) -> Option<Turn> {
        let verb = [("copy", "message-repeat"), ("hold", "message-hold")];
        let (verb, _) = verb.into_iter().find(|(_, fault)| self.dice.allows(fault))?;
        let mut turn = Turn::default();
        turn.step(r#"isolate = "new", as = "old""#);
        turn.step(self.send(&election.campaign, r#""!old""#) + r#", as = "candidate""#);
        turn.step(format!(r#"{verb} = {}, to = "candidate", as = "echo""#, quoted(&election.ballot)));
        turn.step(format!(
            r#"after = "send", type = {}, to = "candidate", {}"#,
            quoted(&election.ballot),
            self.within()
        ));
        turn.step(r#"isolate = "candidate""#);
        if self.dice.allows("kill-one") {
            // It may have won, and a leader does not campaign.
            turn.step(format!(r#"kill = "candidate", {RESTART}"#));
        }
        turn.step(format!(
            r#"request = "write", to = "old", count = "1..3", until = "ok", {}"#,
            self.within()
        ));
        turn.step(self.send(&election.campaign, r#""candidate""#) + r#", nth = "1..40""#);
        turn.step(r#"release = "echo""#);
        turn.step(r#"heal = "all""#);
        turn.step(r#"sleep = "300ms""#);
        self.await_leader(&mut turn, "all");
        Some(turn)
    }

    /// Two nodes campaign at the same time, and a voter restarts between their requests.
    fn rivals(&mut self, election: &Election) -> Option<Turn> {
        if !["message-drop", "message-hold", "kill-one"].iter().all(|fault| self.dice.allows(fault)) {
            return None;
        }
        let [campaign, heartbeat] = [&election.campaign, &election.heartbeat].map(|name| quoted(name));
        let mut turn = Turn::default();
        turn.step(r#"heal = "all""#);
        turn.step(r#"sleep = "200ms""#);
        turn.step(format!(r#"drop = {heartbeat}, from = "new""#));
        turn.step(self.send(&election.campaign, r#""!new""#) + r#", as = "old""#);
        turn.step(format!(r#"hold = {campaign}, from = "old", as = "late""#));
        turn.step(self.send(&election.heartbeat, r#"["!new", "!old"]"#) + r#", as = "candidate""#);
        turn.step(format!(r#"hold = {heartbeat}, from = "candidate", as = "reign""#));
        turn.step(format!(r#"kill = "new", {RESTART}"#));
        turn.step(r#"release = "late""#);
        turn.step(r#"request = "write", to = "old", deadline = "300ms""#);
        turn.step(r#"request = "write", to = "candidate", wait = false"#);
        turn.step(r#"release = "reign""#);
        turn.step(r#"sleep = "100ms""#);
        turn.step(r#"heal = "all""#);
        self.await_leader(&mut turn, "all");
        Some(turn)
    }

    /// Makes a node the leader, and reads everything. The wrong state of a follower shows only then.
    fn visit(&self, election: &Election, node: &str) -> Turn {
        let mut turn = Turn::default();
        turn.step(r#"heal = "all""#);
        turn.step(format!(r#"request = "write", to = "{node}", until = "ok", {}"#, self.within()));
        for name in [&election.campaign, &election.heartbeat] {
            turn.step(format!(r#"drop = {}, from = "!{node}""#, quoted(name)));
        }
        turn.step(self.send(&election.heartbeat, &quoted(node)));
        turn.step(format!(r#"request = "read", to = "{node}", expect = "!info", deadline = "1s""#));
        turn
    }
}
