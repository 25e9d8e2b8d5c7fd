//! Executes a plan.

use super::data::DataFolders;
use super::failover::{BESIDE_MIN, Failovers, Written};
use super::injection::{Held, Sink};
use super::ledger::Ledger;
use super::plan::rough;
use super::{Family, Fault, FaultRecord, Plan, Planned, Result as FaultResult, Summary, begin, rename};
use crate::task::erased;
use crate::testbed::{Need, Testbed};
use crate::{Link, Probe, ProcessState};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

/// State shared by the active faults.
struct Shared {
    ledger: Ledger,
    held: Arc<Held>,
    is_rough: bool,
    /// In a rough plan, faults that began late end at this time.
    end_ms: u64,
    /// Number of the plan's last fault.
    last: Option<u64>,
    /// Number of active faults.
    active: Arc<AtomicUsize>,
    /// When the latest fault was undone, or the store had recovered from it.
    last_end: Mutex<Option<Instant>>,
    failovers: Option<Failovers>,
    /// Set if a fault could not be undone. Each further one would wait for the same node again, and exceed the store's promise.
    is_unhealed: AtomicBool,
}

/// Executes a plan, and undoes everything at the end: after the last fault, when the time is over, or when `stop`
/// completes. To end early, use `stop` and wait for the result. If the future is dropped, nothing is undone. The first fault
/// also waits for `ready`.
///
/// Events are sent to `sink`: a start when a fault is proved, an end when its undoing is proved, and an error if either
/// failed.
///
/// In a plan without overlap, the pause before a fault begins only when `recovery` of the previous fault has completed. The
/// caller must bound its time. It tells whether the store has recovered. As long as it does, the faults that the plan's test
/// of failovers lacks follow the planned ones.
pub async fn run<F: Future<Output = bool>>(
    plan: &Plan,
    testbed: Arc<Testbed>,
    sink: Sink,
    written: Written,
    ready: impl Future<Output = ()>,
    recovery: impl Fn(Fault) -> F,
    stop: impl Future<Output = ()>,
) -> Summary {
    let mut summary = Summary::default();
    let mut stop = std::pin::pin!(stop);
    let mut ready = Some(ready);
    let data = DataFolders::watch(&testbed, plan.faults.iter().map(|planned| planned.fault).collect()).await;
    if let Some(ready) = ready.take_if(|_| plan.is_rough) {
        tokio::select! {
            () = ready => {}
            () = &mut stop => summary.stopped = true,
        }
    }
    let shared = Arc::new(Shared {
        is_rough: plan.is_rough,
        end_ms: if plan.is_rough {
            plan.faults.iter().map(Planned::end_ms).fold(plan.time_limit_ms, u64::max)
        } else {
            u64::MAX
        },
        ledger: Ledger::new(Arc::clone(&testbed), data, sink),
        held: Arc::default(),
        last: plan.faults.last().map(|planned| planned.number),
        active: Arc::default(),
        last_end: Mutex::default(),
        is_unhealed: AtomicBool::new(false),
        failovers: match &plan.failover {
            Some(test) if testbed.nodes().len() > 1 => Some(Failovers::new(test.clone(), written)),
            _ => None,
        },
    });
    let crashes_before = testbed.crashes().await;
    let lanes = Arc::new(Semaphore::new(plan.overlap));
    let (stopping, _) = watch::channel(false);
    let mut under_way = JoinSet::new();
    let mut previous = None;
    // The task of each fault holds the only receiver, so the channel closes at the fault's end.
    let mut begun: Vec<(&Planned, watch::Sender<()>)> = Vec::new();
    for planned in &plan.faults {
        begun.retain(|(_, running)| !running.is_closed());
        let turn = async {
            for (earlier, running) in &begun {
                if must_follow(plan, planned, earlier) {
                    running.closed().await;
                }
            }
            if let Some(fault) = previous.take_if(|_| plan.overlap == 1 && lanes_of(plan, planned.fault) > 0)
            {
                drop(lanes.acquire().await);
                if shared.is_unhealed.load(Ordering::SeqCst) {
                    return None;
                }
                recovery(fault).await;
                shared.begin_pause();
            }
            shared.turn(plan, planned, &lanes, ready.take()).await
        };
        let turn = tokio::select! {
            biased;
            () = &mut stop, if !summary.stopped => { summary.stopped = true; None }
            turn = turn, if !summary.stopped => turn,
            else => None,
        };
        match turn {
            Some(lane) => {
                previous = Some(planned.fault);
                let (sender, running) = watch::channel(());
                begun.push((planned, sender));
                let shared = Arc::clone(&shared);
                let stopped = stopping.subscribe();
                let planned = planned.clone();
                under_way.spawn(erased(async move {
                    let outcome = shared.carry_out(planned, false, stopped).await;
                    drop((lane, running));
                    outcome
                }));
            }
            None => summary
                .outcomes
                .push(FaultRecord { planned: planned.clone(), result: FaultResult::NotReached }),
        }
    }
    while !under_way.is_empty() {
        if summary.stopped {
            stopping.send_replace(true);
        }
        tokio::select! {
            () = &mut stop, if !summary.stopped => summary.stopped = true,
            Some(ended) = under_way.join_next() => match ended {
                Ok(outcome) => summary.outcomes.push(outcome),
                Err(error) => summary.heal_errors.push(format!("a fault ended the nemesis: {error}")),
            },
        }
    }
    summary.outcomes.sort_by_key(|outcome| outcome.planned.number);
    if let Some(failovers) = &shared.failovers {
        if failovers.adds_faults() && !summary.stopped {
            let mut adding = std::pin::pin!(shared.add_faults(
                plan,
                failovers,
                &recovery,
                &mut summary.outcomes,
                stopping.subscribe()
            ));
            summary.spared = tokio::select! {
                biased;
                spared = &mut adding => spared,
                () = &mut stop => {
                    summary.stopped = true;
                    stopping.send_replace(true);
                    adding.await;
                    Vec::new()
                }
            };
        }
        if !summary.stopped {
            failovers.await_late_takeover().await;
        }
        summary.takeovers = failovers.takeovers();
    }
    shared.ledger.add_to(&mut summary);
    let cuts = plan.faults.iter().any(|planned| planned.fault.needs().contains(&Need::Links));
    summary.heal_errors.extend(heal(&testbed, cuts).await);
    summary.crashes = testbed.crashes().await;
    summary.crashes.retain(|crash| !crashes_before.contains(crash));
    summary
}

