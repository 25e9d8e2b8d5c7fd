//! Compares two systems, and adds pairs of runs until the comparison is decided.

use crate::bench::comparison::{self, Compared, Gate, Look, PAIRS_MAX};
use crate::bench::report as shown;
use crate::bench::{Pairs, Session};
use judge::{Check, Conclusion, Results};
use load::statistics::Rules;
use run::failure::Failure;
use run::output::{print, print_json, tell_ci};
use run::request::Format;
use std::io::{self, Write};
use std::time::{Duration, Instant};

/// Without `--rounds`, no further pair begins after this time.
const TIME_MAX: Duration = Duration::from_secs(600);
/// A neighbour that never rests may hide a regression. For so long, a comparison waits for calm before it passes.
const CALM_WAIT: Duration = Duration::from_secs(120);
/// Fewer pairs do not show that further ones are useless.
const PAIRS_MIN: usize = 4;

impl Session<'_> {
    fn versus_command(&self, other: &str) -> String {
        let mut config = self.config(&self.first);
        config.insert("vs".to_owned(), other.to_owned());
        config.extend(self.args.rounds.map(|rounds| ("rounds".to_owned(), rounds.to_string())));
        if let Some(sizes) = &self.args.fail_on_regression {
            config.insert("fail-on-regression".to_owned(), sizes.to_string());
        }
        if let Some(path) = self.args.run.server.etcd_bin.as_ref()
            && other == "etcd"
        {
            config.insert("etcd-bin".to_owned(), path.display().to_string());
        }
        let undecided = if self.args.fail_on_undecided { " --fail-on-undecided" } else { "" };
        self.args.command(self.program, &config) + undecided
    }

    pub(super) fn versus(&self, other: &str) -> Result<u8, Failure> {
        let begun = Instant::now();
        let mut pairs = Pairs::begin(self)?;
        let compared = [self.add_until_decided(&mut pairs)?];
        let mut check = comparison::judge(&compared);
        if !pairs.anomalies.is_empty() {
            check.verdict = Conclusion::Anomaly;
            check.anomalies.append(&mut pairs.anomalies);
        }
        let command = self.versus_command(other);
        let text = shown::comparison::text(&compared[0], &check);
        let page = self.dir.join(report::PAGE);
        secrets::write(
            &page,
            shown::comparison_page::page(&compared[0], pairs.systems.each_ref(), &check, &command),
        )?;
        self.write_comparison(&compared, &check, &text)?;
        let count = pairs.count() - compared[0].left_out.len();
        match self.args.run.output.format {
            Format::Json => print_json(&compared)?,
            Format::Text => print(&format!(
                "\n{text}\npairs      {count}, in {} s\nreport     {}\nrepeat     {command}\n",
                begun.elapsed().as_secs(),
                page.display()
            ))?,
        }
        Ok(check.verdict.exit_code())
    }

    /// It also ends when its pairs or its time are used up.
    fn add_until_decided(&self, pairs: &mut Pairs<'_>) -> Result<Compared, Failure> {
        let rules =
            Rules { sizes: self.args.fail_on_regression.clone().unwrap_or_default(), ..Rules::default() };
        let begun = Instant::now();
        // The runs for the objectives stay only if they rule out `valid`.
        let is_settled = pairs.count() > 0;
        loop {
            if !is_settled && !pairs.is_over() {
                pairs.add()?;
            }
            let count = pairs.count();
            let is_short = count < self.args.rounds.unwrap_or(1);
            if let (0, Some(why)) = (count, &pairs.early_end) {
                return Err(Failure::Unknown(why.clone()));
            }
            let elapsed = begun.elapsed();
            // A fixed number of pairs is looked at once.
            let is_fixed = self.args.rounds.is_some() && !is_short;
            let rules = if is_fixed { rules.clone() } else { rules.at_look(count) };
            let gate = Gate { rules, fails_on_undecided: self.args.fail_on_undecided };
            let waits_for_calm = self.args.rounds.is_none() && elapsed < CALM_WAIT;
            let look = Look { design: pairs.design, elapsed, waits_for_calm };
            let mut compared = Compared::of_pairs(pairs.systems.each_ref(), &gate, look);
            let goes_on = match self.args.rounds {
                // A pair that does not count is measured again.
                Some(wanted) => is_short || count - compared.left_out.len() < wanted && count < 2 * wanted,
                // One burst of errors may be the bad luck of a start.
                None if count == 1 => true,
                None => {
                    compared.verdict == Conclusion::Unknown
                        && (compared.is_open || count < PAIRS_MIN)
                        && count < PAIRS_MAX
                        && elapsed < TIME_MAX
                }
            };
            if is_settled || pairs.is_over() || !goes_on {
                if !self.is_stopped() {
                    compared.notes.extend(pairs.early_end.clone());
                }
                if pairs.is_one_server {
                    compared.notes.push(
                        "both systems have the same address, so the server was compared with itself"
                            .to_owned(),
                    );
                }
                return Ok(compared);
            }
            report::StatusLine::clear();
            let _ = writeln!(
                secrets::stderr(),
                "pair {count}, {} s: {}",
                elapsed.as_secs(),
                shown::comparison::progress(&compared)
            );
        }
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
