//! Registers: determines the writer of each value and the known version order, and finds the anomalies that this
//! already shows.
//!
//! Every value is written only once to a register. If responses have the store's revisions, these give the version
//! order: a read tells the revision at which its value was written, and a transaction tells its own. Without revisions,
//! the order is partly known: the absent value comes first, and a transaction that reads a value and writes another
//! places its own value after it. Only a transaction's last write to a register is part of that order (Adya's installed
//! version).

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;

use super::components::{Components, WalkRule};
use super::graph::{Builder, WW};
use super::txns::{Key, Span, Txn, Txns, number};
use super::weak::RequiredOrder;
use super::wrong::VersionAnomaly;
use crate::budget::{Budget, Stop};
use crate::history::OpId;

/// A version of a register, as an index into [`Versions::versions`].
pub type Version = u32;

/// A step on a register.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RegisterAccess {
    /// Writes a value.
    Write {
        /// The register.
        key: Key,
        /// The value.
        value: i64,
    },
    /// Reads the register.
    Read {
        /// The register.
        key: Key,
        /// The value read; `None` if the register was absent.
        found: Option<i64>,
        /// The revision at which the value was written; 0 if the response does not tell.
        rev: i64,
    },
}

impl RegisterAccess {
    /// Returns the register and the value, if the step is a write.
    pub(crate) fn written(&self) -> Option<(Key, i64)> {
        match *self {
            RegisterAccess::Write { key, value } => Some((key, value)),
            RegisterAccess::Read { .. } => None,
        }
    }
}

/// Transactions that read and write registers.
#[derive(Clone, Debug, Default)]
pub struct Registers {
    /// Transactions that took effect or may have. Reads without a response are left out.
    pub txns: Txns<RegisterAccess>,
    /// The writes of transactions that certainly failed.
    pub aborted: Vec<(Key, i64, OpId)>,
    /// Whether only the order within each process is known, and not real time.
    pub sessions_only: bool,
    /// The registers' initial value, if a transaction wrote the same value again, so that reads cannot distinguish the
    /// two.
    pub(crate) first: Option<i64>,
    revs: Vec<i64>,
}

impl Registers {
    /// Starts without transactions. `sessions_only` means that real time is unknown.
    pub fn new(sessions_only: bool) -> Registers {
        Registers { sessions_only, ..Registers::default() }
    }

    /// Infers initial values. A value is taken as a register's initial value if a read that began before the first
    /// write returned found it, no write of it had begun, and it is the only such value of the register. Reads of it are
    /// changed to reads of the initial version, or left out if a later write explains them too. `invoked` gives the
    /// position at which an operation began. Returns the registers and their values.
    pub(crate) fn assume_first(&mut self, invoked: impl Fn(OpId) -> u64) -> Vec<(Key, i64)> {
        let committed =
            self.steps().filter_map(|(txn, step)| Some((step.written()?, self.txns.span(txn).invoked)));
        let aborted = self.aborted.iter().map(|(key, value, id)| ((*key, *value), invoked(*id)));
        let mut begins: FxHashMap<(Key, i64), u64> = FxHashMap::default();
        for (write, at) in committed.chain(aborted) {
            begins.entry(write).and_modify(|first| *first = at.min(*first)).or_insert(at);
        }
        let has_real_time = !self.sessions_only;
        let is_written = |key, value, reader: &Span| {
            begins.get(&(key, value)).is_some_and(|at| !has_real_time || *at <= reader.returned)
        };
        let mut first_write: FxHashMap<Key, u64> = FxHashMap::default();
        for (txn, step) in self.steps() {
            if let Some((key, _)) = step.written() {
                let returned = self.txns.span(txn).returned;
                let first = first_write.entry(key).or_insert(returned);
                *first = returned.min(*first);
            }
        }
        // A transaction's own write begins after its earlier reads.
        let precedes_own_write = |key, value, txn| {
            begins.get(&(key, value)) == Some(&self.txns.span(txn).invoked)
                && self.reads_before_writing(txn, key, value)
        };
        // `None` if the register cannot have had an initial value.
        let mut first: BTreeMap<Key, Option<i64>> = BTreeMap::new();
        for (txn, step) in self.steps() {
            let RegisterAccess::Read { key, found, .. } = *step else { continue };
            match found {
                Some(value)
                    if is_written(key, value, self.txns.span(txn))
                        && !precedes_own_write(key, value, txn) => {}
                Some(value) if found != self.first => {
                    let early = !has_real_time
                        || self.txns.span(txn).invoked <= first_write.get(&key).copied().unwrap_or(u64::MAX);
                    let known = first.entry(key).or_insert(early.then_some(value));
                    *known = known.filter(|known| *known == value);
                }
                Some(_) | None => {
                    first.insert(key, None);
                }
            }
        }
        self.txns.retain_steps(|reader, step| match *step {
            RegisterAccess::Read { key, found: Some(value), .. } if first.get(&key) == Some(&Some(value)) => {
                !is_written(key, value, reader)
            }
            RegisterAccess::Read { .. } | RegisterAccess::Write { .. } => true,
        });
        for step in self.txns.all_steps_mut() {
            if let RegisterAccess::Read { key, found: found @ Some(_), .. } = step
                && first.get(key) == Some(found)
            {
                *found = None;
            }
        }
        first.into_iter().filter_map(|(key, value)| Some((key, value?))).collect()
    }

