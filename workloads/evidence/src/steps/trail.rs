//! When each step ended, by the clock of the history, and with which result: `steps.txt` for people, and `steps.json` for programs.

use super::seen::SeenEvent;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::path::Path;
use std::{fs, io};

/// The field of the answer to an optional step whose event did not come.
pub const SKIPPED: &str = "skipped";
/// Maximum length of a step's result, in characters.
const RESULT_CHARS: usize = 300;
const EXECUTED: &str = "steps.json";

/// An execution of a step of a file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Executed {
    pub line: usize,
    /// `None` for a fault that has missed the store, since that shows only after the run.
    pub ended_s: Option<f64>,
    pub result: Reach,
    /// The events that a `watch` has seen, in the order of their first occurrence.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub events: Vec<SeenEvent>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reach {
    Reached,
    Skipped,
    Unreached,
    Stopped,
}

impl Reach {
    /// `answer` is the one that a test would get.
    pub fn of(answer: &Value, is_stopped: bool) -> Reach {
        match answer["ok"].as_bool() {
            Some(false) if is_stopped => Reach::Stopped,
            Some(false) => Reach::Unreached,
            _ if answer.get(SKIPPED).is_some() => Reach::Skipped,
            _ => Reach::Reached,
        }
    }
}

/// A line of `steps.txt`.
pub fn trail_line(ended_s: f64, place: &str, answer: &Value) -> String {
    let shown = if *answer == json!({}) { "done".to_owned() } else { answer.to_string() };
    format!("{ended_s:8.3} s  {} -> {shown:.RESULT_CHARS$}", place.trim_end_matches(','))
}

pub(super) fn of_missed_fault(place: &str, is_required: bool, why: &str) -> String {
    let why = format!("it missed the store: {why}");
    let answer = if is_required { json!({"ok": false, "error": why}) } else { json!({SKIPPED: why}) };
    format!("afterwards  {} -> {answer}", place.trim_end_matches(','))
}

impl Executed {
    /// Returns the file.
    pub fn write(all: &[Executed], folder: &Path) -> io::Result<std::path::PathBuf> {
        let path = folder.join(EXECUTED);
        fs::write(&path, serde_json::to_vec(all)?).map(|()| path)
    }

    /// `None` for the folder of a release without this file.
    pub fn read(folder: &Path) -> Option<Vec<Executed>> {
        serde_json::from_slice(&fs::read(folder.join(EXECUTED)).ok()?).ok()
    }

    /// Reads the `steps.txt` of such a release. These words are those of the releases, whatever is printed today.
    pub fn all_of(trail: &str) -> Vec<Executed> {
        trail.lines().filter_map(Executed::of).collect()
    }

    fn of(text: &str) -> Option<Executed> {
        let (time, rest) = text.split_once("  line ")?;
        let (_, answer) = rest.split_once(" -> ")?;
        // The answer may be cut, so only the name of its first field is certain.
        let result = match answer.split('"').nth(1) {
            Some("skipped") => Reach::Skipped,
            Some("ok" | "error") if answer.contains("the run was stopped") => Reach::Stopped,
            Some("ok" | "error") => Reach::Unreached,
            Some(_) | None => Reach::Reached,
        };
        let ended_s = time.trim().strip_suffix(" s").and_then(|number| number.parse().ok());
        Some(Executed { line: rest.split_once(',')?.0.parse().ok()?, ended_s, result, events: Vec::new() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_are_read_back() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(Executed::read(folder.path()), None);
        for (answer, is_stopped, result) in [
            (json!({}), true, Reach::Reached),
            (json!({"answers": [{"error": "skipped"}]}), false, Reach::Reached),
            (json!({"skipped": "no event"}), false, Reach::Skipped),
            (json!({"ok": false, "error": "no leader"}), false, Reach::Unreached),
            (json!({"ok": false, "error": "the run was stopped"}), true, Reach::Stopped),
        ] {
            let all = [Executed {
                line: 7,
                ended_s: Some(1.5),
                result: Reach::of(&answer, is_stopped),
                events: Vec::new(),
            }];
            assert_eq!(all[0].result, result);
            Executed::write(&all, folder.path()).unwrap();
            assert_eq!(Executed::read(folder.path()).unwrap(), all);
            assert_eq!(
                Executed::all_of(&format!(r#"   1.500 s  line 7, {{ kill = "a" }} -> {answer}"#)),
                all
            );
        }
        let missed = Executed::all_of(r#"afterwards  line 7, { kill = "a" } -> {"error":"it mis"#);
        assert_eq!(
            missed,
            [Executed { line: 7, ended_s: None, result: Reach::Unreached, events: Vec::new() }]
        );
    }
}
