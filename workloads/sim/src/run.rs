//! Executes a plan, and checks the result.

use super::plan::Plan;
use super::time::{SECOND, TICK_US};
use super::world::World;
use super::{absence, pages, service};
use crate::stall::Stall;
use checker::history::event::{Event, Header, VERSION, What};
use checker::{History, Options, Verdict, Why};
use etcd::{Operation, Operations, Scope, Setup, TxnRevisions, WatchPace, WorkloadName};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

/// Name of the finder if no check could decide.
const UNDECIDED: &str = "unknown";
/// Virtual time within which a healed cluster must converge.
const CONVERGE_US: u64 = 120 * SECOND;
/// Time within which all delayed messages arrive. A request of `api` that enables authentication or raises an alarm must
/// not take effect after its final turns have undone that.
const IN_FLIGHT_US: u64 = 4 * SECOND;
/// Election timeouts within which a healed cluster must have a leader.
const ELECTIONS_MAX: u64 = 40;
/// The kinds of errors that a calm run must not have.
const OUTAGES: [&str; 7] =
    ["deadline", "server_timeout", "lost", "leader_changed", "proposal_dropped", "no_leader", "malformed"];
/// No minimum number of successes: the cluster may be down for most of a run, and other seeds make up for that.
const OK_MIN: u64 = 0;

/// The kinds of failure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// A violated invariant of Raft or of the code.
    Safety(String),
    /// The healed cluster did not converge, or did not serve requests.
    Liveness(String),
    /// The clients' history is invalid, or could not be checked.
    History {
        /// Name of the check.
        check: String,
        /// Explanation of the check.
        text: String,
    },
}

impl Failure {
    /// Short name of the check that found the failure.
    pub fn finder(&self) -> &str {
        match self {
            Failure::Safety(_) => "invariants",
            Failure::Liveness(_) => "liveness",
            Failure::History { check, .. } => check,
        }
    }

    /// Whether this is a bug, and not only a check that could not decide.
    pub fn is_finding(&self) -> bool {
        self.finder() != UNDECIDED
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failure::Safety(text) => write!(f, "safety: {text}"),
            Failure::Liveness(text) => write!(f, "liveness: {text}"),
            Failure::History { check, text } => write!(f, "{check}: {text}"),
        }
    }
}

/// The result of a run.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The failure, if any.
    pub failure: Option<Failure>,
    /// Hash of all events.
    pub trace: u64,
    /// Elapsed virtual time, in microseconds.
    pub virtual_us: u64,
    /// Number of events.
    pub events: u64,
    /// Number of successful operations.
    pub ok: u64,
    /// The last events, if requested, and the state of the members at the end.
    pub diagram: String,
}

type HistoryObserver<'a> = &'a mut dyn FnMut(&[Event]);

/// Number of events that are kept by default.
pub const EVENTS_SHOWN: usize = 120;

/// Executes a plan. With `diagram`, the last events are kept as readable text.
pub fn run(plan: &Plan, diagram: bool) -> Outcome {
    run_showing(plan, if diagram { EVENTS_SHOWN } else { 0 })
}

/// Executes a plan, and keeps this number of events as readable text.
pub fn run_showing(plan: &Plan, events: usize) -> Outcome {
    run_with_history(plan, events, &mut |_| {})
}

/// Like [`run`]. Passes the history to `observe_history` before it is judged.
pub(super) fn run_with_history(
    plan: &Plan,
    lines_max: usize,
    observe_history: HistoryObserver<'_>,
) -> Outcome {
    #[cfg(feature = "plant")]
    let _chosen = server::plant::choose_for_thread(plan.plant);
    // The members log as servers do.
    let _quiet = tracing::dispatcher::set_default(&tracing::Dispatch::none());
    let mut world = World::new(plan, operations_of(plan), lines_max);
    let value = json!({ "revision": 1, "alone": true });
    world.record(What::Observe { node: "n1".into(), f: "base".into(), value });
    world.record(What::Phase { f: "load".into() });
    // Faults overlap, and messages get lost all the time, so the checks see one fault as long as the load phase.
    let (f, fault) = ("simulated".to_string(), 0);
    world.record(What::NemesisStart { f: f.clone(), fault, value: Value::Null, proof: Value::Null });
    world.run_until(plan.safety_us);
    world.record(What::NemesisEnd { f, fault, proof: Value::Null });
    let mut failure = None;
    if world.violation.is_none() {
        world.record(What::Phase { f: "heal".into() });
        failure = world
            .guarded(|world| recover(plan, world))
            .and_then(Result::err)
            .map(|Stall(why)| Failure::Liveness(why));
    }
    if let Some(text) = &world.violation {
        failure = Some(Failure::Safety(text.clone()));
    }
    let ok = world.history.iter().filter(|line| matches!(line.what, What::Ok { .. })).count() as u64;
    observe_history(&world.history);
    if failure.is_none() {
        failure = check_history(plan, &mut world);
    }
    let diagram = format!("{}{}", world.diagram(), world.status());
    let trace = world.trace();
    let virtual_us = world.now;
    let events = world.events;
    Outcome { failure, trace, virtual_us, events, ok, diagram }
}

