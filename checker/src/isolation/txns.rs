//! A compact representation of transactions for the isolation checks, with numbers for keys.

use std::sync::Arc;

use rustc_hash::FxHashMap;

use crate::history::OpId;
use crate::linearizability::Call;
use crate::spec::append::{ListStep, ListTxn};

/// A transaction's index in [`Txns`], which holds those that took effect or may have.
pub type Txn = u32;

/// A key's index in [`Txns::keys`].
pub type Key = u32;

/// The value of [`Span::returned`] if the outcome is unknown: the transaction may take effect at any time, or never.
pub const NEVER: u64 = u64::MAX;

/// A transaction's position in the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span {
    /// Its operation.
    pub id: OpId,
    /// The process that ran it; each process is a session.
    pub process: u64,
    /// Position of its invocation.
    pub invoked: u64,
    /// Position of its completion, or [`NEVER`].
    pub returned: u64,
}

impl Span {
    /// Returns whether the transaction certainly took effect.
    pub fn committed(&self) -> bool {
        self.returned != NEVER
    }
}

/// Transactions in order of invocation, with steps of type `S`.
#[derive(Clone, Debug)]
pub struct Txns<S> {
    /// The names of the keys.
    pub keys: Vec<Arc<str>>,
    spans: Vec<Span>,
    starts: Vec<u32>,
    steps: Vec<S>,
    names: FxHashMap<Arc<str>, Key>,
}

impl<S> Default for Txns<S> {
    fn default() -> Txns<S> {
        Txns {
            keys: Vec::new(),
            spans: Vec::new(),
            starts: vec![0],
            steps: Vec::new(),
            names: FxHashMap::default(),
        }
    }
}

impl<S> Txns<S> {
    /// Adds a transaction without steps; add these with [`Txns::step`]. Transactions must be added in order of
    /// invocation.
    pub fn begin(&mut self, span: Span) -> Txn {
        self.spans.push(span);
        self.starts.push(number(self.steps.len()));
        number(self.spans.len() - 1)
    }

    /// Adds a step to the newest transaction.
    pub fn step(&mut self, step: S) {
        self.steps.push(step);
        *self.starts.last_mut().expect("it begins with one") += 1;
    }

    /// Returns the number of a key, and assigns one if the key is new.
    pub fn key(&mut self, name: &Arc<str>) -> Key {
        if let Some(key) = self.names.get(name) {
            return *key;
        }
        let key = number(self.keys.len());
        self.keys.push(name.clone());
        self.names.insert(name.clone(), key);
        key
    }

    /// Returns the number of transactions.
    pub fn len(&self) -> usize {
        self.spans.len()
    }

    /// Returns whether there are no transactions.
    pub fn is_empty(&self) -> bool {
        self.spans.is_empty()
    }

    /// Returns all transactions, in order of invocation.
    pub fn all(&self) -> std::ops::Range<Txn> {
        0..number(self.spans.len())
    }

    /// Returns a transaction's position in the history.
    pub fn span(&self, txn: Txn) -> &Span {
        &self.spans[txn as usize]
    }

    /// Returns a transaction's operation.
    pub fn id(&self, txn: Txn) -> OpId {
        self.span(txn).id
    }

    /// Returns a transaction's steps.
    pub fn steps(&self, txn: Txn) -> &[S] {
        &self.steps[self.starts[txn as usize] as usize..self.starts[txn as usize + 1] as usize]
    }
}

impl<S> Txns<S> {
    pub(crate) fn all_steps_mut(&mut self) -> &mut [S] {
        &mut self.steps
    }

    /// Removes the steps of all transactions with an unknown outcome, and returns their writes.
    pub(crate) fn abort_unanswered(
        &mut self,
        written: fn(&S) -> Option<(Key, i64)>,
    ) -> Vec<(Key, i64, OpId)> {
        let mut writes = Vec::new();
        for txn in self.all().filter(|txn| !self.span(*txn).committed()) {
            writes.extend(
                self.steps(txn).iter().filter_map(written).map(|(key, value)| (key, value, self.id(txn))),
            );
        }
        self.retain_steps(|span, _| span.committed());
        writes
    }

    pub(crate) fn retain_steps(&mut self, keep: impl Fn(&Span, &S) -> bool) {
        let mut steps = std::mem::take(&mut self.steps).into_iter();
        let starts = std::mem::replace(&mut self.starts, vec![0]);
        for (span, range) in self.spans.iter().zip(starts.windows(2)) {
            let own = steps.by_ref().take((range[1] - range[0]) as usize);
            self.steps.extend(own.filter(|step| keep(span, step)));
            self.starts.push(number(self.steps.len()));
        }
    }
}

/// A step on a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListAccess {
    /// Appends an element.
    Append {
        /// The list.
        key: Key,
        /// The element.
        element: i64,
    },
    /// Reads the list. [`Lists::found`] returns the elements.
    Read {
        /// The list.
        key: Key,
        /// Start of its elements in the shared storage.
        from: u32,
        /// Number of elements.
        len: u32,
    },
}

/// Transactions that read and append to lists.
#[derive(Clone, Debug, Default)]
pub struct Lists {
    /// Transactions that took effect or may have. Reads without a response are left out.
    pub txns: Txns<ListAccess>,
    /// The appends of transactions that certainly failed.
    pub aborted: Vec<(Key, i64, OpId)>,
    /// Whether real time is unknown.
    pub(crate) sessions_only: bool,
    elements: Vec<i64>,
    /// For each key, the newest version in `elements`. Reads of its prefixes share it, so memory grows with the appends
    /// and not with their square.
    newest: Vec<StoredList>,
}

