//! The results of a benchmark as one self-contained HTML page.

use super::judged::JudgedBench;
use super::text::rows_apart;
use checker::render::visible;
use load::{BenchResults, Machine, OpSummary, Quantiles, Row, Usage};
use maud::{Html, html};
use report::chart::{Axis, HEIGHT, Line, Scale, label};
use report::page::{Across, Head};

pub(crate) fn judged_html(judged: &JudgedBench) -> String {
    let objective = judged.objective_lines().map(|line| format!("Objective: {line}."));
    let left_out = judged.left_out.iter().map(|part| format!("Not tested: {}", visible(part)));
    let head = Head {
        verdict: Some(judged.verdict),
        sentence: &visible(&judged.sentence),
        remarks: objective.chain(left_out).collect(),
        ..Head::default()
    };
    page(&judged.figures, head, &judged.reasons, &judged.notes)
}

/// `verdict` has the parts of the header that the figures do not give.
fn page(results: &BenchResults, verdict: Head<'_>, reasons: &[String], notes: &[String]) -> String {
    let rate = match results.target_per_s {
        Some(rate) => format!("{:.0}/s of {rate:.0}/s due", results.per_s),
        None => format!("{:.0}/s in a closed loop", results.per_s),
    };
    let response = &results.all.response;
    let mut sections = vec![("latency", "Latency"), ("over-time", "Over time")];
    sections.extend((!results.faults.is_empty()).then_some(("faults", "Faults")));
    sections.extend((!results.servers.is_empty()).then_some(("servers", "Servers")));
    sections.push(("settings", "Settings"));
    let head = Head {
        kind: "bench",
        system: &visible(&results.target),
        facts: vec![
            ("throughput", rate),
            ("response time", format!("p50 {:.2} ms, p99 {:.2} ms", response.p50_ms, response.p99_ms)),
            ("failed", results.all.failed.to_string()),
            ("backlog", format!("at most {}", results.backlog_max)),
            ("started", results.started.clone()),
            ("measured", format!("{:.1} s", results.measured_s)),
        ],
        command: &results.command,
        sections,
        ..verdict
    };
    let is_new = |text: &&String| !reasons.iter().any(|reason| reason.contains(*text));
    let invalid =
        results.invalid.iter().filter(is_new).map(|reason| format!("the figures are invalid: {reason}"));
    let mut all: Vec<_> =
        reasons.iter().filter(|reason| **reason != head.sentence).cloned().chain(invalid).collect();
    all.extend(results.partial.then(|| "the figures are partial: the load ended early".to_owned()));
    all.extend(results.shortfall());
    for (name, op) in &results.ops {
        all.extend(op.errors.iter().map(|(kind, count)| format!("{count} \u{d7} {name}: {kind}")));
    }
    all.extend(results.error.iter().map(|error| format!("last error: {error}")));
    head.page(&html! {
        (problems(all.iter().map(String::as_str)))
        (latency(results))
        (over_time(results))
        (check_and_faults(results))
        (servers(results))
        (settings(results))
        @if !notes.is_empty() { section #notes { h2 { "Notes" } ul { @for note in notes { li { (visible(note)) } } } } }
    })
}

pub(super) fn problems<'a>(texts: impl Iterator<Item = &'a str>) -> Html {
    let mut texts = texts.peekable();
    html! { @if texts.peek().is_some() {
        section #problems { h2 { "Problems" } ul { @for text in texts { li { (visible(text)) } } } }
    } }
}

pub(super) fn machine(machine: &Machine) -> String {
    format!("{}, {} cores, Linux {}", machine.cpu, machine.cores, machine.kernel)
}

fn latency(results: &BenchResults) -> Html {
    html! { section #latency {
        h2 { "Latency" }
        p.note { "The response time counts from when an operation was due, and the service time from when it was sent. Both are of successes and timeouts." }
        div.wide { table.numbers {
            tr { th { "ms" } @for name in ["count", "mean", "p50", "p90", "p99", "p99.9", "p99.99", "max"] { th { (name) } } }
            @for (name, op) in &results.ops { (op_rows(name, op)) }
            @if results.ops.len() > 1 { (op_rows("all", &results.all)) }
            @for (name, times) in rows_apart(results) { (quantiles(&name, times)) }
        } }
        div.figures { (curve([("response", "a", &results.curve), ("service", "d", &results.service_curve)])) (heat(&results.rows, &time_axis(results))) }
    } }
}

