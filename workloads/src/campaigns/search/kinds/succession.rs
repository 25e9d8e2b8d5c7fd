//! Rounds in which each leader gets only a few messages before the next one takes over.
//!
//! Between two turns, the role `new` is the latest leader, and `friend` another node. `old` is the node that a turn deposes.

use super::dice::Dice;
use super::election::Election;
use crate::campaigns::turns::{Turn, quoted};
use harness::duration;
use std::time::Duration;

const TURNS: usize = 10;
/// Numbers of acknowledgements that a leader receives before its turn ends.
const REIGNS: [u32; 8] = [0, 0, 0, 0, 1, 2, 3, 8];
/// The same after a leader without any, since nothing changes while all leaders fail at once.
const REIGNS_AFTER_NONE: [u32; 8] = [0, 1, 2, 2, 3, 3, 4, 8];
/// A step waits for so many elections, within these limits.
const ELECTIONS: u32 = 3;
const PATIENCE: [Duration; 2] = [Duration::from_secs(3), Duration::from_secs(20)];
/// Short enough that a node meets the messages for its last process.
pub(super) const RESTART: &str = r#"for = "10ms""#;

/// The share of the turns that the theme of a round gets.
const THEME_SHARE: f64 = 0.5;

/// The move that a round mostly tries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Theme {
    ShortReigns,
    Rivals,
    Stutters,
    Comebacks,
    Restarts,
    LateAcknowledgements,
    Echoes,
}

impl Theme {
    /// Rounds take the themes in turn, so that a short search has each.
    pub(super) fn of_round(number: u64) -> Theme {
        const ALL: [Theme; 8] = [
            Theme::ShortReigns,
            Theme::Rivals,
            Theme::Stutters,
            Theme::Comebacks,
            Theme::Restarts,
            Theme::LateAcknowledgements,
            Theme::ShortReigns,
            Theme::Echoes,
        ];
        ALL[number as usize % ALL.len()]
    }

    /// The number of nodes that the move needs.
    pub(super) fn nodes(self) -> Option<usize> {
        match self {
            // One voter must decide the election.
            Theme::Rivals => Some(3),
            // A minority must have two nodes.
            Theme::Stutters | Theme::LateAcknowledgements => Some(5),
            Theme::ShortReigns | Theme::Comebacks | Theme::Restarts | Theme::Echoes => None,
        }
    }
}

pub(super) struct Succession<'a, 'b> {
    pub(super) dice: &'a mut Dice<'b>,
    /// `None` if the store itself names its leader.
    pub(super) election: Option<&'a Election>,
}

