//! A comparison as text.

use super::text::short;
use crate::bench::comparison::{Compared, flaws};
use judge::{Check, Conclusion};
use load::statistics::{Comparison, ErrorComparison, Metric, Verdict};
use report::inert_line;

pub(super) const COLUMNS: [&str; 6] = ["figure", "before", "after", "change", "interval", "result"];

/// A figure of a comparison, below [`COLUMNS`].
pub(super) struct Row {
    pub cells: [String; COLUMNS.len()],
    pub verdict: Verdict,
    /// The ratio, between the ends of its interval. A share of errors has none.
    pub ratios: Option<[f64; 3]>,
    /// The share from which a change of the ratio counts.
    pub size: f64,
}

pub(super) fn rows(compared: &Compared) -> impl Iterator<Item = Row> {
    compared.figures.timings().map(metric_row).chain(compared.figures.errors.iter().map(error_row))
}

/// The notes, and a sentence for each pair that does not count.
pub(super) fn notes(compared: &Compared) -> impl Iterator<Item = String> {
    let left_out = compared.left_out.iter().map(|(pair, why)| format!("pair {pair} does not count: {why}"));
    compared.notes.iter().map(|note| inert_line(note)).chain(left_out)
}

/// The state of a comparison that goes on, in one line.
pub(crate) fn progress(compared: &Compared) -> String {
    let required = compared.figures.timings().filter(|one| one.is_required).map(metric_row);
    let changes: Vec<String> = required.map(|row| format!("{} {}", row.cells[0], row.cells[3])).collect();
    let open = compared.figures.timings().filter(|one| one.is_required).filter_map(|one| one.doubt);
    let slowest = open.zip(&compared.undecided).max_by(|(one, _), (other, _)| {
        one.factor.unwrap_or(f64::INFINITY).total_cmp(&other.factor.unwrap_or(f64::INFINITY))
    });
    let state = slowest.map_or(compared.sentence.clone(), |(_, why)| format!("undecided in {why}"));
    format!("{}; {state}", changes.join(", "))
}

fn metric_row(comparison: &Comparison) -> Row {
    let &Comparison { metric, before, after, ratio, interval: (low, high), size, verdict, .. } = comparison;
    let name = inert_line(&comparison.to_string());
    let interval = match [low, high].map(percent) {
        [Some(low), Some(high)] => format!("{low} to {high} %"),
        _ => "unbounded".to_owned(),
    };
    let change = percent(ratio).map_or("-".to_owned(), |change| format!("{change} %"));
    let cells =
        [name, with_unit(metric, before), with_unit(metric, after), change, interval, verdict.to_string()];
    Row { cells, verdict, ratios: Some([low, ratio, high]), size }
}

fn error_row(errors: &ErrorComparison) -> Row {
    let ErrorComparison { before, after, interval: (low, high), verdict, .. } = *errors;
    let cells = [
        format!("errors of {}", inert_line(&errors.operation)),
        format!("{:.2} %", 100.0 * before),
        format!("{:.2} %", 100.0 * after),
        format!("{:+.2}", 100.0 * (after - before)),
        format!("{:+.2} to {:+.2} points", 100.0 * low, 100.0 * high),
        verdict.to_string(),
    ];
    Row { cells, verdict, ratios: None, size: 0.0 }
}

pub(crate) fn with_unit(metric: Metric, value: f64) -> String {
    match metric {
        _ if value.is_nan() => "-".to_owned(),
        Metric::Throughput => format!("{value:.0}/s"),
        Metric::Percentile(_) | Metric::Mean | Metric::Cpu if value < 1.0 => format!("{value:.3} ms"),
        Metric::Percentile(_) | Metric::Mean | Metric::Cpu => format!("{} ms", short(value)),
    }
}

/// The change that a ratio means. A factor beyond 1000 only says that nothing is known.
fn percent(ratio: f64) -> Option<String> {
    (0.001..1000.0).contains(&ratio).then(|| format!("{:+.1}", (ratio - 1.0) * 100.0))
}

/// The verdict with its sentence. `check` gives the exit status, and may know of runs that failed by themselves.
pub(super) fn outcome<'a>(compared: &'a Compared, check: &'a Check) -> (Conclusion, &'a str) {
    match check.anomalies.first() {
        Some(failed) if compared.verdict != Conclusion::Anomaly => (Conclusion::Anomaly, &failed.sentence),
        Some(_) | None => (compared.verdict, &compared.sentence),
    }
}

pub(crate) fn text(compared: &Compared, check: &Check) -> String {
    let (verdict, sentence) = outcome(compared, check);
    let mut lines = vec![format!("verdict    {verdict}  {sentence}")];
    lines.extend(flaws(std::slice::from_ref(compared)).map(|flaw| format!("           {flaw}")));
    lines.extend(compared.undecided.iter().map(|why| format!("undecided  {why}")));
    lines.extend(notes(compared).map(|sentence| format!("note       {sentence}")));
    lines.push(format!("\nbefore     {}\nafter      {}", compared.before, compared.after));
    let all = [COLUMNS.map(str::to_owned)].into_iter().chain(rows(compared).map(|row| row.cells));
    lines.extend(all.map(|[name, before, after, change, interval, result]| {
        format!("{name:<20}{before:>12}{after:>12}{change:>11}{interval:>27}  {result}")
    }));
    lines.join("\n") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::comparison::tests::{bench, bench_with_puts, in_turns};
    use crate::bench::comparison::{Gate, System, judge};
    use crate::bench::report::comparison_page::page;

    #[test]
    fn text_and_page_have_the_verdict_and_the_intervals() {
        let systems = [("a <store>", 7000), ("b", 2000)]
            .map(|(name, rate)| System { name: name.into(), entries: vec![bench(rate, 0, 0); 4] });
        let compared = [in_turns(systems.each_ref(), &Gate::default())];
        let check = judge(&compared);
        let text = text(&compared[0], &check);
        assert!(
            text.starts_with("verdict    anomaly  a regression of more than 5 % in throughput\n\n"),
            "{text}"
        );
        assert!(text.contains("-50.0 %") && text.contains("-51.1 to -48.9 %  worse"), "{text}");
        let page = page(&compared[0], [&systems[0], &systems[1]], &check, "");
        assert!(
            page.contains("a &lt;store&gt;") && page.contains("-51.1 to -48.9 %") && !page.contains("NaN"),
            "{page}"
        );
    }

    #[test]
    fn rare_kind_that_has_become_slower_is_a_regression() {
        let [before, after] = [2_000_000, 4_000_000].map(|ns| System {
            name: String::new(),
            entries: vec![bench_with_puts(7000, 0, 0, Some(ns)); 6],
        });
        for new in [in_turns, Compared::of_benches] {
            let compared = [new([&before, &after], &Gate::default())];
            assert_eq!(compared[0].sentence, "a regression of more than 5 % in p50 of put");
            let check = judge(&compared);
            for shown in [text(&compared[0], &check), page(&compared[0], [&before, &after], &check, "")] {
                assert!(shown.contains("p99 of get"), "{shown}");
            }
        }
    }

    #[test]
    fn bounds_that_say_nothing_have_no_number() {
        assert_eq!([1e20, 0.0, f64::NAN, 1.25].map(percent), [None, None, None, Some("+25.0".to_owned())]);
    }
}
