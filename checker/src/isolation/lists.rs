//! Lists: determines the writer and the order of the elements, and finds the anomalies that this already shows.

use rustc_hash::{FxHashMap, FxHashSet};

use super::txns::{Key, ListAccess, Lists, NEVER, Span, Txn, number};
use super::wrong::VersionAnomaly;
use crate::budget::{Budget, Stop};
use crate::history::OpId;

/// Stands for an unknown or missing transaction.
pub const NOBODY: Txn = Txn::MAX;

/// Number of anomalies of one list for which the first reader is searched, since each search visits all reads.
const REDATED_MAX: usize = 8;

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
    from: u32,
    len: u32,
}

/// The version history of one list.
#[derive(Clone, Copy, Debug)]
pub struct ListVersions<'a> {
    /// The list.
    pub key: Key,
    /// The longest version that was read. It defines the order of the elements.
    pub order: &'a [i64],
    /// The transaction that appended each element of `order`, or [`NOBODY`].
    pub writers: &'a [Txn],
    /// The reads that agree with the order.
    pub reads: &'a [ExternalRead],
    /// Transactions that took effect and whose appends no read contains, in order of invocation.
    pub unseen: &'a [Txn],
}

/// The version histories of all lists, and their anomalies.
#[derive(Clone, Debug, Default)]
pub struct Versions {
    /// The anomalies.
    pub wrong: Vec<VersionAnomaly>,
    /// An element that was appended twice to a list. The checks allow no conclusion in this case.
    pub ambiguous: Option<(Key, i64)>,
    /// Whether each transaction certainly took effect: it was acknowledged, or its appends were read.
    pub happened: Vec<bool>,
    /// A list whose reads disagree on more than the elements of failed transactions.
    pub(crate) forked: Option<Key>,
    /// Pairs of transactions whose appends follow each other in a read that disagrees with the longest one.
    pub(crate) other_orders: Vec<(Txn, Txn)>,
    longest: Vec<(u32, u32)>,
    writers: Vec<Txn>,
    writers_of: Vec<u32>,
    reads: Vec<ExternalRead>,
    reads_of: Vec<(u32, u32)>,
    unseen: Vec<Txn>,
    unseen_of: Vec<u32>,
}

impl Versions {
    /// Determines the version histories of all lists.
    ///
    /// # Errors
    /// [`Stop`] if the budget ends before.
    pub fn new(lists: &Lists, budget: &Budget) -> Result<Versions, Stop> {
        let table = AppendTable::new(lists, budget)?;
        let mut versions = Versions { ambiguous: table.ambiguous, ..Versions::default() };
        versions.happened = lists.txns.all().map(|txn| lists.txns.span(txn).committed()).collect();
        versions.gather(lists, budget)?;
        let seen = versions.orders(lists, &table, budget)?;
        versions.unseen(lists, &table, &seen, budget)?;
        Ok(versions)
    }

    /// Returns the version history of a list.
    pub fn list<'a>(&'a self, lists: &'a Lists, key: Key) -> ListVersions<'a> {
        let at = key as usize;
        let (from, len) = self.longest[at];
        let (first, last) = self.reads_of[at];
        ListVersions {
            key,
            order: lists.found(from, len),
            writers: &self.writers[self.writers_of[at] as usize..self.writers_of[at + 1] as usize],
            reads: &self.reads[first as usize..last as usize],
            unseen: &self.unseen[self.unseen_of[at] as usize..self.unseen_of[at + 1] as usize],
        }
    }

