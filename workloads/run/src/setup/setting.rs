//! Turns the request of a command into the settings of its runs.

use super::activities;
use super::effects::remove_misleading;
use super::faults::{faults_of, gaps_of, names_faults, trigger_of};
use super::repeat::{command, with_pinned_defaults};
use super::steps::steps_of;
use super::store::{Draft, Remark, StoreKind};
use super::swarm::{drawn_note, draws_load, with_drawn_load};
use super::unmet::unmet_in_run;
use crate::failure::Failure;
use crate::folder::{RecordedPlan, RunFolder};
use crate::request::{ClockStart, Request, model};
use crate::runner;
use crate::runner::{PreparedStore, RunSpec, Steps};
use cluster::faults::{Family, Fault, FaultSet, PlanFile};
use judge::{Fact, Results};
use report::Tolerance;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

/// State shared by all runs of one command.
pub struct Setting {
    pub tested: Arc<dyn StoreKind>,
    pub notes: Vec<String>,
    pub baseline: Option<(Vec<Results>, Tolerance)>,
    /// The name of this program, as the user typed it.
    pub program: String,
}

/// A run that is ready to begin.
pub struct Run {
    pub store: Arc<dyn PreparedStore>,
    pub spec: RunSpec,
    /// Gives this run alone, in any process.
    pub pinned: Request,
}

impl Run {
    /// The families of the planned faults.
    fn families(&self) -> BTreeSet<Family> {
        let plans = runner::plans(&*self.store, &self.spec).unwrap_or_default();
        plans.iter().flat_map(|plan| plan.count().into_keys()).collect()
    }
}

impl Setting {
    /// Checks the request of one run. Its folder `out` must exist when it begins.
    pub fn run(&self, request: &Request, seed: u64, out: PathBuf) -> Result<Run, Failure> {
        if !draws_load(request) {
            return self.run_as_given(request, seed, out);
        }
        let prepare = |drawn: &Request| -> Result<Run, Failure> {
            let mut run = self.run_as_given(drawn, seed, out.clone())?;
            run.spec.notes.extend(drawn_note(drawn, request, self.tested.members()));
            Ok(run)
        };
        let drawn = with_drawn_load(request, &*self.tested, seed);
        let usual = prepare(&drawn.with(|usual| usual.faults.fault_time = request.faults.fault_time))?;
        let families = usual.families();
        if families.is_empty() || drawn.faults.fault_time == request.faults.fault_time {
            return Ok(usual);
        }
        // Long faults must not push a family out of a short run.
        Ok(prepare(&drawn).ok().filter(|run| run.families().is_superset(&families)).unwrap_or(usual))
    }

