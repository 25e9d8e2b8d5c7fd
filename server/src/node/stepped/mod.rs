//! A node with its client port, without threads and sockets: the caller decides which part takes the next step. `assay sim`
//! runs it.

mod connections;
mod line;
mod wire;

pub use super::outside::{Observer, Step};
pub use super::tuning::Tuning;
pub use wire::{Directory, Packet};

use super::apply_loop::{ApplyWorker, Work};
use super::handle::Node;
use super::options::Options;
use super::parts::{Parts, Setting, StartError};
use super::queue::Queue;
use super::raft_loop::{Next, RaftLoop};
use super::shared::{Event, Shared};
use super::{corruption, lease_loop, startup};
use crate::api::{self, App, Limits};
use crate::disk::{Files, Opened};
use crate::metrics::Metrics;
use crate::mvcc::Scrub;
use crate::net::{Address, Receiver};
use crate::replica::{Input, Unsaved};
use crate::runtime::Simulated;
use crate::state_machine::StateMachine;
use parking_lot::Mutex;
use raft::{LogIndex, NodeId, Raft};
use std::collections::BTreeSet;
use std::future::Future;
use std::ops::Deref;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};
use tokio::sync::watch;
use wire::Wire;

/// The settings of a [`Stepped`] node, and its surroundings.
pub struct Setup {
    /// The settings that flags choose in a server.
    pub options: Options,
    /// The limits that are fixed in a server.
    pub tuning: Tuning,
    /// The limits of the API.
    pub limits: Limits,
    /// The URL that the member publishes for clients.
    pub client_url: String,
    /// The interval at which a leader compares the members' data. If it is set, members also do that at their start.
    pub compare_every: Option<Duration>,
    /// Returns the time since the start of the simulation.
    pub clock: Box<dyn Fn() -> Duration>,
    /// The probability with which the writer of an image waits for a tick before a chunk.
    pub preemption: f64,
    /// The members that run.
    pub directory: Directory,
    /// Is shown every step.
    pub observer: Observer,
}

/// One start of a member. Dropping it is a crash.
pub struct Stepped<F: Files> {
    runtime: Rc<Simulated>,
    shared: Arc<Shared>,
    raft_loop: RaftLoop<F>,
    events: Vec<Event>,
    /// Time of the last call of [`tick`](Self::tick), and whether the Raft thread has yet to see it.
    ticked: (Instant, bool),
    /// The turn that is being written to the disk.
    unsaved: Option<Unsaved>,
    worker: Arc<Mutex<ApplyWorker<F>>>,
    work: Arc<Queue<Work>>,
    /// Whether superseded versions are left to free.
    scrubs: bool,
    receiver: Arc<dyn Receiver>,
    wire: Wire,
    /// Where the member listens: its first advertised URL.
    address: Address,
    app: Arc<App<Node>>,
    /// Connections of clients end when this is dropped.
    stopping: watch::Sender<()>,
    is_ready: Arc<AtomicBool>,
}

impl<F: Files> Stepped<F> {
    /// Starts a member from its data directory.
    ///
    /// # Errors
    /// See [`StartError`].
    pub fn start(setup: Setup, opened: Opened<F>) -> Result<Stepped<F>, StartError> {
        let Setup {
            options,
            tuning,
            limits,
            client_url,
            compare_every,
            clock,
            preemption,
            directory,
            observer,
        } = setup;
        let runtime = Simulated::new(clock, options.seed, preemption);
        let _entered = runtime.enter();
        let id = options.id;
        let commit = opened.hard_state.commit;
        let metrics = Arc::new(Metrics::default());
        let setting = Setting { options, tuning, metrics, ask: directory.ask(id), observer: Some(observer) };
        let wire = Wire::new(id);
        let Parts { shared, raft_loop, worker, work, lease_questions, receiver } =
            Parts::assemble(setting, opened, |receiver| Ok(wire.transport(receiver)))?;
        let address = Address::of_url(shared.tuning.advertised_urls.first().map_or("", String::as_str));
        directory.enter(id, address.clone(), &receiver);
        let node = Node(shared.clone());
        runtime.spawn(Box::pin(lease_loop::run(node.clone(), lease_questions)));
        let is_ready = Arc::new(AtomicBool::new(false));
        runtime.spawn(Box::pin({
            let (node, is_ready) = (node.clone(), is_ready.clone());
            async move {
                if let Err(why) = startup::wait_until_ready(&node, commit, compare_every.is_some()).await {
                    panic!("{id} refuses to serve: {why}");
                }
                is_ready.store(true, Relaxed);
                startup::publish(&node, id.to_string(), vec![client_url]).await;
                if let Some(every) = compare_every {
                    corruption::compare_again_and_again(node, every).await;
                }
            }
        }));
        Ok(Stepped {
            app: Arc::new(api::app(node, limits, shared.metrics.clone())),
            ticked: (runtime.now(), false),
            runtime,
            shared,
            raft_loop,
            events: Vec::new(),
            unsaved: None,
            worker,
            work,
            scrubs: false,
            receiver,
            wire,
            address,
            stopping: watch::Sender::new(()),
            is_ready,
        })
    }

