//! The timeline: rows for faults, leaders, throughput, latency and operations on one time axis.

use super::super::chart::{Axis, HEIGHT, Line, Scale, chart, label, ticks};
use super::super::progress::describe;
use super::super::series::Timeline;
use super::budget::{FAULTS_MAX, ROLES_MAX};
use super::data::Data;
use super::roles::Roles;
use judge::{FaultResult, Results};
use maud::{Html, html};

/// Renders all rows, with the whole run in view.
pub(super) fn stack(results: &Results, series: &Timeline, roles: &Roles, data: &Data) -> Html {
    let end_s = data.end_s;
    html! {
        section #timeline {
            h2 { "Timeline" }
            div.tools hidden {
                button type="button" data-zoom="in" title="zoom in (+)" { "+" }
                button type="button" data-zoom="out" title="zoom out (-)" { "−" }
                button type="button" data-zoom="left" title="earlier (left arrow)" { "←" }
                button type="button" data-zoom="right" title="later (right arrow)" { "→" }
                button type="button" data-zoom="all" title="the whole run (0)" { "all" }
                output #range {}
                label { "find " input #find type="search" placeholder="k7, deadline, p12" size="12"; }
                output #found {}
            }
            p.note.hint hidden {
                "Drag to move. Zoom with Ctrl and the wheel, two fingers or the buttons. Click an operation or a fault for details."
            }
            div #stack tabindex="0" aria-label="the run over time" {
                div.row.axis {
                    div.label { "s" }
                    div.plotcol {
                        @for tick in ticks(end_s) { span.tick style=(left(tick, end_s)) { (label(tick)) } }
                    }
                }
                (fault_rows(&results.faults, end_s))
                @for (node, of_node) in roles { (role_row(node, of_node, end_s)) }
                (charts(results, series, end_s))
                @for (index, workload) in data.workloads.iter().enumerate() {
                    div.row.lanes {
                        div.label { (workload.name) }
                        div.plotcol { canvas data-workload=(index) role="img"
                            aria-label=(format!("operations of {}, a lane for each client of a node", workload.name)) {} }
                    }
                }
            }
            (legend(results, roles))
            @for workload in data.workloads.iter().filter(|workload| workload.shown() < workload.total) {
                p.note {
                    (workload.name) ": " (workload.shown()) " of " (workload.total) " operations are drawn: those of "
                    "witnesses, those near them, those that did not end in ok, and an even share of the others."
                }
            }
            noscript { p.note { "Enable JavaScript to see the operations of each process." } }
            aside #pick aria-live="polite" hidden {}
        }
    }
}

/// CSS position of a time, with the whole run in view.
fn left(at_s: f64, end_s: f64) -> String {
    format!("left:{:.3}%", at_s / end_s * 100.0)
}

/// CSS position, start and end of a time span. The script moves it when the view changes.
fn lasting(from_s: f64, to_s: f64, end_s: f64) -> (String, String, String) {
    let (from_s, to_s) = (from_s.min(end_s), to_s.min(end_s).max(from_s.min(end_s)));
    let style = format!("{};width:{:.3}%", left(from_s, end_s), (to_s - from_s) / end_s * 100.0);
    (style, format!("{from_s:.3}"), format!("{to_s:.3}"))
}

fn fault_rows(faults: &[FaultResult], end_s: f64) -> Html {
    let shown = || faults.iter().take(FAULTS_MAX).enumerate();
    let mut families: Vec<&str> = shown().map(|(_, fault)| fault.f.as_str()).collect();
    families.sort();
    families.dedup();
    html! {
        @for family in families {
            div.row.faults {
                div.label { (family) }
                div.plotcol {
                    @for (index, fault) in shown().filter(|(_, fault)| fault.f == family) {
                        @let (style, from, to) = lasting(fault.act_s(), fault.end_s.unwrap_or(end_s), end_s);
                        @let name = describe(&fault.f, &fault.value);
                        a.at.band.vain[!fault.is_proved()] href=(format!("#fault-{index}")) style=(style)
                            data-a=(from) data-b=(to) data-fault=(index) title=(name) { (name) }
                    }
                }
            }
        }
    }
}

