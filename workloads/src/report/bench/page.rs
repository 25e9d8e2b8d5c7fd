//! The results of a benchmark as one self-contained HTML page.

use super::{figure::Across, judged::JudgedBench};
use crate::{
    load::{BenchResults, OpSummary, Quantiles, Row, Usage},
    report::chart::{Axis, HEIGHT, Line, Scale, label},
};
use maud::{DOCTYPE, Markup, PreEscaped, html};

pub(super) const STYLE: &str = "body{font:15px/1.45 system-ui,sans-serif;max-width:1060px;margin:2em auto;padding:0 1em;color:#222}\
h1{font-size:1.4em}h2{font-size:1.1em;margin-top:1.8em}figure{position:relative;height:210px;margin:1em 2em 2em 4em}\
svg{width:100%;height:100%}path{fill:none;stroke-width:1.6;stroke-linecap:round}path,line{vector-effect:non-scaling-stroke}\
figure span{position:absolute;font-size:11px;color:#666;white-space:nowrap}\
.ymark{right:100%;transform:translate(-6px,-50%)}.tick{top:100%;transform:translate(-50%,4px)}\
.a{stroke:#1b6ca8;color:#1b6ca8}.b{stroke:#d1495b;color:#d1495b}.c{stroke:#2e8b57;color:#2e8b57}\
.d{stroke:#8d6cab;color:#8d6cab}.e{stroke:#777;color:#777}.grid{stroke:#ddd}\
.heat{fill:#1b6ca8}.band{fill:#d1495b;fill-opacity:.13}.legend span{margin-right:1.2em}table{border-collapse:collapse}td,th{padding:.15em .7em;text-align:right}\
td:first-child,th:first-child{text-align:left}.bad{color:#b00020;font-weight:600}code{background:#f3f3f3;padding:.1em .3em}";

/// Renders the page.
pub fn bench_html(results: &BenchResults) -> String {
    page(results, &html! {})
}

/// The same with the verdict.
pub(crate) fn judged_html(judged: &JudgedBench) -> String {
    let verdict = html! {
        p { strong { "Verdict: " (judged.verdict.to_string()) } " \u{2014} " (judged.sentence) }
        @if let Some((outcome, misses)) = judged.objective() {
            p { strong { "Objective " (outcome) } }
            @for miss in misses { p.bad { (miss) } }
        }
        @for note in &judged.notes { p { "Note: " (note) } }
    };
    page(&judged.figures, &verdict)
}

fn page(results: &BenchResults, verdict: &Markup) -> String {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                title { "bench: " (results.target) }
                style { (PreEscaped(STYLE)) }
            }
            body {
                h1 { (results.target) }
                p { (results.started) ", " (results.machine.cpu) ", " (results.machine.cores) " cores, Linux " (results.machine.kernel) }
                (verdict)
                @for reason in &results.invalid { p.bad { "INVALID: " (reason) } }
                @if results.partial { p.bad { "partial: the run was interrupted" } }
                (numbers(results))
                (check_and_faults(results))
                (over_time(results))
                h2 { "Latency by percentile" }
                (curve(results))
                (servers(results))
                h2 { "Settings" }
                table { @for (name, value) in &results.config { tr { td { (name) } td { (value) } } } }
                p { "Again: " code { (results.command) } }
            }
        }
    };
    page.into_string()
}

fn numbers(results: &BenchResults) -> Markup {
    let generator = &results.generator;
    html! {
        p {
            strong { (format!("{:.0}/s", results.per_s)) }
            @match results.target_per_s {
                Some(rate) => { (format!(" of {rate:.0}/s due")) }
                None => { " in a closed loop" }
            }
            (format!(", {} failed, backlog at most {}", results.all.failed, results.backlog_max))
        }
        table {
            tr { th { "ms" } @for name in ["count", "mean", "p50", "p90", "p99", "p99.9", "p99.99", "max"] { th { (name) } } }
            @for (name, op) in &results.ops { (op_rows(name, op)) }
            @if results.ops.len() > 1 { (op_rows("all", &results.all)) }
        }
        @for (name, op) in &results.ops {
            @for (kind, count) in &op.errors { p.bad { (count) " \u{d7} " (name) ": " (kind) } }
        }
        @if let Some(error) = &results.error { p.bad { "last error: " (error) } }
        @if let Some(text) = results.shortfall() { p.bad { (text) } }
        p {
            (format!(
                "Generator: {} client, {} worker(s), {:.2} \u{b5}s of CPU an operation, lag p99 {:.3} ms.",
                generator.client, generator.workers, generator.cpu_us_per_op, generator.lag.p99_ms
            ))
            @if let Some(cpu) = results.server_cpu_us_per_op { (format!(" Servers: {cpu:.1} \u{b5}s an operation.")) }
            @if let Some(share) = results.others_share { (format!(" Others took {:.0} % of the machine.", share * 100.0)) }
        }
    }
}