    fn reads_before_writing(&self, txn: Txn, key: Key, value: i64) -> bool {
        let is_read = |step: &RegisterAccess| matches!(*step, RegisterAccess::Read { key: read, found, .. } if read == key && found == Some(value));
        let steps = self.txns.steps(txn);
        let write = steps.iter().position(|step| step.written() == Some((key, value)));
        write.is_some_and(|at| steps[..at].iter().any(is_read))
    }

    fn steps(&self) -> impl Iterator<Item = (Txn, &RegisterAccess)> {
        self.txns.all().flat_map(|txn| self.txns.steps(txn).iter().map(move |step| (txn, step)))
    }

    /// Returns the same transactions as a store would answer them that committed them in the order of `ranks`.
    pub(crate) fn with_revisions(&self, ranks: &[u32]) -> Registers {
        let mut ordered = self.clone();
        ordered.revs = ranks.iter().map(|rank| i64::from(*rank) + 1).collect();
        for step in ordered.txns.all_steps_mut() {
            if let RegisterAccess::Read { rev, .. } = step {
                *rev = 0;
            }
        }
        ordered
    }

    /// Returns the steps of some transactions on one register.
    pub(crate) fn of_key(&self, only: Key, txns: impl Iterator<Item = Txn>) -> Registers {
        let mut part = Registers::default();
        let renamed = part.txns.key(&self.txns.keys[only as usize]);
        for txn in txns {
            part.begin(*self.txns.span(txn), 0);
            for mut step in self.txns.steps(txn).iter().copied() {
                let (RegisterAccess::Write { key, .. } | RegisterAccess::Read { key, .. }) = &mut step;
                if std::mem::replace(key, renamed) == only {
                    part.txns.step(step);
                }
            }
        }
        part
    }

    /// Adds a transaction. `rev` is the revision at which it wrote, 0 if unknown.
    pub fn begin(&mut self, span: Span, rev: i64) -> Txn {
        self.revs.push(rev);
        self.txns.begin(span)
    }
}

/// A version of a register.
#[derive(Clone, Debug)]
pub struct RegisterVersion {
    /// The register.
    pub key: Key,
    /// The value; `None` for the absent value, which is the first version.
    pub value: Option<i64>,
    /// The transaction that wrote it.
    pub writer: Option<Txn>,
    /// Whether it is the writer's last write to the register.
    pub last: bool,
    /// The revision at which it was written; 0 if unknown.
    pub rev: i64,
    /// Transactions that read it, except its writer.
    pub readers: Vec<Txn>,
    /// Versions that are known to come later; at least the nearest ones.
    pub next: Vec<Version>,
}

/// The versions of all registers, and their anomalies.
#[derive(Clone, Debug, Default)]
pub struct Versions {
    /// All versions. The version with index `k` is the absent one of key `k`.
    pub versions: Vec<RegisterVersion>,
    /// The anomalies.
    pub wrong: Vec<VersionAnomaly>,
    /// A value that was written twice to a register. The checks allow no conclusion in this case.
    pub ambiguous: Option<(Key, i64)>,
    /// Whether each transaction certainly took effect.
    pub happened: Vec<bool>,
}

impl Versions {
    /// Determines the versions of all registers.
    ///
    /// # Errors
    /// [`Stop`] if the budget ends before.
    pub fn new(registers: &Registers, budget: &Budget) -> Result<Versions, Stop> {
        let mut pace = budget.pace();
        let mut gather = VersionCollector::new(registers);
        for txn in registers.txns.all() {
            pace.steps(1 + registers.txns.steps(txn).len())?;
            gather.writes(txn);
        }
        for txn in registers.txns.all() {
            pace.steps(1 + registers.txns.steps(txn).len())?;
            gather.read_txn(txn);
        }
        gather.by_revision();
        gather.first();
        gather.versions.cyclic(registers, budget)?;
        gather.lost_updates();
        Ok(gather.versions)
    }

