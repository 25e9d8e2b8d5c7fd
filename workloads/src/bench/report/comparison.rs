//! A comparison as text.

use super::text::short;
use crate::bench::comparison::{Compared, Figures, flaws};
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
}

pub(super) fn rows(compared: &Compared) -> impl Iterator<Item = Row> {
    let Figures { metrics, latencies, errors } = &compared.figures;
    let overall = metrics.iter().map(|one| metric_row(one.metric.to_string(), one));
    let of_kinds = latencies.iter().map(|one| metric_row(inert_line(&one.to_string()), &one.comparison));
    overall.chain(of_kinds).chain(errors.iter().map(error_row))
}

/// A sentence for each round that does not count.
pub(super) fn left_out(compared: &Compared) -> impl Iterator<Item = String> {
    compared.left_out.iter().map(|(round, why)| format!("round {round} does not count: {why}"))
}

fn metric_row(
    name: String,
    &Comparison { metric, before, after, ratio, interval: (low, high), verdict, .. }: &Comparison,
) -> Row {
    let interval = match [low, high].map(percent) {
        [Some(low), Some(high)] => format!("{low} to {high} %"),
        _ => "unbounded".to_owned(),
    };
    let change = percent(ratio).map_or("-".to_owned(), |change| format!("{change} %"));
    let cells =
        [name, with_unit(metric, before), with_unit(metric, after), change, interval, verdict.to_string()];
    Row { cells, verdict, ratios: Some([low, ratio, high]) }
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
    Row { cells, verdict, ratios: None }
}

pub(crate) fn with_unit(metric: Metric, value: f64) -> String {
    if metric == Metric::Throughput { format!("{value:.0}/s") } else { format!("{} ms", short(value)) }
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
    lines.extend(left_out(compared).map(|sentence| format!("note       {sentence}")));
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
    use crate::bench::comparison::tests::{bench, bench_with_puts};
    use crate::bench::comparison::{Gate, System, judge};
    use crate::bench::report::comparison_page::page;

    #[test]
    fn text_and_page_have_the_verdict_and_the_intervals() {
        let systems = [("a <store>", 7000), ("b", 2000)]
            .map(|(name, rate)| System { name: name.into(), entries: vec![bench(rate, 0, 0); 3] });
        let compared = [Compared::of_rounds(&systems[0], &systems[1], Default::default(), Gate::Worse)];
        let check = judge(&compared);
        let text = text(&compared[0], &check);
        assert!(
            text.starts_with("verdict    anomaly  a regression of more than 5 % in throughput\n\n"),
            "{text}"
        );
        assert!(text.contains("-50.0 %") && text.contains("-52.0 to -47.9 %  worse"), "{text}");
        let page = page(&compared[0], [&systems[0], &systems[1]], &check, "");
        assert!(
            page.contains("a &lt;store&gt;") && page.contains("-52.0 to -47.9 %") && !page.contains("NaN"),
            "{page}"
        );
    }

    #[test]
    fn rare_kind_that_has_become_slower_is_a_regression() {
        let [before, after] = [2_000_000, 4_000_000].map(|ns| System {
            name: String::new(),
            entries: vec![bench_with_puts(7000, 0, 0, Some(ns)); 6],
        });
        for new in [Compared::of_rounds, Compared::of_benches] {
            let compared = [new(&before, &after, Default::default(), Gate::Worse)];
            assert_eq!(compared[0].sentence, "a regression of more than 5 % in p50 of put, p99 of put");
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
