//! A worker thread of the generator, with its share of the schedule, its transport and its measurements.
//!
//! The thread wakes up when a connection is readable, and at the next tick. Then it sends everything that is due, with
//! one write per connection. Its own delay in noticing due operations is measured separately: this lag is the
//! generator's fault, and all other delay is the server's.

use super::budget::WriteBudget;
use super::clock;
use super::gauge::WorkerGauge;
use super::http2::Failure;
use super::interval::Interval;
use super::node_times::NodeRecorder;
use super::slices::Slices;
use super::source::Sweep;
use super::transport::{Ledger, Pace, RUN, RunMax, Transport, Turn};
use nix::time::{ClockId, clock_gettime};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant};

/// Operations that are due within this time, in ns, are sent together.
const TICK_NS: u64 = 50_000;
/// Maximum interval between checks of deadlines, in ns.
const IDLE_NS: u64 = 5_000_000;
/// Maximum number of requests per write, so that their send times are accurate and the server can start early.
const BATCH: usize = 64;

#[derive(Debug)]
pub(super) struct Settings {
    pub interval_ns: u64,
    pub slices: Option<Slices>,
    pub end: super::end::End,
    pub deadline_ns: u64,
    pub first_due_ns: u64,
    pub in_flight_max: usize,
    pub budget: Option<Arc<WriteBudget>>,
    pub sweep: Option<Arc<Sweep>>,
    /// Number of operations that are due but not sent.
    pub backlog: WorkerGauge,
    pub in_flight: WorkerGauge,
}

impl Settings {
    fn end_ns(&self) -> u64 {
        let own_ns = self.end.ns();
        self.slices.map_or(own_ns, |slices| slices.border_ns(own_ns))
    }

    /// The first time from `now` on at which the clients of a closed loop may send.
    fn next_turn_ns(&self, now: u64) -> u64 {
        self.slices.map_or(now, |slices| slices.next_turn_ns(now))
    }
}

#[derive(Debug)]
pub(super) struct Worker<'a, T> {
    settings: Settings,
    transport: T,
    ledger: Ledger,
    intervals: Sender<Interval>,
    stop: &'a AtomicBool,
    cpu_ns: u64,
}