    // Inputs. They take effect in the next `run`.

    /// Lets the Raft thread and the timers see the present time.
    pub fn tick(&mut self) {
        self.ticked = (self.runtime.now(), true);
        self.runtime.fire_timers();
    }

    /// Queues an input for the replica.
    pub fn input(&self, input: Input) {
        self.shared.events.push(Event::Input(input));
    }

    /// Begins a linearizable read for which no caller waits.
    pub fn begin_read(&self) {
        self.input(Input::Read { number: self.node().number() });
    }

    /// Starts a task of this member.
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.runtime.spawn(Box::pin(task));
    }

    /// Reads the bytes of a peer's packet. Returns whether an image in them is stored.
    pub fn receive(&self, from: NodeId, packet: &Packet) -> bool {
        self.with_receiver(|receiver| packet.deliver(from, self.shared.options.id, receiver))
    }

    /// Reports an event of the peer connections.
    pub fn with_receiver<T>(&self, act: impl FnOnce(&dyn Receiver) -> T) -> T {
        let _entered = self.runtime.enter();
        act(self.receiver.as_ref())
    }

    /// Sets whether messages to a peer are refused, as after a connection was reset.
    pub fn set_refused(&self, peer: NodeId, is_refused: bool) {
        self.wire.set_refused(peer, is_refused);
    }

    // Steps.

    /// Runs the tasks, the Raft thread and, with `passes_events`, the thread of the watches, until all of them wait.
    pub fn run(&mut self, passes_events: bool) {
        let _entered = self.runtime.enter();
        loop {
            self.runtime.run_tasks();
            let is_due = self.ticked.1 || self.shared.events.is_due(self.raft_loop.patience());
            if is_due && self.unsaved.is_none() && !self.has_stopped() {
                self.shared.events.take_now(&mut self.events);
                let now = self.ticked.0;
                self.ticked.1 = false;
                match self.raft_loop.handle(&mut self.events, || now) {
                    Ok(next) => self.take_turns(next),
                    Err(error) => self.shared.fail(error.to_string()),
                }
                continue;
            }
            if passes_events && self.shared.hub.is_watched() {
                self.shared.hub.pass_on_if_due();
            }
            if !self.runtime.has_woken_tasks() {
                return;
            }
        }
    }

    fn take_turns(&mut self, mut next: Next) {
        while next == Next::Turn {
            let unsaved = self.raft_loop.begin_turn();
            if unsaved.writes() {
                self.unsaved = Some(unsaved);
                return;
            }
            next = self.finish_turn(unsaved);
        }
    }

    fn finish_turn(&mut self, unsaved: Unsaved) -> Next {
        self.raft_loop.finish_turn(unsaved).unwrap_or_else(|error| {
            self.shared.fail(error.to_string());
            Next::Stop
        })
    }

    /// Whether the Raft thread waits for [`finish_write`](Self::finish_write).
    pub fn is_writing(&self) -> bool {
        self.unsaved.is_some()
    }

    /// Writes and flushes the waiting turn, and takes the turns that follow.
    pub fn finish_write(&mut self) {
        let _entered = self.runtime.enter();
        if let Some(unsaved) = self.unsaved.take() {
            let next = self.finish_turn(unsaved);
            self.take_turns(next);
        }
    }

    /// Writes the waiting turn, as the last act before a crash.
    pub fn interrupt_write(&mut self) {
        if let Some(unsaved) = self.unsaved.take() {
            let _ = unsaved.into_ready().save(&mut self.raft_loop.wal);
        }
    }

    /// Whether work waits for [`apply`](Self::apply).
    pub fn has_work(&self) -> bool {
        !self.work.is_empty()
    }

    /// Whether [`apply`](Self::apply) has superseded versions to free.
    pub fn has_scrub(&self) -> bool {
        self.scrubs
    }

    /// Runs one round of the apply thread.
    pub fn apply(&mut self) {
        let _entered = self.runtime.enter();
        let mut work = Vec::new();
        self.work.take_now(&mut work);
        match self.worker.lock().carry_out(&mut work) {
            Ok(scrub) => self.scrubs = matches!(scrub, Some(Scrub::More | Scrub::Pinned)),
            Err(error) => self.shared.fail(error.to_string()),
        }
    }

    /// Whether [`run`](Self::run) has tasks to poll.
    pub fn has_woken_tasks(&self) -> bool {
        self.runtime.has_woken_tasks()
    }

    // Outputs.

    /// Takes the packets that were sent since the last call, each with its receiver.
    pub fn take_sent(&self) -> Vec<(NodeId, Packet)> {
        self.wire.take_sent()
    }

    /// The peers to which the member wants a connection.
    pub fn peers(&self) -> BTreeSet<NodeId> {
        self.wire.peers()
    }

    /// Whether the member calls a peer at the address at which that one listens.
    pub fn knows_address_of(&self, peer: &Stepped<F>) -> bool {
        self.shared
            .addresses
            .lock()
            .get(&peer.shared.options.id)
            .is_some_and(|all| all.contains(&peer.address))
    }

    /// The handle that the API uses.
    pub fn node(&self) -> Node {
        Node(self.shared.clone())
    }

    /// The Raft core.
    pub fn raft(&self) -> &Raft {
        self.raft_loop.replica.raft()
    }

    /// The replicated state.
    pub fn state(&self) -> impl Deref<Target = StateMachine> {
        self.shared.state.read()
    }

    /// The last entry that is applied.
    pub fn applied(&self) -> LogIndex {
        self.shared.status.applied()
    }

    /// Whether the Raft thread runs: enough peers have this member's data directory on record.
    pub fn takes_part(&self) -> bool {
        self.raft_loop.deferred.is_none()
    }

    /// Whether a server would have opened its client port.
    pub fn is_ready(&self) -> bool {
        self.is_ready.load(Relaxed)
    }

    fn has_stopped(&self) -> bool {
        self.shared.stopping.load(Relaxed)
    }

    /// The reason why the member had to stop.
    pub fn failure(&self) -> Option<String> {
        self.has_stopped().then(|| self.shared.failure.borrow().clone()).flatten()
    }

    /// Compares all derived state, and the copies that the node publishes for other threads, with their sources. That
    /// of the store takes by far the longest, and is left out unless `of_store` is set.
    ///
    /// # Panics
    /// If one differs.
    pub fn audit(&self, of_store: bool) {
        let shared = &self.shared;
        let raft = self.raft();
        let state = self.state();
        raft.audit();
        if of_store {
            state.audit();
        }
        shared.hub.audit();
        assert_eq!(
            shared.status.applied(),
            state.applied(),
            "the published applied index is not the state's"
        );
        assert_eq!(**shared.roster.read(), *state.roster(), "the published roster is not the state's");
        assert_eq!(
            shared.auth_enabled.load(Relaxed),
            state.auth().enabled,
            "the published auth switch is stale"
        );
        assert_eq!(shared.size_bytes.load(Relaxed), state.kv().size_bytes(), "the published size is stale");
        if self.takes_part() && !self.raft_loop.replica.has_turn() {
            shared.leases.lessor.lock().audit(shared.status.leading().map(|term| term.0), state.leases());
            assert_eq!(
                *shared.committed_membership.lock(),
                *raft.committed_membership(),
                "the published copy"
            );
            let status = shared.status.get(&shared.options);
            assert_eq!(
                (
                    status.term,
                    status.role,
                    status.leader,
                    *shared.leader.borrow(),
                    &*shared.membership.borrow()
                ),
                (raft.term(), raft.role(), raft.leader(), raft.leader(), raft.membership()),
                "the published term, role, leader and membership are not Raft's"
            );
        }
    }
}

impl<F: Files> Drop for Stepped<F> {
    fn drop(&mut self) {
        let _entered = self.runtime.enter();
        self.runtime.drop_tasks();
    }
}
