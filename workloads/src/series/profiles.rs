//! The profiles `regression` and `soak`: several consecutive runs.

use super::Series;
use etcd::scenario::Scenario;
use judge::Conclusion;
use run::failure::Failure;
use run::request::{Request, ScenarioName};
use run::runner::Stop;
use run::setup::{Setting, named_faults_of};
use run::trial::{Order, Pool};
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// Duration of one run of a soak: long enough for a dozen faults, and short enough for small histories.
const ROUND: Duration = Duration::from_secs(120);
/// A soak ends after this many consecutive runs without a verdict.
const UNKNOWN_MAX: usize = 3;

/// Planted bugs that the profile `regression` must find, each with the scenario that must find it.
#[cfg(feature = "plant")]
const MUST_FIND: [(&str, &str); 5] = [
    ("local-read", "lost-leader"),
    ("ack-before-commit", "lost-leader"),
    ("apply-twice-after-restart", "power"),
    ("cas-ignores-compare", "calm"),
    ("stale-range", "calm"),
];
#[cfg(not(feature = "plant"))]
const MUST_FIND: [(&str, &str); 0] = [];

/// One run of a regression test.
pub(crate) fn request_of_preset(request: &Request, scenario: Scenario, plant: Option<&str>) -> Request {
    request.with(|run| {
        run.series.profile = None;
        run.load.scenario = Some(ScenarioName::BuiltIn(scenario));
        run.server.plant = plant.map(String::from);
        // A planted bug may need several faults before it shows.
        run.load.time_limit = Some(request.time_limit() * if plant.is_some() { 2 } else { 1 });
    })
}

/// One run of a soak.
pub(crate) fn request_of_soak(request: &Request, time_limit: Duration) -> Request {
    request.with(|run| {
        run.series.profile = None;
        run.series.is_of_soak = true;
        run.load.time_limit = Some(time_limit);
    })
}

/// The runs of a profile. Each is added to the series.
pub(crate) struct Profiled<'a> {
    pub(crate) request: &'a Request,
    pub(crate) setting: &'a Setting,
    pub(crate) seed: u64,
}

impl Profiled<'_> {
    /// Runs every scenario, and every planted bug that this program contains.
    pub(crate) fn regression(&self, series: &mut Series, stop: &Stop) -> Result<(), Failure> {
        for (number, scenario) in (0..).zip(Scenario::ALL) {
            let one = request_of_preset(self.request, scenario, None);
            self.run_next(series, &one, scenario.name, number, None, stop)?;
        }
        for (number, (bug, scenario)) in (0..).zip(MUST_FIND) {
            let one = request_of_preset(self.request, scenario.parse().map_err(Failure::Usage)?, Some(bug));
            self.run_next(series, &one, &format!("planted-{bug}"), number, Some(Conclusion::Anomaly), stop)?;
        }
        Ok(())
    }

    /// The checked runs that a soak does in turn, and their length. A store may take only one workload at a time.
    pub(crate) fn rounds(&self) -> Result<(Vec<Request>, Duration), Failure> {
        let each = self.setting.tested.runs(self.request)?;
        let length = ROUND.min(self.request.time_limit() / each.len() as u32);
        for one in &each {
            self.setting.run(&request_of_soak(one, length), self.seed, PathBuf::new())?;
        }
        Ok((each, length))
    }

    /// Repeats runs until the time is over or an anomaly is found.
    pub(crate) fn soak(&self, series: &mut Series, stop: &Stop) -> Result<(), Failure> {
        let (each, length) = self.rounds()?;
        let began = Instant::now();
        let mut unknown_in_a_row = 0;
        for (round, request) in (0u64..).zip(each.iter().cycle()) {
            let left = self.request.time_limit().saturating_sub(began.elapsed());
            // Each workload gets a whole run, even if slow starts have used up the time.
            let is_first = round < each.len() as u64;
            let one = request_of_soak(request, if is_first { length } else { length.min(left) });
            // A run that is too short for a fault would prove nothing.
            let is_short = || left < length / 4 || self.setting.run(&one, self.seed, PathBuf::new()).is_err();
            if stop.is_stopped() || (!is_first && is_short()) {
                break;
            }
            let verdict =
                self.run_next(series, &one, &format!("round-{:04}", round + 1), round, None, stop)?;
            unknown_in_a_row = if verdict == Conclusion::Unknown { unknown_in_a_row + 1 } else { 0 };
            if verdict == Conclusion::Anomaly || unknown_in_a_row == UNKNOWN_MAX {
                break;
            }
            series.thin_out();
        }
        // Each run may have had room for only some of the faults of a system file.
        if self.request.faults.names.is_none() {
            series.require_faults(&named_faults_of(self.request, &*self.setting.tested));
        }
        Ok(())
    }

    /// `number` is added to the seed.
    fn run_next(
        &self,
        series: &mut Series,
        request: &Request,
        name: &str,
        number: u64,
        expected: Option<Conclusion>,
        stop: &Stop,
    ) -> Result<Conclusion, Failure> {
        if stop.is_stopped() {
            return Ok(Conclusion::Unknown);
        }
        let run = self.setting.run(request, self.seed.wrapping_add(number), series.begin_run(name)?)?;
        // A pinned request has no password.
        let request = run.pinned.with(|pinned| pinned.running.clone_from(&request.running));
        let mut order =
            Some(Order { request, out: run.spec.out, limit: Duration::MAX, is_alone: false, tag: () });
        let Some((_, trial)) = Pool::in_foreground(stop).next(|| order.take()) else {
            return Ok(Conclusion::Unknown);
        };
        let results = match trial {
            Err(_) if stop.is_stopped() => return Ok(Conclusion::Unknown),
            trial => trial?.results,
        };
        series.end_run(name, &results, expected)?;
        Ok(results.verdict)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_bug_that_must_be_found_has_a_scenario() {
        for (bug, scenario) in MUST_FIND {
            assert!(scenario.parse::<Scenario>().is_ok(), "{bug}: {scenario}");
        }
    }
}
