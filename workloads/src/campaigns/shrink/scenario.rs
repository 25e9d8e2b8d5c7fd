//! Turns a shrunk run into a scenario, and tries that under other seeds.
//!
//! A seed repeats a run only as long as the store's code stays the same. Steps wait for roles and events, so they reach the same
//! situation after a change. If the failure needs luck besides, the scenario repeats its steps.

use super::steps;
use crate::campaigns::turns::{Turn, quoted};
use crate::cluster::faults::PlanFile;
use crate::failure::Failure;
use crate::report::{self, DoubtKind, Results};
use crate::request::{Faults, Flag, Request, ScenarioName, flags_of};
use crate::run::runner::{SCENARIO, may_be_secret};
use crate::run::setup::scenario_file::SETTINGS;
use crate::run::trial::{self, Order, Pool};
use harness::scenario::VERSION;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

const SEEDS: u32 = 3;
const REPEATS: [u32; 3] = [1, 4, 16];
const ABOUT_CHARS: usize = 110;

/// How often a scenario showed the anomaly of its run.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Reliability {
    failures: u32,
    runs: u32,
}

impl Reliability {
    pub(crate) fn sentence(self) -> String {
        format!("failed in {} of {} runs with new seeds", self.failures, self.runs)
    }
}

/// Writes the scenario of the run in `smallest` into `folder`. Returns `None` if the run has a scenario of the user, or if none
/// failed in time.
pub(crate) fn write(
    smallest: &Path,
    folder: &Path,
    mut pool: Pool<()>,
    budget: Duration,
) -> Result<Option<Reliability>, Failure> {
    let end = Instant::now() + budget;
    let results = report::read(smallest)?;
    let plan = PlanFile::read(smallest).map_err(Failure::Unknown)?;
    let request = Request::of_command(&plan.header.args)?.with(Request::forget_unused_rate);
    let Some((.., anomaly)) = results.clearest_anomaly() else { return Ok(None) };
    let drawn: Vec<String> = request.turns().iter().flat_map(Turn::steps).map(str::to_owned).collect();
    if request.has_steps() && drawn.is_empty()
        || results.workloads.len() != 1
        || !request.running.endpoints.is_empty()
    {
        return Ok(None);
    }
    pool.end_at(end);
    let mut variants = if drawn.is_empty() {
        vec![steps::of_run(&results, &plan, true), steps::of_run(&results, &plan, false)]
    } else {
        vec![drawn]
    };
    variants.dedup();
    let mut best = (Reliability::default(), String::new());
    for (number, (repeat, steps)) in
        REPEATS.iter().flat_map(|repeat| variants.iter().map(move |steps| (*repeat, steps))).enumerate()
    {
        let text = text(&request, &anomaly.sentence, steps, repeat);
        let order = |seed: u32| Order {
            request: of_scenario(&request, &text, seed),
            out: folder.join(format!("shrink/scenario-{number}-{seed}")),
            limit: budget,
            tag: (),
        };
        fs::create_dir_all(folder.join("shrink"))?;
        let mut orders = (1..=SEEDS).map(order);
        let mut reliability = Reliability::default();
        while let Some((order, trial)) = pool.next(|| orders.next()) {
            if let Ok(trial) = trial
                && trial.results.doubts.iter().all(|doubt| doubt.kind != DoubtKind::Interrupted)
            {
                reliability.runs += 1;
                reliability.failures += u32::from(shares_a_kind(&trial.results, &results));
            }
            trial::remove(&order.out);
        }
        if reliability.failures > best.0.failures {
            best = (reliability, text);
        }
        if best.0.failures == SEEDS {
            break;
        }
    }
    if best.0.failures == 0 {
        return Ok(None);
    }
    fs::write(folder.join(SCENARIO), best.1)?;
    Ok(Some(best.0))
}

fn shares_a_kind(one: &Results, other: &Results) -> bool {
    one.anomalies().any(|(.., anomaly)| other.anomalies().any(|(.., earlier)| earlier.kind == anomaly.kind))
}

fn of_scenario(request: &Request, text: &str, seed: u32) -> Request {
    request.with(|run| {
        run.load.scenario = Some(ScenarioName::File(SCENARIO.into()));
        run.load.scenario_text = Some(text.to_owned());
        run.load.time_limit = None;
        run.faults = Faults::default();
        run.seed = request.seed.map(|earlier| earlier.wrapping_add(seed.into()));
        run.series.is_of_search = true;
    })
}

fn text(request: &Request, about: &str, steps: &[String], repeat: u32) -> String {
    let mut lines =
        vec![format!("version = {VERSION}"), format!("about = {}", quoted(&report::cut(about, ABOUT_CHARS)))];
    for Flag { name, value } in
        flags_of(request).into_iter().filter(|flag| flag.name != "env" && SETTINGS.contains(&&*flag.name))
    {
        let value = value.map(|value| if value.parse::<u32>().is_ok() { value } else { quoted(&value) });
        lines.push(format!("{name} = {}", value.as_deref().unwrap_or("true")));
    }
    lines.extend(request.has_steps().then(|| "optional = true".to_owned()));
    // A file that is meant to be committed must hold no password.
    let variables = request.store.env.iter().filter(|(name, value)| !may_be_secret(name, value));
    let variables: BTreeMap<_, _> = variables.map(|(name, value)| (quoted(name), quoted(value))).collect();
    if !variables.is_empty() {
        let entries: Vec<String> =
            variables.iter().map(|(name, value)| format!("{name} = {value}")).collect();
        lines.push(format!("env = {{ {} }}", entries.join(", ")));
    }
    lines.extend((repeat > 1).then(|| format!("repeat = {repeat}")));
    lines.push("steps = [".to_owned());
    lines.extend(steps.iter().map(|step| format!("  {{ {step} }},")));
    lines.join("\n") + "\n]\n"
}
