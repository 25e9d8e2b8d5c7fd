//! The profiles `regression` and `soak`, and folders of scenarios: several consecutive runs.

use super::typed;
use crate::cli::interrupt;
use crate::series::{Profiled, Series, Suite};
use crate::workers;
use crate::workers::{Crew, Site, request_of_worker};
use run::failure::Failure;
use run::output::{colour, log, print, print_json, tell_ci};
use run::request::{Format, Profile, Request};
use std::path::Path;

use run::out;
use run::setup;
use run::setup::Setting;
use run::stores::fresh_seed;

pub(super) fn regression(request: &Request, setting: &Setting) -> Result<u8, Failure> {
    let runs = Profiled { request, setting, seed: request.seed.unwrap_or(1) };
    let mut series = begin("regression", &runs)?;
    runs.regression(&mut series, &interrupt::catch(|_| {})?)?;
    end(series, request)
}

pub(super) fn soak(request: &Request, setting: &Setting, seed: u64) -> Result<u8, Failure> {
    let runs = Profiled { request, setting, seed };
    // All runs are checked before any folder is created.
    runs.rounds()?;
    let mut series = begin("soak", &runs)?;
    runs.soak(&mut series, &interrupt::catch(|_| {})?)?;
    end(series, request)
}

/// Has each worker do a soak with its own seeds. Only the workers check the settings that depend on their machines.
pub(super) fn soak_on_workers(request: &Request, site: &Site, program: &str) -> Result<u8, Failure> {
    if request.series.profile != Some(Profile::Soak) || request.replay.is_some() {
        return Err(Failure::Usage(
            "--on divides the seeds of --profile soak; add that, and leave out --replay".into(),
        ));
    }
    let of_worker = request_of_worker(request)?;
    let seed = request.seed.unwrap_or_else(fresh_seed);
    let again = typed::with_seed("run", seed)?;
    log();
    let stop = interrupt::flag()?;
    let mut crew = Crew::start(site, &stop)?;
    let out = out::make(request.output.out.as_deref(), "soak")?;
    let mut series = Series::new("soak", setup::command(program, &again), out.clone());
    workers::soak(&mut crew, &of_worker.flags(), seed, &mut series, &stop)
        // Only an empty folder is removed.
        .inspect_err(|_| drop(std::fs::remove_dir(&out)))?;
    end(series, request)
}

pub(super) fn suite(request: &Request, folder: &Path, program: &str) -> Result<u8, Failure> {
    let seed = request.seed.unwrap_or_else(fresh_seed);
    let suite = Suite::read(folder, request, seed)?;
    let again = setup::command(program, &typed::with_seed("run", seed)?);
    let mut series = Series::new("scenarios", again, out::make(request.output.out.as_deref(), "scenarios")?);
    log();
    suite.run(&mut series, &interrupt::catch(|_| {})?)?;
    end(series, request)
}

fn begin(profile: &'static str, runs: &Profiled<'_>) -> Result<Series, Failure> {
    let out = out::make(runs.request.output.out.as_deref(), profile)?;
    log();
    Ok(Series::new(profile, runs.setting.command(runs.request, runs.seed), out))
}

fn end(mut series: Series, request: &Request) -> Result<u8, Failure> {
    let verdict = series.end()?;
    tell_ci(&series.summary());
    match request.output.format {
        Format::Text => print(&series.screen(colour()).text(request.output.verbose))?,
        Format::Json => print_json(&series)?,
    }
    Ok(verdict.exit_code())
}