fn settings(results: &BenchResults) -> Html {
    let generator = &results.generator;
    html! { section #settings {
        h2 { "Settings" }
        p {
            "Machine: " (machine(&results.machine)) ". "
            (format!(
                "Generator: {} client, {} worker(s), {:.2} \u{b5}s of CPU an operation, lag p99 {:.3} ms.",
                generator.client, generator.workers, generator.cpu_us_per_op, generator.lag.p99_ms
            ))
            @if let Some(cpu) = results.server_cpu_us_per_op { (format!(" Servers: {cpu:.1} \u{b5}s an operation.")) }
            @if let Some(share) = results.others_share { (format!(" Other programs took {:.0} % of the machine.", share * 100.0)) }
        }
        dl { @for (name, value) in &results.config { div { dt { (name) } dd { (value) } } } }
    } }
}

/// Section with the impact of faults and the result of the history check.
fn check_and_faults(results: &BenchResults) -> Html {
    let seconds = |time: Option<f64>| time.map_or_else(|| "-".to_owned(), |time| format!("{time:.2}"));
    html! {
        @if let Some(check) = &results.check {
            h2 { "Check: " (check.verdict) }
            p { (check.operations) " operations on " @if check.keys > 0 { (check.keys) } @else { "all" } " keys were recorded." }
            @for reason in &check.reasons { p { (visible(reason)) } }
        }
        @if !results.faults.is_empty() {
            h2 #faults { "Faults" }
            div.wide { table.numbers {
                tr { @for name in ["fault", "from s", "to s", "silent s", "lost operations", "recovery s"] { th { (name) } } }
                @for fault in &results.faults {
                    tr {
                        td title=(fault.what) { (fault.number) " " (fault.fault) }
                        td { (format!("{:.2}", fault.start_s)) }
                        td { (seconds(fault.end_s)) }
                        td { (format!("{:.2}", fault.silence_s)) }
                        td { (format!("{:.0}", fault.lost)) }
                        td { (seconds(fault.recovery_s)) }
                    }
                }
            } }
        }
    }
}

fn op_rows(name: &str, op: &OpSummary) -> Html {
    html! { (quantiles(&format!("{name} response"), &op.response)) (quantiles(&format!("{name} service"), &op.service)) }
}

fn quantiles(name: &str, q: &Quantiles) -> Html {
    html! {
        tr {
            td { (name) } td { (q.count) }
            @for ms in [q.mean_ms, q.p50_ms, q.p90_ms, q.p99_ms, q.p999_ms, q.p9999_ms, q.max_ms] { td { (format!("{ms:.3}")) } }
        }
    }
}

/// When the last row ends that was under load for its whole length. Later rates would look like a fall.
fn load_end_s(results: &BenchResults) -> f64 {
    let whole = &results.rows[..results.rows.len().saturating_sub(usize::from(results.partial))];
    whole.iter().rfind(|row| !row.outside).or(whole.last()).map_or(0.0, |row| row.t_s + row.length_s)
}

fn time_axis(results: &BenchResults) -> Across {
    Across {
        end: results.rows.last().map_or(0.0, |row| row.t_s + row.length_s),
        label: |t| format!("{} s", label(t)),
    }
}

