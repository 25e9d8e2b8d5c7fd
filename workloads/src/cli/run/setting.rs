//! Turns the flags of a command into the settings of its runs.

use super::{
    Profile, RunArgs,
    args::TxnRewritesArg,
    effects::Resolved,
    repeat::{command, words},
    tested::Tested,
    typed::without,
};
use crate::{
    cli::{Failure, replay::plan_file},
    cluster::{
        System, Tuning,
        faults::{Family, PlanFile},
    },
    generator::Rate,
    report::{Results, Tolerance},
    runner::{self, EtcdStore, ProtocolStore, RunSpec, Store, Target},
    scenario::WorkloadName,
    workload::TxnRevisions,
};
use program::Subject;
use std::{collections::BTreeSet, path::PathBuf, sync::Arc, time::Duration};

/// The cheapest cost that etcd accepts. Otherwise each change of a password would hold up all writes for tens of
/// milliseconds, since etcd 3.4 hashes it while it applies the change.
const BCRYPT_COST: u32 = 4;
/// Minimum load of each workload of a smoke test.
const SMOKE_MIN: Duration = Duration::from_secs(5);
/// Flags that make a replayed run draw its faults anew, if they are changed.
const OF_PLAN: [&str; 4] = ["--faults", "--fault-time", "--overlap", "--rough"];
/// Further ones for a store behind the protocol.
const OF_TURNS: [&str; 5] = ["--seed", "--nodes", "--node-count", "--nemesis-interval", "--fault-at"];

/// State shared by all runs of one command.
pub(in crate::cli) struct Setting {
    pub(super) tested: Tested,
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
    /// The arguments of each run. A store behind the protocol is started anew for each workload.
    pub(super) fn each(&self, args: &RunArgs) -> Result<Vec<RunArgs>, Failure> {
        let Tested::Protocol(subject) = &self.tested else { return Ok(vec![args.clone()]) };
        let workloads = args.protocol_workloads(subject)?;
        let mut shared = args.clone();
        if args.profile == Some(Profile::Smoke) && args.time_limit.is_none() {
            shared.time_limit = Some(
                Duration::from_secs(args.time_limit().as_secs() / workloads.len() as u64).max(SMOKE_MIN),
            );
        }
        self.lengthen_faults(&mut shared, subject)?;
        let one = |(name, mix): &(program::WorkloadName, program::Mix)| RunArgs {
            workload: name.to_string(),
            rate: args.rate.or(mix.rate_per_s().and_then(Rate::new)),
            ..shared.clone()
        };
        Ok(workloads.iter().map(one).collect())
    }

    /// Applies the `fault-time` of a system file. The default time limit grows until every fault fits. For a given one that
    /// is too short, see [`RunArgs::with_faults_that_fit`].
    fn lengthen_faults(&self, args: &mut RunArgs, subject: &Subject) -> Result<(), Failure> {
        let of_file = subject.default_fault_time();
        if of_file.is_none() || args.fault_time.is_some() || args.replay.is_some() || args.rough.is_some() {
            return Ok(());
        }
        let mut turns = subject.turns();
        (turns.faults, turns.required) = args.faults(&self.tested, &mut Vec::new())?;
        (turns.time_limit, turns.fault_time, turns.overlap) = (args.time_limit(), of_file, args.overlap);
        match turns.plan() {
            Ok(_) => args.fault_time = of_file,
            Err(needed) if args.time_limit.is_none() && args.profile.is_none() => {
                (args.fault_time, args.time_limit) = (of_file, Some(needed))
            }
            Err(_) => {}
        }
        Ok(())
    }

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
        let drawn = args.with_drawn_load(&self.tested, seed);
        let usual = prepare(&RunArgs { fault_time: args.fault_time, ..drawn.clone() })?;
        let families = usual.families();
        if families.is_empty() || drawn.fault_time == args.fault_time {
            return Ok(usual);
        }
        // Long faults must not push a family out of a short run.
        Ok(prepare(&drawn).ok().filter(|run| run.families().is_superset(&families)).unwrap_or(usual))
    }

    fn run_as_given(&self, args: &RunArgs, seed: u64, out: PathBuf) -> Result<Run, Failure> {
        let (mut tested, mut notes, mut left_out) = (self.tested.clone(), self.notes.clone(), Vec::new());
        let mut baseline = self.baseline.clone();
        let args = &args.with_faults_that_fit(&tested, seed, &mut notes)?;
        let store: Arc<dyn Store> = match &mut tested {
            Tested::Etcd(target, _, site) => Arc::new(EtcdStore {
                site: site.clone(),
                ..etcd(args, target, seed, &mut notes, &mut left_out)?
            }),
            Tested::Protocol(subject) => {
                let (workload, mix) = args.protocol_workloads(subject)?.swap_remove(0);
                mix.check_load(workload).map_err(Failure::Usage)?;
                // The folder of an earlier command holds a run for each workload.
                let is_like = |run: &Results| run.workloads.iter().any(|other| other.name == workload.name());
                if let Some((runs, _)) = baseline.as_mut().filter(|(runs, _)| runs.iter().any(is_like)) {
                    runs.retain(is_like);
                }
                let (levels, fault_interval) =
                    (args.levels(subject, workload)?, args.maelstrom.nemesis_interval);
                Arc::new(ProtocolStore { subject: subject.clone(), workload, mix, levels, fault_interval })
            }
        };
        let (faults, required) = args.faults(&tested, &mut notes)?;
        notes.extend(unused_fault_time(args, &tested).filter(|_| !faults.is_empty()));
        let unrepeatable = Resolved::of_run(args, &tested, faults.clone())?.unrepeatable();
        let repeat = |args: &RunArgs| without(&words(args, &tested, seed), &unrepeatable);
        let in_full = repeat(&args.in_full());
        let spec = RunSpec {
            faults,
            required,
            faults_named: args.names_faults(&tested),
            overlap: args.overlap,
            fault_time: args.fault_time,
            rough: args.rough,
            fault_at: args.trigger(&tested)?,
            is_round: args.is_of_search,
            recorded: runner::Recorded::All,
            delays: tested.delays(args)?,
            must_recover: args.must_recover,
            replay: replay(args, &tested, &in_full)?,
            time_limit: args.time_limit(),
            rate: args.rate(),
            concurrency: args.concurrency(tested.members()),
            deadline: args.deadline(),
            impatient: args.impatient,
            seed,
            out,
            command: command(&self.program, &repeat(args)),
            args: in_full,
            notes,
            left_out,
            baseline,
            availability: args.maelstrom.availability,
            may_be_brief: args.maelstrom.is_strict,
            online: !args.no_online,
            quiet: false,
            is_terse: args.is_terse(),
        };
        runner::plans(&*store, &spec).map_err(Failure::Usage)?;
        Ok(Run { store, spec })
    }

    /// The command that repeats the run or the series.
    pub(super) fn command(&self, args: &RunArgs, seed: u64) -> String {
        command(&self.program, &words(args, &self.tested, seed))
    }
}