    /// Returns the transactions whose order on some list is unknown, because no read contains their appends.
    pub(crate) fn unordered(&self) -> impl Iterator<Item = Txn> + '_ {
        let lists = self.unseen_of.windows(2).map(|pair| &self.unseen[pair[0] as usize..pair[1] as usize]);
        lists.filter(|unseen| unseen.len() > 1).flatten().copied()
    }

    /// Returns the transactions and one more, which reads every list in full. The appends that no other read contains
    /// follow in the order of their transactions' `ranks`.
    pub(crate) fn with_final_read(&self, lists: &Lists, ranks: &[u32]) -> Lists {
        let mut completed = lists.clone();
        completed.txns.begin(Span {
            id: lists.txns.id(0),
            process: u64::MAX,
            invoked: NEVER - 1,
            returned: NEVER - 1,
        });
        for key in 0..number(lists.txns.keys.len()) {
            let list = self.list(lists, key);
            let seen: FxHashSet<i64> = list.order.iter().copied().collect();
            let mut unseen = list.unseen.to_vec();
            unseen.sort_unstable_by_key(|txn| ranks[*txn as usize]);
            let rest = unseen.iter().flat_map(|txn| appended(lists.txns.steps(*txn), key));
            let whole = list.order.iter().copied().chain(rest.filter(|element| !seen.contains(element)));
            completed.read(key, &whole.collect::<Vec<i64>>());
        }
        completed
    }

    /// Compares each transaction's reads with its own appends, and groups its reads of other transactions' elements by
    /// key.
    fn gather(&mut self, lists: &Lists, budget: &Budget) -> Result<(), Stop> {
        let mut pace = budget.pace();
        let keys = lists.txns.keys.len();
        let mut rows: Vec<(Key, ExternalRead)> = Vec::new();
        let mut known = TransactionView::new(keys);
        for txn in lists.txns.all() {
            known.next();
            for (at, step) in lists.txns.steps(txn).iter().enumerate() {
                pace.step()?;
                match *step {
                    ListAccess::Append { key, element } => known.append(key, element, &mut rows),
                    ListAccess::Read { key, from, len } => {
                        if !known.read(lists, txn, key, (from, len), &mut rows, &mut self.wrong) {
                            pace.steps(lists.txns.steps(txn).len() + len as usize)?;
                            rows.push((key, self.contradicting(lists, (txn, at), key, (from, len))));
                        }
                    }
                }
            }
        }
        // Counting sort by key, which keeps the reads of each list in order of invocation.
        let mut starts = vec![0_u32; keys + 1];
        for (key, _) in &rows {
            starts[*key as usize + 1] += 1;
        }
        for at in 0..keys {
            starts[at + 1] += starts[at];
        }
        let mut next = starts.clone();
        if let Some((_, any)) = rows.first().copied() {
            self.reads = vec![any; rows.len()];
        }
        for (key, read) in rows {
            let at = &mut next[key as usize];
            self.reads[*at as usize] = read;
            *at += 1;
        }
        self.reads_of = starts.windows(2).map(|pair| (pair[0], pair[1])).collect();
        Ok(())
    }

    /// Converts a read that contradicts the earlier steps of its transaction. Weak levels allow such a read, and it
    /// shows dependencies like any other. `at` is the index of its step.
    fn contradicting(
        &mut self,
        lists: &Lists,
        (txn, at): (Txn, usize),
        key: Key,
        (from, len): (u32, u32),
    ) -> ExternalRead {
        let found = lists.found(from, len);
        let (earlier, later) = lists.txns.steps(txn).split_at(at);
        let [earlier, later] = [earlier, later].map(|steps| appended(steps, key).collect::<FxHashSet<i64>>());
        if let Some(&value) = found.iter().find(|element| later.contains(element)) {
            self.wrong.push(VersionAnomaly::FutureRead { txn: lists.txns.id(txn), key, value });
        }
        let before = found.iter().rposition(|element| !earlier.contains(element)).map_or(0, |last| last + 1);
        let is_own = |element| earlier.contains(element) || later.contains(element);
        let appends = earlier.len() + later.len() > 0 && !found[..before].iter().any(is_own);
        ExternalRead { txn, before: number(before), appends, from, len }
    }

    /// Determines the order of each list and the reads that agree with it. Returns, for each append, whether a read
    /// contains it.
    fn orders(&mut self, lists: &Lists, table: &AppendTable, budget: &Budget) -> Result<Vec<bool>, Stop> {
        let mut pace = budget.pace();
        let mut seen = vec![false; table.rows.len()];
        let mut known = vec![0; lists.txns.len()];
        self.writers_of.push(0);
        for key in 0..number(lists.txns.keys.len()) {
            let (first, last) = self.reads_of[key as usize];
            let reads = first as usize..last as usize;
            let longest = self.reads[reads.clone()].iter().max_by_key(|read| read.len).copied();
            let Some(longest) = longest else {
                self.longest.push((0, 0));
                self.writers_of.push(number(self.writers.len()));
                continue;
            };
            self.longest.push((longest.from, longest.len));
            let order = lists.found(longest.from, longest.len);
            let mut inspect = ListInspector { lists, table, key, reported: FxHashSet::default() };
            self.writers.extend(order.iter().map(|element| table.see(key, *element, &mut seen)));
            self.writers_of.push(number(self.writers.len()));
            let known_wrong = self.wrong.len();
            inspect.order(longest.txn, order, &mut self.wrong);
            let mut kept = first as usize;
            for at in reads {
                let read = self.reads[at];
                let found = lists.found(read.from, read.len);
                pace.steps(1 + found.len() / 16)?;
                if !order.starts_with(found) {
                    inspect.elements(read.txn, found, &mut self.wrong);
                    self.other_order(table, key, (order, found), &mut seen);
                    let one = (lists.txns.id(longest.txn), order.to_vec());
                    let other = (lists.txns.id(read.txn), found.to_vec());
                    self.wrong.push(VersionAnomaly::IncompatibleOrder { key, one, other });
                    continue;
                }
                inspect.intermediate(&read, found, &mut self.wrong);
                self.reads[kept] = read;
                kept += 1;
            }
            self.reads_of[key as usize].1 = number(kept);
            for wrong in self.wrong[known_wrong..].iter_mut().take(REDATED_MAX) {
                name_first_reader(lists, wrong, (longest.txn, order), &self.reads[first as usize..kept]);
            }
            self.future_reads(lists, key, order, first as usize..kept, &mut known);
            let writers = &self.writers[self.writers_of[key as usize] as usize..];
            inspect.lost_updates(&self.reads[first as usize..kept], writers, &mut self.wrong);
        }
        for writer in &self.writers {
            if let Some(happened) = self.happened.get_mut(*writer as usize) {
                *happened = true;
            }
        }
        Ok(seen)
    }

    /// Records the order of the appends in a read that disagrees with the longest one.
    fn other_order(
        &mut self,
        table: &AppendTable,
        key: Key,
        (order, found): (&[i64], &[i64]),
        seen: &mut [bool],
    ) {
        let mut before = None;
        for writer in
            found.iter().map(|element| table.see(key, *element, seen)).filter(|writer| *writer != NOBODY)
        {
            self.happened[writer as usize] = true;
            self.other_orders.extend(before.replace(writer).map(|before| (before, writer)));
        }
        let is_live = |element: &&i64| table.find(key, **element).is_some();
        if self.forked.is_none()
            && order.iter().filter(is_live).zip(found.iter().filter(is_live)).any(|(a, b)| a != b)
        {
            self.forked = Some(key);
        }
    }

    /// Finds transactions that read an element before they append it. `known` must be all 0 before the call, and is so
    /// again afterwards.
    fn future_reads(
        &mut self,
        lists: &Lists,
        key: Key,
        order: &[i64],
        reads: std::ops::Range<usize>,
        known: &mut [u32],
    ) {
        let appending = || self.reads[reads.clone()].iter().filter(|read| read.appends);
        appending().for_each(|read| known[read.txn as usize] = read.before.max(known[read.txn as usize]));
        let writers = &self.writers[self.writers_of[key as usize] as usize..];
        for (at, (writer, element)) in (0..).zip(writers.iter().zip(order)) {
            let Some(before) = known.get_mut(*writer as usize).filter(|before| at < **before) else {
                continue;
            };
            // One element per transaction is enough.
            *before = 0;
            self.wrong.push(VersionAnomaly::FutureRead { txn: lists.txns.id(*writer), key, value: *element });
        }
        appending().for_each(|read| known[read.txn as usize] = 0);
    }

    /// Finds appends that took effect but are in no read. If a read began after such an append returned, the append is
    /// lost.
    fn unseen(
        &mut self,
        lists: &Lists,
        table: &AppendTable,
        seen: &[bool],
        budget: &Budget,
    ) -> Result<(), Stop> {
        let mut pace = budget.pace();
        self.unseen_of.push(0);
        for key in 0..number(lists.txns.keys.len()) {
            let at = key as usize;
            let (first, last) = self.reads_of[at];
            pace.steps(1 + (last - first) as usize + table.range(key).len())?;
            let reads = &self.reads[first as usize..last as usize];
            let unseen = table.range(key).filter(|row| !seen[*row]).map(|row| &table.rows[row]);
            let mut rows: Vec<&Appended> = unseen.filter(|row| self.happened[row.txn as usize]).collect();
            rows.sort_unstable_by_key(|row| (row.txn, row.element));
            for row in rows {
                if self.unseen.len() == self.unseen_of[at] as usize || self.unseen.last() != Some(&row.txn) {
                    self.unseen.push(row.txn);
                }
                let writer = lists.txns.span(row.txn);
                let is_later = |read: &ExternalRead| lists.txns.span(read.txn).invoked > writer.returned;
                if !lists.sessions_only && reads.last().is_some_and(is_later) {
                    let first = reads[reads.partition_point(|read| !is_later(read)).min(reads.len() - 1)];
                    let (writer, reader) = (writer.id, lists.txns.id(first.txn));
                    self.wrong.push(VersionAnomaly::Lost { writer, key, element: row.element, reader });
                }
            }
            self.unseen_of.push(number(self.unseen.len()));
        }
        Ok(())
    }
}