pub(super) fn operations_of(plan: &Plan) -> Box<dyn Operations> {
    let processes = usize::try_from(plan.clients).unwrap_or(usize::MAX);
    let mut scope = Scope::default();
    (scope.alone, scope.simulated, scope.fixed_members) = (true, true, !plan.changes_membership());
    (scope.is_calm, scope.quota_bytes) = (plan.is_calm(), plan.shell().quota_bytes);
    let setup = Setup {
        space: plan.workload.space(""),
        seed: plan.seed,
        own_store: true,
        may_compact: true,
        txn_revisions: TxnRevisions::Any,
        txn_rewrites: false,
        base: 1,
        pace: WatchPace { per_s: plan.rate, processes },
    };
    plan.workload.operations(setup, scope)
}

/// Ends all faults, waits until the cluster has converged, and reads all data from every member. Earlier requests to
/// change the roster may still take effect now. Removed members need not serve requests any more, and added ones must.
/// Operations that fail during such a change are retried, as it may remove the leader.
pub(super) fn recover(plan: &Plan, world: &mut World) -> Result<(), Stall> {
    world.heal();
    if plan.workload == WorkloadName::Api {
        world.run_until(world.now + IN_FLIGHT_US);
    }
    await_leader(plan, world)?;
    await_convergence(world)?;
    world.record(What::Phase { f: "final".into() });
    let part: Vec<_> = world.participants().into_iter().filter(|at| world.is_voter(*at)).collect();
    for (look, member) in world.operations.last_looks().into_iter().zip(part.iter().cycle()) {
        world.operate_at(*member, look);
    }
    let mut served = BTreeSet::new();
    loop {
        let part = world.participants();
        let Some(member) = part.iter().copied().find(|at| world.is_voter(*at) && !served.contains(at)) else {
            break;
        };
        if serves(plan, world, member)? {
            served.insert(member);
        } else if world.participants() == part {
            return Err(format!(
                "n{} does not serve {ELECTIONS_MAX} election timeouts after all faults ended",
                member + 1
            )
            .into());
        }
        // A new member has no data yet.
        await_convergence(world)?;
    }
    if let Some((leader, _)) = world.leader().filter(|(leader, _)| world.counts_committed_bytes(*leader)) {
        let id = leader + 1;
        return Err(format!("n{id} has committed all entries, and still refuses writes as too many").into());
    }
    if plan.absence {
        absence::check(plan, world)?;
        await_leader(plan, world)?;
        await_convergence(world)?;
    }
    if plan.is_calm() {
        world.history.iter().try_for_each(require_outcome)?;
    }
    observe(world);
    check_services(plan, world)
}

/// Fails for an operation that an outage has ended.
fn require_outcome(event: &Event) -> Result<(), Stall> {
    match &event.what {
        What::Info { f, error, .. } | What::Fail { f, error, .. }
            if OUTAGES.contains(&error.kind.as_str()) =>
        {
            Err(format!("this run has no faults, but `{f}` has no answer: {}", error.text).into())
        }
        _ => Ok(()),
    }
}

/// Uses all services of each member. The workload's checks must not see these requests.
fn check_services(plan: &Plan, world: &mut World) -> Result<(), Stall> {
    let (part, recorded) = (world.participants(), world.history.len());
    for member in Vec::from_iter(part.iter().copied().filter(|at| world.is_voter(*at))) {
        let service = service::operation(plan, world.has_old_lease(member));
        if !succeeds(plan, world, member, vec![service])? && world.participants() == part {
            let why = match world.history.last().map(|event| &event.what) {
                Some(What::Fail { error, .. }) => error.text.as_str(),
                Some(_) | None => "",
            };
            return Err(format!("n{} lacks a service after all faults ended: {why}", member + 1).into());
        }
        if plan.shell().reads_pages {
            check_pages(plan, world, member)?;
        }
        if world.members[member].has_read_older_than(plan.safety_us) && world.participants() == part {
            return Err(
                format!("n{} serves new reads, but has never answered an older one", member + 1).into()
            );
        }
    }
    for member in Vec::from_iter(part.iter().copied().filter(|at| !world.is_voter(*at))) {
        let is_learner = |world: &World| world.participants() == part && !world.is_voter(member);
        if !succeeds(plan, world, member, vec![service::of_learner(plan)])? && is_learner(world) {
            let id = member + 1;
            return Err(
                format!("the learner n{id} serves other requests than serializable reads, or none").into()
            );
        }
    }
    if plan.absence {
        absence::check_writes(plan, world)?;
    }
    world.history.truncate(recorded);
    Ok(())
}

