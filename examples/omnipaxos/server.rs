//! Registers and lists on OmniPaxos. Reads go through the log, too.

mod node;

use node::{Command, Event, Journal, Network, Result, State, agree, env};
use omnipaxos::ballot_leader_election::Ballot;
use omnipaxos::storage::{Entry, Snapshot, StopSign, Storage, StorageOp};
use omnipaxos::util::LogEntry;
use omnipaxos::{ClusterConfig, ServerConfig};
use omnipaxos_storage::memory_storage::MemoryStorage;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// A snapshot keeps the commands, because the result of a `cas` in a delta depends on earlier entries.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Commands(Vec<Command>);

impl Entry for Command {
    type Snapshot = Commands;
}

impl Snapshot<Command> for Commands {
    fn create(entries: &[Command]) -> Self {
        Self(entries.iter().filter(|command| command.request["type"] != "read").cloned().collect())
    }

    fn merge(&mut self, delta: Self) {
        self.0.extend(delta.0);
    }

    fn use_snapshots() -> bool {
        env::<String>("COMPACTION") == "snapshot"
    }
}

type Op = StorageOp<Command>;

#[derive(Serialize, Deserialize)]
#[serde(remote = "Op")]
enum OpFormat {
    AppendEntry(Command),
    AppendEntries(Vec<Command>),
    AppendOnPrefix(usize, Vec<Command>),
    SetPromise(Ballot),
    SetDecidedIndex(usize),
    SetAcceptedRound(Ballot),
    SetCompactedIdx(usize),
    Trim(usize),
    SetStopsign(Option<StopSign>),
    SetSnapshot(Option<Commands>),
}

#[derive(Serialize, Deserialize)]
struct Record(#[serde(with = "OpFormat")] Op);

/// The library's `MemoryStorage` with a journal. Its `PersistentStorage` would need a build of RocksDB.
struct DurableStorage {
    memory: MemoryStorage<Command>,
    journal: Journal,
}

impl DurableStorage {
    fn open() -> Result<Self> {
        let (journal, records) = Journal::open::<Vec<Record>>("journal")?;
        let mut memory = MemoryStorage::default();
        memory.write_atomically(records.into_iter().flatten().map(|record| record.0).collect())?;
        Ok(Self { memory, journal })
    }
}

macro_rules! writes {
    ($($method:ident($($name:ident: $type:ty),*) => $op:ident;)*) => {$(
        fn $method(&mut self, $($name: $type),*) -> Result<()> {
            self.write_atomically(vec![Op::$op($($name),*)])
        }
    )*};
}

macro_rules! reads {
    ($($method:ident($($index:ident),*) -> $type:ty;)*) => {$(
        fn $method(&self, $($index: usize),*) -> Result<$type> {
            self.memory.$method($($index),*)
        }
    )*};
}

impl Storage<Command> for DurableStorage {
    fn write_atomically(&mut self, ops: Vec<Op>) -> Result<()> {
        let records: Vec<_> = ops.into_iter().map(Record).collect();
        self.journal.append(&records)?;
        self.memory.write_atomically(records.into_iter().map(|record| record.0).collect())
    }

    writes! {
        append_entry(entry: Command) => AppendEntry;
        append_entries(entries: Vec<Command>) => AppendEntries;
        append_on_prefix(index: usize, entries: Vec<Command>) => AppendOnPrefix;
        set_promise(ballot: Ballot) => SetPromise;
        set_decided_idx(index: usize) => SetDecidedIndex;
        set_accepted_round(ballot: Ballot) => SetAcceptedRound;
        set_compacted_idx(index: usize) => SetCompactedIdx;
        trim(index: usize) => Trim;
        set_stopsign(sign: Option<StopSign>) => SetStopsign;
        set_snapshot(snapshot: Option<Commands>) => SetSnapshot;
    }

    reads! {
        get_entries(from, to) -> Vec<Command>;
        get_suffix(from) -> Vec<Command>;
        get_log_len() -> usize;
        get_promise() -> Option<Ballot>;
        get_decided_idx() -> usize;
        get_accepted_round() -> Option<Ballot>;
        get_compacted_idx() -> usize;
        get_stopsign() -> Option<StopSign>;
        get_snapshot() -> Option<Commands>;
    }
}

fn replay(commands: &[Command]) -> State {
    let mut state = State::default();
    for command in commands {
        state.apply(&command.request);
    }
    state
}

fn main() -> Result<()> {
    let (pid, compaction): (u64, String) = (env("NUMBER"), env("COMPACTION"));
    let mut network = Network::start()?;
    let cluster = ClusterConfig { configuration_id: 1, nodes: network.members(), flexible_quorum: None };
    let server = ServerConfig {
        pid,
        election_tick_timeout: env("ELECTION_TICKS"),
        resend_message_tick_timeout: env("RESEND_TICKS"),
        batch_size: env("BATCH_ENTRIES"),
        flush_batch_tick_timeout: 1,
        ..Default::default()
    };
    let mut paxos = cluster.build_for_server(server, DurableStorage::open()?)?;
    // A trimmed log cannot restore the state, so the state needs its own file then.
    let (mut state_journal, commands) = Journal::open("state")?;
    let (mut state, mut applied) = (replay(&commands), commands.len());
    let mut outgoing = vec![];
    loop {
        match network.receive()? {
            Event::Tick => paxos.tick(),
            Event::Reconnected(peer) => paxos.reconnected(peer),
            Event::Message(text) => paxos.handle_incoming(serde_json::from_str(&text)?),
            Event::Request(command) if command.request["type"] == "leader" => {
                let leads = paxos.get_current_leader() == Some((pid, true));
                network.reply(&command, if leads { json!({}) } else { json!({"code": 11}) });
            }
            Event::Request(command) => paxos.append(command).expect("the members never change"),
        }
        for entry in paxos.read_decided_suffix(applied).unwrap_or_default() {
            match entry {
                LogEntry::Decided(command) => {
                    if compaction == "trim" {
                        state_journal.append(&command)?;
                    }
                    agree("command at index", applied, &command.id);
                    network.reply(&command, state.apply(&command.request));
                    applied += 1;
                }
                LogEntry::Snapshotted(entry) => {
                    (state, applied) = (replay(&entry.snapshot.0), entry.trimmed_idx);
                    eprintln!("restored a snapshot at index {applied}");
                }
                other => panic!("entry {applied} should be decided, but is {other:?}"),
            }
        }
        if applied >= paxos.get_compacted_idx() + env::<usize>("COMPACTION_ENTRIES") {
            match compaction.as_str() {
                "snapshot" => paxos.snapshot(Some(applied), true)?,
                // The library refuses on a follower, and while a server lags.
                "trim" => drop(paxos.trim(Some(applied))),
                _ => {}
            }
        }
        paxos.take_outgoing_messages(&mut outgoing);
        for message in outgoing.drain(..) {
            network.send(message.get_receiver(), &message)?;
        }
    }
}