fn cpu_ns() -> u64 {
    let time = clock_gettime(ClockId::CLOCK_THREAD_CPUTIME_ID).map(Duration::from).unwrap_or_default();
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

impl<'a, T: Transport> Worker<'a, T> {
    pub(super) fn new(
        settings: Settings,
        transport: T,
        pace: Pace,
        ops: usize,
        intervals: Sender<Interval>,
        stop: &'a AtomicBool,
    ) -> Worker<'a, T> {
        let ledger = Ledger {
            start: Instant::now(),
            start_ns: 0,
            deadline_ns: settings.deadline_ns,
            first_due_ns: settings.first_due_ns,
            pace,
            turn: Turn::default(),
            in_flight: 0,
            interval: Interval::new(0, ops),
            nodes: NodeRecorder::new(transport.nodes()),
            sweep: settings.sweep.clone(),
        };
        Worker { settings, transport, ledger, intervals, stop, cpu_ns: 0 }
    }

    /// Runs until the end of the load and until no call is in flight, or until stopped. Times count from `start`.
    pub(super) fn run(mut self, start: Instant) {
        self.ledger.start = start;
        self.ledger.start_ns = clock::ns_at(start);
        // By default, the kernel may delay every wakeup by 50 µs. Failure to change this is ignored.
        let _ = nix::sys::prctl::set_timerslack(1000);
        self.cpu_ns = cpu_ns();
        loop {
            let now = self.ledger.now();
            self.complete_intervals(now);
            // The calls in flight still end, so that none writes a key after the keys are removed.
            if self.settings.budget.as_ref().is_some_and(|budget| budget.refusal().is_some()) {
                self.ledger.pace.halt();
            }
            let stopped = self.stop.load(Ordering::Relaxed);
            if stopped || (now >= self.settings.end_ns() && self.is_idle()) || self.is_done() {
                break;
            }
            self.transport.maintain(&mut self.ledger, now);
            self.collect_due(now);
            self.send_due();
            let in_flight = self.settings.in_flight.set(self.ledger.in_flight as u64);
            self.ledger.interval.in_flight_max = self.ledger.interval.in_flight_max.max(in_flight);
            self.wait();
        }
        self.send_interval();
    }

    fn is_idle(&self) -> bool {
        let waiting = match &self.ledger.pace {
            // A thread that woke up late must still send what was due before the end.
            Pace::Open { backlog, next_ns, .. } => {
                !backlog.is_empty() || next_ns.is_some_and(|due| due < self.settings.end_ns())
            }
            Pace::Closed { .. } => false,
        };
        self.ledger.in_flight == 0 && !waiting
    }

    /// Whether no operation will start before the end.
    fn is_done(&self) -> bool {
        let exhausted = match &self.ledger.pace {
            Pace::Open { next_ns, .. } => next_ns.is_none(),
            Pace::Closed { left, .. } => *left == 0,
        };
        exhausted && self.is_idle()
    }

    /// Sends completed intervals to the collector.
    fn complete_intervals(&mut self, now: u64) {
        while now / self.settings.interval_ns > self.ledger.interval.index {
            self.send_interval();
        }
    }

    fn send_interval(&mut self) {
        let cpu = cpu_ns();
        self.ledger.interval.cpu_ns = cpu - self.cpu_ns;
        self.cpu_ns = cpu;
        self.ledger.interval.nodes = self.ledger.nodes.take();
        if let Some(names) = self.transport.kinds() {
            self.ledger.interval.ensure_tallies(names.len());
            self.ledger.interval.names = Some(names);
        }
        let next = Interval::new(self.ledger.interval.index + 1, self.ledger.interval.tallies.len());
        // Sending fails only if the collector has stopped, and then the interval is not needed.
        let _ = self.intervals.send(std::mem::replace(&mut self.ledger.interval, next));
    }

    /// Waits until a response arrives or an operation is due.
    fn wait(&mut self) {
        let now = self.ledger.now();
        let wake = match &self.ledger.pace {
            Pace::Open { next_ns: Some(next), .. } => (*next).max(now + TICK_NS).min(now + IDLE_NS),
            Pace::Closed { .. } if self.settings.next_turn_ns(now) > now => {
                self.settings.next_turn_ns(now).min(now + IDLE_NS)
            }
            Pace::Open { next_ns: None, .. } | Pace::Closed { .. } => now + IDLE_NS,
        };
        let wake = wake.min((self.ledger.interval.index + 1) * self.settings.interval_ns);
        self.transport.wait(&mut self.ledger, Duration::from_nanos(wake.saturating_sub(now)));
    }

    /// Moves due operations to the backlog, and records how late they were noticed.
    fn collect_due(&mut self, now: u64) {
        let end_ns = self.settings.end_ns();
        if let Pace::Open { schedule, next_ns, backlog } = &mut self.ledger.pace {
            while let Some(due) = next_ns.filter(|due| *due <= now) {
                if due >= end_ns {
                    *next_ns = None;
                    break;
                }
                self.ledger.interval.lag.saturating_record(now - due);
                // The lag would add the same time to both systems, which only blurs and shrinks their ratio.
                backlog.push_back(if self.settings.slices.is_some() { now } else { due });
                *next_ns = schedule.next();
            }
        }
        self.fail_overdue(now);
        if let Pace::Open { backlog, .. } = &self.ledger.pace {
            let backlog = self.settings.backlog.set(backlog.len() as u64);
            self.ledger.interval.backlog_max = self.ledger.interval.backlog_max.max(backlog);
        }
    }

    fn fail_overdue(&mut self, now: u64) {
        let deadline_ns = self.settings.deadline_ns;
        while let Pace::Open { backlog, .. } = &mut self.ledger.pace {
            let Some(due) = backlog.front().copied().filter(|due| due + deadline_ns <= now) else { return };
            backlog.pop_front();
            let op = self.transport.skip();
            self.ledger.interval.record(op, due, None, now, &Err(Failure::NotSent));
        }
    }

    fn send_due(&mut self) {
        let mut batch = 0;
        let mut now = self.ledger.now();
        let may_send = now < self.settings.end_ns() && self.settings.next_turn_ns(now) == now;
        let run_max = self.run_max();
        while self.ledger.in_flight < self.settings.in_flight_max {
            let due = match &mut self.ledger.pace {
                Pace::Open { backlog, .. } => backlog.front().copied(),
                Pace::Closed { idle, left } => (*idle > 0 && *left > 0 && may_send).then_some(now),
            };
            let Some(due_ns) = due else { break };
            if !self.transport.start(&mut self.ledger, run_max, due_ns, now) {
                break;
            }
            match &mut self.ledger.pace {
                Pace::Open { backlog, .. } => drop(backlog.pop_front()),
                Pace::Closed { idle, left } => {
                    *idle -= 1;
                    *left -= 1;
                }
            }
            self.ledger.in_flight += 1;
            batch += 1;
            if batch == BATCH {
                self.transport.flush(&mut self.ledger);
                now = self.ledger.now();
                batch = 0;
            }
        }
        self.ledger.interval.is_throttled |= self.ledger.in_flight >= self.settings.in_flight_max
            && matches!(&self.ledger.pace, Pace::Open { backlog, .. } if !backlog.is_empty());
        if batch > 0 {
            self.transport.flush(&mut self.ledger);
            // The next operation starts a new write on another connection.
            self.ledger.turn.end_run();
        }
    }

    /// The limit for consecutive operations on a connection.
    fn run_max(&self) -> RunMax {
        let Pace::Closed { idle, .. } = &self.ledger.pace else { return RunMax::Calls(RUN) };
        let up = self.transport.established().max(1);
        let clients = self.ledger.in_flight + usize::try_from(*idle).unwrap_or(usize::MAX / 2);
        RunMax::Open(clients.div_ceil(up))
    }
}
