//! The results of a benchmark as text.

use super::judged::JudgedBench;
use load::{ADAPTER_SUFFIX, BenchResults, OpSummary, Outage, Quantiles, Usage};
use report::inert::inert;
use report::inert_line;
use std::fmt::Write;
use std::path::Path;

pub(super) const QUANTILES_HEAD: &str =
    "ms                             count     mean      p50      p90      p99    p99.9      max";

/// The summary that `assay bench` prints at the end.
pub(crate) fn judged_text(judged: &JudgedBench, dir: &Path, colour: bool) -> String {
    let mut out = String::new();
    // Writing to a string cannot fail.
    let _ = write(&mut out, judged, dir, colour);
    out
}

fn write(out: &mut String, judged: &JudgedBench, dir: &Path, colour: bool) -> Result<(), std::fmt::Error> {
    let results = &inert(&judged.figures);
    let (bold, red, plain) = if colour { ("\x1b[1m", "\x1b[31m", "\x1b[0m") } else { ("", "", "") };
    writeln!(out, "{bold}{}{plain}  {}", results.target, results.started)?;
    writeln!(out, "{bold}{}{plain}\n\n{QUANTILES_HEAD}", throughput(results))?;
    for (name, op) in &results.ops {
        write_op(out, name, op)?;
    }
    if results.ops.len() > 1 {
        write_op(out, "all", &results.all)?;
    }
    rows_apart(results).try_for_each(|(name, times)| writeln!(out, "{}", quantiles(&name, times)))?;
    for (name, op) in &results.ops {
        for (kind, count) in &op.errors {
            writeln!(out, "{red}{count} x {name}: {kind}{plain}")?;
        }
    }
    if let Some(reads) = reads(results) {
        writeln!(out, "reads: {reads}")?;
    }
    if let Some(error) = &results.error {
        writeln!(out, "{red}last error: {error}{plain}")?;
    }
    if let Some(text) = results.shortfall() {
        writeln!(out, "{red}{text}{plain}")?;
    }
    let generator = &results.generator;
    writeln!(
        out,
        "\ngenerator  {} client, {} worker(s), {:.2} us CPU per operation, busy {:.0} % at most, {:.0} % of the \
         machine; lag p50 {:.3} ms, p99 {:.3} ms",
        generator.client,
        generator.workers,
        generator.cpu_us_per_op,
        generator.busy_max * 100.0,
        generator.machine_share * 100.0,
        generator.lag.p50_ms,
        generator.lag.p99_ms
    )?;
    if let Some(cpu) = results.server_cpu_us_per_op {
        writeln!(out, "servers    {cpu:.1} us CPU per operation")?;
    }
    let adapters = results.servers.iter().filter(|(name, _)| name.ends_with(ADAPTER_SUFFIX));
    let adapters_s: f64 = adapters.map(|(_, seen)| Usage::grown(seen, |usage| usage.cpu_s)).sum();
    let done: u64 = results.rows.iter().map(|row| row.ok + row.failed).sum();
    if adapters_s > 0.0 && done > 0 {
        writeln!(out, "adapters   {:.1} us CPU per operation", adapters_s * 1e6 / done as f64)?;
    }
    for (name, seen) in &results.servers {
        let Some(last) = seen.last() else { continue };
        let fsyncs = Usage::grown(seen, |usage| usage.fsyncs);
        let fsync_s = Usage::grown(seen, |usage| usage.fsync_s);
        let cpu_s = Usage::grown(seen, |usage| usage.cpu_s);
        write!(out, "  {name:<10} CPU {cpu_s:.2} s, memory {:.0} MiB", last.memory_mib)?;
        if !name.ends_with(ADAPTER_SUFFIX) {
            write!(out, ", written {:.0} MiB", Usage::grown(seen, |usage| usage.written_mib))?;
            // Only stores with etcd's metrics count them.
            if fsyncs > 0.0 {
                write!(out, ", {fsyncs:.0} fsyncs of {:.2} ms", fsync_s * 1000.0 / fsyncs)?;
            }
            write!(out, ", data {:.0} MiB", last.data_mib)?;
        }
        writeln!(out)?;
    }
    if let Some(share) = results.others_share {
        writeln!(out, "others     took {:.0} % of the machine's CPU", share * 100.0)?;
    }
    if results.compactions > 0 {
        writeln!(out, "compacted  {} times", results.compactions)?;
    }
    write_faults(out, &results.faults)?;
    if let Some(check) = &results.check {
        let keys = if check.keys > 0 { check.keys.to_string() } else { "all".to_owned() };
        let verdict = &check.verdict;
        writeln!(out, "\ncheck      {bold}{verdict}{plain}  {} operations on {keys} keys", check.operations)?;
        for reason in &check.reasons {
            writeln!(out, "  {red}{reason}{plain}")?;
        }
    }
    for reason in &results.invalid {
        writeln!(out, "{red}INVALID{plain}    {reason}")?;
    }
    if results.partial {
        writeln!(out, "{red}partial{plain}    the load ended early")?;
    }
    judged.notes.iter().try_for_each(|note| writeln!(out, "note       {}", inert_line(note)))?;
    judged.objective_lines().try_for_each(|line| writeln!(out, "objective  {line}"))?;
    writeln!(out, "\nverdict    {bold}{}{plain}  {}", judged.verdict, inert_line(&judged.sentence))?;
    writeln!(out, "\nreport     {}", dir.join("report.html").display())?;
    writeln!(out, "\nrepeat     {}", results.command)
}

