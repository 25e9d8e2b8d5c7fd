//! Compares two systems in alternating runs.

use crate::campaigns::bench::{Session, Setup};
use crate::cli::compare::{self, Compared, Gate};
use crate::cli::{Failure, Format, print};
use crate::load::statistics::Run;
use crate::report::{Conclusion, inert_line};

/// Reasons why runs are invalid. Each run's own report has its reasons.
const NOTES_SHOWN: usize = 5;

impl Session<'_> {
    fn versus_command(&self, other: &str) -> String {
        let mut config = self.config(&self.first);
        config.insert("vs".to_owned(), other.to_owned());
        config.insert("rounds".to_owned(), self.args.rounds.to_string());
        if let Some(share) = self.args.fail_on_regression {
            config.insert("fail-on-regression".to_owned(), share.to_string());
        }
        if let Some(path) = self.args.etcd_bin.as_ref()
            && other == "etcd"
        {
            config.insert("etcd-bin".to_owned(), path.display().to_string());
        }
        let undecided = if self.args.fail_on_undecided { " --fail-on-undecided" } else { "" };
        self.args.command(self.program, &config) + undecided
    }

    /// Runs two systems alternately, in the order ABBA, and compares them.
    pub(super) fn versus(&self, other: &str, second: &Setup) -> Result<u8, Failure> {
        let mut before = Vec::new();
        let mut after = Vec::new();
        let mut notes = Vec::new();
        let mut names = (String::new(), String::new());
        let mut verdict = Conclusion::Valid;
        for turn in 0..2 * self.args.rounds {
            // In the order ABBA, a slow drift of the machine's speed affects both systems equally.
            let is_first = matches!(turn % 4, 0 | 3);
            let dir = self.dir.join(format!("{}-{}", turn + 1, if is_first { "a" } else { "b" }));
            std::fs::create_dir_all(&dir)?;
            let judged = self.measure(if is_first { &self.first } else { second }, &dir)?;
            verdict = verdict.max(judged.verdict);
            let results = judged.figures;
            if results.partial {
                return Err(Failure::Unknown("interrupted before there was anything to compare".into()));
            }
            let invalid = results.invalid.iter().map(|reason| inert_line(reason));
            notes.extend(invalid.map(|reason| format!("{}: INVALID: {reason}", dir.display())));
            let (run, _) = Run::read(&dir).map_err(Failure::Unknown)?;
            if is_first { &mut before } else { &mut after }.push(run);
            *if is_first { &mut names.0 } else { &mut names.1 } = inert_line(&results.target);
        }
        // Two builds of one version describe themselves alike.
        if names.0 == names.1 {
            names.1.push_str(" (--vs)");
        }
        let effect_min = self.args.fail_on_regression.unwrap_or(0.05);
        let compared =
            [Compared::new((names.0, &before), (names.1, &after), compare::rules(0.01, effect_min)?)];
        std::fs::write(
            self.dir.join("compare.json"),
            serde_json::to_vec_pretty(&compared).map_err(std::io::Error::from)?,
        )?;
        compare::tell(&compared, &notes[..notes.len().min(NOTES_SHOWN)], self.args.format)?;
        if self.args.format == Format::Text {
            print(&format!("\nagain      {}\n", self.versus_command(other)))?;
        }
        if verdict == Conclusion::Anomaly {
            return Ok(verdict.exit_code());
        }
        let gate = Gate::of(self.args.fail_on_regression, self.args.fail_on_undecided);
        Ok(compare::status(&compared, !notes.is_empty(), gate))
    }
}
