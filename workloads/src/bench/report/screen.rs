//! The results of a benchmark on one screen.

use super::judged::JudgedBench;
use super::text::{QUANTILES_HEAD, quantiles, reads, rows_apart, throughput};
use checker::render::visible;
use judge::UNTESTED;
use report::priority::Priority;
use report::screen::Screen;
use report::{PAGE, paint};
use std::path::Path;

/// Maximum number of reasons for which the figures are not those of the store.
const FLAWS_MAX: usize = 2;

pub(crate) fn judged_screen(judged: &JudgedBench, dir: &Path, colour: bool) -> String {
    let figures = &judged.figures;
    let row = |label: &str, text: &str| format!("{label:11}{}", visible(text));
    let mut screen = Screen::default();
    screen.always("");
    screen.always(format!("verdict    {}  {}", paint(judged.verdict, colour), visible(&judged.sentence)));
    screen.add(Priority::High, judged.left_out.iter().map(|what| format!("  {UNTESTED}{}", visible(what))));
    screen.add(Priority::Always, judged.objective_lines().map(|line| row("objective", &line)));
    let label = |flaw| {
        if judged.lag.as_ref() == Some(flaw) && judged.objectives.iter().any(|one| !one.is_implied) {
            "inexact"
        } else {
            "INVALID"
        }
    };
    screen.add(
        Priority::High,
        figures
            .invalid
            .iter()
            .filter(|flaw| !judged.sentence.contains(*flaw))
            .take(FLAWS_MAX)
            .map(|flaw| row(label(flaw), flaw)),
    );
    screen.add(Priority::High, figures.partial.then(|| row("partial", "the load ended early")));
    screen.always("");
    screen.always(visible(&figures.target).to_string());
    screen.always(throughput(figures));
    screen.always(QUANTILES_HEAD);
    let has_several = figures.ops.len() > 1;
    let of_kinds =
        figures.ops.iter().map(|(name, op)| quantiles(&format!("{} response", visible(name)), &op.response));
    screen.add(if has_several { Priority::Low } else { Priority::High }, of_kinds);
    screen.add(Priority::High, has_several.then(|| quantiles("all response", &figures.all.response)));
    screen.add(Priority::High, rows_apart(figures).map(|(name, times)| quantiles(&visible(&name), times)));
    let mut errors: Vec<String> =
        figures.all.errors.iter().map(|(kind, count)| format!("{count} {kind}")).collect();
    // The sum of all operations has no events.
    let lost_events =
        figures.ops.values().map(|op| op.failed).sum::<u64>().saturating_sub(figures.all.failed);
    errors.extend((lost_events > 0).then(|| format!("{lost_events} events of watches never came")));
    let longest_s = figures.faults.iter().map(|fault| fault.silence_s).reduce(f64::max);
    let faults = longest_s.map(|s| format!("{}; the longest outage took {s:.2} s", figures.faults.len()));
    let check = figures.check.as_ref().map(|check| {
        let keys = if check.keys > 0 { check.keys.to_string() } else { "all".to_owned() };
        format!("{} operations on {keys} keys", check.operations)
    });
    let rows = [
        ("reads", reads(figures)),
        ("errors", (!errors.is_empty()).then(|| errors.join(", "))),
        ("last error", figures.error.clone()),
        ("shortfall", figures.shortfall()),
        ("faults", faults),
        ("failovers", judged.failovers.as_ref().and_then(|note| Some(note.split_once(' ')?.1.to_owned()))),
        ("checked", check),
    ];
    screen.add(Priority::High, rows.into_iter().filter_map(|(label, text)| Some(row(label, &text?))));
    let notes = judged.notes.iter().filter(|note| Some(*note) != judged.failovers.as_ref());
    screen.add(Priority::Low, notes.map(|note| row("note", note)));
    screen.always("");
    screen.always(format!("report     {}", dir.join(PAGE).display()));
    screen.always(format!("repeat     {}", figures.command));
    screen.text(false)
}

/// The same as Markdown, for the page of a CI job.
pub(crate) fn judged_summary(judged: &JudgedBench, dir: &Path) -> String {
    let lines: String =
        judged_screen(judged, dir, false).lines().map(|line| format!("    {line}\n")).collect();
    format!("## Assay, bench: {}\n{lines}", judged.verdict)
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::Conclusion;
    use load::{BenchResults, OpSummary, Outage};

    #[test]
    fn many_operations_and_faults_fit_one_screen() {
        let figures = BenchResults {
            ops: (0..30).map(|number| (format!("op{number}"), OpSummary::default())).collect(),
            faults: vec![Outage { silence_s: 1.5, ..Outage::default() }; 40],
            command: "assay bench".into(),
            ..BenchResults::default()
        };
        let judged = JudgedBench {
            verdict: Conclusion::Unknown,
            sentence: "the reason".into(),
            notes: vec!["a note".into(); 20],
            figures,
            ..JudgedBench::default()
        };
        let text = judged_screen(&judged, Path::new("out"), false);
        assert_eq!(text.lines().count(), 25, "{text}");
        assert!(
            text.starts_with("\nverdict    unknown  the reason\n")
                && text.ends_with("repeat     assay bench\n")
        );
        assert!(
            text.contains("all response") && text.contains("40; the longest outage took 1.50 s"),
            "{text}"
        );
    }
}