/// Section with the impact of faults and the result of the history check.
fn check_and_faults(results: &BenchResults) -> Markup {
    let seconds = |time: Option<f64>| time.map_or_else(|| "-".to_owned(), |time| format!("{time:.2}"));
    html! {
        @if let Some(check) = &results.check {
            h2 { "Check: " (check.verdict) }
            p { (check.operations) " operations on " @if check.keys > 0 { (check.keys) } @else { "all" } " keys were recorded." }
            @for reason in &check.reasons { p.bad { (reason) } }
        }
        @if !results.faults.is_empty() {
            h2 { "Faults" }
            table {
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
            }
        }
    }
}

fn op_rows(name: &str, op: &OpSummary) -> Markup {
    html! { (quantiles(&format!("{name} response"), &op.response)) (quantiles(&format!("{name} service"), &op.service)) }
}

fn quantiles(name: &str, q: &Quantiles) -> Markup {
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

fn over_time(results: &BenchResults) -> Markup {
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
        @for fault in &results.faults {
            @let to_s = fault.end_s.unwrap_or(across.end).max(fault.start_s);
            rect.band x=(label(fault.start_s)) width=(label(to_s - fault.start_s)) height=(HEIGHT) {
                title { (fault.fault) " from " (label(fault.start_s)) " to " (label(to_s)) " s" }
            }
        }
    };
    html! {
        h2 { "Operations per second" }
        (across.plot_over(&bands, &rates, &Axis::over(&rates, Scale::Linear)))
        @if !results.faults.is_empty() { p { "Red bands are faults." } }
        h2 { "Response time, ms" }
        (heat(&results.rows, &across))
        (across.plot_over(&bands, &times, &Axis::over(&times, Scale::Log)))
    }
}

/// A heat map of the response times. Darker means more.
fn heat(rows: &[Row], across: &Across) -> Markup {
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
    across.plot_over(&cells, &[], &y)
}

/// The usual percentile plot: the horizontal axis counts the nines of the percentile.
fn curve(results: &BenchResults) -> Markup {
    let nines = |q: f64| (1.0 - q).max(1e-9).recip().log10();
    let line = |name, class, curve: &[(f64, f64)]| Line {
        name,
        class,
        points: curve.iter().map(|(q, ms)| (nines(*q), Some(*ms))).collect(),
    };
    let across = Across {
        // From four on, the marks are whole numbers.
        end: results.curve.iter().map(|(q, _)| nines(*q).ceil()).fold(4.0, f64::max),
        label: |nines| format!("{:.*}%", (nines - 2.0) as usize, 100.0 - 100.0 / 10f64.powf(nines)),
    };
    across.plot(
        &[line("response, ms", "a", &results.curve), line("service, ms", "d", &results.service_curve)],
        Scale::Log,
    )
}

fn servers(results: &BenchResults) -> Markup {
    const CLASSES: [&str; 5] = ["a", "b", "c", "d", "e"];
    const SAMPLE_S_MIN: f64 = 0.5;
    /// A sample that ends this long after the load still counts, since the sampler has its own clock.
    const LATE_S_MAX: f64 = 0.1;
    let end_s = load_end_s(results) + LATE_S_MAX;
    // A restart resets the counters, so the rate across it is unknown.
    let per_s =
        |grown: f64, before: &Usage, after: &Usage| (grown >= 0.0).then(|| grown / (after.t_s - before.t_s));
    let plot = |value: &dyn Fn(&Usage, &Usage) -> Option<f64>| {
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
        time_axis(results).plot(&drawn, Scale::Linear)
    };
    html! {
        @if !results.servers.is_empty() {
            h2 { "CPU of the servers, cores" }
            (plot(&|before, after| per_s(after.cpu_s - before.cpu_s, before, after)))
            h2 { "Memory, MiB" }
            (plot(&|_, after| Some(after.memory_mib)))
            h2 { "Written to disks, MiB/s" }
            (plot(&|before, after| per_s(after.written_mib - before.written_mib, before, after)))
            h2 { "Flushes of the log, ms each" }
            (plot(&|before, after| {
                let count = after.fsyncs - before.fsyncs;
                (count > 0.0).then(|| (after.fsync_s - before.fsync_s) * 1000.0 / count)
            }))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::{Checked, Outage};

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
        let page = bench_html(&results);
        assert!(page.starts_with("<!DOCTYPE html>") && page.ends_with("</html>"));
        assert!(page.contains("a &lt;b&gt; store") && page.contains("INVALID: too late"));
        assert!(page.contains("Check: anomaly") && page.contains("&lt;n1&gt;"));
        assert!(!page.contains("NaN") && !page.contains("src=") && !page.contains("href="), "{page}");
        assert!(page.matches("<svg").count() >= 7);
    }
}
