//! The checks. Each takes a history and returns its own result. [`all`] lists the checks of each workload.
mod agreement;
mod balances;
mod bank;
mod bank_order;
mod calls;
mod conditional;
mod context;
mod convergence;
mod counter;
mod echo;
mod election;
mod elements;
mod eventual;
mod g2;
mod isolation;
mod kafka;
mod kafka_transactions;
mod later_writes;
mod lease;
mod lease_keys;
mod linearizable;
mod liveness;
mod lock;
mod long_fork;
mod losses;
mod mistake;
mod objects;
mod order;
pub(crate) mod own_client;
mod provenance;
mod queue;
mod queue_nodes;
mod quorum;
mod receipts;
mod refusals;
mod register;
mod replayed;
mod restores;
mod selection;
mod serializable;
mod session;
mod set;
mod sums;
mod tokens;
mod try_lock;
mod uncompared;
mod unique_ids;
mod watch;

pub(crate) use context::{Context, REPORTED_MAX, ResultBuilder};
use context::{not_observed, sound};
pub(crate) use kafka::STALE_LISTINGS;
pub(crate) use receipts::OddReads;
use receipts::Receipts;
use rustc_hash::FxHashMap;

use crate::beside::beside;
use crate::decode::{self, Decoded};
use crate::history::event::CLOCK_SESSIONS;
use crate::history::lint::{Problem, ProblemKind};
use crate::history::restores::Restores;
use crate::history::{Json, OpId, Operation};
use crate::isolation::levels;
use crate::isolation::registers::Registers;
use crate::options::{Engine, Options};
use crate::quorum_levels::QuorumLevel;
use crate::revision::{self, Stamp, Step};
use crate::spec::append::{ListTxn, Lists};
use crate::spec::kv::{Kv, KvOp};
use crate::spec::kv_types::Request;
use crate::spec::queue::Discipline;
use crate::spec::register::{Action, RegisterOp};
use crate::spec::set::{Set, SetOp};
use crate::verdict::{CheckResult, Verdict, Why};
use crate::workloads::Spec;

/// Maximum number of operations for an exact search on a whole store.
const KV_SEARCH_MAX: usize = 2_000;

/// Runs all checks of the history's workload. Returns problems if the history cannot be judged.
pub(crate) fn all(context: Context<'_>, odd: &OddReads) -> Result<Vec<CheckResult>, Vec<Problem>> {
    if let Some(what) = cannot(context) {
        return Ok(vec![
            ResultBuilder::new("isolation").end("nothing", Verdict::unknown(Why::EngineCannot { what })),
        ]);
    }
    let restores = Restores::of(context.history);
    let mut results = if restores.is_empty() {
        of_answers(context, odd)?
    } else {
        restores::check(context, &restores, &|timeline| of_answers(timeline, &OddReads::default()))?
    };
    results.extend(own_client::check(context));
    results.extend(of_members(context));
    Ok(results)
}

fn of_answers(context: Context<'_>, odd: &OddReads) -> Result<Vec<CheckResult>, Vec<Problem>> {
    let of_level = || match context.options.model.and_then(QuorumLevel::named) {
        Some(level) => of_quorum_level(context, level),
        None => of_spec(context),
    };
    let find_receipts = || Receipts::of(context, odd);
    let (results, receipts) = beside(context.history, context.options, find_receipts, of_level);
    let mut results = results?;
    later_writes::acquit(context, &mut results);
    receipts::judge(context, || receipts.unwrap_or_else(find_receipts), &mut results);
    uncompared::count(context, &mut results);
    Ok(results)
}

/// A history that leaves the level undecided still has it if it is linearizable up to its final reads.
fn of_quorum_level(
    context: Context<'_>,
    level: &'static QuorumLevel,
) -> Result<Vec<CheckResult>, Vec<Problem>> {
    let result = quorum::check(context, level)?;
    if matches!(result.verdict, Verdict::Unknown(_))
        && matches!(context.history.spec(), Spec::Register | Spec::Set)
        && losses::has_final_reads(context)
        && context.history.operations().iter().all(|operation| operation.value.read()["serializable"] != true)
        && let Ok(stronger) =
            of_spec(Context { options: &Options { model: None, ..context.options.clone() }, ..context })
        && stronger.iter().all(|result| result.verdict.is_valid())
    {
        return Ok(stronger);
    }
    Ok(vec![result])
}

