//! Shows two bugs with the library alone: three replicas in one thread, with its `MemoryStorage`.
//! Messages arrive in order. A scenario returns what replicas 1 and 2 have decided, which must be equal.

use omnipaxos::storage::{Entry, Snapshot};
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig, util::LogEntry};
use omnipaxos_storage::memory_storage::MemoryStorage;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug)]
struct Add(u64);

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Set(std::collections::BTreeSet<u64>);

impl Entry for Add {
    type Snapshot = Set;
}

impl Snapshot<Add> for Set {
    fn create(entries: &[Add]) -> Self {
        Self(entries.iter().map(|entry| entry.0).collect())
    }

    fn merge(&mut self, delta: Self) {
        self.0.extend(delta.0);
    }

    fn use_snapshots() -> bool {
        std::env::args().any(|argument| argument == "snapshot")
    }
}

struct Cluster([OmniPaxos<Add, MemoryStorage<Add>>; 3]);

impl Cluster {
    fn replica(&mut self, pid: u64) -> &mut OmniPaxos<Add, MemoryStorage<Add>> {
        &mut self.0[pid as usize - 1]
    }

    /// Drops the messages of replicas that are not `connected`.
    fn deliver(&mut self, connected: &[u64], hops: usize) {
        for _ in 0..hops {
            let mut messages = vec![];
            self.0.iter_mut().for_each(|replica| replica.take_outgoing_messages(&mut messages));
            for message in messages {
                if connected.contains(&message.get_sender()) && connected.contains(&message.get_receiver()) {
                    self.replica(message.get_receiver()).handle_incoming(message);
                }
            }
        }
    }

    fn elect(&mut self, pid: u64, connected: &[u64]) {
        self.replica(pid).try_become_leader();
        self.deliver(connected, 10);
    }

    fn add(&mut self, values: std::ops::RangeInclusive<u64>, connected: &[u64], hops: usize) {
        values.for_each(|value| self.replica(3).append(Add(value)).unwrap());
        self.deliver(connected, hops);
    }

    fn reconnect_first(&mut self) {
        self.replica(1).reconnected(3);
        self.deliver(&[1, 2, 3], 10);
    }

    fn decided(&mut self, pid: u64, from: usize) -> Vec<u64> {
        let values = |entry| match entry {
            LogEntry::Decided(Add(value)) => vec![value],
            LogEntry::Snapshotted(entry) => Vec::from_iter(entry.snapshot.0),
            other => panic!("unexpected entry {other:?}"),
        };
        self.replica(pid).read_decided_suffix(from).into_iter().flatten().flat_map(values).collect()
    }
}

fn delta_snapshot(mut cluster: Cluster) -> [Vec<u64>; 2] {
    cluster.add(1..=3, &[1, 2, 3], 10);
    cluster.add(4..=4, &[2, 3], 10);
    cluster.reconnect_first();
    [1, 2].map(|pid| cluster.decided(pid, 0))
}

fn early_trim(mut cluster: Cluster) -> [Vec<u64>; 2] {
    // After two hops all have accepted the entry, but only the leader knows that it is decided.
    cluster.add(1..=1, &[1, 2, 3], 2);
    println!("trim: {:?}", cluster.replica(3).trim(Some(1)));
    cluster.add(2..=3, &[2, 3], 10);
    cluster.elect(2, &[2, 3]);
    cluster.elect(3, &[2, 3]);
    cluster.reconnect_first();
    cluster.add(4..=6, &[1, 2, 3], 10);
    [1, 2].map(|pid| cluster.decided(pid, 1))
}

fn main() {
    let mut cluster = Cluster([1, 2, 3].map(|pid| {
        let config = ClusterConfig { configuration_id: 1, nodes: vec![1, 2, 3], flexible_quorum: None };
        config.build_for_server(ServerConfig { pid, ..Default::default() }, MemoryStorage::default()).unwrap()
    }));
    cluster.elect(3, &[1, 2, 3]);
    let [first, second] = if Set::use_snapshots() { delta_snapshot(cluster) } else { early_trim(cluster) };
    println!("replica 1 has decided {first:?}, and replica 2 {second:?}");
    std::process::exit(i32::from(first != second));
}