/// Late effects of faults may spoil an attempt, and requests of the workload may wait until their timeout.
fn check_pages(plan: &Plan, world: &mut World, member: usize) -> Result<(), Stall> {
    let (part, until) = (world.participants(), world.now + CONVERGE_US);
    while let Err(Stall(why)) = pages::check(world, member) {
        if world.participants() != part {
            break;
        } else if world.now >= until || world.violation.is_some() {
            return Err(format!("n{} shows a wrong page after all faults ended: {why}", member + 1).into());
        }
        world.run_until(world.now + plan.election_timeout_us());
        succeeds(plan, world, member, vec![service::operation(plan, false)])?;
    }
    Ok(())
}

/// Reads all data from a member.
pub(super) fn serves(plan: &Plan, world: &mut World, member: usize) -> Result<bool, Stall> {
    succeeds(plan, world, member, world.operations.final_reads())
}

/// Executes operations at a member. Late effects of faults, such as a stuck flush, may still depose a leader. So failed
/// ones are retried until a time limit, or until the set of members changes.
fn succeeds(plan: &Plan, world: &mut World, member: usize, ops: Vec<Operation>) -> Result<bool, Stall> {
    let part = world.participants();
    let until = world.now + ELECTIONS_MAX * plan.election_timeout_us();
    for op in ops {
        while !world.operate_at(member, op.clone()) {
            if world.now >= until || world.violation.is_some() || world.participants() != part {
                return Ok(false);
            }
            // A member that is not ready yet rejects requests at once.
            world.run_until(world.now + TICK_US);
            await_leader(plan, world)?;
        }
    }
    Ok(true)
}

/// Waits until a majority follows a leader.
pub(super) fn await_leader(plan: &Plan, world: &mut World) -> Result<(), Stall> {
    let until = world.now + ELECTIONS_MAX * plan.election_timeout_us();
    while !world.is_led() {
        if world.now >= until || world.violation.is_some() {
            return Err(format!("no leader {ELECTIONS_MAX} election timeouts after all faults ended").into());
        }
        world.run_until(world.now + TICK_US);
    }
    Ok(())
}

pub(super) fn await_convergence(world: &mut World) -> Result<(), Stall> {
    let until = world.now + CONVERGE_US;
    while !world.has_converged() {
        if world.now >= until || world.violation.is_some() {
            return Err(format!("not converged {} s after all faults ended", CONVERGE_US / SECOND).into());
        }
        world.run_until(world.now + SECOND / 10);
    }
    Ok(())
}

fn observe(world: &mut World) {
    for at in world.participants() {
        let member = &world.members[at];
        let Some((view, state)) = member.raft().map(raft::Raft::view).zip(member.state()) else { continue };
        let node = format!("n{}", at + 1);
        let revision = state.kv().revision();
        let leader = view.leader.map(|id| id.to_string());
        let status = json!({
            "revision": revision, "raft_applied_index": state.applied().0, "raft_term": view.term.0,
            "leader": leader, "member_id": member.id.0, "version": "sim",
        });
        let hash = state.kv().hash_kv(0).map(|hash| (hash.hash, hash.compact_revision)).unwrap_or_default();
        let hashkv = json!({ "revision": revision, "hash": hash.0, "compact_revision": hash.1 });
        drop(state);
        world.record(What::Observe { node: node.clone(), f: "status".into(), value: status });
        world.record(What::Observe { node, f: "hashkv".into(), value: hashkv });
    }
}

fn check_history(plan: &Plan, world: &mut World) -> Option<Failure> {
    let header = Header {
        v: VERSION,
        seed: plan.seed,
        scenario: plan.workload.definition().judged_as.into(),
        faults: Vec::new(),
        system: "assay".into(),
        // Members with a corrupted disk and removed members do not count; the others must agree.
        nodes: world.participants().len(),
        clock: "virtual_ns".into(),
    };
    let history = History::new(header, std::mem::take(&mut world.history));
    let options =
        Options { ok_min: OK_MIN, threads: 1, time_limit: Duration::from_secs(120), ..Options::default() };
    let report = checker::check(&history, &options);
    let worst = report.results.iter().find(|result| matches!(result.verdict, Verdict::Anomaly(_)));
    match (worst, &report.verdict) {
        (Some(result), _) => {
            let text = result.verdict.anomalies().first().map(checker::render::anomaly).unwrap_or_default();
            Some(Failure::History { check: result.check.to_string(), text })
        }
        (None, Verdict::Valid) => None,
        // If messages are lost, a run may observe too little for a verdict. Other seeds make up for that.
        (None, Verdict::Unknown(why)) if why.iter().all(|why| matches!(why, Why::NotObserved { .. })) => None,
        (None, other) => {
            let problems: Vec<String> = report.problems.iter().map(ToString::to_string).collect();
            Some(Failure::History { check: UNDECIDED.into(), text: format!("{problems:?} {other:?}") })
        }
    }
}
