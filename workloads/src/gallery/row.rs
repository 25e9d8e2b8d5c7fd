//! The results of the gallery.

use checker::render::visible;
use judge::Conclusion;
use run::ready_stores::findings::Kind;
use serde::Serialize;

#[derive(Debug, Default, PartialEq, Serialize)]
pub(crate) struct Row {
    pub(super) bug: String,
    pub(super) what: String,
    pub(super) kind: Kind,
    pub(super) source: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) script: Option<String>,
    pub(super) release: String,
    pub(super) control: bool,
    pub(super) workload: String,
    pub(super) faults: String,
    pub(super) tries: u32,
    pub(super) found: u32,
    /// For each find, the time from the start of the first run after the previous find to the verdict, in s.
    pub(super) time_to_find_s: Vec<f64>,
    /// The anomaly found, or why there is no result.
    pub(super) said: String,
    pub(super) pass: bool,
    /// Whether the search could not run, or gave no verdict.
    pub(super) unknown: bool,
}

/// Formats times: a single one, or the median of several with their minimum and maximum.
fn spread(times_s: &[f64]) -> String {
    let mut sorted = times_s.to_vec();
    sorted.sort_by(f64::total_cmp);
    match sorted.as_slice() {
        [] => "-".into(),
        [one] => format!("{one:.0} s"),
        [least, .., most] => format!("{:.0} s ({least:.0}-{most:.0})", sorted[sorted.len() / 2]),
    }
}

fn outcome(row: &Row) -> &'static str {
    match (row.pass, row.unknown, row.control) {
        (_, true, _) => "UNKNOWN",
        (true, false, false) => "found",
        (true, false, true) => "clean",
        (false, false, false) => "MISSED",
        (false, false, true) => "FALSE ALARM",
    }
}

impl Row {
    pub(crate) fn line(&self) -> String {
        format!(
            "{:<7} {:<7} {:<11} {:>2} tries  {:<16} {}",
            self.bug,
            self.release,
            outcome(self),
            self.tries,
            spread(&self.time_to_find_s),
            visible(self.said.lines().next().unwrap_or_default())
        )
    }
}

/// A miss or a false alarm is an anomaly of the gallery.
pub(crate) fn verdict(rows: &[Row]) -> Conclusion {
    let of_row = |row: &Row| match (row.pass, row.unknown) {
        (true, _) => Conclusion::Valid,
        (false, true) => Conclusion::Unknown,
        (false, false) => Conclusion::Anomaly,
    };
    rows.iter().map(of_row).max().unwrap_or(Conclusion::Unknown)
}

/// Formats a table that is readable as plain text and valid as Markdown.
pub(crate) fn table(rows: &[Row]) -> String {
    let head = ["bug", "what", "release", "workload", "faults", "outcome", "tries", "time to find"]
        .map(String::from);
    let cells: Vec<[String; 8]> = std::iter::once(head)
        .chain(rows.iter().map(|row| {
            [
                row.bug.clone(),
                row.what.clone(),
                if row.control { format!("{} (control)", row.release) } else { row.release.clone() },
                row.workload.clone(),
                row.faults.clone(),
                outcome(row).into(),
                row.tries.to_string(),
                spread(&row.time_to_find_s),
            ]
        }))
        .collect();
    let width = |column: usize| cells.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
    let widths: Vec<usize> = (0..8).map(width).collect();
    let mut text = String::new();
    for (number, row) in cells.iter().enumerate() {
        let padded = row.iter().zip(&widths).map(|(cell, width)| format!(" {cell:<width$} "));
        text.push_str(&format!("|{}|\n", padded.collect::<Vec<_>>().join("|")));
        if number == 0 {
            let dashes: Vec<String> = widths.iter().map(|width| "-".repeat(width + 2)).collect();
            text.push_str(&format!("|{}|\n", dashes.join("|")));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn miss_false_alarm_and_unknown_differ() {
        let row = |pass, unknown, control| Row { pass, unknown, control, ..Row::default() };
        assert_eq!(outcome(&row(true, false, false)), "found");
        assert_eq!(outcome(&row(false, false, false)), "MISSED");
        assert_eq!(outcome(&row(true, false, true)), "clean");
        assert_eq!(outcome(&row(false, false, true)), "FALSE ALARM");
        assert_eq!(outcome(&row(false, true, true)), "UNKNOWN");
        assert_eq!(spread(&[3.0, 9.0, 5.0]), "5 s (3-9)");
        let text = table(&[row(true, false, true)]);
        assert!(text.lines().all(|line| line.starts_with('|') && line.ends_with('|')), "{text}");
    }
}
