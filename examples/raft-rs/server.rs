//! Registers and lists on raft-rs. Each node answers reads of registers itself, after a `read_index`.

mod node;

use std::collections::HashMap;

use node::{Command, Event, Journal, Network, Result, State, agree, env};
use protobuf::Message as _;
use raft::prelude::*;
use raft::{GetEntriesContext, StateRole, storage::MemStorage};
use serde_json::json;

/// A snapshot, the entries that follow it, and the hard state, each in protobuf's encoding.
type Record = (Vec<u8>, Vec<Vec<u8>>, Vec<u8>);

/// The library's `MemStorage` with a journal, and with data in its snapshot.
struct DurableStorage {
    memory: MemStorage,
    snapshot: Snapshot,
    journal: Journal,
}

impl DurableStorage {
    fn load(&mut self, (snapshot, entries, hard_state): Record) -> Result<()> {
        let mut memory = self.memory.wl();
        if !snapshot.is_empty() {
            self.snapshot = Snapshot::parse_from_bytes(&snapshot)?;
            memory.apply_snapshot(self.snapshot.clone())?;
        }
        for entry in entries {
            memory.append(&[Entry::parse_from_bytes(&entry)?])?;
        }
        memory.set_hardstate(HardState::parse_from_bytes(&hard_state)?);
        Ok(())
    }
}

impl Storage for DurableStorage {
    fn initial_state(&self) -> raft::Result<RaftState> {
        self.memory.initial_state()
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        bytes_max: impl Into<Option<u64>>,
        context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        self.memory.entries(low, high, bytes_max, context)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        self.memory.term(index)
    }

    fn first_index(&self) -> raft::Result<u64> {
        self.memory.first_index()
    }

    fn last_index(&self) -> raft::Result<u64> {
        self.memory.last_index()
    }

    fn snapshot(&self, _request_index: u64, _to: u64) -> raft::Result<Snapshot> {
        Ok(self.snapshot.clone())
    }
}

struct Server {
    node: RawNode<DurableStorage>,
    network: Network,
    state: State,
    applied: u64,
    /// By the command's id, with the read index once it is known.
    reads: HashMap<Vec<u8>, (Command, Option<u64>)>,
}

impl Server {
    fn save(&mut self, snapshot: &Snapshot, entries: &[Entry]) -> Result<()> {
        let entries: protobuf::ProtobufResult<_> = entries.iter().map(Entry::write_to_bytes).collect();
        let record = (snapshot.write_to_bytes()?, entries?, self.node.raft.hard_state().write_to_bytes()?);
        self.node.mut_store().journal.append(&record)?;
        self.node.mut_store().load(record)
    }

    fn restore(&mut self) -> Result<()> {
        let snapshot = &self.node.store().snapshot;
        if snapshot.get_metadata().index > self.applied {
            (self.state, self.applied) =
                (serde_json::from_slice(&snapshot.data)?, snapshot.get_metadata().index);
            eprintln!("restored a snapshot at index {}", self.applied);
        }
        Ok(())
    }

    fn compact(&mut self) -> Result<()> {
        let (raft, mut snapshot) = (&self.node.raft, Snapshot::default());
        snapshot.data = serde_json::to_vec(&self.state)?.into();
        let metadata = snapshot.mut_metadata();
        (metadata.index, metadata.term) = (self.applied, raft.raft_log.term(self.applied)?);
        metadata.set_conf_state(raft.prs().conf().to_conf_state());
        let suffix = raft.raft_log.entries(self.applied + 1, None, GetEntriesContext::empty(false))?;
        self.save(&snapshot, &suffix)
    }

    fn apply(&mut self, entry: &Entry) -> Result<()> {
        agree("term at index", entry.index, entry.term);
        assert_eq!(entry.index, self.applied + 1);
        self.applied = entry.index;
        if entry.entry_type == EntryType::EntryConfChangeV2 {
            let members = self.node.apply_conf_change(&ConfChangeV2::parse_from_bytes(&entry.data)?)?;
            eprintln!("new members: {members:?}");
        } else if !entry.data.is_empty() {
            let command: Command = serde_json::from_slice(&entry.data)?;
            self.network.reply(&command, self.state.apply(&command.request));
        }
        Ok(())
    }

    fn send(&self, messages: &[Message]) -> Result<()> {
        messages.iter().try_for_each(|message| self.network.send(message.to, &message.write_to_bytes()?))
    }

