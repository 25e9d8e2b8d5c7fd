//! Starts calls at their due times, and measures them.

use crate::budget::WriteBudget;
use crate::drive::{Load, Plan};
use crate::end::End;
use crate::http2::{Answer, Failure};
use crate::interval::Interval;
use crate::schedule::Schedule;
use crate::source::Token;
use nix::time::{ClockId, clock_gettime};
use std::collections::VecDeque;
use std::future::Future;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// Interval between checks for due operations.
const TICK: Duration = Duration::from_millis(1);

pub(super) struct Outcome {
    pub token: Token,
    /// Time of the outcome on the load's clock, see [`LoadClock`].
    pub at_ns: u64,
    pub result: Result<Answer, Failure>,
    pub error: Option<String>,
}

pub(super) type Call = Pin<Box<dyn Future<Output = Outcome>>>;

/// The load's clock, in ns since its start.
#[derive(Clone, Copy, Debug)]
pub(super) struct LoadClock(Instant);

impl LoadClock {
    pub(super) fn now_ns(self) -> u64 {
        u64::try_from(self.0.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    /// Converts a time of this clock to the clock that all threads share.
    pub(super) fn shared_ns(self, ns: u64) -> u64 {
        crate::clock::ns_at(self.0) + ns
    }
}

pub(super) trait Caller {
    /// Fails an answer that the store must not give.
    fn judge(&self, _: &Token, answer: Answer, _: &mut Interval) -> Result<Answer, Failure> {
        Ok(answer)
    }

    fn begin(&mut self, due_ns: u64, clock: LoadClock) -> Call;

    /// The next call of an operation after an outcome; `None` if the operation is complete.
    fn follow(&mut self, outcome: &Outcome, clock: LoadClock) -> Option<Call>;

    /// Maximum number of in-flight operations.
    fn room(&self) -> usize;
}

/// Starts operations when they are due, or when a client is free.
pub(super) struct Pacer<C> {
    caller: C,
    clock: LoadClock,
    began: Arc<OnceLock<Instant>>,
    interval_ns: u64,
    first_due_ns: u64,
    end: End,
    schedule: Option<Schedule>,
    next_ns: Option<u64>,
    backlog: VecDeque<u64>,
    idle: u64,
    left: u64,
    in_flight_max: usize,
    budget: Option<Arc<WriteBudget>>,
    calls: JoinSet<Outcome>,
    interval: Interval,
    cpu_ns: u64,
}

fn thread_cpu_ns() -> u64 {
    let time = clock_gettime(ClockId::CLOCK_THREAD_CPUTIME_ID).map(Duration::from).unwrap_or_default();
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

impl<C: Caller> Pacer<C> {
    pub(super) fn new(plan: &Plan, end: &End, caller: C) -> Pacer<C> {
        let ns = |duration: Duration| u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX / 4);
        let (mut schedule, idle, left) = match &plan.load {
            Load::Open { shape, arrivals } => {
                (Some(Schedule::new(shape.clone(), *arrivals, plan.seed, 0, 1)), 0, 0)
            }
            Load::Closed { clients, operations_max } => {
                (None, *clients as u64, operations_max.unwrap_or(u64::MAX))
            }
        };
        Pacer {
            clock: LoadClock(Instant::now()),
            began: Arc::clone(&plan.began),
            interval_ns: ns(plan.interval).max(1),
            first_due_ns: plan.first_due_ns(),
            end: end.clone(),
            next_ns: schedule.as_mut().and_then(Iterator::next),
            schedule,
            backlog: VecDeque::new(),
            idle,
            left,
            in_flight_max: plan.in_flight_max.max(1),
            budget: plan.budget.clone(),
            calls: JoinSet::new(),
            interval: Interval::new(0, plan.workload.names().len()),
            cpu_ns: thread_cpu_ns(),
            caller,
        }
    }

    pub(super) async fn run(mut self, stop: &AtomicBool, each: &mut impl FnMut(Interval)) {
        // The clock starts after the preparation, during which no operation was due.
        self.clock = LoadClock(Instant::now());
        // If a plan is driven again, the time of its first load stays.
        let _ = self.began.set(self.clock.0);
        loop {
            let now = self.clock.now_ns();
            while now / self.interval_ns > self.interval.index {
                self.send_interval(each);
            }
            if self.budget.as_ref().is_some_and(|budget| budget.refusal().is_some()) {
                self.next_ns = None;
                self.left = 0;
                self.backlog.clear();
            }
            // Operations that were due before the end are started even if the thread woke up late.
            let unnoticed = self.next_ns.is_some_and(|due| due < self.end.ns());
            let over = now >= self.end.ns() && !unnoticed && self.calls.is_empty() && self.backlog.is_empty();
            let exhausted = self.schedule.is_some() && self.next_ns.is_none()
                || self.schedule.is_none() && self.left == 0;
            let done = exhausted && self.calls.is_empty() && self.backlog.is_empty();
            if stop.load(Ordering::Relaxed) || over || done {
                break;
            }
            self.collect_due(now);
            self.begin_due();
            self.interval.is_throttled |= self.calls.len() >= self.in_flight_max && !self.backlog.is_empty();
            self.interval.in_flight_max = self.interval.in_flight_max.max(self.calls.len() as u64);
            if let Ok(Some(Ok(outcome))) = tokio::time::timeout(TICK, self.calls.join_next()).await {
                self.on_outcome(outcome);
                while let Some(Ok(outcome)) = self.calls.try_join_next() {
                    self.on_outcome(outcome);
                }
            } else if self.calls.is_empty() {
                tokio::time::sleep(TICK).await;
            }
        }
        self.send_interval(each);
    }

    fn send_interval(&mut self, each: &mut impl FnMut(Interval)) {
        let cpu = thread_cpu_ns();
        self.interval.cpu_ns = cpu - self.cpu_ns;
        self.cpu_ns = cpu;
        let next = Interval::new(self.interval.index + 1, self.interval.tallies.len());
        each(std::mem::replace(&mut self.interval, next));
    }

    fn collect_due(&mut self, now: u64) {
        while let Some(due) = self.next_ns.filter(|due| *due <= now) {
            if due >= self.end.ns() {
                self.next_ns = None;
                break;
            }
            self.interval.lag.saturating_record(now - due);
            self.backlog.push_back(due);
            self.next_ns = self.schedule.as_mut().and_then(Iterator::next);
        }
        self.interval.backlog_max = self.interval.backlog_max.max(self.backlog.len() as u64);
    }

    fn begin_due(&mut self) {
        let now = self.clock.now_ns();
        while self.calls.len() < self.in_flight_max.min(self.caller.room()) {
            let due_ns = if self.idle > 0 && self.left > 0 && now < self.end.ns() {
                self.idle -= 1;
                self.left -= 1;
                now
            } else if let Some(due) = self.backlog.pop_front() {
                due
            } else {
                return;
            };
            let call = self.caller.begin(due_ns, self.clock);
            self.calls.spawn_local(call);
        }
    }

    fn on_outcome(&mut self, mut outcome: Outcome) {
        self.interval.error = outcome.error.take().or(self.interval.error.take());
        outcome.result =
            outcome.result.and_then(|answer| self.caller.judge(&outcome.token, answer, &mut self.interval));
        if let Some(call) = self.caller.follow(&outcome, self.clock) {
            self.calls.spawn_local(call);
            return;
        }
        let Outcome { token, at_ns, result, .. } = outcome;
        self.interval.record_call(token.op, [token.due_ns, token.sent_ns], self.first_due_ns, at_ns, &result);
        if self.schedule.is_none() {
            self.idle += 1;
        }
    }
}
