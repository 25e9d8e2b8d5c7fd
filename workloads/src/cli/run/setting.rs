//! Turns the flags of a command into the settings of its runs.

use super::{
    RunArgs,
    effects::Resolved,
    repeat::{command, words},
    store::{Draft, StoreUnderTest},
    typed::without,
};
use crate::{
    cli::{Failure, replay::plan_file, user_model},
    cluster::faults::{Family, PlanFile},
    report::{Results, Tolerance},
    runner::{self, RunSpec, Store},
};
use std::{collections::BTreeSet, path::PathBuf, sync::Arc};

/// Flags that make a replayed run draw its faults anew, if they are changed.
const OF_PLAN: [&str; 4] = ["--faults", "--fault-time", "--overlap", "--rough"];

/// State shared by all runs of one command.
pub(in crate::cli) struct Setting {
    pub(super) tested: Arc<dyn StoreUnderTest>,
    pub(super) notes: Vec<String>,
    pub(super) baseline: Option<(Vec<Results>, Tolerance)>,
    /// The name of this program, as the user typed it.
    pub(super) program: String,
}

/// A run that is ready to begin.
pub(super) struct Run {
    pub(super) store: Arc<dyn Store>,
    pub(super) spec: RunSpec,
}

impl Run {
    /// The families of the planned faults.
    fn families(&self) -> BTreeSet<Family> {
        let plans = runner::plans(&*self.store, &self.spec).unwrap_or_default();
        plans.iter().flat_map(|plan| plan.count().into_keys()).collect()
    }
}

impl Setting {
    /// Checks the arguments of one run. Its folder `out` must exist when it begins.
    pub(super) fn run(&self, args: &RunArgs, seed: u64, out: PathBuf) -> Result<Run, Failure> {
        if !args.draws_load() {
            return self.run_as_given(args, seed, out);
        }
        let prepare = |drawn: &RunArgs| -> Result<Run, Failure> {
            let mut run = self.run_as_given(drawn, seed, out.clone())?;
            run.spec.notes.extend(drawn.drawn_note(args, self.tested.members()));
            Ok(run)
        };
        let drawn = args.with_drawn_load(&*self.tested, seed);
        let usual = prepare(&RunArgs { fault_time: args.fault_time, ..drawn.clone() })?;
        let families = usual.families();
        if families.is_empty() || drawn.fault_time == args.fault_time {
            return Ok(usual);
        }
        // Long faults must not push a family out of a short run.
        Ok(prepare(&drawn).ok().filter(|run| run.families().is_superset(&families)).unwrap_or(usual))
    }

    fn run_as_given(&self, args: &RunArgs, seed: u64, out: PathBuf) -> Result<Run, Failure> {
        let tested = &*self.tested;
        let mut draft = Draft {
            args: args.clone(),
            notes: self.notes.clone(),
            left_out: Vec::new(),
            model: None,
            baseline: self.baseline.clone(),
        };
        let store = tested.prepare(&mut draft, seed)?;
        let Draft { ref args, mut notes, left_out, baseline, model } = draft;
        let (faults, required) = args.faults(tested, &mut notes)?;
        let unrepeatable = Resolved::of_run(args, tested, faults.clone())?.unrepeatable();
        let repeat = |args: &RunArgs| without(&words(args, tested, seed), &unrepeatable);
        let in_full = repeat(&args.in_full());
        let mut spec = RunSpec {
            faults,
            required,
            faults_named: args.names_faults(tested),
            overlap: args.overlap,
            fault_time: args.fault_time,
            rough: args.rough,
            fault_at: args.trigger(tested)?,
            is_round: args.is_of_search,
            recorded: runner::Recorded::All,
            delays: tested.delays(args)?,
            must_recover: args.must_recover,
            replay: replay(args, tested, &in_full)?,
            time_limit: args.time_limit(),
            rate: args.rate(),
            concurrency: args.concurrency(tested.members()),
            deadline: args.deadline(),
            impatient: args.impatient,
            seed,
            schedule: args.virtual_time.then_some(args.schedule.unwrap_or(0)),
            out,
            command: command(&self.program, &repeat(args)),
            args: in_full,
            notes,
            left_out,
            baseline,
            availability: args.maelstrom.availability,
            may_be_brief: args.maelstrom.is_strict,
            online: !args.no_online
                && !args.virtual_time
                && model.as_ref().is_none_or(program::Model::keeps_built_in),
            model: model.as_ref().map(user_model::tried).transpose()?,
            quiet: false,
            is_terse: args.is_terse(),
        };
        runner::plans(&*store, &spec).map_err(Failure::Usage)?;
        if args.virtual_time
            && let Some(file) = spec.replay.take()
        {
            // The supervised run always gets a plan. If that follows from the seed, the run is paced and judged as a first one.
            let is_drawn = runner::plans(&*store, &spec)
                .is_ok_and(|plans| runner::plan_file(&spec, &plans).lines == file.lines);
            spec.replay = (!is_drawn).then_some(file);
        }
        Ok(Run { store, spec })
    }

    /// The command that repeats the run or the series.
    pub(super) fn command(&self, args: &RunArgs, seed: u64) -> String {
        command(&self.program, &words(args, &*self.tested, seed))
    }
}

/// The plan to repeat; `None` if the faults follow from the flags.
fn replay(
    args: &RunArgs,
    tested: &dyn StoreUnderTest,
    words: &[String],
) -> Result<Option<PlanFile>, Failure> {
    let Some(folder) = args.replay.as_deref().filter(|folder| folder.join(PlanFile::NAME).exists()) else {
        return Ok(None);
    };
    let file = plan_file(folder).map_err(|error| Failure::Usage(format!("--replay: {error}")))?;
    let value = |words: &[String], flag: &str| words.iter().skip_while(|word| *word != flag).nth(1).cloned();
    let further = tested.properties().plan_flags;
    let is_changed =
        OF_PLAN.iter().chain(further).any(|flag| value(words, flag) != value(&file.header.args, flag));
    Ok((!is_changed).then_some(file))
}