fn of_spec(context: Context<'_>) -> Result<Vec<CheckResult>, Vec<Problem>> {
    let history = context.history;
    let is_strict = context.options.model == Some(levels::STRONGEST);
    let mut results = match history.spec() {
        // The level forbids the old reads that these specs allow.
        Spec::GSet if is_strict => set_checks(context)?,
        Spec::Counter | Spec::GCounter if is_strict => vec![objects::linearizable_counter(context)?],
        Spec::Register => register(context)?,
        Spec::Kv => kv(context)?,
        Spec::Append => append_checks(context)?,
        Spec::Txn | Spec::RwRegister => txn_checks(context)?,
        Spec::Set => set_checks(context)?,
        Spec::GSet => vec![eventual::set(context)?],
        Spec::GCounter => vec![eventual::counter(context)?],
        Spec::Echo => vec![echo::check(context)?],
        Spec::Bank => bank_checks(context)?,
        Spec::LongFork => vec![long_fork::check(context)?],
        Spec::Counter => vec![counter::check(context, &sound(decode::additions(history))?)?],
        spec @ (Spec::Queue | Spec::TotalQueue) => vec![queue::check(context, spec == Spec::TotalQueue)?],
        Spec::UniqueIds => vec![unique_ids::check(context)],
        Spec::Kafka => vec![kafka::check(context)?],
        Spec::TryLock => vec![try_lock::check(context)?],
        Spec::G2 => vec![g2::check(context)?],
        Spec::Watch => watch_checks(context)?,
        spec @ (Spec::Lock | Spec::LockUnfenced) => lock_checks(context, spec == Spec::Lock)?,
        Spec::Lease => vec![lease::check(context)?],
        Spec::Api => [session::check(context)?].into_iter().chain(calls::check(context)?).collect(),
        Spec::Election => vec![election::check(context)?],
        Spec::MultiRegister => vec![objects::multi_register(context)?],
        Spec::FifoQueue => vec![objects::queue(context, Discipline::Fifo)?],
        Spec::UnorderedQueue => vec![objects::queue(context, Discipline::Any)?],
        Spec::Stack => vec![objects::queue(context, Discipline::Lifo)?],
        Spec::Mutex => vec![objects::mutex(context)?],
        Spec::LinearizableCounter => vec![objects::linearizable_counter(context)?],
        Spec::Members => vec![objects::members(context)?],
        Spec::Log => vec![objects::log(context)?],
        Spec::VersionedRegister => vec![conditional::register(context, true)?],
        Spec::EtagRegister => vec![conditional::register(context, false)?],
        Spec::ConditionalLog => vec![conditional::log(context)?],
        Spec::Strings => vec![objects::strings(context)?],
        Spec::Unknown => {
            let kind = ProblemKind::UnknownScenario { scenario: history.header().scenario.clone() };
            return Err(vec![Problem { line: history.header_line(), kind }]);
        }
    };
    if history.spec().is_counter() {
        counter::rounding::excuse(context, &mut results);
    }
    if history.header().clock != CLOCK_SESSIONS {
        losses::count(context, &mut results);
    }
    Ok(results)
}

/// The checks of convergence and liveness. Imported histories have no observations of the members.
pub(crate) fn of_members(context: Context<'_>) -> Vec<CheckResult> {
    if context.history.header().nodes == 0 {
        return Vec::new();
    }
    convergence::check(context).into_iter().chain(liveness::check(context)).collect()
}

/// Returns an explanation if the options or the clock do not suit the workload.
fn cannot(context: Context<'_>) -> Option<String> {
    let header = context.history.header();
    let scenario = header.scenario.as_str();
    let spec = context.history.spec();
    if header.clock == CLOCK_SESSIONS && !spec.has_levels() {
        return Some(format!(
            "the history knows no real time, only what each session did; that suits append and rw-register, not {scenario}"
        ));
    }
    if let Some(level) = context.history.level()
        && context.options.model.is_none()
    {
        return Some(format!(
            "the header names the level {level}, which this build does not know; choose one with --level"
        ));
    }
    let has_initial = spec.is_counter()
        || matches!(spec, Spec::VersionedRegister | Spec::EtagRegister)
        || matches!(spec, Spec::Txn | Spec::Register | Spec::RwRegister | Spec::MultiRegister);
    if context.history.initial().is_some() && !has_initial {
        return Some(format!(
            "an initial value is for registers and counters, not for {scenario}; leave it out"
        ));
    }
    if let Some(level) = context.options.model.and_then(QuorumLevel::named) {
        return match spec {
            _ if spec.has_quorum_levels() => None,
            Spec::Strings => {
                Some(format!("the level {} is for registers and sets; add --spec register", level.name))
            }
            _ => Some(level.refusal(scenario)),
        };
    }
    let levels = spec.has_levels() || spec == Spec::Bank && context.options.model == Some(bank::SERIALIZABLE);
    // For single operations, strict serializability is linearizability.
    let model = context.options.model.filter(|model| !levels && *model != levels::STRONGEST)?;
    Some(format!(
        "a level such as {model} is asked of transactions (append, rw-register, txn), not of {scenario}; leave out the level. \
         Registers and sets have read-after-write and session-guarantees"
    ))
}

