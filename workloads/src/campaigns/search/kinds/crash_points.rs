//! Rounds that crash or cut off nodes at the kinds of sends and calls to the disk that the store is seen to make.

use super::dice::Dice;
use crate::campaigns::turns::{Turn, quoted};
use crate::cluster::events::DiskCall;
use crate::report::{Results, figures};
use crate::request::Request;
use crate::run::runner::DISK_CALLS;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

const TURNS: usize = 6;
const KINDS_MAX: usize = 200;
const WITHIN: &str = r#"within = "3s""#;

/// A moment between two steps of a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Point {
    /// A call and the pattern of its file, such as `sync` and `wal.*`.
    Disk { call: String, file: String },
    /// The type of a message. The sends of a server have none.
    Send(Option<String>),
}

impl Point {
    /// The fields of the step that waits for it.
    fn event(&self, dice: &mut Dice<'_>) -> String {
        let fields = match self {
            Point::Disk { call, file } => format!("{}, file = {}", quoted(call), quoted(file)),
            Point::Send(Some(name)) => format!(r#""send", type = {}, nth = "1..2""#, quoted(name)),
            Point::Send(None) => r#""send", nth = "1..12""#.to_owned(),
        };
        format!("{} = {fields}, {WITHIN}", dice.choose(&["before", "after"]))
    }
}

/// The points that rounds have shown.
#[derive(Default)]
pub(super) struct CrashPoints(BTreeMap<Point, Known>);

struct Known {
    /// The latest round that showed it. Many points occur only under some settings.
    round: Request,
    sightings: u64,
    tries: u64,
}

impl CrashPoints {
    pub(super) fn learn_calls(&mut self, round: &Request, folder: &Path) {
        let text = fs::read_to_string(folder.join(DISK_CALLS)).unwrap_or_default();
        for (call, file) in text.lines().filter_map(|line| line.split_once(' ')) {
            let is_pattern = !file.starts_with('(') && !file.contains(['[', ']']) && !file.contains("**");
            if is_pattern && DiskCall::ALL.iter().any(|known| known.name == call) {
                self.add(Point::Disk { call: call.to_owned(), file: file.to_owned() }, round, 1);
            }
        }
    }

    pub(super) fn learn_sends(&mut self, round: &Request, results: &Results) {
        // A succession has no load, and a long round has its own deadline and clock.
        if round.load.scenario.is_some() || round.faults.fault_time.is_some() {
            return;
        }
        let mut types = figures::message_types(results).peekable();
        if types.peek().is_none() {
            self.add(Point::Send(None), round, results.total().total());
        }
        types.for_each(|(name, count)| self.add(Point::Send(Some(name)), round, count));
    }

    fn add(&mut self, point: Point, round: &Request, sightings: u64) {
        if self.0.len() < KINDS_MAX || self.0.contains_key(&point) {
            // Other kinds of rounds aim at messages too.
            let tries = u64::from(matches!(point, Point::Send(Some(_))));
            let known = self.0.entry(point).or_insert(Known { round: round.clone(), sightings: 0, tries });
            known.round.clone_from(round);
            known.sightings += sightings;
        }
    }

    /// Chooses the point with the fewest tries, and among those the rarest. Returns it with a round that has shown it.
    pub(super) fn next(&mut self) -> Option<(Point, Request)> {
        let (point, known) = self.0.iter_mut().min_by_key(|(_, known)| (known.tries, known.sightings))?;
        known.tries += 1;
        Some((point.clone(), known.round.clone()))
    }
}

/// The steps that end the node `victim`, each with the fault that it needs.
const CRASHES: [(&str, &str); 2] =
    [("kill-one", r#"kill = "victim""#), ("disk-power-loss", r#"fault = "disk-power-loss", on = "victim""#)];
const OUTAGES: [(&str, &str); 2] =
    [("kill-all", r#"kill = "all""#), ("disk-power-loss-all", r#"fault = "disk-power-loss-all""#)];
/// The same for steps that leave the victim running. Its next message then comes late, or never.
const CUTS: [(&str, &str); 2] = [
    ("partition-one", r#"isolate = "victim""#),
    ("partition-bridge", r#"cut = "victim", from = ["any", "!victim"]"#),
];

pub(super) fn are_possible(dice: &Dice<'_>) -> bool {
    CRASHES.iter().any(|(fault, _)| dice.allows(fault))
}

/// Shows the calls of a node at work, in its recovery, and while it catches up.
pub(super) fn tour(dice: &mut Dice<'_>) -> Vec<Turn> {
    let mut turn = Turn::default();
    let crash = CRASHES.iter().find(|(fault, _)| dice.allows(fault)).map_or("", |(_, step)| step);
    turn.step(r#"watch = "2s""#);
    turn.step(format!(r#"{}, as = "victim""#, crash.replace("victim", "any")));
    turn.step(r#"watch = "2s""#);
    turn.step(r#"start = "victim""#);
    turn.step(r#"watch = "2s""#);
    vec![turn]
}

pub(super) fn turns(dice: &mut Dice<'_>, point: &Point) -> Vec<Turn> {
    let allowed = |steps: &[(&str, &'static str)]| -> Vec<&str> {
        steps.iter().filter(|(fault, _)| dice.allows(fault)).map(|(_, step)| *step).collect()
    };
    let crashes = allowed(&CRASHES);
    let outages = allowed(&OUTAGES);
    let cuts = if dice.nodes > 1 { allowed(&CUTS) } else { Vec::new() };
    let crash = dice.choose(&crashes);
    let cut_share = if matches!(point, Point::Send(_)) { 0.4 } else { 0.1 };
    let mut opening = Turn::default();
    opening.step(r#"sleep = "300ms""#);
    let mut turns = vec![opening];
    for _ in 0..TURNS {
        let mut turn = Turn::default();
        let event = point.event(dice);
        if dice.chance(0.3) {
            // The call then falls into a recovery or a catch-up.
            turn.step(format!(r#"{}, as = "victim""#, crash.replace("victim", "any")));
            turn.step(r#"sleep = "100ms..2s""#);
            turn.step(r#"start = "victim""#);
            turn.step(format!(r#"{event}, at = "victim""#));
        } else {
            turn.step(format!(r#"{event}, as = "victim""#));
        }
        if !cuts.is_empty() && dice.chance(cut_share) {
            turn.step(format!(r#"{}, for = "100ms..1s""#, dice.choose(&cuts)));
        } else {
            let step = if !outages.is_empty() && dice.chance(0.2) { dice.choose(&outages) } else { crash };
            turn.step(format!(r#"{step}, for = "10ms..200ms""#));
        }
        turn.step(r#"wait = "recovery""#);
        if dice.may_overlap && dice.nodes == 3 && dice.allows("partition-one") && dice.chance(0.3) {
            rely_on_victim(&mut turn, crash);
        }
        turns.push(turn);
    }
    turns
}

/// Makes the victim the only current copy in a majority, after another restart.
fn rely_on_victim(turn: &mut Turn, crash: &str) {
    turn.step(r#"isolate = ["any", "!victim"], as = "behind""#);
    turn.step(r#"request = "write", to = "victim", until = "ok", within = "5s""#);
    turn.step(r#"isolate = ["!victim", "!behind"]"#);
    turn.step(format!(r#"{crash}, for = "10ms""#));
    turn.step(r#"request = "write", to = "victim", until = "ok", within = "5s""#);
    turn.step(r#"heal = "all""#);
}
