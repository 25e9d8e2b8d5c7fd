//! Compares two systems in alternating runs.

use crate::bench::comparison::{self, Compared, Entry, Gate, System};
use crate::bench::report as shown;
use crate::bench::{Session, Setup};
use judge::{Anomaly, Check, Conclusion, Results};
use load::statistics::{Metric, ROUNDS_MAX, ROUNDS_MIN, Rules, Run};
use report::inert_line;
use run::failure::Failure;
use run::output::{print, print_json, tell_ci};
use run::request::Format;
use std::io::Write;
use std::time::{Duration, Instant};
use std::{fs, io};

/// Without `--rounds`, no further round begins after this time.
const TIME_MAX: Duration = Duration::from_secs(600);

/// The runs so far.
#[derive(Default)]
struct Rounds {
    systems: [System; 2],
    anomalies: Vec<Anomaly>,
}

impl Session<'_> {
    fn versus_command(&self, other: &str) -> String {
        let mut config = self.config(&self.first);
        config.insert("vs".to_owned(), other.to_owned());
        config.extend(self.args.rounds.map(|rounds| ("rounds".to_owned(), rounds.to_string())));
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

    /// Runs two systems alternately until the comparison is decided, or its rounds or its time are used up.
    pub(super) fn versus(&self, other: &str, second: &Setup) -> Result<u8, Failure> {
        let usual = Rules::default();
        let rules = Rules { effect_min: self.args.fail_on_regression.unwrap_or(usual.effect_min), ..usual };
        let gate = Gate::of(self.args.fail_on_undecided);
        let compare = |[before, after]: &[System; 2]| Compared::of_rounds(before, after, rules, gate);
        let begun = Instant::now();
        let mut rounds = Rounds::default();
        let wanted = self.args.rounds.unwrap_or(ROUNDS_MIN);
        // A round that does not count is played again.
        for done in 0..self.args.rounds.map_or(ROUNDS_MAX, |rounds| rounds.saturating_mul(2)) {
            if done >= wanted {
                let so_far = compare(&rounds.systems);
                let counted = done - so_far.left_out.len();
                let is_short = counted < wanted && so_far.flaws.is_empty();
                let may_add = self.args.rounds.is_none() && so_far.is_open && begun.elapsed() < TIME_MAX;
                if !(is_short || may_add) || !rounds.anomalies.is_empty() {
                    break;
                }
                let _ = writeln!(
                    secrets::stderr(),
                    "undecided after {counted} rounds; adding one, or Ctrl-C shows the result so far"
                );
            }
            match self.round(done, second, &mut rounds)? {
                None => {}
                // The further rounds were optional.
                Some(_) if done >= wanted => break,
                Some(why) => return Err(Failure::Unknown(why)),
            }
        }
        let Rounds { mut systems, anomalies } = rounds;
        // Two builds of one version describe themselves alike.
        if systems[0].name == systems[1].name {
            systems[1].name.push_str(" (--vs)");
        }
        let compared = [compare(&systems)];
        let mut check = comparison::judge(&compared);
        if !anomalies.is_empty() {
            check.verdict = Conclusion::Anomaly;
            check.anomalies.extend(anomalies);
        }
        let command = self.versus_command(other);
        let text = shown::comparison::text(&compared[0], &check);
        let page = self.dir.join(report::PAGE);
        secrets::write(
            &page,
            shown::comparison_page::page(&compared[0], systems.each_ref(), &check, &command),
        )?;
        self.write_comparison(&compared, &check, &text)?;
        let count = systems[0].entries.len() - compared[0].left_out.len();
        match self.args.run.output.format {
            Format::Json => print_json(&compared)?,
            Format::Text => print(&format!(
                "\n{text}\nrounds     {count}\nreport     {}\nagain      {command}\n",
                page.display()
            ))?,
        }
        Ok(check.verdict.exit_code())
    }

    /// Measures both systems once. Returns why the round ended early, in which case its runs do not count.
    fn round(&self, done: usize, second: &Setup, rounds: &mut Rounds) -> Result<Option<String>, Failure> {
        let mut entries = Vec::new();
        // In the order ABBA, a slow drift of the machine's speed affects both systems equally.
        for (turn, side) in [done % 2, 1 - done % 2].into_iter().enumerate() {
            let dir = self.dir.join(format!("{}-{}", 2 * done + turn + 1, ["a", "b"][side]));
            fs::create_dir_all(&dir)?;
            let interrupted = || "interrupted before there was anything to compare".to_owned();
            let name = format!("round {}, {}", done + 1, ["before", "after"][side]);
            let judged = match self.measure([&self.first, second][side], &dir, Some(&name)) {
                Err(_) if self.is_stopped() => return Ok(Some(interrupted())),
                judged => judged?,
            };
            if judged.verdict == Conclusion::Anomaly {
                let sentence = inert_line(&format!("{}: {}", dir.display(), judged.sentence));
                rounds.anomalies.push(Anomaly {
                    kind: "failed-run".to_owned(),
                    sentence,
                    ..Anomaly::default()
                });
            }
            if judged.figures.partial || self.is_stopped() {
                return Ok(Some(judged.figures.stopped_for_quota.unwrap_or_else(interrupted)));
            }
            let (run, _) = Run::read(&dir).map_err(Failure::Unknown)?;
            let figures = [Metric::Throughput, Metric::P50, Metric::P99].map(|metric| {
                format!("{metric} {}", shown::comparison::with_unit(metric, run.value(metric)))
            });
            let entry = Entry::of_round(
                run,
                &dir,
                &judged.figures,
                &judged.objectives,
                &judged.route_flaws,
                judged.lag.as_deref(),
            );
            let mark = if entry.is_sound() { "" } else { ", INVALID" };
            let _ = writeln!(secrets::stderr(), "{name}: {}{mark}", figures.join(", "));
            entries.push((side, entry));
            rounds.systems[side].name = inert_line(&judged.figures.target);
        }
        entries.into_iter().for_each(|(side, entry)| rounds.systems[side].entries.push(entry));
        Ok(None)
    }

    /// Writes `compare.json`, and the result for CI, which the files of the single runs do not show.
    fn write_comparison(&self, compared: &[Compared], check: &Check, text: &str) -> io::Result<()> {
        secrets::write(self.dir.join("compare.json"), serde_json::to_vec_pretty(compared)?)?;
        let results = Results { verdict: check.verdict, checks: vec![check.clone()], ..Results::default() };
        secrets::write(self.dir.join(report::JUNIT), report::junit(&results).map_err(io::Error::other)?)?;
        let verdict = check.verdict;
        let summary = format!("## Assay comparison: {verdict}\n\n{}\n", report::fenced(text.trim_end()));
        tell_ci(&summary);
        secrets::write(self.dir.join(report::SUMMARY), summary)
    }
}
