//! Finds the transaction that appended an element to a list.

use super::txns::{Key, ListAccess, Lists, Txn, number};
use crate::budget::{Budget, Stop};
use crate::history::OpId;

/// Stands for an unknown or missing transaction.
pub const NOBODY: Txn = Txn::MAX;

pub(super) fn appended(steps: &[ListAccess], list: Key) -> impl Iterator<Item = i64> + '_ {
    steps.iter().filter_map(move |step| match *step {
        ListAccess::Append { key, element } => (key == list).then_some(element),
        ListAccess::Read { .. } => None,
    })
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Appended {
    pub(super) element: i64,
    pub(super) txn: Txn,
    /// Number of earlier appends by the same transaction to this list.
    pub(super) turn: u32,
    /// Whether it is the transaction's last append to the list.
    pub(super) last: bool,
}

/// All appends, grouped by key and sorted by element.
pub(super) struct AppendTable {
    starts: Vec<u32>,
    pub(super) rows: Vec<Appended>,
    pub(super) aborted: Vec<(Key, i64, OpId)>,
    pub(super) ambiguous: Option<(Key, i64)>,
}

impl AppendTable {
    pub(super) fn new(lists: &Lists, budget: &Budget) -> Result<AppendTable, Stop> {
        let mut pace = budget.pace();
        let keys = lists.txns.keys.len();
        let mut starts = vec![0_u32; keys + 1];
        let appends = |txn| {
            lists.txns.steps(txn).iter().filter_map(|step| match *step {
                ListAccess::Append { key, element } => Some((key, element)),
                ListAccess::Read { .. } => None,
            })
        };
        for (key, _) in lists.txns.all().flat_map(appends) {
            starts[key as usize + 1] += 1;
        }
        for at in 0..keys {
            starts[at + 1] += starts[at];
        }
        let mut next = starts.clone();
        let blank = Appended { element: 0, txn: NOBODY, turn: 0, last: false };
        let mut rows = vec![blank; starts[keys] as usize];
        for txn in lists.txns.all() {
            for (key, element) in appends(txn) {
                pace.step()?;
                let at = next[key as usize] as usize;
                next[key as usize] += 1;
                let first = starts[key as usize] as usize;
                let before = rows[first..at].last_mut().filter(|before| before.txn == txn);
                let turn = before.map_or(0, |before| {
                    before.last = false;
                    before.turn + 1
                });
                rows[at] = Appended { element, txn, turn, last: true };
            }
        }
        let mut ambiguous = None;
        for key in 0..keys {
            let rows = &mut rows[starts[key] as usize..starts[key + 1] as usize];
            pace.steps(1 + rows.len())?;
            if !rows.is_sorted_by_key(|row| row.element) {
                rows.sort_unstable_by_key(|row| (row.element, row.txn));
            }
            let twice = rows.windows(2).find(|pair| pair[0].element == pair[1].element);
            if let Some(pair) = twice {
                ambiguous = ambiguous.or(Some((number(key), pair[0].element)));
            }
        }
        let mut aborted = lists.aborted.clone();
        aborted.sort_unstable();
        Ok(AppendTable { starts, rows, aborted, ambiguous })
    }

    pub(super) fn range(&self, key: Key) -> std::ops::Range<usize> {
        self.starts[key as usize] as usize..self.starts[key as usize + 1] as usize
    }

    fn place(&self, key: Key, element: i64) -> Option<usize> {
        let range = self.range(key);
        let rows = &self.rows[range.clone()];
        let first = rows.first()?;
        // Generators usually produce consecutive elements, so first try the index that this implies.
        let guess = element.checked_sub(first.element).and_then(|offset| usize::try_from(offset).ok());
        let at = match guess.filter(|guess| rows.get(*guess).is_some_and(|row| row.element == element)) {
            Some(guess) => guess,
            None => rows.binary_search_by_key(&element, |row| row.element).ok()?,
        };
        Some(range.start + at)
    }

    pub(super) fn find(&self, key: Key, element: i64) -> Option<&Appended> {
        self.place(key, element).map(|at| &self.rows[at])
    }

    /// Marks an element as read and returns the transaction that appended it.
    pub(super) fn see(&self, key: Key, element: i64, seen: &mut [bool]) -> Txn {
        self.place(key, element).map_or(NOBODY, |at| {
            seen[at] = true;
            self.rows[at].txn
        })
    }

    pub(super) fn aborted(&self, key: Key, element: i64) -> Option<OpId> {
        let at = self.aborted.partition_point(|(k, e, _)| (*k, *e) < (key, element));
        self.aborted.get(at).filter(|(k, e, _)| (*k, *e) == (key, element)).map(|(_, _, id)| *id)
    }
}