/// Whether a fault waits for an earlier one that ends later than planned, even if a lane is free.
fn must_follow(plan: &Plan, planned: &Planned, earlier: &Planned) -> bool {
    let family = planned.fault.family();
    family == earlier.fault.family()
        && earlier.end_ms() <= planned.start_ms
        && !(plan.is_rough && rough::stacks(family))
}

/// Number of lanes that a fault occupies.
fn lanes_of(plan: &Plan, fault: Fault) -> usize {
    if fault.runs_alone() || plan.is_rough && fault.needs_quorum() {
        plan.overlap
    } else {
        usize::from(!plan.is_rough || fault.family() != Family::Message)
    }
}

/// Undoes all remaining faults, and checks the servers, and the links if faults have `cuts`. Returns the problems.
pub(super) async fn heal(testbed: &Arc<Testbed>, cuts: bool) -> Vec<String> {
    let mut errors = Vec::new();
    if let Err(error) = testbed.heal().await {
        errors.push(format!("healing: {error}"));
    }
    for node in testbed.roster().doubtful() {
        let name = &testbed.node(node).name;
        errors.push(format!(
            "{name} may have left although `leave` failed; let that script succeed if the node is no member any more"
        ));
    }
    for node in testbed.indexes() {
        match testbed.state(node).await {
            ProcessState::Running { .. } => {}
            ProcessState::Exited { status } => {
                errors.push(format!("{node} does not run after healing: {status}"))
            }
            other => errors.push(format!("{node} does not run after healing: {other:?}")),
        }
    }
    let mut probes = JoinSet::new();
    for from in testbed.indexes().filter(|_| cuts) {
        for to in testbed.indexes().filter(|&to| to != from) {
            let (testbed, link) = (Arc::clone(testbed), Link::new(from, to));
            probes.spawn(erased(async move {
                let mut outcome = testbed.probe(link).await;
                // A probe may be late on a busy machine.
                for _ in 0..10 {
                    match outcome {
                        Ok(Probe::Arrived) => return None,
                        Ok(Probe::NotConnected | Probe::Lost) | Err(_) => outcome = testbed.probe(link).await,
                    }
                }
                let why = outcome.map_or_else(|error| error.to_string(), |_| "no probe arrived".to_owned());
                Some(format!("{link} is not open after healing: {why}"))
            }));
        }
    }
    errors.extend(probes.join_all().await.into_iter().flatten());
    errors.iter().map(|error| rename::text(testbed.nodes(), error)).collect()
}

