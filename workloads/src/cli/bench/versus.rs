//! Compares two systems in alternating runs.

use crate::bench::{Session, Setup};
use crate::cli::compare::{self, Compared, Gate, System};
use judge::{Anomaly, Check, Conclusion, Results};
use load::statistics::Run;
use report::inert_line;
use run::failure::Failure;
use run::output::{print, tell_ci};
use run::request::Format;
use std::{fs, io};

impl Session<'_> {
    fn versus_command(&self, other: &str) -> String {
        let mut config = self.config(&self.first);
        config.insert("vs".to_owned(), other.to_owned());
        config.insert("rounds".to_owned(), self.args.rounds.to_string());
        if let Some(share) = self.args.fail_on_regression {
            config.insert("fail-on-regression".to_owned(), share.to_string());
        }
        if let Some(path) = self.args.run.server.etcd_bin.as_ref()
            && other == "etcd"
        {
            config.insert("etcd-bin".to_owned(), path.display().to_string());
        }
        let undecided = if self.args.fail_on_undecided { " --fail-on-undecided" } else { "" };
        self.args.command(self.program, &config) + undecided
    }

    /// Runs two systems alternately, in the order ABBA, and compares them.
    pub(super) fn versus(&self, other: &str, second: &Setup) -> Result<u8, Failure> {
        let (mut before, mut after) = (System::default(), System::default());
        let mut anomalies = Vec::new();
        for turn in 0..2 * self.args.rounds {
            // In the order ABBA, a slow drift of the machine's speed affects both systems equally.
            let is_first = matches!(turn % 4, 0 | 3);
            let dir = self.dir.join(format!("{}-{}", turn + 1, if is_first { "a" } else { "b" }));
            fs::create_dir_all(&dir)?;
            let judged = self.measure(if is_first { &self.first } else { second }, &dir)?;
            if judged.verdict == Conclusion::Anomaly {
                let sentence = inert_line(&format!("{}: {}", dir.display(), judged.sentence));
                anomalies.push(Anomaly { kind: "failed-run".to_owned(), sentence, ..Anomaly::default() });
            }
            let results = judged.figures;
            if results.partial {
                let interrupted = || "interrupted before there was anything to compare".to_owned();
                return Err(Failure::Unknown(results.stopped_for_quota.unwrap_or_else(interrupted)));
            }
            let (run, _) = Run::read(&dir).map_err(Failure::Unknown)?;
            let system = if is_first { &mut before } else { &mut after };
            system.add(run, &dir, &results.invalid);
            system.name = inert_line(&results.target);
        }
        // Two builds of one version describe themselves alike.
        if before.name == after.name {
            after.name.push_str(" (--vs)");
        }
        let effect_min = self.args.fail_on_regression.unwrap_or(0.05);
        let compared = [Compared::new(&before, &after, compare::rules(0.01, effect_min)?)];
        let gate = Gate::of(self.args.fail_on_regression, self.args.fail_on_undecided);
        let mut check = compare::judge(&compared, gate);
        if !anomalies.is_empty() {
            check.verdict = Conclusion::Anomaly;
            check.anomalies.extend(anomalies);
        }
        self.write_comparison(&compared, &check, gate)?;
        compare::tell(&compared, &check, gate, self.args.run.output.format)?;
        if self.args.run.output.format == Format::Text {
            print(&format!("\nagain      {}\n", self.versus_command(other)))?;
        }
        Ok(check.verdict.exit_code())
    }

    /// Writes `compare.json`, and the result for CI, which the files of the single runs do not show.
    fn write_comparison(&self, compared: &[Compared], check: &Check, gate: Gate) -> io::Result<()> {
        secrets::write(self.dir.join("compare.json"), serde_json::to_vec_pretty(compared)?)?;
        let results = Results { verdict: check.verdict, checks: vec![check.clone()], ..Results::default() };
        secrets::write(self.dir.join(report::JUNIT), report::junit(&results).map_err(io::Error::other)?)?;
        let table = report::fenced(compare::text(compared, check, gate).trim_end());
        let summary = format!("## Assay comparison: {}\n\n{table}\n", check.verdict);
        tell_ci(&summary);
        secrets::write(self.dir.join(report::SUMMARY), summary)
    }
}