/// A range of [`Lists::elements`], with room to grow.
#[derive(Clone, Copy, Debug, Default)]
struct StoredList {
    from: u32,
    len: u32,
    capacity: u32,
}

impl Lists {
    /// Converts decoded operations; `process` returns the process of an operation.
    pub fn new(calls: &[Call<ListTxn>], failed: &[Call<ListTxn>], process: impl Fn(OpId) -> u64) -> Lists {
        let mut lists = Lists::default();
        calls.iter().for_each(|call| lists.add(call, process(call.id)));
        failed.iter().for_each(|call| lists.add_failed(call));
        lists
    }

    /// Adds a decoded operation that took effect or may have.
    pub(crate) fn add(&mut self, call: &Call<ListTxn>, process: u64) {
        self.txns.begin(Span {
            id: call.id,
            process,
            invoked: call.invoked,
            returned: call.returned.unwrap_or(NEVER),
        });
        for step in &call.op.0 {
            match step {
                ListStep::Append { key, element } => {
                    let key = self.txns.key(key);
                    self.append(key, *element);
                }
                ListStep::Read { key, found: Some(found) } => {
                    let key = self.txns.key(key);
                    self.read(key, found);
                }
                ListStep::Read { found: None, .. } => {}
            }
        }
    }

    /// Adds the transactions of `later`, which were invoked after all of these.
    pub(crate) fn extend(&mut self, later: &Lists) {
        let keys: Vec<Key> = later.txns.keys.iter().map(|name| self.txns.key(name)).collect();
        let offset = self.elements.len();
        self.elements.extend_from_slice(&later.elements);
        for txn in later.txns.all() {
            self.txns.begin(*later.txns.span(txn));
            for mut step in later.txns.steps(txn).iter().copied() {
                let (ListAccess::Append { key, .. } | ListAccess::Read { key, .. }) = &mut step;
                *key = keys[*key as usize];
                if let ListAccess::Read { from, .. } = &mut step {
                    *from = number(offset + *from as usize);
                }
                self.txns.step(step);
            }
        }
    }

    pub(crate) fn add_failed(&mut self, call: &Call<ListTxn>) {
        for step in &call.op.0 {
            if let ListStep::Append { key, element } = step {
                let key = self.txns.key(key);
                self.aborted.push((key, *element, call.id));
            }
        }
    }

    /// Adds an append to the newest transaction.
    pub fn append(&mut self, key: Key, element: i64) {
        self.txns.step(ListAccess::Append { key, element });
    }

    /// Adds a read with its result to the newest transaction.
    pub fn read(&mut self, key: Key, found: &[i64]) {
        let from = self.store(key, found);
        self.txns.step(ListAccess::Read { key, from, len: number(found.len()) });
    }

    /// Returns the place of a version in `elements`, and stores it if no stored version begins with it.
    fn store(&mut self, key: Key, found: &[i64]) -> u32 {
        if self.newest.len() <= key as usize {
            self.newest.resize(key as usize + 1, StoredList::default());
        }
        let (newest, len) = (&mut self.newest[key as usize], number(found.len()));
        let room = &mut self.elements[newest.from as usize..][..newest.capacity as usize];
        let agrees = room[..newest.len as usize].iter().zip(found).all(|(stored, found)| stored == found);
        if !agrees || len > newest.capacity {
            let from = self.elements.len();
            let capacity = if agrees { 2 * found.len() } else { found.len() };
            self.elements.extend_from_slice(found);
            self.elements.resize(from + capacity, 0);
            *newest = StoredList { from: number(from), len, capacity: number(capacity) };
        } else if len > newest.len {
            room[..found.len()].copy_from_slice(found);
            newest.len = len;
        }
        newest.from
    }

    /// Returns the elements that a read found.
    pub fn found(&self, from: u32, len: u32) -> &[i64] {
        &self.elements[from as usize..from as usize + len as usize]
    }
}

/// Converts an index to 32 bits. A history that needs more would not fit into memory.
pub(crate) fn number(index: usize) -> u32 {
    u32::try_from(index).expect("a history has less than 2^32 transactions, steps and elements")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stored(reads: &[Vec<i64>]) -> Lists {
        let mut lists = Lists::default();
        lists.txns.begin(Span { id: OpId(0), process: 0, invoked: 0, returned: 1 });
        reads.iter().for_each(|found| lists.read(0, found));
        for (step, want) in lists.txns.steps(0).iter().zip(reads) {
            let ListAccess::Read { from, len, .. } = *step else { panic!("{step:?} is no read") };
            assert_eq!(lists.found(from, len), want);
        }
        lists
    }

    #[test]
    fn reads_of_a_growing_list_share_their_elements() {
        let reads: Vec<Vec<i64>> =
            (0..100).flat_map(|len| [len, len / 2]).map(|len| (1..=len).collect()).collect();
        assert!(stored(&reads).elements.len() <= 400);
    }

    #[test]
    fn reads_that_disagree_keep_their_elements() {
        stored(&[vec![1], vec![1, 2], vec![1, 3], vec![], vec![1, 3, 0], vec![2], vec![1, 3, 0, 4], vec![1]]);
    }
}
