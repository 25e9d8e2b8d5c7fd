//! Rounds that crash nodes at the kinds of calls to the disk that the store is seen to make.

use super::Dice;
use crate::campaigns::turns::{Turn, quoted};
use crate::cluster::events::DiskCall;
use crate::request::Request;
use crate::run::runner::DISK_CALLS;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

const TURNS: usize = 6;
const KINDS_MAX: usize = 200;
const WITHIN: &str = r#"within = "3s""#;

/// A call and the pattern of its file, such as `sync` and `wal.*`.
type Call = (String, String);

/// The calls that rounds have shown.
#[derive(Default)]
pub(super) struct CrashPoints(BTreeMap<Call, Known>);

struct Known {
    /// The latest round that showed it. Many calls occur only under some settings.
    round: Request,
    sightings: u64,
    tries: u64,
}

impl CrashPoints {
    pub(super) fn learn(&mut self, round: &Request, folder: &Path) {
        let text = fs::read_to_string(folder.join(DISK_CALLS)).unwrap_or_default();
        for (call, file) in text.lines().filter_map(|line| line.split_once(' ')) {
            let call = (call.to_owned(), file.to_owned());
            let is_pattern = !file.starts_with('(') && !file.contains(['[', ']']) && !file.contains("**");
            let has_room = self.0.len() < KINDS_MAX || self.0.contains_key(&call);
            if is_pattern && has_room && DiskCall::ALL.iter().any(|known| known.name == call.0) {
                let known =
                    self.0.entry(call).or_insert(Known { round: round.clone(), sightings: 0, tries: 0 });
                known.round.clone_from(round);
                known.sightings += 1;
            }
        }
    }

    /// Chooses the call with the fewest tries, and among those the rarest. Returns it with a round that has shown it.
    pub(super) fn next(&mut self) -> Option<(Call, Request)> {
        let (call, known) = self.0.iter_mut().min_by_key(|(_, known)| (known.tries, known.sightings))?;
        known.tries += 1;
        Some((call.clone(), known.round.clone()))
    }
}

/// The steps that end the node `victim`, each with the fault that it needs.
const CRASHES: [(&str, &str); 2] =
    [("kill-one", r#"kill = "victim""#), ("disk-power-loss", r#"fault = "disk-power-loss", on = "victim""#)];
const OUTAGES: [(&str, &str); 2] =
    [("kill-all", r#"kill = "all""#), ("disk-power-loss-all", r#"fault = "disk-power-loss-all""#)];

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

pub(super) fn turns(dice: &mut Dice<'_>, (call, file): &Call) -> Vec<Turn> {
    let allowed = |steps: &[(&str, &'static str)]| -> Vec<&str> {
        steps.iter().filter(|(fault, _)| dice.allows(fault)).map(|(_, step)| *step).collect()
    };
    let crashes = allowed(&CRASHES);
    let outages = allowed(&OUTAGES);
    let crash = dice.choose(&crashes);
    let mut opening = Turn::default();
    opening.step(r#"sleep = "300ms""#);
    let mut turns = vec![opening];
    for _ in 0..TURNS {
        let mut turn = Turn::default();
        let event = format!(
            "{} = {}, file = {}, {WITHIN}",
            dice.choose(&["before", "after"]),
            quoted(call),
            quoted(file)
        );
        if dice.chance(0.3) {
            // The call then falls into a recovery or a catch-up.
            turn.step(format!(r#"{}, as = "victim""#, crash.replace("victim", "any")));
            turn.step(r#"sleep = "100ms..2s""#);
            turn.step(r#"start = "victim""#);
            turn.step(format!(r#"{event}, at = "victim""#));
        } else {
            turn.step(format!(r#"{event}, as = "victim""#));
        }
        let step = if !outages.is_empty() && dice.chance(0.2) { dice.choose(&outages) } else { crash };
        turn.step(format!(r#"{step}, for = "10ms..200ms""#));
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