fn over_time(results: &BenchResults) -> Html {
    let line = |name, class, value: &dyn Fn(&Row) -> Option<f64>| Line {
        name,
        class,
        points: results.rows.iter().map(|row| (row.t_s + row.length_s / 2.0, value(row))).collect(),
    };
    let end_s = load_end_s(results);
    let under_load = |row: &Row, value: f64| (row.t_s < end_s).then_some(value);
    let rates = [
        line("succeeded", "a", &|row| under_load(row, row.ok as f64 / row.length_s)),
        line("failed", "b", &|row| under_load(row, row.failed as f64 / row.length_s)),
        line("backlog", "e", &|row| under_load(row, row.backlog_max as f64)),
    ];
    let time = |q: &Quantiles, ms: f64| (q.count > 0).then_some(ms);
    let times = [
        line("p50", "a", &|row| time(&row.response, row.response.p50_ms)),
        line("p99", "c", &|row| time(&row.response, row.response.p99_ms)),
        line("max", "b", &|row| time(&row.response, row.response.max_ms)),
        line("service p99", "d", &|row| time(&row.service, row.service.p99_ms)),
    ];
    let across = time_axis(results);
    let bands = html! {
        @for fault in results.faults.iter().filter(|fault| fault.start_s <= across.end) {
            @let to_s = fault.end_s.unwrap_or(across.end).min(across.end).max(fault.start_s);
            rect.fault x=(label(fault.start_s)) width=(label(to_s - fault.start_s)) height=(HEIGHT) {
                title { (fault.fault) " from " (label(fault.start_s)) " to " (label(to_s)) " s" }
            }
        }
    };
    html! {
        section #over-time {
            h2 { "Over time" }
            @if !results.faults.is_empty() { p.note { "Grey bands are faults." } }
            div.figures {
                (across.plot_over("Operations per second", &bands, &rates, &Axis::over(&rates, Scale::Linear)))
                (across.plot_over("Response time, ms", &bands, &times, &Axis::over(&times, Scale::Log)))
            }
        }
    }
}

/// A heat map of the response times. Darker means more.
fn heat(rows: &[Row], across: &Across) -> Html {
    let ms = |bucket: u32| 2f64.powf(f64::from(bucket) / 4.0) / 1000.0;
    let all = rows.iter().flat_map(|row| &row.heat);
    let y = Axis::covering(all.clone().flat_map(|&(bucket, _)| [ms(bucket), ms(bucket + 1)]), Scale::Log);
    let most = all.map(|(_, count)| *count).fold(1, u64::max) as f64;
    let cells = html! {
        @for row in rows {
            @for &(bucket, count) in &row.heat {
                @let top = y.at(ms(bucket + 1));
                rect.heat x=(row.t_s) y=(label(top)) width=(row.length_s) height=(label(y.at(ms(bucket)) - top))
                    fill-opacity=(format!("{:.2}", 0.08 + 0.92 * (count as f64).ln_1p() / most.ln_1p())) {
                    title { (count) " from " (label(ms(bucket))) " to " (label(ms(bucket + 1))) " ms at " (row.t_s) " s" }
                }
            }
        }
    };
    across.plot_over("All response times, ms; a stronger colour means more", &cells, &[], &y)
}

/// The name of a line, its class, and its pairs of a percentile and a time in ms.
pub(super) type Curve<'a> = (&'a str, &'static str, &'a [(f64, f64)]);

