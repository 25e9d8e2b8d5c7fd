//! The simulated cluster with its network and disks.

use super::observer::Observer;
use crate::disk::Disk;
use crate::test_rng::TestRng;
use raft::{
    Body, Config, Durable, Entry, Input, LogIndex, Mark, Membership, Message, NodeId, Payload, Raft, ReadId,
    Ready, Role, SnapshotMeta, StepError,
};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};

/// The parameters of a run, all derived from its seed.
#[derive(Clone, Debug)]
pub(crate) struct Setup {
    pub seed: u64,
    pub nodes: u64,
    pub steps: usize,
    pub config: Config,
    /// Weight of each action; swarm testing sets some of them to 0.
    pub weights: Vec<(super::actions::Action, usize)>,
    /// Probabilities in percent.
    pub lose: usize,
    pub duplicate: usize,
    pub delay: usize,
    pub batch: usize,
    #[cfg(feature = "plant")]
    pub mutation: Option<raft::Mutation>,
}

impl Setup {
    pub(crate) fn draw(seed: u64, nodes: u64) -> Setup {
        let mut rng = TestRng::new(seed.wrapping_mul(31).wrapping_add(nodes));
        let heartbeat_ticks = rng.between(1, 2) as u32;
        // Causes many elections that interrupt the work of the last leader: figure 8 of the Raft paper needs four.
        let churn = rng.percent(30);
        let config = Config {
            election_ticks: heartbeat_ticks + rng.between(2, 6) as u32,
            heartbeat_ticks,
            pre_vote: !churn && rng.percent(80),
            check_quorum: !churn && rng.percent(80),
            max_append_bytes: if churn { 1 } else { rng.between(1, 100) },
            max_inflight: rng.between(1, 5),
            max_uncommitted_bytes: rng.between(40, 1_000),
            ..Config::new(NodeId(1), seed)
        };
        Setup {
            seed,
            nodes,
            steps: rng.between(1_000, 9_000),
            config,
            weights: super::actions::draw_weights(&mut rng, churn),
            lose: if rng.percent(50) { rng.below(30) } else { 0 },
            duplicate: if rng.percent(50) { rng.below(30) } else { 0 },
            delay: if rng.percent(50) { rng.below(30) } else { 0 },
            batch: rng.below(90),
            #[cfg(feature = "plant")]
            mutation: None,
        }
    }
}

/// A state machine whose state is the list of all applied entries.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct App {
    pub applied: LogIndex,
    pub chain: u64,
    pub membership: Membership,
}