/// A note if the faults of a run are shorter than its system file asks for.
fn unused_fault_time(args: &RunArgs, tested: &Tested) -> Option<String> {
    let Tested::Protocol(subject) = tested else { return None };
    subject.system_file()?.0.default_fault_time()?;
    (args.fault_time.is_none() && args.rough.is_none() && args.replay.is_none()).then(|| {
        format!(
            "`fault-time` of {} has no effect: such faults do not fit; raise --time-limit",
            subject.name()
        )
    })
}

pub(super) fn etcd(
    args: &RunArgs,
    target: &mut Target,
    seed: u64,
    notes: &mut Vec<String>,
    left_out: &mut Vec<String>,
) -> Result<EtcdStore, Failure> {
    if let (Target::Start { system: System::Assay { plant, .. }, .. }, Some(bug)) =
        (&mut *target, &args.plant)
    {
        *plant = Some(bug.clone());
    }
    let (workloads, upgrade_from) = (args.workloads()?, args.upgrade_from()?);
    let txn_revisions = match workloads.contains(&WorkloadName::Kv) {
        true => args.txn_revisions(target, left_out),
        false => TxnRevisions::Any,
    };
    let system = match &*target {
        // The settings must suit the older version too.
        Target::Start { system, .. } => Some(upgrade_from.as_ref().unwrap_or(system)),
        Target::Running { .. } => None,
    };
    let mut tuning = Tuning { trace: args.trace, ..args.settings.tuning(seed, system, notes) };
    if args.auth || workloads.contains(&WorkloadName::Api) {
        tuning.bcrypt_cost = Some(BCRYPT_COST);
    }
    let txn_rewrites = args.txn_rewrites == Some(TxnRewritesArg::Any);
    Ok(EtcdStore {
        target: target.clone(),
        site: None,
        upgrade_from,
        workloads,
        txn_revisions,
        txn_rewrites,
        tuning,
        auth: args.auth,
        value_padding: args.value_padding.map_or(0, usize::from),
    })
}

/// The plan to repeat; `None` if the faults follow from the flags.
fn replay(args: &RunArgs, tested: &Tested, words: &[String]) -> Result<Option<PlanFile>, Failure> {
    let Some(folder) = args.replay.as_deref().filter(|folder| folder.join(PlanFile::NAME).exists()) else {
        return Ok(None);
    };
    let file = plan_file(folder).map_err(|error| Failure::Usage(format!("--replay: {error}")))?;
    let value = |words: &[String], flag: &str| words.iter().skip_while(|word| *word != flag).nth(1).cloned();
    let further = OF_TURNS.iter().filter(|_| matches!(tested, Tested::Protocol(_)));
    let is_changed =
        OF_PLAN.iter().chain(further).any(|flag| value(words, flag) != value(&file.header.args, flag));
    Ok((!is_changed).then_some(file))
}