/// The usual percentile plot: the horizontal axis counts the nines of the percentile.
pub(super) fn curve(curves: [Curve<'_>; 2]) -> Html {
    let nines = |q: f64| (1.0 - q).max(1e-9).recip().log10();
    let lines = curves.map(|(name, class, curve)| Line {
        name,
        class,
        points: curve.iter().map(|(q, ms)| (nines(*q), Some(*ms))).collect(),
    });
    let across = Across {
        // From four on, the marks are whole numbers.
        end: lines.iter().flat_map(|line| &line.points).map(|(nines, _)| nines.ceil()).fold(4.0, f64::max),
        label: |nines| format!("{:.*}%", (nines - 2.0) as usize, 100.0 - 100.0 / 10f64.powf(nines)),
    };
    across.plot("Latency by percentile, ms", &lines, Scale::Log)
}

/// An axis for runs or rounds, which count from 1.
pub(super) fn numbered(count: usize) -> Across {
    Across {
        end: count as f64,
        label: |at| if at >= 1.0 && at.fract() == 0.0 { label(at) } else { String::new() },
    }
}

fn servers(results: &BenchResults) -> Html {
    const CLASSES: [&str; 5] = ["a", "b", "c", "d", "e"];
    const SAMPLE_S_MIN: f64 = 0.5;
    /// A sample that ends this long after the load still counts, since the sampler has its own clock.
    const LATE_S_MAX: f64 = 0.1;
    let end_s = load_end_s(results) + LATE_S_MAX;
    // A restart resets the counters, so the rate across it is unknown.
    let per_s =
        |grown: f64, before: &Usage, after: &Usage| (grown >= 0.0).then(|| grown / (after.t_s - before.t_s));
    let plot = |title: &str, value: &dyn Fn(&Usage, &Usage) -> Option<f64>| {
        let drawn: Vec<Line<'_>> = results
            .servers
            .iter()
            .zip(CLASSES.iter().cycle())
            .map(|((name, seen), class)| Line {
                name,
                class,
                // CPU time is counted in hundredths of a second, too coarse for intervals much shorter than a second.
                points: seen
                    .windows(2)
                    .filter(|pair| pair[1].t_s - pair[0].t_s > SAMPLE_S_MIN && pair[1].t_s <= end_s)
                    .map(|pair| (pair[1].t_s, value(&pair[0], &pair[1])))
                    .collect(),
            })
            .collect();
        let has_values = drawn.iter().flat_map(|line| &line.points).any(|(_, value)| value.is_some());
        html! { @if has_values { (time_axis(results).plot(title, &drawn, Scale::Linear)) } }
    };
    html! {
        @if !results.servers.is_empty() { section #servers {
            h2 { "Servers" }
            div.figures {
                (plot("CPU, cores", &|before, after| per_s(after.cpu_s - before.cpu_s, before, after)))
                (plot("Memory, MiB", &|_, after| Some(after.memory_mib)))
                (plot("Written to disks, MiB/s", &|before, after| per_s(after.written_mib - before.written_mib, before, after)))
                (plot("Flushes of the log, ms each", &|before, after| {
                    let count = after.fsyncs - before.fsyncs;
                    (count > 0.0).then(|| (after.fsync_s - before.fsync_s) * 1000.0 / count)
                }))
            }
        } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use load::{Checked, Outage};

    #[test]
    fn rate_falls_only_in_whole_intervals_of_the_load() {
        for (outside, partial, line) in [
            (true, false, "M0.500 4.8L1.500 4.8"),
            (false, true, "M0.500 4.8L1.500 4.8"),
            (false, false, "M0.500 4.8L1.500 4.8L2.500 99.0"),
        ] {
            let row = |t_s, ok, outside| Row { t_s, length_s: 1.0, ok, outside, ..Row::default() };
            let rows = vec![row(0.0, 100, true), row(1.0, 100, false), row(2.0, 1, outside)];
            let charts = over_time(&BenchResults { rows, partial, ..BenchResults::default() }).into_string();
            assert!(charts.contains(&format!("class=\"a\" d=\"{line}\"")), "{charts}");
        }
    }

    #[test]
    fn the_page_is_whole_and_needs_nothing_from_elsewhere() {
        let mut results = BenchResults { target: "a <b> store".into(), ..BenchResults::default() };
        results.invalid.push("too late".into());
        results.rows.push(Row { length_s: 1.0, ok: 5, heat: vec![(40, 5)], ..Row::default() });
        results.faults.push(Outage { fault: "kill".into(), what: "<n1>".into(), ..Outage::default() });
        results.check = Some(Checked { verdict: "anomaly".into(), ..Checked::default() });
        results.curve = vec![(0.0, 1.0), (0.5, 2.0), (0.99, 30.0)];
        results.servers.insert("n1".into(), vec![Usage::default(), Usage { t_s: 1.0, ..Usage::default() }]);
        let page = page(&results, Head::default(), &[], &[]);
        assert!(page.starts_with("<!DOCTYPE html>") && page.ends_with("</html>"));
        assert!(page.contains("a &lt;b&gt; store") && page.contains("invalid: too late"));
        assert!(page.contains("Check: anomaly") && page.contains("&lt;n1&gt;"));
        assert!(!page.contains("NaN") && !page.contains("src=") && !page.contains("://"), "{page}");
        assert!(page.matches("<figure").count() >= 7);
    }
}