    /// Returns whether the order of all versions that were read or acknowledged is known.
    pub fn in_order(&self) -> bool {
        self.unordered().is_empty()
    }

    /// Returns the writers of the versions whose place in the order is unknown.
    pub(crate) fn unordered(&self) -> Vec<Txn> {
        let mut placed = vec![false; self.versions.len()];
        self.successors().into_iter().flatten().for_each(|version| placed[version as usize] = true);
        let unplaced = self.installed().filter(|version| !placed[*version as usize]);
        unplaced.filter_map(|version| self.versions[version as usize].writer).collect()
    }

    /// Returns the last writes of the transactions that certainly took effect.
    fn installed(&self) -> impl Iterator<Item = Version> + '_ {
        (0..number(self.versions.len())).filter(|version| {
            let RegisterVersion { writer, last, .. } = self.versions[*version as usize];
            last && writer.is_some_and(|writer| self.happened[writer as usize])
        })
    }

    /// Returns the direct successor of each version, from the absent one on as far as only one order is possible.
    fn successors(&self) -> Vec<Option<Version>> {
        let mut waits = vec![0_u32; self.versions.len()];
        self.versions.iter().flat_map(|version| &version.next).for_each(|next| waits[*next as usize] += 1);
        let mut successors = vec![None; self.versions.len()];
        let mut ready = Vec::new();
        for mut at in (0..self.versions.len()).filter(|at| self.versions[*at].writer.is_none()) {
            loop {
                ready.clear();
                for next in &self.versions[at].next {
                    waits[*next as usize] -= 1;
                    ready.extend((waits[*next as usize] == 0).then_some(*next));
                }
                let [next] = ready[..] else { break };
                successors[at] = Some(next);
                at = next as usize;
            }
        }
        successors
    }

    /// Adds the version order that a consistency level demands: for two writers of a key, which one came first.
    ///
    /// # Errors
    /// [`Stop`] if the budget ends before.
    pub fn learn(
        &mut self,
        registers: &Registers,
        demands: &[RequiredOrder],
        budget: &Budget,
    ) -> Result<(), Stop> {
        let mut pace = budget.pace();
        let mut last: FxHashMap<(Key, Txn), Version> = FxHashMap::default();
        for (version, written) in self.versions.iter().enumerate().filter(|(_, written)| written.last) {
            last.extend(written.writer.map(|writer| ((written.key, writer), number(version))));
        }
        for demand in demands {
            pace.step()?;
            let of = |txn| last.get(&(demand.key, txn));
            if let (Some(before), Some(after)) = (of(demand.before), of(demand.after)) {
                self.versions[*before as usize].next.push(*after);
            }
        }
        self.cyclic(registers, budget)
    }

    /// Returns the transactions without an answer whose revision a read shows, in order, each with that revision.
    pub(crate) fn revisions_without_answer(&self, registers: &Registers) -> Vec<(Txn, i64)> {
        let written = self.versions.iter().filter_map(|version| Some((version.writer?, version.rev)));
        // A guessed order has revisions for all transactions, and none of a store.
        let is_shown = |txn: Txn| registers.revs[txn as usize] == 0 && !registers.txns.span(txn).committed();
        written.filter(|(txn, rev)| *rev > 0 && is_shown(*txn)).collect()
    }

    /// Returns pairs of transactions that wrote the same register one after the other, unless a read shows that too.
    pub(crate) fn blind_overwrites(&self) -> Vec<(Txn, Txn)> {
        let pairs = self.versions.iter().flat_map(|version| {
            let writers = version.next.iter().filter_map(|next| self.versions[*next as usize].writer);
            let blind = writers.filter(|writer| version.readers.binary_search(writer).is_err());
            blind.filter_map(|after| Some((version.writer?, after)))
        });
        pairs.collect()
    }

    /// Returns whether more of the version order is known here than in `other`.
    pub fn learnt(&self, other: &Versions) -> bool {
        self.versions.iter().zip(&other.versions).any(|(here, there)| here.next != there.next)
    }

    /// Reports cycles of versions as anomalies, and removes the order within them.
    fn cyclic(&mut self, registers: &Registers, budget: &Budget) -> Result<(), Stop> {
        let mut builder = Builder::new(self.versions.len());
        for (from, version) in self.versions.iter_mut().enumerate() {
            version.next.sort_unstable();
            version.next.dedup();
            version.next.iter().for_each(|to| builder.edge(number(from), *to, WW));
        }
        let graph = builder.build(budget)?;
        let all = 0..number(self.versions.len());
        let circles = Components::new(&graph, WalkRule::All).find(all, WW, |_| true, &mut budget.pace())?;
        let mut inside = vec![0; self.versions.len()];
        for (circle, versions) in circles.iter().enumerate() {
            let of = |version: &Version| &self.versions[*version as usize];
            let writers = versions.iter().filter_map(|version| of(version).writer);
            self.wrong.push(VersionAnomaly::CyclicVersions {
                key: of(&versions[0]).key,
                values: versions.iter().map(|version| of(version).value).collect(),
                txns: writers.map(|txn| registers.txns.id(txn)).collect(),
            });
            versions.iter().for_each(|version| inside[*version as usize] = circle + 1);
        }
        for (from, version) in self.versions.iter_mut().enumerate() {
            version.next.retain(|to| inside[from] == 0 || inside[from] != inside[*to as usize]);
        }
        Ok(())
    }
}

