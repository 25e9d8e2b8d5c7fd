//! The objective of a command, and the search for the highest rate that meets it.

use super::job::Route;
use super::measure::write_junit;
use super::session::Session;
use crate::bench;
use crate::bench::Search;
use crate::bench::request::BenchArgs;
use cluster::task::WaitFor;
use judge::{Check, Conclusion};
use load::statistics::Sizes;
use load::{Found, Load, Machine, Shape, Slo, Workload, search};
use run::failure::Failure;
use run::output::{print, tell_ci};
use run::request::Format;
use run::runner::{Evidence, Started};
use std::io::Write;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Duration of a measurement that looks for the edge, and without `--time-limit` of one that confirms a rate. Objectives may need more.
const SHORT: Duration = Duration::from_millis(1500);
const LONG: Duration = Duration::from_secs(4);
/// Without `--warmup`, that of each measurement but the first. It only opens the connections.
const LATER_WARMUP: Duration = Duration::from_millis(250);
/// No measurement begins after this time, or after so many times the length of a long one.
const TIME_MAX: Duration = Duration::from_secs(110);
const LONG_ONES_MAX: u32 = 25;
const RATE_MAX: f64 = 1e6;

impl BenchArgs {
    /// Refuses an objective or a figure about operations or faults that the load cannot have.
    pub(super) fn check_objective(&self, workload: &Workload) -> Result<(), Failure> {
        // The workloads of adapters tell their names only when they run.
        let names = workload.names();
        let is_unknown = |kind: &&str| {
            !names.contains(kind) && workload.watching.is_none() && self.own_workload().is_none()
        };
        if let Some(kind) = self.fail_on_regression.iter().flat_map(Sizes::kinds).find(is_unknown) {
            let known = names.join(", ");
            return Err(Failure::Usage(format!(
                "--fail-on-regression: the load has no `{kind}`; write {known}"
            )));
        }
        let Some(slo) = self.objective() else { return Ok(()) };
        let refuse = |why: String| Err(Failure::Usage(format!("the objective {slo}: {why}")));
        if slo.needs_faults()
            && (self.slo.is_some() || self.run.faults.names.as_ref().is_none_or(|names| names == "none"))
        {
            return refuse("`during-faults` needs --faults and --require".to_owned());
        }
        slo.kinds().find(is_unknown).map_or(Ok(()), |kind| {
            refuse(format!(
                "the load has no `{kind}`; write {}, during-faults or outside-faults",
                names.join(", ")
            ))
        })
    }
}

