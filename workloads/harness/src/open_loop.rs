//! The load: operations at scheduled times, by client processes that are spread over all nodes.
//!
//! The load is open-loop: due times follow only from the rate, and the next free process takes the next due operation.
//! If all processes are busy, for example in an outage, due operations wait in a backlog. Operations that still wait at
//! the end are counted, but not sent.

use crate::clients::{Invoked, PROCESSES_OF_SPARE};
use crate::wait::REFUSED_PAUSE;
use crate::{Clients, Completion, Flag, Load, Process};
use checker::history::event::ProcessId;
use cluster::NodeIndex;
use cluster::testbed::Standing;
use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{JoinError, JoinSet};
use tokio::time::{Instant, sleep, sleep_until};

/// Time after which a slot returns to its home node after an operation of unknown outcome moved it away. Without this, a
/// node that was isolated once would have no clients left, and later faults on it would go unnoticed.
const RETURN_AFTER: Duration = Duration::from_secs(3);
/// With fewer processes than nodes, each slot gets a new home after this time, so that every node has clients.
const ROTATE_AFTER: Duration = Duration::from_millis(300);
/// One of this many processes is impatient, if any are.
const IMPATIENT_ONE_IN: usize = 3;
/// By how many places operations are early, in turn, if the load has bursts: of one, two and four operations.
const BURSTS: [u64; 7] = [0, 0, 1, 0, 1, 2, 3];

/// Counters of the load.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Sent {
    pub due: u64,
    pub invoked: u64,
    /// Duration of the load.
    pub took: Duration,
}

/// A place for one client process at a time.
struct Slot<L: Load> {
    process: Process<L>,
    home: usize,
    /// When the slot came to its home, or left it.
    since: Instant,
    /// Whether it is the first of several slots of its node. A node that is cut off soon holds all its clients in writes, and its stale
    /// reads would go unseen. So after an unanswered write, this slot only reads until the node takes a write or fails a read.
    is_reader: bool,
    reads_since: Option<Instant>,
}

type Running<L> = JoinSet<io::Result<Slot<L>>>;

impl<L: Load> Clients<L> {
    /// Runs the load for `duration`, and beyond until `may_end` is set. No operation is in flight when it returns.
    pub(crate) async fn run(self: &Arc<Self>, duration: Duration, may_end: &Flag) -> io::Result<Sent> {
        let (start, settings) = (Instant::now(), &self.settings);
        let slot = |number: usize| {
            let impatient = settings.impatient.filter(|_| number % IMPATIENT_ONE_IN == IMPATIENT_ONE_IN - 1);
            let home = number % settings.nodes.len();
            let id = settings.first_process + number as ProcessId;
            let process = self.process(id, home, impatient.unwrap_or(settings.deadline));
            let is_reader = number == home && number + settings.nodes.len() < settings.processes;
            Slot { process, home, since: start, is_reader, reads_since: None }
        };
        let mut free: VecDeque<Slot<L>> = (0..settings.processes).map(slot).collect();
        let homes = settings.roster.spares().flat_map(|spare| [spare.0; PROCESSES_OF_SPARE]);
        for (number, home) in (settings.processes..).zip(homes) {
            let process = self.process(settings.first_process + number as ProcessId, home, settings.deadline);
            free.push_back(Slot { process, home, since: start, is_reader: false, reads_since: None });
        }
        let is_open = |slot: &Slot<L>| {
            let home = NodeIndex(slot.home);
            !settings.roster.is_spare(home)
                || matches!(settings.roster.standing(home), Standing::Member | Standing::Removed)
        };
        let mut running = Running::<L>::new();
        let mut over = std::pin::pin!(settings.stop.run_until_cancelled(async {
            settings.waits.wind_up.run_until_cancelled(sleep_until(start + duration)).await;
            may_end.cancelled().await;
        }));
        let rate = u128::from(settings.rate_per_s);
        if rate == 0 {
            over.await;
            return Ok(Sent { due: 0, invoked: 0, took: start.elapsed() });
        }
        let mut invoked = 0;
        'load: loop {
            let early = if settings.has_bursts { BURSTS[invoked as usize % BURSTS.len()] } else { 0 };
            let ns = u64::try_from(u128::from(invoked - early) * 1_000_000_000 / rate).unwrap_or(u64::MAX);
            let mut due = std::pin::pin!(sleep_until(start + Duration::from_nanos(ns)));
            // The process that has been free for the longest time takes the operation.
            let slot = loop {
                let next = free.iter().position(is_open);
                tokio::select! {
                    biased;
                    _ = &mut over => break 'load,
                    Some(done) = running.join_next() => free.push_back(finished(done)?),
                    () = &mut due, if next.is_some() => break next.and_then(|at| free.remove(at)).expect("one is free"),
                }
            };
            let node = slot.process.node;
            let reads = slot
                .reads_since
                .is_some_and(|since| self.coverage.lock().has_written(node, since) == Some(false));
            let op = reads.then(|| self.load.next_read()).flatten().unwrap_or_else(|| self.next_at(node));
            let invocation = self.invoke(&slot.process, &op)?;
            self.coverage.lock().set_drawn(invocation.function, L::IS_AUDITED);
            running.spawn(Arc::clone(self).execute(op, invocation, slot));
            invoked += 1;
        }
        let took = start.elapsed();
        self.load.wind_down();
        while let Some(done) = running.join_next().await {
            finished(done)?;
        }
        let due = u64::try_from(took.as_millis() * rate / 1000).unwrap_or(u64::MAX);
        Ok(Sent { due: due.max(invoked), invoked, took })
    }

    /// Executes an operation whose invocation is recorded. Returns the slot with its process, or with the successor.
    async fn execute(
        self: Arc<Self>,
        op: L::Op,
        invocation: Invoked,
        mut slot: Slot<L>,
    ) -> io::Result<Slot<L>> {
        let completion = self.load.execute(&op, &mut slot.process.client).await;
        let is_turned_away = L::is_turned_away(&slot.process.client, &completion);
        let is_certain = !matches!(completion, Completion::Info(_));
        if !crate::is_service(&completion) {
            slot.reads_since = (slot.is_reader && !is_certain).then(Instant::now);
        }
        self.complete(&mut slot.process, &op, invocation, completion)?;
        if is_turned_away {
            self.settings.stop.run_until_cancelled(sleep(REFUSED_PAUSE)).await;
        }
        if let Some(node) = self.moves_to(&mut slot, is_certain) {
            // A process whose last operation has an unknown outcome never acts again, and each process uses one node.
            slot.process = self.new_process(node, slot.process.deadline);
        }
        Ok(slot)
    }

    /// The node of the slot's next process; `None` if its process goes on.
    fn moves_to(&self, slot: &mut Slot<L>, is_certain: bool) -> Option<usize> {
        let nodes = self.settings.nodes.len();
        let processes = self.settings.processes;
        let node = slot.process.node;
        if slot.home >= nodes {
            return (!is_certain).then_some(node);
        }
        if processes < nodes && slot.since.elapsed() >= ROTATE_AFTER {
            (slot.home, slot.since) = ((slot.home + processes) % nodes, Instant::now());
            return Some(slot.home);
        }
        if is_certain {
            return (node != slot.home && slot.since.elapsed() >= RETURN_AFTER).then_some(slot.home);
        }
        if L::FAILS_OVER && node == slot.home {
            slot.since = Instant::now();
        }
        Some(if L::FAILS_OVER { (node + 1) % nodes } else { node })
    }
}

