//! Shows with the library alone that `batch_append` lets two nodes commit different entries at one index.
//! Messages arrive in order or are lost. The argument `control` turns the setting off.

use raft::{prelude::*, storage::MemStorage};

/// Drops the messages of nodes that are not `connected`.
fn deliver(nodes: &mut [RawNode<MemStorage>], connected: &[u64], hops: usize) -> raft::Result<()> {
    for _ in 0..hops {
        let mut messages = vec![];
        for node in nodes.iter_mut() {
            let mut ready = node.ready();
            node.store().wl().append(ready.entries())?;
            node.store().wl().set_hardstate(node.raft.hard_state());
            messages.extend(ready.take_messages());
            messages.extend(ready.take_persisted_messages());
            messages.extend(node.advance(ready).take_messages());
            node.advance_apply();
        }
        messages.retain(|message| connected.contains(&message.from) && connected.contains(&message.to));
        messages.into_iter().try_for_each(|message| nodes[message.to as usize - 1].step(message))?;
    }
    Ok(())
}

fn main() -> raft::Result<()> {
    let batch_append = !std::env::args().any(|argument| argument == "control");
    let nodes = &mut [1, 2, 3].map(|id| {
        let config = Config { id, batch_append, max_size_per_msg: 65536, ..Default::default() };
        let storage = MemStorage::new_with_conf_state(([1, 2, 3], []));
        RawNode::new(&config, storage, &slog::Logger::root(slog::Discard, slog::o!())).unwrap()
    });
    nodes[0].campaign()?;
    deliver(nodes, &[1, 2, 3], 10)?;
    // Node 2 stores entry 2, and its response is lost.
    nodes[0].propose(vec![], vec![2])?;
    deliver(nodes, &[1, 2], 1)?;
    deliver(nodes, &[], 1)?;
    // The response to a heartbeat makes the leader queue an empty append after index 2.
    nodes[0].ping();
    deliver(nodes, &[1, 2], 2)?;
    // The leader puts entries 2 and 3 into that message, so node 2 acknowledges index 4.
    nodes[0].report_unreachable(2);
    nodes[0].propose(vec![], vec![3])?;
    nodes[0].propose(vec![], vec![4])?;
    deliver(nodes, &[1, 2], 2)?;
    nodes[1].campaign()?;
    deliver(nodes, &[2, 3], 10)?;

    let [first, second] = [0, 1].map(|node| {
        let log = &nodes[node].raft.raft_log;
        Vec::from_iter((1..=log.committed).map(|index| log.term(index).unwrap()))
    });
    println!("terms of the committed entries: {first:?} on node 1, and {second:?} on node 2");
    std::process::exit(i32::from(!second.starts_with(&first)))
}