impl Session<'_> {
    fn slo_command(&self, slo: &Slo) -> String {
        let mut config = self.config(&self.first);
        config.insert("slo".to_owned(), slo.to_string());
        self.args.command(self.program, &config)
    }

    /// Searches for the highest rate that meets the objective.
    pub(crate) fn objective(&self, slo: &Slo) -> Result<u8, Failure> {
        let started = self.runtime.wait_for(self.first.start(&self.dir, &self.stop))?;
        let name = self.first.name(&started);
        let (found, failure) = self.search_rate(slo, &started);
        self.remove_keys(&self.first);
        let mut results = self.runtime.wait_for(started.end(Evidence::default()));
        let json = serde_json::to_vec_pretty(&found).map_err(std::io::Error::from)?;
        secrets::write(self.dir.join("slo.json"), json)?;
        let early_end = match failure {
            Some(Failure::Unknown(why)) if self.is_stopped() || !found.probes.is_empty() => Some(why),
            Some(error) => return Err(error),
            None => None,
        };
        let command = self.slo_command(slo);
        let search = Search {
            target: &name,
            slo: &slo.to_string(),
            command: &command,
            machine: &Machine::here(),
            found: &found,
            early_end: early_end.as_deref(),
        };
        results.add_check(check_of(&search));
        secrets::write(self.dir.join(report::PAGE), bench::judged_curve_html(&search, &results))?;
        let text = search.text(&results, &self.dir);
        write_junit(&self.dir, &results)?;
        let summary =
            format!("## Assay, bench: {}\n\n{}\n", results.verdict, report::fenced(text.trim_end()));
        tell_ci(&summary);
        secrets::write(self.dir.join(report::SUMMARY), summary)?;
        match self.args.run.output.format {
            Format::Text => print(&text)?,
            Format::Json => {
                let json = serde_json::to_string_pretty(&found).map_err(std::io::Error::from)?;
                run::output::print_json_text(&json)?;
            }
        }
        Ok(results.verdict.exit_code())
    }

    fn later_warmup(&self) -> Duration {
        if self.args.given.has("--warmup") { self.args.warmup } else { LATER_WARMUP }
    }

    /// Returns the attempts, and the failure that has ended them early.
    fn search_rate(&self, slo: &Slo, started: &Started) -> (Found, Option<Failure>) {
        let Load::Open { shape: Shape::Constant { per_s: start }, arrivals } = self.load else {
            unreachable!("the flags of a search have a constant rate");
        };
        let mut failure = None;
        let mut route: Option<Route> = None;
        let begun = Instant::now();
        let mut time_max = TIME_MAX;
        let mut probe = |rate, longer: bool| {
            let time_limit = self.args.run.time_limit();
            let fitting = |least: Duration| least.max(slo.time_needed(rate)).min(time_limit);
            let long = if self.args.given.has("--time-limit") { time_limit } else { fitting(LONG) };
            time_max = time_max.max((long + self.later_warmup()).saturating_mul(LONG_ONES_MAX));
            if begun.elapsed() > time_max {
                let why = "the outcomes were too erratic to confirm a rate in time; free the machine, or raise --time-limit";
                return Err(Failure::Unknown(why.to_owned()));
            }
            // Each attempt logs in and looks for the leader anew. Adapters stay, since they may still owe answers.
            let mut generator = self.generator(&self.first, started, None)?;
            let plan = &mut generator.bench.plan;
            plan.is_preloaded = plan.workload.preload && route.is_some();
            Arc::make_mut(&mut plan.workload).preload &= route.is_none();
            plan.load = Load::Open { shape: Shape::Constant { per_s: rate }, arrivals };
            if route.is_some() {
                plan.warmup = self.later_warmup();
            }
            plan.duration = plan.warmup + if longer { long } else { fitting(SHORT) };
            generator.route = route.get_or_insert(generator.route).clone();
            generator.prepare(started, None)?;
            let files = tempfile::tempdir_in(&self.dir)?;
            let mut measured = generator.generate(Some(files.path()))?;
            if measured.figures.partial {
                let interrupted = || "interrupted before the search had finished".to_owned();
                return Err(Failure::Unknown(measured.figures.stopped_for_quota.unwrap_or_else(interrupted)));
            }
            generator.doubt_route(&mut measured);
            Ok(slo.probe(rate, measured.measurement(), files.path())?)
        };
        let found = search(start, RATE_MAX, |rate, longer| match probe(rate, longer) {
            Ok(probe) => {
                let kept = match (probe.invalid.is_empty(), probe.kept) {
                    (false, _) => "INVALID",
                    (true, true) => "kept",
                    (true, false) => "broken",
                };
                let figures = format!(
                    "{:>9.0}/s done  p99 {:>8.2} ms  {:>6.2} % failed",
                    probe.per_s,
                    probe.response.p99_ms,
                    probe.errors * 100.0
                );
                let _ = writeln!(secrets::stderr(), "{rate:>10.0}/s  {figures}  {kept}");
                Some(probe)
            }
            Err(error) => {
                failure = Some(error);
                None
            }
        });
        (found, failure)
    }
}

/// A search is valid if it has come to its end, has found a rate, and the server has bounded that.
fn check_of(search: &Search<'_>) -> Check {
    let Search { found, slo, early_end, .. } = search;
    let mut check = Check { name: (*slo).to_owned(), ..Check::default() };
    if early_end.is_some() || found.rate.is_none() || !found.doubts().is_empty() {
        check.verdict = Conclusion::Unknown;
        check.reasons = [vec![search.headline()], found.doubts()].concat();
    }
    check
}

#[cfg(test)]
mod tests {
    use super::*;
    use load::Probe;

    #[test]
    fn search_is_valid_only_with_a_rate_that_the_server_bounds() {
        for (rate, flaw, early_end, verdict) in [
            (Some(900.0), None, None, Conclusion::Valid),
            (None, None, None, Conclusion::Unknown),
            (Some(900.0), Some("the generator was late"), None, Conclusion::Unknown),
            (Some(900.0), None, Some("interrupted"), Conclusion::Unknown),
        ] {
            let invalid = flaw.into_iter().map(Into::into).collect();
            let probes = vec![Probe { rate: 1000.0, invalid, ..Probe::default() }];
            let found = Found { rate, broken_at: Some(1000.0), probes };
            let machine = &Machine::default();
            let search =
                Search { target: "", slo: "p99<10ms", command: "", machine, found: &found, early_end };
            assert_eq!(check_of(&search).verdict, verdict, "{rate:?} {flaw:?}");
        }
    }
}
