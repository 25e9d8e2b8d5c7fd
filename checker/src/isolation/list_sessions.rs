//! Converts transactions on lists to the input of the check for weak levels.

use rustc_hash::FxHashMap;

use super::components::{Components, WalkRule};
use super::graph::{Graph, PR, RW, WR, WW};
use super::lists::{NOBODY, Versions};
use super::txns::{Key, ListAccess, Lists, Txn, number};
use super::weak::Sessions;
use crate::budget::{Budget, Stop};

/// Returns the transactions that may be part of a violation, and their sessions, in which each has its index in that
/// list as its number. All reads must agree with the order of their lists.
///
/// A read sees the writers of all its elements, and has the version that the last of them wrote. A reader that misses a
/// transaction which it has to see is on a cycle with it. So only reads within the components of `graph` are converted.
///
/// # Errors
/// [`Stop`] if the budget ends before.
pub(crate) fn of(
    lists: &Lists,
    versions: &Versions,
    graph: &Graph,
    budget: &Budget,
) -> Result<(Vec<Txn>, Sessions), Stop> {
    let mut pace = budget.pace();
    let nodes = 0..number(graph.nodes());
    let components =
        Components::new(graph, WalkRule::All).find(nodes, WW | WR | RW | PR, |_| true, &mut pace)?;
    let on_cycles = components.into_iter().flatten().filter(|node| (*node as usize) < graph.txns());
    let mut reads: FxHashMap<Txn, Vec<(Key, Txn)>> = on_cycles.map(|txn| (txn, Vec::new())).collect();
    let mut members: Vec<Txn> = reads.keys().copied().collect();
    members.sort_unstable();
    // No transaction writes this key, so a read of it only makes its writer visible.
    let visible = number(lists.txns.keys.len());
    for txn in members.clone() {
        let mut seen = Vec::new();
        for step in lists.txns.steps(txn) {
            let ListAccess::Read { key, len, .. } = *step else { continue };
            pace.steps(1 + len as usize)?;
            let writers = &versions.list(lists, key).writers[..len as usize];
            let mut others = writers.iter().copied().filter(|writer| *writer != txn);
            let last = others.next_back().unwrap_or(NOBODY);
            seen.extend(others.filter(|writer| reads.contains_key(writer)).map(|writer| (visible, writer)));
            seen.push((key, last));
            members.extend((last != NOBODY).then_some(last));
        }
        reads.insert(txn, seen);
    }
    members.sort_unstable();
    members.dedup();
    let index = |txn: &Txn| members.binary_search(txn).ok().map(number);
    let initial = number(members.len());
    let mut sessions = Sessions::new(visible as usize + 1);
    for txn in &members {
        let reads = reads.remove(txn).into_iter().flatten();
        let writes = lists.txns.steps(*txn).iter().filter_map(|step| match *step {
            ListAccess::Append { key, .. } => Some(key),
            ListAccess::Read { .. } => None,
        });
        let session = sessions.session_of(lists.txns.span(*txn));
        sessions.push(session, reads.map(|(key, writer)| (key, index(&writer).unwrap_or(initial))), writes);
    }
    for key in 0..visible {
        let list = versions.list(lists, key);
        pace.steps(1 + list.writers.len())?;
        let writers: Vec<Txn> = list.writers.iter().filter_map(index).collect();
        sessions.known.extend(writers.array_windows().map(|&[one, next]| (one, next)));
        if let Some(last) = writers.last() {
            sessions.known.extend(list.unseen.iter().filter_map(index).map(|unseen| (*last, unseen)));
        }
    }
    Ok((members, sessions))
}