fn bank_checks(context: Context<'_>) -> Result<Vec<CheckResult>, Vec<Problem>> {
    let mut results = vec![bank::check(context)?];
    results.extend(order_checks(context, |operation| operation.f == "transfer"));
    Ok(results)
}

fn lock_checks(context: Context<'_>, fenced: bool) -> Result<Vec<CheckResult>, Vec<Problem>> {
    let mut results = vec![lock::check(context, fenced)?];
    results.extend(order_checks(context, |operation| operation.f == "hold"));
    Ok(results)
}

fn watch_checks(context: Context<'_>) -> Result<Vec<CheckResult>, Vec<Problem>> {
    let mut results = vec![watch::check(context)?];
    // A deletion of an absent key creates no revision.
    let changed = |operation: &Operation| {
        let acts = operation.answer().map(Json::read);
        acts.is_some_and(|acts| acts.as_array().into_iter().flatten().any(|changed| changed == true))
    };
    results.extend(order_checks(context, |operation| operation.f == "write" && changed(operation)));
    Ok(results)
}

fn register(context: Context<'_>) -> Result<Vec<CheckResult>, Vec<Problem>> {
    let (decoded, start) = decode::register_from(context.history);
    let decoded = sound(decoded)?;
    let revs = |id: OpId| context.operation(id).rev();
    let steps =
        revision::from_register(&decoded.calls, &decoded.serializable, revs).filter(|_| start.is_none());
    let failed = revision::register_requests(&decoded.failed);
    let versions = decoded.calls.iter().any(|call| {
        matches!(&call.op, RegisterOp { action: Action::Read(Some(found)), .. } if found.version.is_some())
    });
    let by_value = steps.is_none() && !decoded.serializable.is_empty();
    let by_value = by_value.then(|| serializable::by_value(context, &decoded));
    let deletions = register::deletions(context, start, &decoded.calls);
    let exact = |builder| register::exact(context, versions, start, decoded, builder);
    let mut results = store_checks(context, steps, &failed, Some(exact));
    results.extend(by_value);
    if results.iter().all(|result| result.verdict.is_valid()) {
        results.extend(deletions.map(|check| check()));
    }
    Ok(results)
}

fn kv(context: Context<'_>) -> Result<Vec<CheckResult>, Vec<Problem>> {
    let decoded: Decoded<KvOp> = sound(decode::kv(context.history))?;
    let steps = revision::from_kv(&decoded.calls, &decoded.serializable);
    let failed = revision::kv_requests(&decoded.failed);
    let revision = context.history.base_revision().unwrap_or(1);
    let exact = |builder| linearizable::exact(context, &Kv { revision }, decoded.calls.clone(), builder);
    // The search cannot account for writes of other clients.
    let search_can = !context.options.shared_store && decoded.calls.len() <= KV_SEARCH_MAX;
    let unjudged = steps.is_none() && !decoded.serializable.is_empty();
    let mut results = store_checks(context, steps, &failed, search_can.then_some(exact));
    results.extend(refusals::check(context, &failed));
    results.extend(unjudged.then(|| {
        let verdict = not_observed("the revision of every answer, which serializable ranges are judged by");
        ResultBuilder::new("serializable").end("nothing", verdict)
    }));
    Ok(results)
}

fn append_checks(context: Context<'_>) -> Result<Vec<CheckResult>, Vec<Problem>> {
    let result = isolation::lists(context, &decode::lists(context.history, context.options.threads)?);
    let mut strict = Vec::new();
    if context.options.engine == Engine::Stateright && context.history.header().clock != CLOCK_SESSIONS {
        let decoded: Decoded<ListTxn> = sound(decode::append(context.history))?;
        strict.push(linearizable::exact(context, &Lists, decoded.calls, ResultBuilder::new("linearizable")));
    }
    strict.extend(order_checks(context, |operation| has_step(operation, "append")));
    Ok(isolation::with_strict(context, result, strict))
}

fn txn_checks(context: Context<'_>) -> Result<Vec<CheckResult>, Vec<Problem>> {
    let registers: Registers = decode::registers(context.history)?;
    let result = isolation::registers(context, registers);
    Ok(isolation::with_strict(context, result, order_checks(context, |operation| has_step(operation, "w"))))
}

