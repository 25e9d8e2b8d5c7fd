//! The result of a search for the highest rate that meets an objective, with the curve of latency over the rate.

use super::page::{machine, problems};
use super::text::short;
use checker::render::visible;
use judge::{Conclusion, Results};
use load::{AtRate, Found, Machine, Probe};
use maud::html;
use report::chart::{Axis, HEIGHT, Line, Scale, label};
use report::page::{Across, Head};
use std::path::Path;

const COLUMNS: [&str; 7] = ["due /s", "done /s", "p50 ms", "p99 ms", "worst p99", "errors", "objective"];

/// Inputs and result of a search.
#[derive(Clone, Debug)]
pub(crate) struct Search<'a> {
    /// The store under test.
    pub target: &'a str,
    /// The objective.
    pub slo: &'a str,
    /// Command that repeats the search.
    pub command: &'a str,
    /// The machine that ran the search.
    pub machine: &'a Machine,
    /// The result.
    pub found: &'a Found,
    /// Why the search has not come to its end.
    pub early_end: Option<&'a str>,
}

impl Search<'_> {
    /// The two rates, each with the number of its measurements.
    pub(crate) fn headline(&self) -> String {
        let Search { found, slo, .. } = self;
        let [rate, broken_at] =
            if self.early_end.is_some() { found.so_far() } else { [found.rate, found.broken_at] };
        let lower = match rate.map(|rate| found.at(rate)) {
            Some(at) => format!("{0}/s keeps {slo} in {1} of {1} measurements", number(at.rate), at.kept()),
            None => format!("no rate is known to keep {slo} every time"),
        };
        let lower =
            self.early_end.map_or(lower.clone(), |why| format!("{}; {lower}", report::inert_line(why)));
        let upper = match broken_at.map(|rate| found.at(rate)) {
            Some(at) if at.broken() == 0 => format!("{}/s could not be measured", number(at.rate)),
            Some(at) => {
                format!("{}/s breaks it in {} of {}", number(at.rate), at.broken(), at.broken() + at.kept())
            }
            None if rate.is_none() || self.early_end.is_some() => return lower,
            None => "no rate that was tried breaks it every time".to_owned(),
        };
        let once = if found.lower_breaks() == 1 { "; a lower rate broke it once" } else { "" };
        format!("{lower}; {upper}{once}")
    }

    /// The result for the terminal. `results` have the verdict.
    pub(crate) fn text(&self, results: &Results, dir: &Path) -> String {
        let headline = self.headline();
        let mut lines = vec![format!("verdict    {}  {headline}", results.verdict)];
        let reasons = results.reasons.iter().filter(|reason| !reason.ends_with(&headline));
        lines.extend(reasons.map(|reason| format!("INVALID    {}", report::inert_line(reason))));
        lines.push(String::new());
        for [figures @ .., outcome] in [COLUMNS.map(str::to_owned)].into_iter().chain(rows(self.found)) {
            lines.push(format!("{}  {outcome}", figures.map(|figure| format!("{figure:>11}")).concat()));
        }
        lines.push(format!("\nreport     {}", dir.join(report::PAGE).display()));
        lines.push(format!("repeat     {}\n", self.command));
        lines.join("\n")
    }
}

/// Two rates may be only 4 % apart.
fn number(rate: f64) -> String {
    if rate < 100.0 { format!("{rate:.1}") } else { format!("{rate:.0}") }
}

fn median(at: &AtRate<'_>, figure: fn(&Probe) -> f64) -> f64 {
    at.spread(figure)[1]
}

/// The curves of p50 and p99, in ms.
fn curves(found: &Found) -> [Vec<f64>; 2] {
    [found.rising(|probe| probe.response.p50_ms), found.rising(|probe| probe.response.p99_ms)]
}

