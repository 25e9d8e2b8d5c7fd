//! A comparison as one self-contained HTML page.

use super::comparison::{COLUMNS, Row, notes, outcome, rows};
use super::page::{curve, numbered, problems};
use crate::bench::comparison::{Compared, System, flaws};
use judge::Check;
use load::statistics::{Metric, Run, Verdict, percentile_curve};
use maud::{Html, html};
use report::chart::{Line, Scale, label};
use report::page::Head;

/// Width of the drawing of an interval, in pixels.
const WIDTH: f64 = 320.0;

/// `command` repeats the comparison, and may be empty.
pub(crate) fn page(compared: &Compared, sides: [&System; 2], check: &Check, command: &str) -> String {
    let (verdict, sentence) = outcome(compared, check);
    let [before, after] = sides.map(|side| side.without(&compared.left_out).runs());
    let head = Head {
        kind: "comparison",
        system: &compared.after,
        verdict: Some(verdict),
        is_accepted: false,
        sentence,
        remarks: compared
            .undecided
            .iter()
            .map(|why| format!("undecided in {why}"))
            .chain(notes(compared))
            .collect(),
        facts: vec![
            ("before", compared.before.clone()),
            ("after", compared.after.clone()),
            ("runs", format!("{} and {}", before.len(), after.len())),
        ],
        command,
        sections: vec![("differences", "Differences"), ("distributions", "Distributions")],
    };
    head.page(&html! {
        (problems(flaws(std::slice::from_ref(compared)).map(String::as_str)))
        (differences(compared))
        section #distributions {
            h2 { "Distributions" }
            div.figures {
                (curve([("before", "a", &percentile_curve(&before)), ("after", "d", &percentile_curve(&after))]))
                @if before.len() + after.len() > 2 {
                    @for metric in [Metric::P50, Metric::P97, Metric::Throughput] { (by_run(metric, &before, &after)) }
                }
            }
        }
    })
}

fn differences(compared: &Compared) -> Html {
    let rows: Vec<Row> = rows(compared).collect();
    let effect = rows.iter().map(|row| row.size.ln_1p()).fold(0.0, f64::max);
    // All changes fit. An interval may be far wider, and is cut off.
    let changes = rows.iter().filter_map(|row| Some(row.ratios?[1].ln().abs())).filter(|log| log.is_finite());
    let reach = changes.fold(2.0 * effect, f64::max).max(0.01) * 1.5;
    let x = |log: f64| WIDTH / 2.0 * (1.0 + (log / reach).clamp(-1.0, 1.0));
    html! { section #differences {
        h2 { "Differences" }
        p.note {
            "A bar is the confidence interval of a change, and its dot the estimate. The grey band has the changes that are too "
            "small to count. Higher values lie to the right."
        }
        div.wide { table.numbers {
            tr { @for name in COLUMNS { th { (name) } } th {} }
            @for row in &rows { tr {
                @for cell in &row.cells { td { (cell) } }
                td { @if let Some([low, ratio, high]) = row.ratios.filter(|ratios| !ratios[1].is_nan()).map(|ratios| ratios.map(f64::ln)) {
                    svg width=(WIDTH) height="18" style=(format!("display:block;color:var(--{})", colour(row.verdict))) aria-hidden="true" {
                        rect.fault x=(label(x(-row.size.ln_1p()))) width=(label(x(row.size.ln_1p()) - x(-row.size.ln_1p()))) height="18" {}
                        line.grid x1=(x(0.0)) x2=(x(0.0)) y2="18" {}
                        line x1=(label(x(low))) x2=(label(x(high))) y1="9" y2="9" stroke="currentColor" stroke-width="3" {}
                        circle cx=(label(x(ratio))) cy="9" r="4.5" fill="currentColor" {}
                    }
                } }
            } }
        } }
    } }
}

/// A variable of the style sheet.
fn colour(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Better => "ok",
        Verdict::Worse => "info",
        Verdict::Same | Verdict::NoWorse => "blue",
        Verdict::Undecided => "fail",
    }
}

fn by_run(metric: Metric, before: &[Run], after: &[Run]) -> Html {
    let line = |name, class, runs: &[Run]| Line {
        name,
        class,
        points: (1..).zip(runs).map(|(number, run)| (f64::from(number), Some(run.value(metric)))).collect(),
    };
    let unit = if metric == Metric::Throughput { "per second" } else { "ms" };
    let lines = [line("before", "a", before), line("after", "d", after)];
    numbered(before.len().max(after.len())).plot(
        &format!("{metric} of each run, {unit}"),
        &lines,
        Scale::Linear,
    )
}