    fn on_ready(&mut self) -> Result<()> {
        let ready = self.node.ready();
        self.send(ready.messages())?;
        if ready.must_sync() || ready.hs().is_some() {
            self.save(ready.snapshot(), ready.entries())?;
        }
        if ready.ss().is_some_and(|soft| soft.raft_state == StateRole::Leader) {
            agree("leader of term", self.node.raft.term, self.node.raft.id);
        }
        self.restore()?;
        ready.committed_entries().iter().try_for_each(|entry| self.apply(entry))?;
        self.send(ready.persisted_messages())?;
        for read in ready.read_states() {
            self.reads.entry(read.request_ctx.clone()).and_modify(|(_, index)| *index = Some(read.index));
        }
        let light = self.node.advance(ready);
        if light.commit_index().is_some() {
            self.save(&Snapshot::default(), &[])?;
        }
        self.send(light.messages())?;
        light.committed_entries().iter().try_for_each(|entry| self.apply(entry))?;
        self.node.advance_apply();
        for (_, (read, _)) in self.reads.extract_if(|_, (_, index)| index.is_some_and(|i| i <= self.applied))
        {
            self.network.reply(&read, self.state.apply(&read.request));
        }
        Ok(())
    }

    fn on_request(&mut self, command: Command) -> Result<()> {
        if command.request["type"] == "leader" {
            let leads = self.node.raft.state == StateRole::Leader;
            self.network.reply(&command, if leads { json!({}) } else { json!({"code": 11}) });
        } else if command.request["type"] == "read" {
            self.node.read_index(command.id.clone().into());
            self.reads.insert(command.id.clone().into(), (command, None));
        } else if let Err(error) = self.node.propose(vec![], serde_json::to_vec(&command)?) {
            self.network.reply(&command, json!({"code": 11, "text": error.to_string()}));
        }
        Ok(())
    }

    /// Passes leadership to another voter, or swaps that voter and the learner in a joint configuration.
    fn change_roles(&mut self) {
        let mut members = self.node.raft.prs().conf().to_conf_state();
        members.voters.retain(|&id| id != self.node.raft.id);
        let (Some(&voter), Some(&learner)) = (members.voters.first(), members.learners.first()) else {
            return;
        };
        if self.applied.is_multiple_of(3) {
            return self.node.transfer_leader(voter);
        }
        let mut swap = ConfChangeV2::default();
        for (change_type, node_id) in
            [(ConfChangeType::AddNode, learner), (ConfChangeType::AddLearnerNode, voter)]
        {
            swap.changes.push(ConfChangeSingle { change_type, node_id, ..Default::default() });
        }
        // The library refuses during a transfer of leadership.
        let _ = self.node.propose_conf_change(vec![], swap);
    }

    fn on_tick(&mut self, ticks: u64) {
        self.node.tick();
        if self.node.raft.state == StateRole::Leader && ticks.is_multiple_of(env("ROLE_TICKS")) {
            self.change_roles();
        }
        // The network does not report lost snapshots. The library ignores this unless one is in flight.
        if ticks.is_multiple_of(20) {
            for peer in self.network.members() {
                self.node.report_snapshot(peer, SnapshotStatus::Failure);
            }
        }
    }
}

fn main() -> Result<()> {
    let network = Network::start()?;
    let mut voters = network.members();
    let learner = if voters.len().is_multiple_of(2) { voters.pop() } else { None };
    let memory = MemStorage::new_with_conf_state((voters, learner));
    let (journal, records) = Journal::open("journal")?;
    let mut storage = DurableStorage { memory, snapshot: Snapshot::default(), journal };
    records.into_iter().try_for_each(|record| storage.load(record))?;
    let config = Config {
        id: env("NUMBER"),
        applied: storage.snapshot.get_metadata().index,
        election_tick: 8,
        heartbeat_tick: 2,
        pre_vote: env("PRE_VOTE"),
        check_quorum: env("CHECK_QUORUM"),
        batch_append: env("BATCH_APPEND"),
        max_size_per_msg: env("MESSAGE_BYTES"),
        ..Default::default()
    };
    let node = RawNode::new(&config, storage, &slog::Logger::root(slog::Discard, slog::o!()))?;
    let mut server = Server { node, network, state: State::default(), applied: 0, reads: HashMap::new() };
    server.restore()?;
    let (mut ticks, mut events) = (0, 0_u64);
    loop {
        events += 1;
        if events.is_multiple_of(env("UNREACHABLE_EVENTS")) {
            let peers = server.network.members().into_iter().filter(|&id| id != config.id);
            peers.for_each(|peer| server.node.report_unreachable(peer));
        }
        let event = server.network.receive()?;
        let flush = matches!(event, Event::Tick) || !env::<bool>("FLUSH_AT_TICK");
        match event {
            Event::Tick => {
                ticks += 1;
                server.on_tick(ticks);
            }
            Event::Request(command) => server.on_request(command)?,
            Event::Reconnected(peer) => server.node.report_unreachable(peer),
            Event::Message(text) => {
                let bytes: Vec<u8> = serde_json::from_str(&text)?;
                if let Err(error) = server.node.step(Message::parse_from_bytes(&bytes)?) {
                    eprintln!("ignored a message: {error}");
                }
            }
        }
        if !flush {
            continue;
        }
        while server.node.has_ready() {
            server.on_ready()?;
        }
        if server.applied >= server.node.store().first_index()? + env::<u64>("SNAPSHOT_ENTRIES") {
            server.compact()?;
        }
    }
}
