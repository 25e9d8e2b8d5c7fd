//! Lists: determines the writer and the order of the elements, and finds the anomalies that this already shows.

use rustc_hash::{FxHashMap, FxHashSet};

use super::list_appends::{AppendTable, Appended, appended};
use super::list_reads::TransactionView;
use super::txns::{Key, ListAccess, Lists, NEVER, Span, Txn, number};
use super::wrong::VersionAnomaly;
use crate::budget::{Budget, Stop};

pub use super::list_appends::NOBODY;
pub(crate) use super::list_reads::ExternalRead;

/// Number of anomalies of one list for which the first reader is searched, since each search visits all reads.
const REDATED_MAX: usize = 8;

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
    /// [`Stop`] if the budget runs out.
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
        let lists =
            self.unseen_of.array_windows().map(|&[from, to]| &self.unseen[from as usize..to as usize]);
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
        self.reads_of = starts.array_windows().map(|&[from, to]| (from, to)).collect();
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

    /// Finds transactions that read an element before they append it. `known` is scratch space: it is all 0 before
    /// and after the call.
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
    if let Some(read) = place.and_then(first_with)
        && *reader == lists.txns.id(longest)
    {
        *reader = lists.txns.id(read.txn);
    }
}

struct ListInspector<'a> {
    lists: &'a Lists,
    table: &'a AppendTable,
    key: Key,
    /// Elements already reported, and whether as a duplicate.
    reported: FxHashSet<(i64, bool)>,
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
            // Even a dirty read shows a failed append only once.
            let is_duplicate = twice && (written || self.table.aborted(self.key, element).is_some());
            if (written && !twice) || !self.reported.insert((element, is_duplicate)) {
                continue;
            }
            let key = self.key;
            wrong.push(if is_duplicate {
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
