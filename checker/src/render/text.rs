//! Formats reports and anomalies as plain text for a terminal.

use std::fmt::Write as _;

use super::abridge::abridged;
use super::describe::{line, listed_briefly, moment};
use super::visible;
use crate::history::Fault;
use crate::isolation::levels::Levels;
use crate::verdict::{Anomaly, CheckReport, Verdict};
use crate::witness::suspects;

/// Maximum number of operations printed for one witness.
const LINES_MAX: usize = 24;
/// Begins each line of a witness that describes a fault. Stored results have such lines too.
pub const UNDER_FAULT: &str = "    under fault ";

/// Formats a whole report: one line for each check, followed by its anomalies and the reasons for unknown results.
pub fn report(report: &CheckReport) -> String {
    let mut text = String::new();
    for problem in &report.problems {
        let _ = writeln!(text, "problem: {}", visible(&problem.to_string()));
    }
    for result in &report.results {
        let counts: Vec<String> =
            result.counts.iter().map(|(name, count)| format!("{name} {count}")).collect();
        let _ = writeln!(
            text,
            "{:<14} {:<8} by {}, {:.1} ms{}{}",
            result.check,
            result.verdict.name(),
            result.decided_by,
            result.elapsed.as_secs_f64() * 1e3,
            if counts.is_empty() { "" } else { ", " },
            counts.join(", ")
        );
        if let Some(levels) = result.levels.as_ref().filter(|levels| !levels.broken.is_empty()) {
            let _ = writeln!(text, "  {}", describe_levels(levels));
        }
        match &result.verdict {
            Verdict::Valid => {}
            Verdict::Unknown(reasons) => {
                for why in reasons {
                    let _ = writeln!(text, "  unknown: {}", visible(&why.to_string()));
                }
            }
            Verdict::Anomaly(anomalies) => {
                for found in anomalies {
                    text.push_str(&anomaly(found));
                }
            }
        }
    }
    let _ = writeln!(text, "verdict: {}", report.verdict.name());
    text
}

/// Formats the broken and the possible levels: `not read-committed; and so not ...; not ruled out: ...`.
pub(crate) fn describe_levels(levels: &Levels) -> String {
    let mut text = format!("not {}", levels.broken.join(", not "));
    if !levels.also_broken.is_empty() {
        let _ = write!(text, "; and so not {}", levels.also_broken.join(", "));
    }
    match levels.possible.as_slice() {
        [] => text.push_str("; no level is left"),
        possible => {
            let _ = write!(text, "; not ruled out: {}", possible.join(", "));
        }
    }
    text
}

/// Formats an anomaly: its sentence, the operations and the argument.
pub fn anomaly(anomaly: &Anomaly) -> String {
    let Anomaly { kind, sentence, witness } = anomaly;
    let mut text = format!("  {kind}: {}\n", visible(sentence));
    // The wrong answer comes last, so a long witness loses its beginning.
    let unlisted = witness.operations.len().saturating_sub(LINES_MAX);
    if unlisted > 0 {
        let _ = writeln!(text, "    {unlisted} earlier operations are not listed");
    }
    for operation in &abridged(&witness.operations[unlisted..]) {
        let mark = if witness.culprits.contains(&operation.id) { '>' } else { ' ' };
        let _ = writeln!(text, "  {mark} {}", visible(&line(operation)));
    }
    for step in &witness.because {
        let _ = writeln!(text, "    {}", visible(step));
    }
    if !witness.legal_prefix.is_empty() {
        let order: Vec<String> = witness.legal_prefix.iter().map(ToString::to_string).collect();
        let _ = writeln!(text, "    a longest valid order: {}", order.join(", "));
    }
    for state in &witness.states {
        let _ = writeln!(text, "    possible then: {}", visible(state));
    }
    let suspects = suspects(witness);
    for fault in &suspects {
        let _ = writeln!(text, "{UNDER_FAULT}{}", visible(&fault_line(fault)));
    }
    if witness.faults.len() > suspects.len() {
        let others = witness.faults.iter().filter(|fault| !suspects.contains(fault));
        let _ = writeln!(text, "{UNDER_FAULT}{} too", listed_briefly(others.map(|fault| fault.number)));
    }
    text
}

fn fault_line(fault: &Fault) -> String {
    let hit = fault.value.get("groups").or_else(|| fault.value.get("nodes")).unwrap_or(&fault.value);
    let target = if hit.is_null() { String::new() } else { format!(" {}", hit.to_string().replace('"', "")) };
    let when = match (fault.start.t.saturating_sub(fault.proving_ns()), fault.end) {
        // The history has no times.
        (0, None) => String::new(),
        (0, Some(end)) if end.t == 0 => String::new(),
        (from, None) => format!(" from {} to the end", moment(from)),
        (from, Some(end)) => format!(" from {} to {}", moment(from), moment(end.t)),
    };
    format!("{} `{}`{target}{when}", fault.number, fault.f)
}
