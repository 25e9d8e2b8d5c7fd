//! The lines of `steps.txt`: when each step ended, by the clock of the history, and with which result.

use serde_json::{Value, json};

/// The field of the answer to an optional step whose event did not come.
pub(super) const SKIPPED: &str = "skipped";
/// Why a step ends when an anomaly or an interruption has stopped the run.
pub(super) const STOPPED: &str = "the run was stopped";
/// Maximum length of a step's result, in characters.
const RESULT_CHARS: usize = 300;
const ARROW: &str = " -> ";

/// An execution of a step of a file.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Executed {
    pub line: usize,
    /// `None` for a fault that has missed the store, since that shows only after the run.
    pub ended_s: Option<f64>,
    pub result: Reach,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    Reached,
    Skipped,
    Unreached,
    Stopped,
}

pub(super) fn of_step(ended_s: f64, place: &str, answer: &Value) -> String {
    let shown = if *answer == json!({}) { "done".to_owned() } else { answer.to_string() };
    format!("{ended_s:8.3} s  {}{ARROW}{shown:.RESULT_CHARS$}", place.trim_end_matches(','))
}

pub(super) fn of_missed_fault(place: &str, is_required: bool, why: &str) -> String {
    let why = format!("it missed the store: {why}");
    let answer = if is_required { json!({"ok": false, "error": why}) } else { json!({SKIPPED: why}) };
    format!("afterwards  {}{ARROW}{answer}", place.trim_end_matches(','))
}

impl Executed {
    pub fn all_of(trail: &str) -> Vec<Executed> {
        trail.lines().filter_map(Executed::of).collect()
    }

    fn of(text: &str) -> Option<Executed> {
        let (time, rest) = text.split_once("  line ")?;
        let (_, answer) = rest.split_once(ARROW)?;
        // The answer may be cut, so only the name of its first field is certain.
        let result = match answer.split('"').nth(1) {
            Some(SKIPPED) => Reach::Skipped,
            Some("ok" | "error") if answer.contains(STOPPED) => Reach::Stopped,
            Some("ok" | "error") => Reach::Unreached,
            Some(_) | None => Reach::Reached,
        };
        let ended_s = time.trim().strip_suffix(" s").and_then(|number| number.parse().ok());
        Some(Executed { line: rest.split_once(',')?.0.parse().ok()?, ended_s, result })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_are_read_back() {
        let place = r#"line 7, { kill = "a" },"#;
        for (answer, result) in [
            (json!({}), Reach::Reached),
            (json!({"answers": [{"error": "skipped"}]}), Reach::Reached),
            (json!({SKIPPED: "long ".repeat(RESULT_CHARS)}), Reach::Skipped),
            (json!({"ok": false, "error": "no leader"}), Reach::Unreached),
            (json!({"ok": false, "error": STOPPED}), Reach::Stopped),
        ] {
            let read = Executed::all_of(&of_step(1.5, place, &answer));
            assert_eq!(read, [Executed { line: 7, ended_s: Some(1.5), result }]);
        }
        let missed = Executed::all_of(&of_missed_fault(place, true, "no message came"));
        assert_eq!(missed, [Executed { line: 7, ended_s: None, result: Reach::Unreached }]);
    }
}
