//! The results of a run on one screen of a terminal.

use super::{
    figures,
    inert::inert,
    losses,
    page::cut,
    results::{Conclusion, Counts, Results, TESTED},
    served::during_faults,
    text::{paint, reasons, verdict_line},
};
use std::{
    collections::BTreeMap,
    fmt::{self, Write as _},
    path::Path,
};

/// Maximum number of lines of the first witness, and of reasons and notes.
const WITNESS_LINES: usize = 8;
const REASONS_MAX: usize = 3;
const LINE_CHARS: usize = 300;

/// A row for each workload, the faults in short, the first anomaly, the verdict, and where the rest is.
pub(crate) fn screen(results: &Results, dir: &Path, colour: bool) -> String {
    let mut out = String::new();
    // Writing to a string cannot fail.
    let _ = write(&mut out, &inert(results), dir, colour);
    out
}

fn write(out: &mut String, results: &Results, dir: &Path, colour: bool) -> fmt::Result {
    let width =
        results.workloads.iter().map(|workload| workload.name.len()).fold("workload".len(), usize::max);
    writeln!(out, "\n{:width$}       ok   fail   info   p50 ms   p99 ms  verdict", "workload")?;
    for workload in &results.workloads {
        let Counts { ok, fail, info } =
            workload.counts.values().copied().fold(Counts::default(), Counts::plus);
        let (name, time, verdict) = (&workload.name, workload.response, paint(workload.verdict, colour));
        let [p50, p99] = [time.p50_ms, time.p99_ms].map(|ms| time.cell(ms));
        writeln!(out, "{name:width$}{ok:>9}{fail:>7}{info:>7}{p50:>9}{p99:>9}  {verdict}")?;
    }
    write_faults(out, results)?;
    if let Some((workload, _, anomaly)) = results.clearest_anomaly() {
        writeln!(out, "\nANOMALY {} in {workload}\n  {}", anomaly.kind, anomaly.sentence)?;
        for line in anomaly.text.lines().take(WITNESS_LINES) {
            writeln!(out, "  {}", cut(line, LINE_CHARS))?;
        }
    }
    writeln!(out, "\n{}", verdict_line(results, colour))?;
    let more = match results.verdict {
        Conclusion::Anomaly => Vec::from_iter(
            results.anomalies().nth(1).map(|_| format!("{} anomalies in all", results.anomalies().count())),
        ),
        Conclusion::Valid | Conclusion::Unknown => reasons(results),
    };
    let (tested, notes): (Vec<_>, Vec<_>) =
        results.notes.iter().cloned().partition(|note| note.starts_with(TESTED));
    let notes = notes.iter().map(|note| format!("note: {note}"));
    let untested = results.left_out.iter().map(|what| format!("not tested: {what}"));
    let lines = more.into_iter().take(REASONS_MAX).chain(losses::all(results)).chain(figures::all(results));
    let checks = results.workloads.iter().flat_map(|workload| &workload.checks);
    lines
        .chain(checks.flat_map(figures::uncompared))
        .chain(tested)
        .chain(untested)
        .chain(notes.take(REASONS_MAX))
        .try_for_each(|line| writeln!(out, "  {}", cut(&line, LINE_CHARS)))?;
    writeln!(out, "\nreport    {}  (--verbose prints the details)", dir.join(super::PAGE).display())?;
    writeln!(out, "repeat    {}", results.run.command)
}

fn write_faults(out: &mut String, results: &Results) -> fmt::Result {
    let mut families: BTreeMap<&str, usize> = BTreeMap::new();
    results.faults.iter().for_each(|fault| *families.entry(&fault.f).or_default() += 1);
    if families.is_empty() {
        return Ok(());
    }
    let counts: Vec<String> = families.iter().map(|(family, count)| format!("{count} {family}")).collect();
    let proof = match results.faults.iter().filter(|fault| !fault.is_proved()).count() {
        0 => "all with proof".to_owned(),
        unproved if results.faults.iter().all(|fault| !fault.proof.is_null()) => {
            format!("{unproved} missed the store")
        }
        unproved => format!("{unproved} without proof"),
    };
    write!(out, "\nfaults: {}, {proof}", counts.join(", "))?;
    match during_faults(results).share() {
        Some(share) => writeln!(out, "; {:.0} % of the load was served meanwhile", share * 100.0),
        None => writeln!(out),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::{Anomaly, Check, FaultResult, WorkloadResult};

    #[test]
    fn many_faults_and_anomalies_fit_one_screen() {
        let anomaly = Anomaly { kind: "stale-read".into(), text: "#1\n".repeat(100), ..Anomaly::default() };
        let checks = vec![Check { anomalies: vec![anomaly; 5], ..Check::default() }];
        let results = Results {
            verdict: Conclusion::Anomaly,
            workloads: vec![WorkloadResult { name: "kv".into(), checks, ..WorkloadResult::default() }; 10],
            faults: vec![FaultResult { f: "kill".into(), ..FaultResult::default() }; 200],
            notes: vec!["a note".into(); 20],
            ..Results::default()
        };
        let text = screen(&results, Path::new("out"), false);
        assert!(text.lines().count() <= 40, "{text}");
        for part in [
            "200 kill, 200 without proof",
            "ANOMALY stale-read in kv",
            "50 anomalies in all",
            "out/report.html",
        ] {
            assert!(text.contains(part), "{part}: {text}");
        }
    }
}
