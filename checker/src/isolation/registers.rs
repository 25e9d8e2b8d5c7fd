//! Registers: determines the writer of each value and the known version order, and finds the anomalies that this
//! already shows.
//!
//! Every value is written only once to a register. If responses have the store's revisions, these give the version
//! order: a read tells the revision at which its value was written, and a transaction tells its own. Without revisions,
//! the order is partly known: the absent value comes first, and a transaction that reads a value and writes another
//! places its own value after it.

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};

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
    /// write returned found it, no transaction wrote it, and it is the only such value of the register. Reads of it are
    /// changed to reads of the initial version. Returns the registers and their values.
    pub(crate) fn assume_first(&mut self) -> Vec<(Key, i64)> {
        let written: FxHashSet<(Key, i64)> = self.steps().filter_map(|(_, step)| step.written()).collect();
        let aborted: FxHashSet<(Key, i64)> =
            self.aborted.iter().map(|(key, value, _)| (*key, *value)).collect();
        let mut first_write: FxHashMap<Key, u64> = FxHashMap::default();
        for (txn, step) in self.steps() {
            if let Some((key, _)) = step.written() {
                let returned = self.txns.span(txn).returned;
                let first = first_write.entry(key).or_insert(returned);
                *first = returned.min(*first);
            }
        }
        // `None` if the register cannot have had an initial value.
        let mut first: BTreeMap<Key, Option<i64>> = BTreeMap::new();
        for (txn, step) in self.steps() {
            let RegisterAccess::Read { key, found, .. } = *step else { continue };
            match found {
                Some(value) if written.contains(&(key, value)) => {}
                Some(value) if !aborted.contains(&(key, value)) => {
                    let early =
                        self.txns.span(txn).invoked <= first_write.get(&key).copied().unwrap_or(u64::MAX);
                    let known = first.entry(key).or_insert(early.then_some(value));
                    *known = known.filter(|known| *known == value);
                }
                Some(_) | None => {
                    first.insert(key, None);
                }
            }
        }
        for step in self.txns.all_steps_mut() {
            if let RegisterAccess::Read { key, found: found @ Some(_), .. } = step
                && first.get(key) == Some(found)
            {
                *found = None;
            }
        }
        first.into_iter().filter_map(|(key, value)| Some((key, value?))).collect()
    }

    fn steps(&self) -> impl Iterator<Item = (Txn, &RegisterAccess)> {
        self.txns.all().flat_map(|txn| self.txns.steps(txn).iter().map(move |step| (txn, step)))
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
        gather.lost_updates();
        let mut versions = gather.versions;
        versions.cyclic(registers, budget)?;
        Ok(versions)
    }

    /// Returns whether the order of all versions that were read or acknowledged is known.
    pub fn in_order(&self) -> bool {
        let happened =
            |version: &RegisterVersion| version.writer.is_none_or(|writer| self.happened[writer as usize]);
        let mut before = vec![0; self.versions.len()];
        for version in self.versions.iter().filter(|version| happened(version)) {
            if version.next.len() > 1 {
                return false;
            }
            version.next.iter().for_each(|next| before[*next as usize] += 1);
        }
        // A chain has exactly one start.
        let places = 0..number(self.versions.len());
        places.filter(|at| happened(&self.versions[*at as usize])).all(|at| {
            let absent = self.versions[at as usize].writer.is_none();
            before[at as usize] == u32::from(!absent)
        })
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
    /// Transactions that read a version and then wrote the register.
    updates: Vec<(Version, Txn)>,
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
        VersionCollector { registers, versions, by_value: FxHashMap::default(), aborted, updates: Vec::new() }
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
                let before = &mut self.versions.versions[before as usize];
                before.last = false;
                before.next.push(version);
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
        let mut known: BTreeMap<Key, Option<i64>> = BTreeMap::new();
        let mut base: BTreeMap<Key, Version> = BTreeMap::new();
        for step in self.registers.txns.steps(txn) {
            match *step {
                RegisterAccess::Write { key, value } => {
                    self.update(txn, key, value, base.remove(&key));
                    known.insert(key, Some(value));
                }
                RegisterAccess::Read { key, found, rev } => {
                    let before = known.insert(key, found);
                    match before {
                        Some(expected) if expected != found => {
                            self.versions.wrong.push(VersionAnomaly::Internal {
                                txn: self.registers.txns.id(txn),
                                key,
                                expected: expected.into_iter().collect(),
                                found: found.into_iter().collect(),
                            });
                        }
                        Some(_) => {}
                        None => {
                            if let Some(version) = self.external(txn, key, found, rev) {
                                base.insert(key, version);
                            }
                        }
                    }
                }
            }
        }
    }

    /// Orders a transaction's first write to a register after the version that it read.
    fn update(&mut self, txn: Txn, key: Key, value: i64, read: Option<Version>) {
        let Some(read) = read else { return };
        let written = self.by_value[&(key, value)];
        if written != read {
            self.versions.versions[read as usize].next.push(written);
            self.updates.push((read, txn));
        }
    }

    fn external(&mut self, txn: Txn, key: Key, found: Option<i64>, rev: i64) -> Option<Version> {
        let Some(value) = found else {
            self.versions.versions[key as usize].readers.push(txn);
            return Some(key);
        };
        let reader = self.registers.txns.id(txn);
        let Some(&version) = self.by_value.get(&(key, value)) else {
            let failed = self.aborted.get(&(key, value)).copied();
            self.versions.wrong.push(VersionAnomaly::Unwritten { reader, key, value, failed });
            return None;
        };
        let written = &mut self.versions.versions[version as usize];
        let writer = written.writer.expect("a value has a writer");
        if writer == txn {
            self.versions.wrong.push(VersionAnomaly::FutureRead { txn: reader, key, value });
            return None;
        }
        written.readers.push(txn);
        if written.rev == 0 {
            written.rev = rev;
        }
        let (known, last, by) = (written.rev, written.last, self.registers.txns.id(writer));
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
        if !last {
            self.versions.wrong.push(VersionAnomaly::Intermediate { reader, key, value, writer: by });
        }
        self.versions.happened[writer as usize] = true;
        Some(version)
    }

    /// A transaction without a response wrote all its values at the same revision, so one read that shows it is enough.
    fn revisions_of_writers(&mut self) {
        let mut revs: FxHashMap<Txn, i64> = FxHashMap::default();
        for version in &self.versions.versions {
            if let Some(writer) = version.writer.filter(|_| version.rev > 0) {
                revs.insert(writer, version.rev);
            }
        }
        for version in self.versions.versions.iter_mut().filter(|version| version.rev == 0) {
            version.rev = version.writer.and_then(|writer| revs.get(&writer).copied()).unwrap_or(0);
        }
    }

    /// Orders versions with known revisions.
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
        for pair in known.windows(2) {
            let ((key, rev, before), (other, later, after)) = (pair[0], pair[1]);
            // Equal revisions of one register give no order.
            if key == other && rev < later {
                // The writer's earlier versions of the register come next as well; its last version is reachable from
                // them.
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
        for version in versions.happened_versions() {
            if !later[version as usize] {
                let key = versions.versions[version as usize].key;
                versions.versions[key as usize].next.push(version);
            }
        }
        let happened: Vec<bool> = versions
            .versions
            .iter()
            .map(|version| version.writer.is_none_or(|writer| versions.happened[writer as usize]))
            .collect();
        for version in &mut versions.versions {
            version.next.retain(|next| happened[*next as usize]);
        }
    }

    fn lost_updates(&mut self) {
        self.updates.sort_unstable();
        let committed = |txn: Txn| self.registers.txns.span(txn).committed();
        self.updates.retain(|(_, txn)| committed(*txn));
        for pair in self.updates.windows(2).filter(|pair| pair[0].0 == pair[1].0 && pair[0].1 != pair[1].1) {
            let key = self.versions.versions[pair[0].0 as usize].key;
            let (one, other) = (self.registers.txns.id(pair[0].1), self.registers.txns.id(pair[1].1));
            self.versions.wrong.push(VersionAnomaly::LostUpdate { key, one, other });
        }
    }
}

impl Versions {
    fn happened_versions(&self) -> Vec<Version> {
        let happened = |version: &Version| {
            let writer = self.versions[*version as usize].writer;
            writer.is_some_and(|writer| self.happened[writer as usize])
        };
        (0..number(self.versions.len())).filter(happened).collect()
    }
}

#[doc(hidden)]
#[deprecated = "use `RegisterAccess`"]
pub use RegisterAccess as OnRegister;
#[doc(hidden)]
#[deprecated = "use `RegisterVersion`"]
pub type Written = RegisterVersion;