/// Replaces the reader of the longest version in an anomaly by the first reader that saw enough of that version. `reads` are
/// those that agree with it.
fn name_first_reader(
    lists: &Lists,
    wrong: &mut VersionAnomaly,
    (longest, order): (Txn, &[i64]),
    reads: &[ExternalRead],
) {
    let first_with = |place: usize| {
        let enough = reads.iter().filter(|read| read.len as usize > place);
        enough.min_by_key(|read| lists.txns.span(read.txn).returned)
    };
    let place =
        |element: i64, skipped: usize| (0..order.len()).filter(|at| order[*at] == element).nth(skipped);
    let (reader, place) = match wrong {
        VersionAnomaly::Duplicate { reader, element, .. } => (reader, place(*element, 1)),
        VersionAnomaly::Unwritten { reader, value: element, .. }
        | VersionAnomaly::OwnOrder { reader, element, .. } => (reader, place(*element, 0)),
        VersionAnomaly::IncompatibleOrder { one, other, .. } => {
            let same = order.iter().zip(&other.1).take_while(|(one, other)| one == other).count();
            if let Some(read) = first_with(same) {
                *one = (lists.txns.id(read.txn), lists.found(read.from, read.len).to_vec());
            }
            return;
        }
        _ => return,
    };
    if let Some(read) = place.and_then(first_with).filter(|_| *reader == lists.txns.id(longest)) {
        *reader = lists.txns.id(read.txn);
    }
}

