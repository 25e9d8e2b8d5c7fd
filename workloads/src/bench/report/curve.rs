//! The result of a search for the highest rate that meets an objective, with the curve of latency over throughput.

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
        let lower = match found.rate.map(|rate| found.at(rate)) {
            Some(at) => format!("{0}/s keeps {slo} in {1} of {1} measurements", number(at.rate), at.kept()),
            None => format!("no rate is known to keep {slo} every time"),
        };
        if let Some(why) = self.early_end {
            return format!("{}; {lower}", report::inert_line(why));
        }
        let upper = match found.broken_at.map(|rate| found.at(rate)) {
            Some(at) if at.broken() == 0 => format!("{}/s could not be measured", number(at.rate)),
            Some(at) => {
                format!("{}/s breaks it in {} of {}", number(at.rate), at.broken(), at.broken() + at.kept())
            }
            None if found.rate.is_none() => return lower,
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
        let rates = self.found.rates();
        for [figures @ .., outcome] in [COLUMNS.map(str::to_owned)].into_iter().chain(rates.iter().map(cells))
        {
            lines.push(format!("{}  {outcome}", figures.map(|figure| format!("{figure:>11}")).concat()));
        }
        lines.push(format!("\nreport     {}", dir.join(report::PAGE).display()));
        lines.push(format!("again      {}\n", self.command));
        lines.join("\n")
    }
}

/// Two rates may be only 2 % apart.
fn number(rate: f64) -> String {
    if rate < 100.0 { format!("{rate:.1}") } else { format!("{rate:.0}") }
}

fn median(at: &AtRate<'_>, figure: fn(&Probe) -> f64) -> f64 {
    at.spread(figure)[1]
}

/// A row below [`COLUMNS`], with the medians of the measurements at one rate.
fn cells(at: &AtRate<'_>) -> [String; COLUMNS.len()] {
    let [_, p99_ms, worst_ms] = at.spread(|probe| probe.response.p99_ms);
    let counts = [(at.kept(), "kept"), (at.broken(), "broken"), (at.invalid(), "INVALID")];
    let outcomes =
        counts.iter().filter(|(count, _)| *count > 0).map(|(count, word)| format!("{count} {word}"));
    [
        number(at.rate),
        number(median(at, |probe| probe.per_s)),
        short(median(at, |probe| probe.response.p50_ms)),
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
    let over = |x: fn(&AtRate<'_>) -> f64, name, class, y: fn(&AtRate<'_>) -> f64| Line {
        name,
        class,
        points: rates.iter().map(|at| (x(at), Some(y(at)))).collect(),
    };
    let done: fn(&AtRate<'_>) -> f64 = |at| median(at, |probe| probe.per_s);
    let latencies = [
        over(done, "p50", "a", |at| median(at, |probe| probe.response.p50_ms)),
        over(done, "p99", "c", |at| median(at, |probe| probe.response.p99_ms)),
        over(done, "worst p99", "b", |at| at.spread(|probe| probe.response.p99_ms)[2]),
    ];
    let served = [over(|at| at.rate, "done", "a", done), over(|at| at.rate, "due", "e", |at| at.rate)];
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
                (across.plot_over("Response time over throughput, ms", &band, &latencies, &Axis::over(&latencies, Scale::Log)))
                (across.plot_over("Throughput over due rate, per second", &band, &served, &Axis::over(&served, Scale::Linear)))
            }
        }
        section #rates {
            h2 { "Rates" }
            p.note { "Each figure is the median of the measurements at its rate." }
            div.wide { table.numbers {
                tr { @for name in COLUMNS { th { (name) } } }
                @for at in &rates { tr { @for cell in cells(at) { td { (cell) } } } }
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
            text.contains("  1 kept, 1 broken\n") && text.ends_with("again      assay bench\n"),
            "{text}"
        );
        let page = judged_curve_html(&search, &Results::default());
        assert!(page.contains("1 kept, 1 broken") && page.contains("a &lt;store&gt;"));
        assert!(page.matches("<figure").count() == 2 && !page.contains("NaN") && !page.contains("src="));
        let none = Search { found: &Found::default(), ..search };
        assert!(judged_curve_html(&none, &Results::default()).contains("no rate is known to keep"));
    }
}
