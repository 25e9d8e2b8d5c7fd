//! A trend as text, and as one self-contained HTML page.

use super::comparison::with_unit;
use super::page::{numbered, problems};
use crate::bench::trend::{Point, Trend};
use judge::Check;
use load::statistics::{Change, Figure};
use maud::{Html, html};
use report::chart::{Axis, HEIGHT, Line, Scale};
use report::inert_line;
use report::page::Head;

const COLUMNS: [&str; 7] = ["run", "started", "throughput", "p50", "p99", "errors", "bench"];

fn shown(figure: Figure, value: f64) -> String {
    match figure {
        Figure::Of(metric) => with_unit(metric, value),
        Figure::Errors => format!("{:.2} %", 100.0 * value),
    }
}

/// A row below [`COLUMNS`].
fn cells((at, point): (usize, &Point)) -> [String; COLUMNS.len()] {
    let [throughput, p50, p99, errors] = Figure::ALL.map(|figure| shown(figure, figure.value(&point.runs)));
    let name = format!("{}{}", point.name, if point.is_sound { "" } else { " (INVALID)" });
    [(at + 1).to_string(), inert_line(&point.started), throughput, p50, p99, errors, name]
}

/// A sentence for each change, or one that there is none.
fn sentences(trend: &Trend) -> Vec<String> {
    let describe = |change: &Change| {
        let Change { figure, at, before, after } = *change;
        let [before, after] = [before, after].map(|value| shown(figure, value));
        let direction = if change.is_worse() { "worse" } else { "better" };
        format!(
            "{figure} got {direction} at run {}, {}: from {before} to {after}",
            at + 1,
            trend.points[at].name
        )
    };
    if trend.changes.is_empty() {
        let sound = trend.points.iter().filter(|point| point.is_sound).count();
        return vec![format!("no change stands out from the noise of {sound} valid benches")];
    }
    trend.changes.iter().map(describe).collect()
}

fn reasons(check: &Check) -> impl Iterator<Item = &str> {
    check.anomalies.iter().map(|anomaly| &anomaly.sentence).chain(&check.reasons).map(String::as_str)
}

/// `check` is that of the comparisons with the first bench.
pub(crate) fn text(trend: &Trend, check: &Check) -> String {
    let mut reasons = reasons(check);
    let first = reasons.next().unwrap_or("no bench has a regression against the first one");
    let mut lines = vec![format!("verdict    {}  {first}", check.verdict)];
    lines.extend(reasons.map(|reason| format!("           {reason}")));
    lines.extend(sentences(trend).iter().map(|sentence| format!("trend      {sentence}")));
    lines.push(String::new());
    let rows = [COLUMNS.map(str::to_owned)].into_iter().chain(trend.points.iter().enumerate().map(cells));
    lines.extend(rows.map(|[number, started, throughput, p50, p99, errors, name]| {
        format!("{number:>3}  {started:<20}{throughput:>12}{p50:>11}{p99:>11}{errors:>10}  {name}")
    }));
    lines.join("\n") + "\n"
}

pub(crate) fn page(trend: &Trend, check: &Check) -> String {
    let mut remarks = sentences(trend);
    let sentence = remarks.remove(0);
    let head = Head {
        kind: "trend",
        verdict: Some(check.verdict),
        sentence: &sentence,
        remarks,
        facts: vec![("benches", trend.points.len().to_string())],
        sections: vec![("over-time", "Over time"), ("benches", "Benches")],
        ..Head::default()
    };
    head.page(&html! {
        (problems(reasons(check)))
        section #over-time {
            h2 { "Over time" }
            p.note { "The runs are in the order of their starts. A red line marks the first run of a new level. An INVALID run leaves a gap." }
            div.figures { @for figure in Figure::ALL { (chart(trend, figure)) } }
        }
        section #benches {
            h2 { "Benches" }
            div.wide { table.numbers {
                tr { @for name in COLUMNS { th { (name) } } }
                @for (at, point) in trend.points.iter().enumerate() {
                    tr.changed[trend.changes.iter().any(|change| change.at == at)] { @for cell in cells((at, point)) { td { (cell) } } }
                }
            } }
        }
    })
}

fn chart(trend: &Trend, figure: Figure) -> Html {
    let (unit, factor) = match figure {
        Figure::Of(metric) if metric.more_is_better() => ("per second", 1.0),
        Figure::Of(_) => ("ms", 1.0),
        Figure::Errors => ("%", 100.0),
    };
    let value = |point: &Point| point.is_sound.then(|| figure.value(&point.runs) * factor);
    let name = figure.to_string();
    let points = (1..).zip(&trend.points).map(|(number, point)| (f64::from(number), value(point))).collect();
    let lines = [Line { name: &name, class: "a", points }];
    let marks = html! { @for change in trend.changes.iter().filter(|change| change.figure == figure) {
        line.found x1=(change.at + 1) x2=(change.at + 1) y2=(HEIGHT) {}
    } };
    numbered(trend.points.len()).plot_over(
        &format!("{name} by run, {unit}"),
        &marks,
        &lines,
        &Axis::over(&lines, Scale::Linear),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::comparison::tests::bench;

    #[test]
    fn change_is_named_in_the_order_of_time_and_without_invalid_benches() {
        let point = |(name, day, rate, is_sound): (&str, u8, u64, bool)| Point {
            name: name.to_owned(),
            started: format!("2027-01-0{day}"),
            runs: vec![bench(rate, 0, 0).run],
            is_sound,
        };
        let points =
            [("<new>", 4, 2000, true), ("a", 1, 7000, true), ("b", 2, 7000, true), ("late", 3, 10, false)];
        let trend = Trend::new(points.map(point).into(), &Default::default());
        let text = text(&trend, &Check::default());
        assert!(
            text.contains("\ntrend      throughput got worse at run 4, <new>: from 10000/s to 5000/s\n\n"),
            "{text}"
        );
        let page = page(&trend, &Check::default());
        assert!(
            page.contains("run 4, &lt;new&gt;") && page.contains("late (INVALID)") && !page.contains("NaN"),
            "{page}"
        );
    }
}