    fn run_as_given(&self, request: &Request, seed: u64, out: PathBuf) -> Result<Run, Failure> {
        let tested = &*self.tested;
        let gaps = gaps_of(request, tested);
        let unmet_promise = unmet_in_run(request, tested);
        let mut draft = Draft {
            request: request.clone(),
            notes: self.notes.clone(),
            remarks: Vec::new(),
            left_out: gaps.sentences,
            model: None,
            baseline: self.baseline.clone(),
        };
        let store = tested.prepare(&mut draft, seed)?;
        let Draft { ref request, mut notes, mut remarks, left_out, baseline, model } = draft;
        let (mut faults, mut required) = faults_of(request, tested, &mut remarks)?;
        let mut facts = Vec::new();
        if !gaps.names.is_empty() {
            facts.push(Fact::ImpossibleFaults { names: gaps.names });
        }
        for remark in remarks {
            match remark {
                Remark::Note(note) => notes.push(note),
                Remark::Fact(fact) => facts.push(fact),
            }
        }
        let scenario = steps_of(request, &self.tested, &faults, seed)?;
        // A test begins these faults itself.
        if request.is_driven_by_test() {
            faults = FaultSet::default();
            required = FaultSet::default();
        }
        let mut repeated = request.clone();
        remove_misleading(&mut repeated, &tested.scope(request)?, &faults);
        let pinned = with_pinned_defaults(&repeated.in_full(), tested, seed);
        // On virtual time each system call is an input, so only the process above the supervisor reads the file.
        let own_findings = if supervisor::is_supervised() { None } else { runner::OwnFindings::of(request)? };
        let accepts_findings = own_findings.iter().any(|own| own.accepted().next().is_some());
        // The checks during the load would take a restore for a loss.
        let has_restores = faults.contains(Fault::BACKUP);
        let mut spec = RunSpec {
            faults,
            required,
            faults_named: names_faults(request, tested),
            unmet_promise,
            overlap: request.overlap(),
            fault_time: request.faults.fault_time,
            rough: request.faults.rough,
            fault_at: trigger_of(request, tested)?,
            scenario: scenario.map(|steps| Steps { steps, text: request.load.scenario_text.clone() }),
            activities: activities::of_run(request, tested.offer())?,
            is_round: request.series.is_of_search,
            recorded: runner::Recorded::All,
            delays: tested.delays(request)?,
            must_recover: request.checks.must_recover,
            final_reads: request.checks.final_reads,
            has_failover: tested.properties().file.is_none_or(external::SystemFile::has_failover),
            ready_store: request.store.ready_store(),
            caveats: tested.properties().file.map(external::SystemFile::caveats).unwrap_or_default(),
            has_system_file: request.store.system_file.is_some(),
            own_findings,
            accepts_findings,
            replay: replay(request, tested, &pinned)?,
            time_limit: request.time_limit(),
            rate: request.rate(),
            concurrency: request.concurrency(tested.members()),
            deadline: request.deadline(),
            impatient: request.load.impatient,
            seed,
            schedule: request.clock.virtual_time.then_some(request.clock.schedule.unwrap_or(0)),
            clock_start: request.clock.clock_start.unwrap_or(ClockStart::UNRECORDED),
            disk_model: request.clock.disk_model.unwrap_or_default(),
            out,
            command: self.command(&repeated, seed),
            args: secrets::conceal(&pinned.command()),
            notes,
            facts,
            left_out,
            baseline,
            availability: request.maelstrom.availability,
            may_be_brief: request.maelstrom.is_strict,
            online: !request.checks.no_online
                && !accepts_findings
                && !has_restores
                && !request.clock.virtual_time
                && !request.has_steps()
                && model.as_ref().is_none_or(external::Model::keeps_built_in),
            model: model.as_ref().map(model::tried).transpose()?,
            quiet: false,
            is_terse: !request.output.verbose,
        };
        runner::plans(&*store, &spec).map_err(Failure::Usage)?;
        if request.clock.virtual_time
            && let Some(file) = spec.replay.take()
        {
            // The supervised run always gets a plan. If that follows from the seed, the run is paced and judged as a first one.
            let is_drawn = runner::plans(&*store, &spec)
                .is_ok_and(|plans| runner::plan_file(&spec, &plans).lines == file.lines);
            spec.replay = (!is_drawn).then_some(file);
        }
        Ok(Run { store, spec, pinned })
    }

    /// The command that repeats the run or the series.
    pub fn command(&self, request: &Request, seed: u64) -> String {
        let mut pinned = with_pinned_defaults(request, &*self.tested, seed);
        pinned.load.scenario_text = None;
        // These would suggest a load that the run does not have.
        if request.time_limit().is_zero() {
            pinned.load.time_limit = None;
            pinned.load.rate = request.load.rate;
            pinned.load.concurrency = request.load.concurrency;
            pinned.load.deadline = request.load.deadline;
            pinned.faults.names.take_if(|names| names == "none");
        }
        command(&self.program, &pinned.command())
    }
}

/// The plan to repeat; `None` if the faults follow from the request.
fn replay(request: &Request, tested: &dyn StoreKind, pinned: &Request) -> Result<Option<PlanFile>, Failure> {
    let Some(folder) = request.replay.as_deref().map(RunFolder::at).filter(|folder| folder.has_plan_file())
    else {
        return Ok(None);
    };
    let RecordedPlan { request: recorded, file } =
        folder.plan().map_err(|error| Failure::Usage(format!("--replay: {error}")))?;
    let faults =
        |of: &Request| (of.faults.names.clone(), of.faults.fault_time, of.overlap(), of.faults.rough);
    let turns = |of: &Request| {
        (
            of.seed,
            of.hosts.nodes.clone(),
            of.hosts.node_count,
            of.maelstrom.nemesis_interval,
            of.faults.fault_at.clone(),
        )
    };
    let is_changed = faults(pinned) != faults(&recorded)
        || tested.properties().plans_by_turns && turns(pinned) != turns(&recorded);
    Ok((!is_changed).then_some(file))
}