impl App {
    fn apply(&mut self, entry: &Entry) {
        assert_eq!(entry.index, self.applied.next(), "an entry was skipped or applied twice");
        let mut hasher = DefaultHasher::new();
        (self.chain, entry).hash(&mut hasher);
        self.applied = entry.index;
        self.chain = hasher.finish();
        if let Payload::Membership { membership, .. } = &entry.payload {
            self.membership = membership.clone();
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Image {
    pub meta: SnapshotMeta,
    pub app: App,
}

pub(crate) struct Server {
    /// `None` while crashed.
    pub raft: Option<Raft>,
    pub disk: Disk,
    /// Turns not written to disk yet.
    pub turns: VecDeque<Ready>,
    /// Marks of written turns that were not reported to the core yet.
    pub marks: VecDeque<Mark>,
    pub app: App,
    /// Images on disk, by their last index.
    pub images: BTreeMap<LogIndex, Image>,
}

#[derive(Clone)]
pub(crate) struct Packet {
    pub message: Message,
    pub image: Option<Image>,
}

pub(crate) struct World {
    pub setup: Setup,
    pub rng: TestRng,
    pub servers: BTreeMap<NodeId, Server>,
    pub network: Vec<Packet>,
    /// Packets that are delivered very late.
    pub late: Vec<Packet>,
    /// Cut links, as (sender, receiver).
    pub cut: BTreeSet<(NodeId, NodeId)>,
    pub observer: Observer,
    pub next_read: u64,
    pub next_command: u64,
    trace: bool,
}

impl World {
    pub(crate) fn new(setup: Setup) -> World {
        let rng = TestRng::new(setup.seed ^ 0x5eed);
        let mut world = World {
            rng,
            servers: BTreeMap::new(),
            network: Vec::new(),
            late: Vec::new(),
            cut: BTreeSet::new(),
            observer: Observer::default(),
            next_read: 0,
            next_command: 0,
            trace: super::env("RAFT_TRACE").is_some(),
            setup,
        };
        let ids: Vec<NodeId> = (1..=world.setup.nodes).map(NodeId).collect();
        for &id in &ids {
            world.add(id, Durable::bootstrap(Membership::of_voters(ids.iter().copied())));
        }
        world
    }

    pub(crate) fn note(&self, text: impl FnOnce() -> String) {
        if self.trace {
            println!("{}", text());
        }
    }

    pub(crate) fn add(&mut self, id: NodeId, durable: Durable) {
        let server = Server {
            raft: None,
            disk: Disk::new(durable),
            turns: VecDeque::new(),
            marks: VecDeque::new(),
            app: App::default(),
            images: BTreeMap::new(),
        };
        self.servers.insert(id, server);
        self.restart(id);
    }

    pub(crate) fn ids(&self) -> Vec<NodeId> {
        self.servers.keys().copied().collect()
    }

    pub(crate) fn alive(&self) -> Vec<NodeId> {
        let alive = self.servers.iter().filter(|(_, server)| server.raft.is_some());
        alive.map(|(&id, _)| id).collect()
    }

    pub(crate) fn raft(&self, id: NodeId) -> Option<&Raft> {
        self.servers.get(&id)?.raft.as_ref()
    }

    pub(crate) fn server(&mut self, id: NodeId) -> &mut Server {
        self.servers.get_mut(&id).expect("it was added")
    }

    /// Nodes that believe to be the leader.
    pub(crate) fn leaders(&self) -> Vec<NodeId> {
        let leads = |id: &NodeId| self.raft(*id).is_some_and(|raft| raft.role() == Role::Leader);
        self.ids().into_iter().filter(leads).collect()
    }

    /// Crashes a node; a random part of its unsynced writes is lost.
    pub(crate) fn crash(&mut self, id: NodeId) {
        let unsynced = self.servers[&id].disk.unsynced();
        let kept = self.rng.between(0, unsynced);
        #[cfg(feature = "plant")]
        let accepts_torn = self.setup.mutation == Some(raft::Mutation::TornTailAccepted);
        let server = self.server(id);
        server.raft = None;
        server.disk.crash(kept);
        // Simulates a crash in the middle of the next write.
        #[cfg(feature = "plant")]
        if accepts_torn
            && kept == unsynced
            && let Some(turn) = server.turns.front()
        {
            server.disk.accept_torn(turn.write());
        }
        server.turns.clear();
        server.marks.clear();
    }

    pub(crate) fn restart(&mut self, id: NodeId) {
        let mut config = Config { id, seed: self.rng.next(), ..self.setup.config.clone() };
        config.id = id;
        #[cfg(feature = "plant")]
        {
            config.mutation = self.setup.mutation;
        }
        let adopt = self.rng.percent(50);
        let server = self.servers.get_mut(&id).expect("it was added");
        let mut durable = server.disk.durable.clone();
        // The crash may have happened after an image was stored and before it replaced the log.
        let ends = durable.snapshot.as_ref().map_or(LogIndex::ZERO, |meta| meta.index);
        if let Some((_, image)) = server.images.last_key_value()
            && image.meta.index > ends
            && adopt
        {
            durable.snapshot = Some(image.meta.clone());
            self.observer.saw("a node starts from an image that had not replaced its log");
        }
        let raft = Raft::new(config, durable).unwrap_or_else(|error| panic!("{id} cannot start: {error}"));
        server.app = match server.images.get(&raft.snapshot().index) {
            Some(image) => image.app.clone(),
            None => App { membership: raft.snapshot().membership.clone(), ..App::default() },
        };
        assert_eq!(server.app.applied, raft.snapshot().index, "{id} has lost its image");
        // Data that the recovery dropped is removed from the disk too.
        server.disk.durable.snapshot = Some(raft.snapshot().clone());
        server.disk.durable.entries = raft.log().entries().cloned().collect();
        server.raft = Some(raft);
    }

    /// Steps a running node and checks the invariants. Some turns consist of several steps.
    pub(crate) fn step(&mut self, id: NodeId, input: Input) -> Result<(), StepError> {
        self.note(|| format!("  {id} <- {input:?}"));
        let server = self.servers.get_mut(&id).expect("it was added");
        let raft = server.raft.as_mut().expect("it is alive");
        let commit_before = raft.commit();
        let last_before = raft.last_index();
        let term_before = raft.term();
        let was_leader = raft.role() == Role::Leader;
        let result = raft.step(input);
        // An audit after every step would make these tests much slower.
        if (raft.commit(), raft.last_index()) != (commit_before, last_before) {
            raft.audit();
        }
        let raft = self.servers[&id].raft.as_ref().expect("it is alive");
        self.note(|| format!("     {} {result:?}", raft.view()));
        if let Err(
            error @ (StepError::Malformed { .. } | StepError::TwoLeaders { .. } | StepError::LogLost { .. }),
        ) = &result
        {
            panic!("{id}: among honest peers: {error}");
        }
        if raft.last_index() < last_before {
            self.observer.saw("a log is truncated");
        }
        if was_leader && raft.role() == Role::Follower && raft.term() == term_before {
            self.observer.saw("a leader steps down within its term");
        }
        self.observer.stepped(raft, commit_before, &self.servers);
        if !self.rng.percent(self.setup.batch) {
            self.take_ready(id);
        }
        result
    }

    pub(crate) fn take_ready(&mut self, id: NodeId) {
        let Some(server) = self.servers.get_mut(&id) else { return };
        let Some(raft) = &mut server.raft else { return };
        if !raft.has_ready() {
            return;
        }
        let mut ready = raft.ready();
        assert!(!raft.has_ready(), "{id} has more to give out right after it gave all out");
        self.observer.written(raft, &ready.write().entries);
        assert!(gives_something_out(&ready), "{id} had nothing to give out: {ready:?}");
        if let Some(meta) = &ready.write().install {
            self.observer.saw("an image replaces a log");
            server.app = server.images[&meta.index].app.clone();
        }
        for entry in &ready.committed {
            self.observer.applied(id, entry);
            server.app.apply(entry);
            self.observer.reached(id, &server.app);
        }
        if server.turns.iter().filter(|turn| turn.write().must_sync).count() > 1 {
            self.observer.saw("several writes wait for the disk");
        }
        for read in &ready.reads {
            if read.index.is_none() {
                self.observer.saw("a read is lost");
            }
            self.observer.read_decided(read.id, read.index);
        }
        let messages = std::mem::take(&mut ready.messages);
        server.turns.push_back(ready);
        self.send(messages);
    }

    /// Writes the oldest unwritten turn. Returns whether there was one.
    pub(crate) fn save(&mut self, id: NodeId) -> bool {
        let server = self.server(id);
        let Some(turn) = server.turns.pop_front() else { return false };
        let Ok(saved) = turn.save(&mut server.disk);
        server.marks.push_back(saved.mark);
        self.send(saved.messages);
        true
    }

    /// Reports all written turns to the core. Returns whether there were any.
    pub(crate) fn tell_persisted(&mut self, id: NodeId) -> bool {
        let server = self.server(id);
        let Some(&mark) = server.marks.back() else { return false };
        server.marks.clear();
        self.step(id, Input::Persisted(mark)).expect("the mark is its own");
        true
    }

    fn send(&mut self, messages: Vec<Message>) {
        for mut message in messages {
            self.observer.sent(&message);
            self.note(|| format!("  send {message:?}"));
            let images = &self.servers[&message.from].images;
            let mut image = None;
            if let Body::InstallSnapshot { meta } = &mut message.body {
                // If the named image is gone, the newest one is sent instead.
                let newest = images.last_key_value().map(|(_, image)| image.clone());
                let named = images.get(&meta.index).cloned();
                image = if self.rng.percent(50) { newest } else { named.or(newest) };
                *meta = image.as_ref().expect("it was taken").meta.clone();
            }
            self.network.push(Packet { message, image });
        }
    }

    /// Delivers a packet, if the link and the receiver are up.
    pub(crate) fn deliver(&mut self, packet: Packet) {
        let Packet { message, image } = packet;
        let (from, to) = (message.from, message.to);
        let arrives = !self.cut.contains(&(from, to)) && self.raft(to).is_some();
        let is_image = image.is_some();
        if arrives {
            if let Some(image) = image {
                let images = &mut self.server(to).images;
                images.insert(image.meta.index, image);
            }
            // The node may refuse the message's request; `step` panics if a peer's message is malformed.
            let _ = self.step(to, Input::Receive(message));
        }
        if is_image && self.raft(from).is_some() {
            let _ = self.step(from, Input::SnapshotReport { to, ok: arrives });
        } else if !arrives && self.raft(from).is_some() && self.rng.percent(30) {
            let _ = self.step(from, Input::Unreachable(to));
        }
    }

    pub(crate) fn ask_read(&mut self, id: NodeId) {
        let read = ReadId(self.next_read);
        self.next_read += 1;
        self.observer.read_asked(read);
        if self.step(id, Input::Read(read)).is_err() {
            self.observer.read_decided(read, None);
        }
    }

    /// Equal for equal runs.
    pub(crate) fn fingerprint(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        for (id, server) in &self.servers {
            (id, &server.raft, &server.app).hash(&mut hasher);
        }
        hasher.finish()
    }
}

fn gives_something_out(ready: &Ready) -> bool {
    let Ready { messages, committed, reads, soft_state, .. } = ready;
    let promises = |ready: &Ready| {
        let Ok(saved) = ready.clone().save(&mut Disk::default());
        !saved.messages.is_empty()
    };
    !messages.is_empty()
        || !committed.is_empty()
        || !reads.is_empty()
        || soft_state.is_some()
        || *ready.write() != raft::Write::default()
        || promises(ready)
}