impl Shared {
    /// Waits for a fault's start time and for a free lane; `None` if the time limit comes first, or the cluster stays broken.
    async fn turn(
        &self,
        plan: &Plan,
        planned: &Planned,
        lanes: &Arc<Semaphore>,
        ready: Option<impl Future<Output = ()>>,
    ) -> Option<OwnedSemaphorePermit> {
        sleep_until(self.ledger.start + Duration::from_millis(planned.start_ms)).await;
        if let Some(ready) = ready {
            ready.await;
        }
        let wanted = lanes_of(plan, planned.fault);
        let waited = lanes.available_permits() < wanted;
        let lane =
            Arc::clone(lanes).acquire_many_owned(wanted as u32).await.expect("nobody closes the lanes");
        let last_end = *self.last_end.lock();
        if let Some(last_end) = last_end
            && (waited || self.active.load(Ordering::SeqCst) == 0)
        {
            sleep_until(last_end + Duration::from_millis(plan.gap_min_ms)).await;
        }
        let needed_ms = if plan.is_rough { 0 } else { planned.duration_ms };
        let has_time = self.ledger.now_ms().saturating_add(needed_ms) <= plan.time_limit_ms;
        (has_time && !self.is_unhealed.load(Ordering::SeqCst)).then_some(lane)
    }

    /// Injects each fault that the test of failovers lacks once, and returns those that it still lacks then.
    async fn add_faults<F: Future<Output = bool>>(
        &self,
        plan: &Plan,
        failovers: &Failovers,
        recovery: &impl Fn(Fault) -> F,
        outcomes: &mut Vec<FaultRecord>,
        mut stopped: watch::Receiver<bool>,
    ) -> Vec<Fault> {
        let testbed = &self.ledger.testbed;
        let is_leader_known = testbed.database().view().await.is_some();
        let lacking = || failovers.lacking(is_leader_known, testbed.members());
        // A node that gets no requests may hold the data, like the store behind an application. A sole member has no failover to test.
        let members = testbed.members();
        let beside = testbed.indexes().skip(if members == 1 { 0 } else { members });
        let past: Vec<_> = outcomes.iter().map(|one| (one.planned.fault, &one.planned.nodes[..])).collect();
        let mut others = failovers.never_hit(beside, &past);
        // The data is on the leader, so the other nodes need only a restart.
        others.retain(|(fault, _)| !is_leader_known || fault.family() == Family::Kill);
        let mut next = lacking().into_iter().chain(others).peekable();
        if next.peek().is_none() {
            return Vec::new();
        }
        while let Some(FaultRecord { planned: last, result }) = outcomes.last() {
            // The last fault may leave a node with damaged files, which must not become the leader.
            let is_whole = last.fault.family() != Family::File
                && matches!(result, FaultResult::Proved { .. } | FaultResult::Skipped);
            let pause = async {
                if !is_whole || !recovery(last.fault).await {
                    return None;
                }
                let next = next.next()?;
                sleep(BESIDE_MIN).await;
                Some(next)
            };
            let next = tokio::select! {
                biased;
                _ = stopped.wait_for(|&stopped| stopped) => None,
                next = pause => next,
            };
            let Some((fault, node)) = next else { break };
            let awaits_failover = members > 1 && node.is_none_or(|node| node.0 < members);
            let limit_ms = if awaits_failover { failovers.limit() } else { BESIDE_MIN }.as_millis() as u64;
            let mut planned = Planned::new(fault, self.ledger.now_ms(), limit_ms, last.choice);
            planned.number = last.number + 1;
            planned.nodes.extend(node);
            planned.is_added = true;
            if planned.end_ms() > plan.time_limit_ms {
                break;
            }
            outcomes.push(self.carry_out(planned, awaits_failover, stopped.clone()).await);
        }
        lacking().into_iter().map(|(fault, _)| fault).collect()
    }