impl Succession<'_, '_> {
    pub(super) fn turns(&mut self, theme: Theme) -> Vec<Turn> {
        let mut opening = Turn::default();
        self.await_leader(&mut opening, "all");
        opening.step(r#"request = "write", to = "new", count = "1..24", burst = true"#);
        let mut turns = vec![opening];
        let may_overlap = self.dice.may_overlap;
        let may_visit = may_overlap && self.dice.allows("message-drop");
        let has_pairs = self.dice.nodes >= 5 && self.dice.allows("partition-minority");
        // Some rounds combine their theme with another move.
        let mut share =
            |other: Theme| if other == theme || self.dice.chance(0.1) { THEME_SHARE } else { 0.0 };
        let [echoes, rivals, comebacks, restarts] =
            [Theme::Echoes, Theme::Rivals, Theme::Comebacks, Theme::Restarts].map(&mut share);
        let [stutters, late_acknowledgements] = [Theme::Stutters, Theme::LateAcknowledgements]
            .map(|other| if has_pairs { share(other) } else { 0.0 });
        let mut reign = 1;
        for _ in 0..TURNS {
            let special = match self.election {
                _ if !may_overlap => None,
                Some(election) if self.dice.chance(echoes) => self.echo(election),
                Some(election) if self.dice.chance(stutters) => self.stutter(election),
                Some(election) if may_visit && self.dice.chance(late_acknowledgements) => {
                    self.late_acknowledgements(election)
                }
                Some(election) if self.dice.chance(rivals) => self.rivals(election),
                Some(election) if may_visit && self.dice.chance(comebacks) => Some(self.comeback(election)),
                _ => None,
            };
            turns.push(special.unwrap_or_else(|| {
                reign = self.dice.choose(if reign == 0 { &REIGNS_AFTER_NONE } else { &REIGNS });
                self.short_reign(reign, restarts)
            }));
        }
        let has_tour = self.dice.chance(0.2);
        for number in (1..=self.dice.nodes).take_while(|_| has_tour) {
            let mut turn = Turn::default();
            match self.election {
                Some(election) if may_visit => self.visit(&mut turn, election, &format!("n{number}")),
                // Nothing chooses the next leader here, but each one is another node.
                _ => {
                    self.depose(&mut turn, [0.0, 0.0]);
                    turn.step(r#"request = "read", to = "new", expect = "ok", deadline = "2s""#);
                }
            }
            turns.push(turn);
        }
        turns
    }

    pub(super) fn within(&self) -> String {
        let patience = self.election.map_or(PATIENCE[1], |election| election.took * ELECTIONS);
        format!(
            "within = \"{}\"",
            duration::format(Duration::from_secs(patience.clamp(PATIENCE[0], PATIENCE[1]).as_secs()))
        )
    }

    /// The step that waits until one of these nodes sends this type.
    pub(super) fn send(&self, name: &str, from: &str) -> String {
        format!(r#"before = "send", type = {}, from = {from}, {}"#, quoted(name), self.within())
    }

    pub(super) fn await_leader(&self, turn: &mut Turn, among: &str) {
        let event = match self.election {
            Some(election) => self.send(&election.heartbeat, &quoted(among)),
            None => format!(r#"wait = "leader", {}"#, self.within()),
        };
        turn.step(format!(r#"{event}, as = "new", others = ["friend"]"#));
    }

    /// Cuts the leader off, which reconnects its predecessor, and waits for the next one. The two numbers are the probabilities of
    /// writes that the leader can no longer commit, and of its restart.
    fn depose(&mut self, turn: &mut Turn, [writes, restart]: [f64; 2]) {
        let has_friend =
            self.dice.nodes >= 5 && self.dice.allows("partition-minority") && self.dice.chance(0.5);
        let side = if has_friend { r#"["new", "friend"]"# } else { r#""new""# };
        turn.step(format!(r#"isolate = {side}, as = "old""#));
        if self.dice.chance(writes) {
            let count = self.dice.choose(&["1..4", "10..40", "10..40"]);
            turn.step(format!(r#"request = "write", to = "new", count = "{count}", wait = false"#));
        }
        if self.dice.may_overlap && self.dice.allows("kill-one") && self.dice.chance(restart) {
            turn.step(r#"sleep = "50ms""#);
            turn.step(format!(r#"kill = "new", {RESTART}"#));
        }
        if let Some(election) = self.election {
            // The predecessor still sends heartbeats when it comes back, so only those after a campaign count.
            turn.step(self.send(&election.campaign, r#""!old""#));
        }
        self.await_leader(turn, "!old");
    }

    /// The next leader gets `reign` acknowledgements.
    fn short_reign(&mut self, reign: u32, restarts: f64) -> Turn {
        let mut turn = Turn::default();
        self.depose(&mut turn, [0.6, restarts]);
        match (reign, self.election) {
            (0, _) => {}
            (nth, Some(election)) => {
                let name = quoted(&election.acknowledgement);
                turn.step(format!(
                    r#"after = "receive", type = {name}, at = "new", nth = {nth}, {}"#,
                    self.within()
                ));
            }
            (nth, None) => turn.step(format!("sleep = \"{}ms\"", nth * 10)),
        }
        if self.dice.chance(0.15) {
            turn.step(r#"request = "write", to = "new", count = "1..4", burst = true, deadline = "1s""#);
        }
        turn
    }

    /// A deposed leader catches up, and leads again.
    fn comeback(&mut self, election: &Election) -> Turn {
        let mut turn = Turn::default();
        turn.step(r#"request = "write", to = "new", count = "1..40", burst = true, deadline = "1s""#);
        self.depose(&mut turn, [1.0, 0.7]);
        turn.step(r#"request = "write", to = "new", count = "1..4", burst = true, deadline = "1s""#);
        self.visit(&mut turn, election, "old");
        turn
    }

    /// Two nodes campaign at the same time, and a voter restarts between their requests.
    fn rivals(&mut self, election: &Election) -> Option<Turn> {
        if !["message-drop", "message-hold", "partition-bridge", "kill-one"]
            .iter()
            .all(|fault| self.dice.allows(fault))
        {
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
        turn.step(r#"cut = "old", from = "candidate""#);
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
    fn visit(&self, turn: &mut Turn, election: &Election, node: &str) {
        turn.step(r#"heal = "all""#);
        turn.step(format!(r#"request = "write", to = "{node}", until = "ok", {}"#, self.within()));
        self.enthrone(turn, election, node);
        turn.step(r#"request = "read", to = "new", expect = "ok", deadline = "1s""#);
        turn.step(r#"heal = "all""#);
    }

    /// Silences the other nodes with faults named `silence`, until this one leads as `new`.
    pub(super) fn enthrone(&self, turn: &mut Turn, election: &Election, node: &str) {
        for name in [&election.campaign, &election.heartbeat] {
            turn.step(format!(r#"drop = {}, from = "!{node}", as = "silence""#, quoted(name)));
        }
        // The silenced nodes raise their terms too, so this may take several elections.
        let heartbeat = quoted(&election.heartbeat);
        turn.step(format!(
            r#"before = "send", type = {heartbeat}, from = "{node}", within = "10s", as = "new""#
        ));
    }
}
