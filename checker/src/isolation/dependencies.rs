//! Derives dependencies between transactions from versions, and finds the reason for a given dependency.

use std::cell::LazyCell;

use rustc_hash::FxHashMap;

use super::graph::{Builder, Graph, Mask, RW, WR, WW};
use super::lists::{self, ListVersions, NOBODY};
use super::registers::{self, RegisterVersion, Registers};
use super::txns::{Key, ListAccess, Lists, Txn, number};
use crate::budget::{Budget, Stop};

/// The reason for a dependency between two transactions, for reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Reason {
    /// The list or register.
    pub key: Key,
    /// The value that the first transaction wrote, or the last one that it read; `None` if there was none.
    pub before: Option<i64>,
    /// The value that the second transaction wrote; `None` if no read shows it.
    pub after: Option<i64>,
}

/// Builds the dependency graph of transactions on lists.
///
/// # Errors
/// [`Stop`] if the budget runs out first.
pub fn of_lists(lists: &Lists, versions: &lists::Versions, budget: &Budget) -> Result<Graph, Stop> {
    let mut pace = budget.pace();
    let mut builder = Builder::new(lists.txns.len());
    for key in 0..number(lists.txns.keys.len()) {
        let one = versions.list(lists, key);
        pace.steps(1 + one.writers.len() + one.reads.len())?;
        list(&one, &mut builder);
    }
    versions.other_orders.iter().for_each(|(before, after)| builder.edge(*before, *after, WW));
    if lists.sessions_only {
        builder.sessions(&lists.txns, &versions.happened, budget)?;
    } else {
        builder.time(&lists.txns, &versions.happened, budget)?;
    }
    builder.build(budget)
}

fn list(list: &ListVersions<'_>, builder: &mut Builder) {
    let mut before = NOBODY;
    // Connect each known writer with the next one.
    for writer in list.writers.iter().copied().filter(|writer| *writer != NOBODY) {
        if before != NOBODY {
            builder.edge(before, writer, WW);
        }
        before = writer;
    }
    if before != NOBODY {
        list.unseen.iter().for_each(|unseen| builder.edge(before, *unseen, WW));
    }
    let mut whole: Vec<Txn> = Vec::new();
    for read in list.reads {
        let at = read.before as usize;
        if let Some(writer) = at.checked_sub(1).map(|last| list.writers[last]).filter(|w| *w != NOBODY) {
            builder.edge(writer, read.txn, WR);
        }
        match next_writer(list, at) {
            Some(writer) => builder.edge(read.txn, writer, RW),
            // Appends that no read contains come after everything that was read.
            None => whole.push(read.txn),
        }
    }
    builder.all_before(&whole, list.unseen, RW);
}

/// Returns the writer that extended the version of length `len`, as far as reads show it.
fn next_writer(list: &ListVersions<'_>, len: usize) -> Option<Txn> {
    list.writers[len..].iter().copied().find(|writer| *writer != NOBODY)
}

/// Returns the reason why one transaction precedes another, if a list shows a dependency of kind `why`.
pub(crate) fn list_reason(
    lists: &Lists,
    versions: &lists::Versions,
    from: Txn,
    to: Txn,
    why: Mask,
) -> Option<Reason> {
    let keys = lists.txns.steps(from).iter().map(|step| match step {
        ListAccess::Append { key, .. } | ListAccess::Read { key, .. } => *key,
    });
    keys.into_iter().find_map(|key| {
        let list = versions.list(lists, key);
        let reason = |before: Option<usize>, after: Option<usize>| Reason {
            key,
            before: before.map(|at| list.order[at]),
            after: after.map(|at| list.order[at]),
        };
        let known = |at: &usize| list.writers[*at] != NOBODY;
        let next_known = |from: usize| (from..list.order.len()).find(known);
        let unseen = list.unseen.contains(&to);
        match why {
            WW => {
                (0..list.order.len()).filter(|at| list.writers[*at] == from).find_map(|at| {
                    match next_known(at + 1) {
                        Some(next) => (list.writers[next] == to).then(|| reason(Some(at), Some(next))),
                        None => unseen.then(|| reason(Some(at), None)),
                    }
                })
            }
            WR => {
                let mut reads = list.reads.iter().filter(|read| read.txn == to && read.before > 0);
                reads.find_map(|read| {
                    let at = read.before as usize - 1;
                    (list.writers[at] == from).then(|| reason(Some(at), None))
                })
            }
            RW => list.reads.iter().filter(|read| read.txn == from).find_map(|read| {
                let before = (read.before as usize).checked_sub(1);
                match next_known(read.before as usize) {
                    Some(next) => (list.writers[next] == to).then(|| reason(before, Some(next))),
                    None => unseen.then(|| reason(before, None)),
                }
            }),
            _ => None,
        }
    })
}

/// Builds the dependency graph of transactions on registers.
///
/// # Errors
/// [`Stop`] if the budget runs out first.
pub(crate) fn of_registers(
    registers: &Registers,
    versions: &registers::Versions,
    budget: &Budget,
) -> Result<Graph, Stop> {
    let mut pace = budget.pace();
    let mut builder = Builder::new(registers.txns.len());
    for version in &versions.versions {
        pace.steps(1 + version.readers.len() + version.next.len())?;
        let next: Vec<Txn> = next_writers(versions, version);
        if let Some(writer) = version.writer {
            version.readers.iter().for_each(|reader| builder.edge(writer, *reader, WR));
            next.iter().for_each(|after| builder.edge(writer, *after, WW));
        }
        builder.all_before(&version.readers, &next, RW);
    }
    if registers.sessions_only {
        builder.sessions(&registers.txns, &versions.happened, budget)?;
    } else {
        builder.time(&registers.txns, &versions.happened, budget)?;
    }
    builder.build(budget)
}

/// Returns the writers of the versions that are known to come next.
fn next_writers(versions: &registers::Versions, version: &RegisterVersion) -> Vec<Txn> {
    let mut writers: Vec<Txn> =
        version.next.iter().filter_map(|next| versions.versions[*next as usize].writer).collect();
    writers.sort_unstable();
    writers.dedup();
    writers
}

/// Returns a function that tells why one transaction precedes another, if a register shows a dependency of the given kind.
pub(crate) fn register_reasons(versions: &registers::Versions) -> impl Fn(Txn, Txn, Mask) -> Option<Reason> {
    // A cycle may be as long as the history, and most histories have none.
    let by_user = LazyCell::new(|| {
        let mut by_user: FxHashMap<Txn, Vec<&RegisterVersion>> = FxHashMap::default();
        for version in &versions.versions {
            for user in version.writer.iter().chain(&version.readers) {
                by_user.entry(*user).or_default().push(version);
            }
        }
        by_user
    });
    move |from, to, why| {
        if !matches!(why, WW | WR | RW) {
            return None;
        }
        by_user.get(&from)?.iter().find_map(|version| {
            let first =
                if why == RW { version.readers.contains(&from) } else { version.writer == Some(from) };
            let read = why == WR && version.readers.contains(&to);
            let mut successors = version.next.iter().map(|next| &versions.versions[*next as usize]);
            let next = successors.find(|next| why != WR && next.writer == Some(to));
            let after = next.map(|next| next.value);
            (first && (read || after.is_some())).then(|| Reason {
                key: version.key,
                before: version.value,
                after: after.flatten(),
            })
        })
    }
}
