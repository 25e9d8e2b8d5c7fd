//! Compares a transaction's reads of a list with its own earlier steps, and keeps the elements of other transactions.

use super::list_appends::appended;
use super::txns::{Key, Lists, Txn, number};
use super::wrong::VersionAnomaly;

/// A read of a list, without the reader's own appends at its end. A read that only repeats an earlier one of the same
/// transaction, with the appends since then, is merged with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExternalRead {
    /// The reader.
    pub txn: Txn,
    /// Number of elements seen that were not the reader's own.
    pub before: u32,
    /// Whether the reader also appends to the list, after the elements that it saw.
    pub appends: bool,
    pub(super) from: u32,
    pub(super) len: u32,
}

/// The current transaction's reads and appends, for each list.
pub(super) struct TransactionView {
    /// For each key, the last transaction that touched it, and the index in `touched`.
    stamps: Vec<(u32, u32)>,
    stamp: u32,
    touched_lists: Vec<TouchedList>,
}

#[derive(Debug, Default)]
struct TouchedList {
    /// The last read, if there was one.
    read: Option<(u32, u32)>,
    /// Elements appended since then.
    own: Vec<i64>,
    /// Index of the row of the first read, as long as all reads agree with it.
    row: Option<usize>,
}

impl TransactionView {
    pub(super) fn new(keys: usize) -> TransactionView {
        TransactionView { stamps: vec![(0, 0); keys], stamp: 0, touched_lists: Vec::new() }
    }

    pub(super) fn next(&mut self) {
        self.stamp += 1;
        self.touched_lists.clear();
    }

    fn of(&mut self, key: Key) -> &mut TouchedList {
        let stamp = &mut self.stamps[key as usize];
        if stamp.0 != self.stamp {
            *stamp = (self.stamp, number(self.touched_lists.len()));
            self.touched_lists.push(TouchedList::default());
        }
        &mut self.touched_lists[stamp.1 as usize]
    }

    pub(super) fn append(&mut self, key: Key, element: i64, rows: &mut [(Key, ExternalRead)]) {
        let touched = self.of(key);
        touched.own.push(element);
        if let Some(row) = touched.row {
            rows[row].1.appends = true;
        }
    }

    /// Records a read. Returns `false` if it needs a row of its own, because it or an earlier read contradicts the
    /// transaction's steps.
    pub(super) fn read(
        &mut self,
        lists: &Lists,
        txn: Txn,
        key: Key,
        (from, len): (u32, u32),
        rows: &mut Vec<(Key, ExternalRead)>,
        wrong: &mut Vec<VersionAnomaly>,
    ) -> bool {
        let row = rows.len();
        let found = lists.found(from, len);
        let touched = self.of(key);
        let fits = match touched.read {
            Some((from, len)) => {
                let before = lists.found(from, len);
                found.strip_prefix(before).is_some_and(|rest| rest.iter().eq(&touched.own))
            }
            // `memcmp` takes a slow path for the dangling pointer of an empty vector.
            None => touched.own.is_empty() || found.ends_with(&touched.own),
        };
        if !fits {
            let before = touched.read.map(|(from, len)| lists.found(from, len)).unwrap_or_default();
            let expected = [before, touched.own.as_slice()].concat();
            wrong.push(VersionAnomaly::Internal {
                txn: lists.txns.id(txn),
                key,
                expected,
                found: found.to_vec(),
            });
            if let Some(row) = touched.row.take() {
                rows[row].1.appends |= appended(lists.txns.steps(txn), key).next().is_some();
            }
        } else if let Some(row) = touched.row {
            // The longer read also shows the place of the transaction's own appends.
            (rows[row].1.from, rows[row].1.len) = (from, len);
        } else if touched.read.is_none() {
            let before = len - number(touched.own.len());
            let appends = !touched.own.is_empty();
            rows.push((key, ExternalRead { txn, before, appends, from, len }));
            touched.row = Some(row);
        }
        touched.read = Some((from, len));
        touched.own.clear();
        touched.row.is_some()
    }
}