fn has_step(operation: &Operation, name: &str) -> bool {
    let steps = operation.value.read();
    let mut steps = steps.as_array().into_iter().flatten();
    steps.any(|step| step.get(0).and_then(serde_json::Value::as_str) == Some(name))
}

fn set_checks(context: Context<'_>) -> Result<Vec<CheckResult>, Vec<Problem>> {
    let decoded: Decoded<SetOp> = sound(decode::set(context.history))?;
    let mut results = vec![set::check(context, &decoded)];
    if context.options.engine == Engine::Stateright {
        results.push(linearizable::exact(context, &Set, decoded.calls, ResultBuilder::new("linearizable")));
    }
    results.extend(order_checks(context, |operation| operation.f == "add"));
    Ok(results)
}

/// Runs the revision checks for workloads without a replay. Returns none if responses have no revisions.
fn order_checks(context: Context<'_>, writes: impl Fn(&Operation) -> bool) -> Vec<CheckResult> {
    let stamps = stamps(context, writes);
    if stamps.is_empty() {
        return Vec::new();
    }
    vec![order::sessions(context, &stamps), order::real_time(context, &stamps)]
}

/// Runs the checks of a workload on a store. They use the order of revisions if every response has one, and otherwise
/// an exact search if possible. `failed` has the requests of operations that certainly failed.
fn store_checks(
    context: Context<'_>,
    steps: Option<Vec<Step<'_>>>,
    failed: &[(OpId, Request)],
    search: Option<impl FnOnce(ResultBuilder) -> CheckResult>,
) -> Vec<CheckResult> {
    let Some(mut steps) = steps else {
        return vec![searched(ResultBuilder::new("linearizable"), search)];
    };
    name_members(context, &mut steps);
    let mut results = Vec::new();
    let stamps = stamps_of(context, &steps);
    results.push(provenance::check(context, &steps, failed));
    results.push(order::sessions(context, &stamps));
    let real_time = order::real_time(context, &stamps);
    let in_order = real_time.verdict.is_valid();
    results.push(real_time);
    let builder = ResultBuilder::new("linearizable");
    match context.options.engine {
        Engine::Assay => {
            match replayed::check(context, &steps, failed, search.is_some(), in_order, builder) {
                replayed::Decided::Yes(decided) => results.extend(decided),
                replayed::Decided::No(builder, decided) => {
                    results.push(searched(builder, search));
                    results.extend(decided);
                }
            }
        }
        Engine::Stateright => results.push(searched(builder, search)),
    }
    results
}

/// Sets the member that received each step's request.
fn name_members<'a>(context: Context<'a>, steps: &mut [Step<'_>]) {
    let mut members: FxHashMap<&'a str, u32> = FxHashMap::default();
    for step in steps {
        if let Some(node) = &context.operation(step.id).node {
            let next = members.len() as u32 + 1;
            step.member = *members.entry(node).or_insert(next);
        }
    }
}

fn searched(
    builder: ResultBuilder,
    search: Option<impl FnOnce(ResultBuilder) -> CheckResult>,
) -> CheckResult {
    match search {
        Some(search) => search(builder),
        None => {
            let what = "no exact search on a store that is this large, or that others write to".to_owned();
            builder.end("nothing", Verdict::unknown(Why::EngineCannot { what }))
        }
    }
}

fn stamps_of(context: Context<'_>, steps: &[Step<'_>]) -> Vec<Stamp> {
    let with_compactions = context.history.conventions().compaction_revisions;
    let answered = steps.iter().filter(|step| step.rev > 0 && (with_compactions || !step.is_compaction()));
    answered
        .map(|step| Stamp {
            id: step.id,
            process: context.operation(step.id).process,
            rev: step.rev,
            write: step.is_write(),
            // The header of a compaction is not its place in the order, but it is a revision that the store had reached.
            stale_allowed: step.stale_allowed || step.is_compaction(),
            invoked: step.invoked,
            returned: step.returned,
        })
        .collect()
}

fn stamps(context: Context<'_>, writes: impl Fn(&Operation) -> bool) -> Vec<Stamp> {
    let stamp = |operation: &Operation| {
        Some(Stamp {
            id: operation.id,
            process: operation.process,
            rev: operation.rev()?,
            write: writes(operation),
            stale_allowed: false,
            invoked: operation.invoked.i,
            returned: operation.returned()?.i,
        })
    };
    context.history.operations().iter().filter_map(stamp).collect()
}