/// A row below [`COLUMNS`] for each rate.
fn rows(found: &Found) -> Vec<[String; COLUMNS.len()]> {
    let [p50, p99] = curves(found);
    let mut worst_ms = 0.0_f64;
    let row = |((at, p50_ms), p99_ms): ((&AtRate<'_>, f64), f64)| {
        // The curves pool a rate with lower ones, so the worst figure must cover those too.
        worst_ms = worst_ms.max(at.spread(|probe| probe.response.p99_ms)[2]);
        cells(at, [p50_ms, p99_ms, worst_ms])
    };
    found.rates().iter().zip(p50).zip(p99).map(row).collect()
}

fn cells(at: &AtRate<'_>, [p50_ms, p99_ms, worst_ms]: [f64; 3]) -> [String; COLUMNS.len()] {
    let counts = [(at.kept(), "kept"), (at.broken(), "broken"), (at.invalid(), "INVALID")];
    let outcomes =
        counts.iter().filter(|(count, _)| *count > 0).map(|(count, word)| format!("{count} {word}"));
    [
        number(at.rate),
        number(median(at, |probe| probe.per_s)),
        short(p50_ms),
        short(p99_ms),
        short(worst_ms),
        format!("{:.2} %", median(at, |probe| probe.errors) * 100.0),
        outcomes.collect::<Vec<_>>().join(", "),
    ]
}

/// Renders the page. `results` have the verdict.
pub(crate) fn judged_curve_html(search: &Search<'_>, results: &Results) -> String {
    let found = search.found;
    let rates = found.rates();
    // An overloaded store serves less, so a curve over its throughput would turn back.
    let line = |name, class, values: Vec<f64>| Line {
        name,
        class,
        points: rates.iter().zip(values).map(|(at, value)| (at.rate, Some(value))).collect(),
    };
    let each = |value: fn(&AtRate<'_>) -> f64| rates.iter().map(value).collect();
    let [p50, p99] = curves(found);
    let latencies = [line("p50", "a", p50), line("p99", "c", p99)];
    let served =
        [line("done", "a", each(|at| median(at, |probe| probe.per_s))), line("due", "e", each(|at| at.rate))];
    let across =
        Across { end: rates.last().map_or(0.0, |at| at.rate), label: |rate| format!("{}/s", label(rate)) };
    let band = html! { @if let Some((lower, upper)) = found.rate.zip(found.broken_at) {
        rect.fault x=(label(lower)) width=(label(upper - lower)) height=(HEIGHT) {}
    } };
    let headline = search.headline();
    let head = Head {
        kind: "bench",
        system: &visible(search.target),
        verdict: Some(results.verdict),
        sentence: &visible(&headline),
        facts: vec![("measurements", found.probes.len().to_string()), ("machine", machine(search.machine))],
        command: search.command,
        sections: vec![("curves", "Curves"), ("rates", "Rates")],
        ..Head::default()
    };
    head.page(&html! {
        (problems(results.reasons.iter().map(String::as_str).filter(|reason| !reason.ends_with(&headline))))
        section #curves {
            h2 { "Curves" }
            @if results.verdict == Conclusion::Valid { p.note { "The capacity lies in the grey band." } }
            div.figures {
                (across.plot_over("Response time over due rate, ms", &band, &latencies, &Axis::over(&latencies, Scale::Log)))
                (across.plot_over("Throughput over due rate, per second", &band, &served, &Axis::over(&served, Scale::Linear)))
            }
        }
        section #rates {
            h2 { "Rates" }
            p.note { "Each figure is the median of the measurements at its rate. Rates at which p50 or p99 would fall share the median of all theirs." }
            div.wide { table.numbers {
                tr { @for name in COLUMNS { th { (name) } } }
                @for row in rows(found) { tr { @for cell in row { td { (cell) } } } }
            } }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_and_page_count_the_measurements_of_each_rate() {
        let probe = |(rate, kept)| Probe { rate, per_s: rate, kept, ..Probe::default() };
        let probes = [
            (2100.0, false),
            (2000.0, true),
            (2040.0, false),
            (2040.0, true),
            (2000.0, true),
            (900.0, false),
        ];
        let found = Found { rate: Some(2000.0), broken_at: Some(2100.0), probes: probes.map(probe).into() };
        let machine = &Machine::default();
        let search = Search {
            target: "a <store>",
            slo: "p99<10ms",
            command: "assay bench",
            machine,
            found: &found,
            early_end: None,
        };
        assert_eq!(
            search.headline(),
            "2000/s keeps p99<10ms in 2 of 2 measurements; 2100/s breaks it in 1 of 1; a lower rate broke it once"
        );
        let text = search.text(&Results::default(), Path::new("out"));
        assert!(
            text.contains("  1 kept, 1 broken\n") && text.ends_with("repeat     assay bench\n"),
            "{text}"
        );
        let page = judged_curve_html(&search, &Results::default());
        assert!(page.contains("1 kept, 1 broken") && page.contains("a &lt;store&gt;"));
        assert!(page.matches("<figure").count() == 2 && !page.contains("NaN") && !page.contains("src="));
        let none = Search { found: &Found::default(), ..search };
        assert!(judged_curve_html(&none, &Results::default()).contains("no rate is known to keep"));
    }
}