fn role_row(node: &str, of_node: &[super::roles::Role], end_s: f64) -> Html {
    html! {
        div.row.roles {
            div.label { (node) }
            div.plotcol {
                @for role in of_node.iter().take(ROLES_MAX) {
                    @let (style, from, to) = lasting(role.from_s, role.to_s, end_s);
                    @let class = role.class(node);
                    span class={ "at role " (class) } style=(style) data-a=(from) data-b=(to)
                        title=(format!("{:.2} s: {}", role.from_s, role.describe(node))) {
                        @if class == "leads" { (role.term.map(|term| format!("leads, term {term}")).unwrap_or_default()) }
                        @if class == "leaderless" { "no leader" }
                    }
                }
            }
        }
    }
}

/// Faults as bands behind a chart.
fn bands(faults: &[FaultResult], end_s: f64) -> Html {
    html! {
        @for fault in faults.iter().take(FAULTS_MAX) {
            @let to = fault.end_s.unwrap_or(end_s).min(end_s);
            rect.fault x=(format!("{:.3}", fault.act_s())) y="0" height=(HEIGHT)
                width=(format!("{:.3}", (to - fault.act_s()).max(0.001))) {}
        }
    }
}

fn charts(results: &Results, series: &Timeline, end_s: f64) -> Html {
    if series.buckets.is_empty() {
        return html! {};
    }
    let per_s = |count: fn(&judge::Counts) -> u64| {
        series.points(|bucket| bucket.is_under_load.then(|| count(&bucket.counts) as f64 / series.bucket_s))
    };
    let latency = |which: usize| series.points(|bucket| Some(bucket.latency_ms?[which]));
    let throughput = [
        Line { name: "ok", class: "ok", points: per_s(|counts| counts.ok) },
        Line { name: "fail", class: "fail", points: per_s(|counts| counts.fail) },
        Line { name: "info", class: "info", points: per_s(|counts| counts.info) },
    ];
    let latencies = [
        Line { name: "p50", class: "ok", points: latency(0) },
        Line { name: "p99", class: "fail", points: latency(1) },
        Line { name: "max", class: "info", points: latency(2) },
    ];
    html! {
        (chart_row("op/s", &throughput, Scale::Linear, &results.faults, end_s))
        @if !results.is_virtual() { (chart_row("ms", &latencies, Scale::Log, &results.faults, end_s)) }
    }
}

fn chart_row(title: &str, lines: &[Line<'_>], scale: Scale, faults: &[FaultResult], end_s: f64) -> Html {
    let (plot, marks) = chart(lines, end_s, &Axis::over(lines, scale), &bands(faults, end_s));
    html! {
        div.row.chart {
            div.label { (title) (marks) }
            div.plotcol { (plot) }
        }
        div.row.key {
            div.label {}
            div.plotcol { @for line in lines { (sample(line.class)) (line.name) "  " } }
        }
    }
}

/// A short line sample for the legend.
fn sample(class: &str) -> Html {
    html! { svg.sample viewBox="0 0 30 10" aria-hidden="true" { path class=(class) d="M1 5L29 5" {} } " " }
}

fn legend(results: &Results, roles: &Roles) -> Html {
    html! {
        p.note.legend {
            @if !results.faults.is_empty() { "Grey bands are faults. " }
            @if !roles.is_empty() {
                "Nodes: a thick bar is a leader, a thin line a follower, dots mean no known leader, "
                "and a gap means no answer. "
            }
            "Operations: the lanes beside a node have its clients. A full bar succeeded (ok), a low bar failed (fail), and a hollow bar has an unknown outcome (info). "
            "Framed operations prove an anomaly. Latency (ms) is the time from request to answer of successful operations."
        }
    }
}