struct VersionCollector<'a> {
    registers: &'a Registers,
    versions: Versions,
    by_value: FxHashMap<(Key, i64), Version>,
    aborted: FxHashMap<(Key, i64), OpId>,
    /// A version that a transaction read, and the version of the same register that it wrote.
    updates: Vec<(Version, Version)>,
    /// For each transaction without a revision of its own, the first one that a read shows.
    shown_revs: FxHashMap<Txn, i64>,
}

impl<'a> VersionCollector<'a> {
    fn new(registers: &'a Registers) -> VersionCollector<'a> {
        let happened = registers.txns.all().map(|txn| registers.txns.span(txn).committed()).collect();
        let blank = |key| RegisterVersion {
            key,
            value: None,
            writer: None,
            last: true,
            rev: 0,
            readers: Vec::new(),
            next: Vec::new(),
        };
        let absent = (0..number(registers.txns.keys.len())).map(blank).collect();
        let versions = Versions { versions: absent, happened, ..Versions::default() };
        let aborted = registers.aborted.iter().map(|(key, value, id)| ((*key, *value), *id)).collect();
        VersionCollector {
            registers,
            versions,
            by_value: FxHashMap::default(),
            aborted,
            updates: Vec::new(),
            shown_revs: FxHashMap::default(),
        }
    }

    fn writes(&mut self, txn: Txn) {
        let mut last: FxHashMap<Key, Version> = FxHashMap::default();
        for step in self.registers.txns.steps(txn) {
            let RegisterAccess::Write { key, value } = *step else { continue };
            let version = number(self.versions.versions.len());
            if self.by_value.insert((key, value), version).is_some() {
                self.versions.ambiguous.get_or_insert((key, value));
            }
            if let Some(before) = last.insert(key, version) {
                self.versions.versions[before as usize].last = false;
            }
            self.versions.versions.push(RegisterVersion {
                key,
                value: Some(value),
                writer: Some(txn),
                last: true,
                rev: self.registers.revs[txn as usize],
                readers: Vec::new(),
                next: Vec::new(),
            });
        }
    }

    /// Compares a transaction's reads with its own earlier steps, and records its reads of other transactions' values.
    fn read_txn(&mut self, txn: Txn) {
        // The value that the transaction last read or wrote in each register, and its latest version there.
        let mut known: BTreeMap<Key, (Option<i64>, Option<Version>)> = BTreeMap::new();
        // The versions that it read, each with whether that was its first step on the register.
        let mut reads: Vec<(Version, bool)> = Vec::new();
        for step in self.registers.txns.steps(txn) {
            match *step {
                RegisterAccess::Write { key, value } => {
                    known.insert(key, (Some(value), Some(self.by_value[&(key, value)])));
                }
                RegisterAccess::Read { key, found, rev } => {
                    let before = known.get(&key).copied();
                    if let Some((expected, _)) = before.filter(|(expected, _)| *expected != found) {
                        self.versions.wrong.push(VersionAnomaly::Internal {
                            txn: self.registers.txns.id(txn),
                            key,
                            expected: expected.into_iter().collect(),
                            found: found.into_iter().collect(),
                        });
                    }
                    let own = before.and_then(|(_, own)| own);
                    known.insert(key, (found, own));
                    let version =
                        found.map_or(Some(key), |value| self.version_read(txn, (key, value), rev, own));
                    reads.extend(version.map(|version| (version, before.is_none())));
                }
            }
        }
        for (version, first) in reads {
            let read = &mut self.versions.versions[version as usize];
            if read.readers.last() == Some(&txn) {
                continue;
            }
            read.readers.push(txn);
            let Some(written) = known[&read.key].1.filter(|_| read.last) else { continue };
            self.updates.push((version, written));
            // Writes follow reads. Like Elle, assume that only of a first step: under read uncommitted, a later read may
            // see a transaction that is ordered after this one.
            if first {
                read.next.push(written);
            }
        }
    }

    /// Checks a value that was read, and returns its version if another transaction wrote it. `own` is the reader's
    /// latest version of the register.
    fn version_read(
        &mut self,
        txn: Txn,
        (key, value): (Key, i64),
        rev: i64,
        own: Option<Version>,
    ) -> Option<Version> {
        let reader = self.registers.txns.id(txn);
        let Some(&version) = self.by_value.get(&(key, value)) else {
            let failed = self.aborted.get(&(key, value)).copied();
            self.versions.wrong.push(VersionAnomaly::Unwritten { reader, key, value, failed });
            return None;
        };
        let written = &mut self.versions.versions[version as usize];
        let writer = written.writer.expect("a value has a writer");
        if written.rev == 0 && rev > 0 {
            written.rev = *self.shown_revs.entry(writer).or_insert(rev);
        }
        let known = written.rev;
        let last = written.last;
        let by = self.registers.txns.id(writer);
        if rev > 0 && rev != known {
            self.versions.wrong.push(VersionAnomaly::OtherRevision {
                reader,
                key,
                value,
                rev,
                writer: by,
                known,
            });
        }
        if writer == txn {
            // A transaction's versions are numbered in the order of its steps.
            if own < Some(version) {
                self.versions.wrong.push(VersionAnomaly::FutureRead { txn: reader, key, value });
            }
            return None;
        }
        if !last {
            self.versions.wrong.push(VersionAnomaly::Intermediate { reader, key, value, writer: by });
        }
        self.versions.happened[writer as usize] = true;
        Some(version)
    }

    /// A transaction without a response wrote all its values at the same revision, so one read that shows it is enough.
    fn revisions_of_writers(&mut self) {
        for version in self.versions.versions.iter_mut().filter(|version| version.rev == 0) {
            version.rev =
                version.writer.and_then(|writer| self.shown_revs.get(&writer).copied()).unwrap_or(0);
        }
    }

    fn by_revision(&mut self) {
        self.revisions_of_writers();
        let versions = &mut self.versions;
        let mut known: Vec<(Key, i64, Version)> = (0..number(versions.versions.len()))
            .filter_map(|version| {
                let RegisterVersion { key, last, rev, writer, .. } = versions.versions[version as usize];
                let happened = writer.is_some_and(|writer| versions.happened[writer as usize]);
                (rev > 0 && last && happened).then_some((key, rev, version))
            })
            .collect();
        known.sort_unstable();
        for &[(key, rev, before), (other, later, after)] in known.array_windows() {
            // Equal revisions of one register give no order.
            if key == other && rev < later {
                versions.versions[before as usize].next.push(after);
            }
        }
    }

    /// Orders the absent version before every version without a known predecessor.
    fn first(&mut self) {
        let versions = &mut self.versions;
        let mut later = vec![false; versions.versions.len()];
        for version in versions.versions.iter().flat_map(|version| &version.next) {
            later[*version as usize] = true;
        }
        for version in versions.installed().collect::<Vec<Version>>() {
            if !later[version as usize] {
                let key = versions.versions[version as usize].key;
                versions.versions[key as usize].next.push(version);
            }
        }
    }

    /// Finds transactions that read a version and wrote the register, although another transaction overwrote that
    /// version (Adya's G-cursor).
    fn lost_updates(&mut self) {
        self.updates.sort_unstable();
        let successors = self.versions.successors();
        let versions = &self.versions.versions;
        let writer =
            |version: Version| versions[version as usize].writer.map(|txn| self.registers.txns.id(txn));
        for updates in self.updates.chunk_by(|one, other| one.0 == other.0) {
            let (read, first) = updates[0];
            // Whichever version is next, all other updates are lost.
            let next = successors[read as usize].unwrap_or(first);
            let key = versions[read as usize].key;
            for (_, lost) in updates.iter().filter(|(_, written)| *written != next) {
                let both = writer(next).zip(writer(*lost));
                self.versions.wrong.extend(both.map(|(one, other)| VersionAnomaly::LostUpdate {
                    key,
                    one,
                    other,
                }));
            }
        }
    }
}