/// Result of a task. A panic is an error of the harness, and leaves the operation without a completion.
pub(crate) fn finished<T>(done: Result<io::Result<T>, JoinError>) -> io::Result<T> {
    done.map_err(|error| io::Error::other(format!("the harness failed within an operation: {error}")))?
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Invocation;
    use crate::tests::run_load;
    use checker::history::event::OpError;
    use serde_json::Value;

    /// The load only writes, and the first node answers no write.
    struct CutOff;

    impl Load for CutOff {
        type Client = usize;
        type Op = &'static str;
        const FAILS_OVER: bool = false;

        fn open(&self, node: usize, _: ProcessId, _: Duration) -> usize {
            node
        }

        fn next(&self) -> &'static str {
            "write"
        }

        fn next_read(&self) -> Option<&'static str> {
            Some("read")
        }

        fn invocation(f: &&'static str) -> Invocation {
            Invocation { f, key: None, value: Value::Null }
        }

        async fn execute(&self, f: &&'static str, node: &mut usize) -> Completion {
            if (*node, *f) == (0, "write") {
                return Completion::Info(OpError { kind: "deadline".to_owned(), text: String::new() });
            }
            Completion::Ok(Value::Null, None)
        }

        fn is_write(f: &&'static str) -> bool {
            *f == "write"
        }

        fn is_turned_away(_: &usize, _: &Completion) -> bool {
            false
        }

        fn final_reads(&self) -> Vec<&'static str> {
            Vec::new()
        }

        fn last_write(&self) -> Option<&'static str> {
            None
        }
    }

    #[tokio::test(start_paused = true)]
    async fn node_that_answers_no_write_still_gets_reads_and_writes() {
        for (processes, has_reader) in [(3, false), (6, true)] {
            let (_, history) = run_load(processes, CutOff).await;
            let count = |node: &str, f: &str| {
                history
                    .operations()
                    .iter()
                    .filter(|one| one.node.as_deref() == Some(node) && one.f == f)
                    .count()
            };
            assert_eq!(count("n1", "read") > 10, has_reader);
            assert!(count("n1", "write") > 10 && count("n2", "read") == 0);
        }
    }
}