    /// Executes one fault from start to end. The returned plan contains the actual start time and the basis for the
    /// selection of nodes. A fault that `ends_with_failover` may be shorter than planned, and gets its actual duration.
    async fn carry_out(
        &self,
        mut planned: Planned,
        ends_with_failover: bool,
        mut stopped: watch::Receiver<bool>,
    ) -> FaultRecord {
        let ledger = &self.ledger;
        self.active.fetch_add(1, Ordering::SeqCst);
        let active = Arc::clone(&self.active);
        let others_active = Arc::new(move || active.load(Ordering::SeqCst) > 1);
        let began_ms = ledger.now_ms();
        let is_last = self.last == Some(planned.number);
        let result = match begin::begin(
            &ledger.testbed,
            &ledger.sink,
            (&self.held, &ledger.data),
            &planned,
            is_last,
            self.is_rough,
            others_active,
        )
        .await
        {
            Err(error) => ledger.fail(&planned, &error),
            Ok(None) => FaultResult::Skipped,
            Ok(Some(injected)) => {
                injected.note(&mut planned);
                planned.start_ms = began_ms;
                self.failovers.iter().for_each(Failovers::begin);
                let has_successor = ledger.testbed.members() > 1;
                let failovers = if has_successor { self.failovers.as_ref() } else { None };
                let mut watched = failovers.zip(injected.watched(planned.fault));
                let entry = ledger.open(&planned, injected);
                let duration_ms = planned.duration_ms.min(self.end_ms.saturating_sub(entry.start_ms));
                let failover = async {
                    if let Some((failovers, watched)) = &mut watched {
                        watched.outlast_failover(&ledger.testbed, &failovers.written).await;
                    }
                    if !ends_with_failover {
                        std::future::pending::<()>().await;
                    }
                };
                tokio::select! {
                    () = sleep(Duration::from_millis(duration_ms)) => {}
                    _ = stopped.wait_for(|&stopped| stopped) => {}
                    () = failover => {}
                }
                if ends_with_failover {
                    planned.duration_ms = duration_ms.min(ledger.now_ms() - entry.start_ms);
                }
                if let Some((failovers, watched)) = watched {
                    failovers.end(planned.number, watched, &ledger.testbed);
                }
                let result = ledger.close(&planned, entry).await;
                let is_failed = matches!(result, FaultResult::Failed { .. });
                self.is_unhealed.fetch_or(is_failed && !self.is_rough, Ordering::SeqCst);
                result
            }
        };
        self.begin_pause();
        self.active.fetch_sub(1, Ordering::SeqCst);
        FaultRecord { planned, result }
    }

    fn begin_pause(&self) {
        *self.last_end.lock() = Some(Instant::now());
    }
}
