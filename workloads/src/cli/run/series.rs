//! The profiles `regression` and `soak`: several consecutive runs.

use crate::cli::run::typed::{self, OF_COORDINATOR, without};
use crate::cli::run::{self, Profile, RunArgs, Setting, open::fresh_number, repeat};
use crate::cli::{Failure, Format, colour, interrupt, log, out, print, print_json};
use crate::trial::{Order, Pool};
use crate::workers::{self, Crew, Site};
use crate::{report::Conclusion, runner::Stop, scenario::Scenario, series::Series};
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

/// Runs every scenario, and every planted bug that this program contains.
pub(super) fn regression(args: &RunArgs, setting: &Setting) -> Result<u8, Failure> {
    let seed = args.seed.unwrap_or(1);
    let mut series = begin("regression", args, setting, seed)?;
    log();
    let stop = interrupt::catch(|_| {})?;
    for (n, scenario) in (0..).zip(Scenario::ALL) {
        let one = args.of_scenario(scenario, None);
        run_next(&mut series, setting, &one, scenario.name, seed + n, None, &stop)?;
    }
    for (n, (bug, scenario)) in (0..).zip(MUST_FIND) {
        let one = args.of_scenario(scenario.parse().map_err(Failure::Usage)?, Some(bug));
        let name = format!("planted-{bug}");
        run_next(&mut series, setting, &one, &name, seed + n, Some(Conclusion::Anomaly), &stop)?;
    }

    end(series, args)
}

/// Repeats runs until the time is over or an anomaly is found.
pub(super) fn soak(args: &RunArgs, setting: &Setting, seed: u64) -> Result<u8, Failure> {
    // A store that takes one workload at a time gets them in turn.
    let each = setting.tested.runs(args)?;
    let length = ROUND.min(args.time_limit() / each.len() as u32);
    for one in &each {
        setting.run(&one.of_soak(length), seed, PathBuf::new())?;
    }
    let mut series = begin("soak", args, setting, seed)?;
    log();
    let stop = interrupt::catch(|_| {})?;
    let (began, limit) = (Instant::now(), args.time_limit());
    let mut unknown_in_a_row = 0;
    for (round, args) in (0u64..).zip(each.iter().cycle()) {
        let left = limit.saturating_sub(began.elapsed());
        // Each workload gets a whole run, even if slow starts have used up the time.
        let is_first = round < each.len() as u64;
        let one = args.of_soak(if is_first { length } else { length.min(left) });
        // A run that is too short for a fault would prove nothing.
        let is_short = || left < length / 4 || setting.run(&one, seed, PathBuf::new()).is_err();
        if stop.is_stopped() || (!is_first && is_short()) {
            break;
        }
        let name = format!("round-{:04}", round + 1);
        let verdict = run_next(&mut series, setting, &one, &name, seed.wrapping_add(round), None, &stop)?;
        unknown_in_a_row = if verdict == Conclusion::Unknown { unknown_in_a_row + 1 } else { 0 };
        if verdict == Conclusion::Anomaly || unknown_in_a_row == UNKNOWN_MAX {
            break;
        }
        series.thin_out();
    }
    // Each run may have had room for only some of the faults of a system file.
    if args.faults.is_none() {
        series.require_faults(&args.named_faults(&*setting.tested));
    }
    end(series, args)
}

/// Has each worker do a soak with its own seeds. Only the workers check the flags that depend on their machines.
pub(super) fn soak_on_workers(args: &RunArgs, site: &Site, program: &str) -> Result<u8, Failure> {
    if args.profile != Some(Profile::Soak) || args.replay.is_some() {
        return Err(Failure::Usage(
            "--on divides the seeds of --profile soak; add that, and leave out --replay".into(),
        ));
    }
    args.refuse_other_hosts()?;
    let flags = &typed::flags("run")?;
    let seed = args.seed.unwrap_or_else(|| fresh_number() % 1_000_000_000);
    let again = typed::with_seed("run", flags, seed);
    log();
    let stop = interrupt::flag()?;
    let mut crew = Crew::start(site, &stop)?;
    let out = out::make(args.out.as_deref(), "soak")?;
    let mut series = Series::new("soak", repeat::command(program, &again), out.clone());
    workers::soak(&mut crew, &without(flags, &OF_COORDINATOR), seed, &mut series, &stop)
        // Only an empty folder is removed.
        .inspect_err(|_| drop(std::fs::remove_dir(&out)))?;
    end(series, args)
}

impl RunArgs {
    pub(super) fn refuse_other_hosts(&self) -> Result<(), Failure> {
        if self.remote.is_named(self.cluster) || self.pods.statefulset.is_some() {
            let text = "--on: each worker starts the nodes on its own machine; leave out --cluster, --hosts and --statefulset";
            return Err(Failure::Usage(text.into()));
        }
        Ok(())
    }
}

fn begin(profile: &'static str, args: &RunArgs, setting: &Setting, seed: u64) -> Result<Series, Failure> {
    Ok(Series::new(profile, setting.command(args, seed), out::make(args.out.as_deref(), profile)?))
}

fn run_next(
    series: &mut Series,
    setting: &Setting,
    args: &RunArgs,
    name: &str,
    seed: u64,
    expected: Option<Conclusion>,
    stop: &Stop,
) -> Result<Conclusion, Failure> {
    if stop.is_stopped() {
        return Ok(Conclusion::Unknown);
    }
    let spec = setting.run(args, seed, series.begin_run(name)?)?.spec;
    // The command that repeats a run has no password.
    let login = args.access.user.iter().map(|user| format!("--user={user}"));
    let words = spec.args.into_iter().skip(1).chain(login).collect();
    let mut order = Some(Order { words, out: spec.out, limit: Duration::MAX, tag: () });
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

fn end(mut series: Series, args: &RunArgs) -> Result<u8, Failure> {
    let verdict = series.end()?;
    run::tell_ci(&series.summary());
    match args.format {
        Format::Text => print(&series.screen(colour()).text(args.verbose))?,
        Format::Json => print_json(&series)?,
    }
    Ok(verdict.exit_code())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn workers_get_no_flags_of_the_coordinator() {
        let typed = "--on local:2 --env A=--on --out=x -v --seed 7 -- --on x".split(' ').map(String::from);
        assert_eq!(without(&Vec::from_iter(typed), &OF_COORDINATOR).join(" "), "--env A=--on -v -- --on x");
    }

    #[test]
    fn every_bug_that_must_be_found_has_a_scenario() {
        for (bug, scenario) in MUST_FIND {
            assert!(scenario.parse::<Scenario>().is_ok(), "{bug}: {scenario}");
        }
    }
}