fn write_faults(out: &mut String, faults: &[Outage]) -> Result<(), std::fmt::Error> {
    if faults.is_empty() {
        return Ok(());
    }
    writeln!(out, "\nfault                        from s     to s    silent s    lost ops    recovery s")?;
    let seconds = |time: Option<f64>| time.map_or_else(|| "-".to_owned(), |time| format!("{time:.2}"));
    for fault in faults {
        let Outage { fault: name, number, what, start_s, end_s, lost, silence_s, recovery_s } = fault;
        let name = format!("{number} {name}");
        let [end, recovery] = [*end_s, *recovery_s].map(seconds);
        writeln!(out, "{name:<26}{start_s:>9.2}{end:>9}{silence_s:>12.2}{lost:>12.0}{recovery:>14}  {what}")?;
    }
    Ok(())
}

pub(super) fn throughput(results: &BenchResults) -> String {
    let target = results.target_per_s.map_or("closed loop".to_owned(), |rate| format!("{rate:.0}/s due"));
    format!(
        "{:.0}/s over {:.0} s ({target}), {} failed, backlog at most {}",
        results.per_s, results.measured_s, results.all.failed, results.backlog_max
    )
}

pub(super) fn reads(results: &BenchResults) -> Option<String> {
    let OpSummary { hits, misses, .. } = results.all;
    (hits + misses > 0).then(|| format!("{hits} hits, {misses} misses"))
}

fn write_op(out: &mut String, name: &str, op: &OpSummary) -> std::fmt::Result {
    writeln!(out, "{}", quantiles(&format!("{name} response"), &op.response))?;
    writeln!(out, "{}", quantiles(&format!("{name} service"), &op.service))
}

/// The times that the percentiles of the operations do not show: those of refusals, and of slow nodes in a closed loop.
pub(super) fn rows_apart(results: &BenchResults) -> impl Iterator<Item = (String, &Quantiles)> {
    let refused = results.ops.iter().map(|(name, op)| (format!("{name} refused"), &op.refused));
    let nodes = results.slow_nodes.iter().map(|(node, times)| (format!("slow node {node}"), times));
    refused.chain(nodes).filter(|(_, times)| times.count > 0)
}

/// A row below [`QUANTILES_HEAD`].
pub(super) fn quantiles(name: &str, q: &Quantiles) -> String {
    let times =
        [q.mean_ms, q.p50_ms, q.p90_ms, q.p99_ms, q.p999_ms, q.max_ms].map(|ms| format!("{:>9}", short(ms)));
    format!("{name:<26}{:>10}{}", q.count, times.concat())
}

/// Formats a time with three significant digits.
pub(super) fn short(ms: f64) -> String {
    if ms >= 100.0 {
        format!("{ms:.0}")
    } else if ms >= 10.0 {
        format!("{ms:.1}")
    } else {
        format!("{ms:.2}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bench_text_reports_failures() {
        let mut results = BenchResults { partial: true, command: "assay bench".into(), ..Default::default() };
        results.invalid.push("the generator was late".into());
        results.all.failed = 3;
        let mut op = OpSummary::default();
        op.errors.insert("unavailable".into(), 3);
        op.refused.count = 3;
        results.ops.insert("put".into(), op);
        let text =
            judged_text(&JudgedBench { figures: results, ..JudgedBench::default() }, Path::new("out"), false);
        for say in [
            "INVALID",
            "was late",
            "partial",
            "3 x put: unavailable",
            "put refused",
            "closed loop",
            "repeat     assay bench",
        ] {
            assert!(text.contains(say), "no `{say}` in {text}");
        }
        assert!(!text.contains('\x1b'));
    }
}