struct TransactionView {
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
    fn new(keys: usize) -> TransactionView {
        TransactionView { stamps: vec![(0, 0); keys], stamp: 0, touched_lists: Vec::new() }
    }

    fn next(&mut self) {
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

    fn append(&mut self, key: Key, element: i64, rows: &mut [(Key, ExternalRead)]) {
        let touched = self.of(key);
        touched.own.push(element);
        if let Some(row) = touched.row {
            rows[row].1.appends = true;
        }
    }

    /// Records a read. Returns `false` if it needs a row of its own, because it or an earlier read contradicts the
    /// transaction's steps.
    fn read(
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

pub(super) fn appended(steps: &[ListAccess], list: Key) -> impl Iterator<Item = i64> + '_ {
    steps.iter().filter_map(move |step| match *step {
        ListAccess::Append { key, element } => (key == list).then_some(element),
        ListAccess::Read { .. } => None,
    })
}

#[derive(Clone, Copy, Debug)]
struct Appended {
    element: i64,
    txn: Txn,
    /// Number of earlier appends by the same transaction to this list.
    turn: u32,
    /// Whether it is the transaction's last append to the list.
    last: bool,
}

/// All appends, grouped by key and sorted by element.
struct AppendTable {
    starts: Vec<u32>,
    rows: Vec<Appended>,
    aborted: Vec<(Key, i64, OpId)>,
    ambiguous: Option<(Key, i64)>,
}

impl AppendTable {
    fn new(lists: &Lists, budget: &Budget) -> Result<AppendTable, Stop> {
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

    fn range(&self, key: Key) -> std::ops::Range<usize> {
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

    fn find(&self, key: Key, element: i64) -> Option<&Appended> {
        self.place(key, element).map(|at| &self.rows[at])
    }

    /// Marks an element as read and returns the transaction that appended it.
    fn see(&self, key: Key, element: i64, seen: &mut [bool]) -> Txn {
        self.place(key, element).map_or(NOBODY, |at| {
            seen[at] = true;
            self.rows[at].txn
        })
    }

    fn aborted(&self, key: Key, element: i64) -> Option<OpId> {
        let at = self.aborted.partition_point(|(k, e, _)| (*k, *e) < (key, element));
        self.aborted.get(at).filter(|(k, e, _)| (*k, *e) == (key, element)).map(|(_, _, id)| *id)
    }
}

struct ListInspector<'a> {
    lists: &'a Lists,
    table: &'a AppendTable,
    key: Key,
    /// Elements already reported; each is reported once.
    reported: FxHashSet<i64>,
}

impl ListInspector<'_> {
    /// Checks the longest version: its elements, and whether committed elements follow aborted ones.
    fn order(&mut self, reader: Txn, order: &[i64], wrong: &mut Vec<VersionAnomaly>) {
        if !self.plain(order) {
            self.elements(reader, order, wrong);
        }
        self.own_order(reader, order, wrong);
        let mut aborted = None;
        if self.table.aborted.is_empty() {
            return;
        }
        for element in order {
            match (self.table.find(self.key, *element), aborted) {
                (None, _) => aborted = self.table.aborted(self.key, *element).map(|id| (id, *element)),
                (Some(row), Some((failed, dirty))) => {
                    let writer = self.lists.txns.id(row.txn);
                    let (key, element) = (self.key, *element);
                    wrong.push(VersionAnomaly::DirtyUpdate { failed, dirty, writer, key, element });
                    return;
                }
                (Some(_), None) => {}
            }
        }
    }

    /// Returns whether all elements were written and are distinct. This quick test nearly always suffices.
    fn plain(&self, found: &[i64]) -> bool {
        let written = found.iter().all(|element| self.table.find(self.key, *element).is_some());
        written
            && (found.is_sorted_by(|one, other| one < other) || {
                let mut seen = FxHashSet::default();
                found.iter().all(|element| seen.insert(*element))
            })
    }

    fn elements(&mut self, reader: Txn, found: &[i64], wrong: &mut Vec<VersionAnomaly>) {
        let reader = self.lists.txns.id(reader);
        let mut seen = FxHashSet::default();
        for &element in found {
            let twice = !seen.insert(element);
            let written = self.table.find(self.key, element).is_some();
            if (written && !twice) || !self.reported.insert(element) {
                continue;
            }
            let key = self.key;
            wrong.push(if written {
                VersionAnomaly::Duplicate { reader, key, element }
            } else {
                let failed = self.table.aborted(key, element);
                VersionAnomaly::Unwritten { reader, key, value: element, failed }
            });
        }
    }

    /// Checks that the appends of each transaction appear in their order, without gaps from the first on.
    fn own_order(&self, reader: Txn, order: &[i64], wrong: &mut Vec<VersionAnomaly>) {
        let mut next: FxHashMap<Txn, u32> = FxHashMap::default();
        for &element in order {
            let row = self.table.find(self.key, element).filter(|row| row.turn > 0 || !row.last);
            let Some(row) = row else { continue };
            let turn = next.entry(row.txn).or_default();
            if row.turn > *turn
                && let Some(before) = appended(self.lists.txns.steps(row.txn), self.key).nth(*turn as usize)
            {
                let writer = self.lists.txns.id(row.txn);
                let reader = self.lists.txns.id(reader);
                wrong.push(VersionAnomaly::OwnOrder { writer, key: self.key, before, element, reader });
            }
            *turn = (row.turn + 1).max(*turn);
        }
    }

    fn intermediate(&self, read: &ExternalRead, found: &[i64], wrong: &mut Vec<VersionAnomaly>) {
        let Some(last) = read.before.checked_sub(1) else { return };
        let element = found[last as usize];
        if let Some(row) = self.table.find(self.key, element)
            && !row.last
            && row.txn != read.txn
        {
            let reader = self.lists.txns.id(read.txn);
            let writer = self.lists.txns.id(row.txn);
            wrong.push(VersionAnomaly::Intermediate { reader, key: self.key, value: element, writer });
        }
    }

    /// Finds transactions that read a version and appended to the list, although another transaction extended that
    /// version (Adya's G-cursor).
    fn lost_updates(&self, reads: &[ExternalRead], writers: &[Txn], wrong: &mut Vec<VersionAnomaly>) {
        // The first transaction that read the longest version and appended. No read shows what follows that version.
        let mut last = None;
        for read in reads.iter().filter(|read| read.appends) {
            let next = writers.get(read.before as usize).unwrap_or_else(|| last.get_or_insert(read.txn));
            if ![read.txn, NOBODY].contains(next) {
                let one = self.lists.txns.id(*next);
                let other = self.lists.txns.id(read.txn);
                wrong.push(VersionAnomaly::LostUpdate { key: self.key, one, other });
            }
        }
    }
}
