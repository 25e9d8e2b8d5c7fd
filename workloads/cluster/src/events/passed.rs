//! The calls and messages that a watch has let pass.

use super::DiskCall;
use super::names::patterns;
use crate::{Link, NodeIndex};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The events of one sort at one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Passed {
    pub node: NodeIndex,
    pub sort: Sort,
    /// By the monotonic clock.
    pub(super) first_at: Duration,
    pub count: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sort {
    /// `file` is below the data folder.
    Disk {
        call: DiskCall,
        file: String,
    },
    /// `to` is `None` if the receiver is unknown, or no node.
    Send {
        to: Option<NodeIndex>,
    },
    Connect {
        to: Option<NodeIndex>,
    },
    Message {
        name: String,
        to: NodeIndex,
    },
}

impl Sort {
    pub(super) fn peer(&self) -> Option<NodeIndex> {
        match *self {
            Sort::Disk { .. } => None,
            Sort::Send { to } | Sort::Connect { to } => to,
            Sort::Message { to, .. } => Some(to),
        }
    }

    /// In the words of a scenario.
    pub fn describe(&self, node: NodeIndex) -> String {
        let to = self.peer().map(|peer| format!(" to {peer}")).unwrap_or_default();
        match self {
            Sort::Disk { call, file } => format!("{} {file}", call.name),
            Sort::Send { .. } => format!("send{to}"),
            Sort::Connect { .. } => format!("connect{to}"),
            Sort::Message { name, to } => format!("{name} {}", Link::new(node, *to)),
        }
    }
}

/// Replaces the names of files by patterns, joins the events that are then alike, and orders all by their first occurrence.
pub fn distinct(all: Vec<Passed>) -> Vec<Passed> {
    let of_disk = all.iter().filter(|passed| matches!(passed.sort, Sort::Disk { .. }));
    let calls: BTreeSet<String> = of_disk.map(|passed| passed.sort.describe(passed.node)).collect();
    let patterns = patterns(&calls);
    let mut joined = BTreeMap::new();
    for Passed { node, mut sort, first_at, count } in all {
        let pattern = patterns.get(&*sort.describe(node)).and_then(|pattern| pattern.split_once(' '));
        if let Sort::Disk { file, .. } = &mut sort
            && let Some((_, pattern)) = pattern
        {
            pattern.clone_into(file);
        }
        let (earliest, sum) = joined.entry((node, sort)).or_insert((first_at, 0));
        *earliest = first_at.min(*earliest);
        *sum += count;
    }
    let mut joined: Vec<_> = joined.into_iter().map(|(event, times)| (times, event)).collect();
    joined.sort();
    let passed = |((first_at, count), (node, sort))| Passed { node, sort, first_at, count };
    joined.into_iter().map(passed).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alike_events_are_joined_in_the_order_of_their_first_occurrence() {
        let passed = |node, sort, ms, count| Passed {
            node: NodeIndex(node),
            sort,
            first_at: Duration::from_millis(ms),
            count,
        };
        let sync = |file: &str| Sort::Disk { call: DiskCall::named("sync").unwrap(), file: file.to_owned() };
        let send = || Sort::Send { to: Some(NodeIndex(1)) };
        let all = vec![
            passed(1, sync("7.wal"), 9, 1),
            passed(0, send(), 5, 4),
            passed(0, sync("1.wal"), 7, 2),
            passed(0, sync("20.wal"), 3, 1),
            passed(0, sync("."), 8, 1),
        ];
        let expected = [
            passed(0, sync("*.wal"), 3, 3),
            passed(0, send(), 5, 4),
            passed(0, sync("."), 8, 1),
            passed(1, sync("*.wal"), 9, 1),
        ];
        assert_eq!(distinct(all), expected);
    }
}
