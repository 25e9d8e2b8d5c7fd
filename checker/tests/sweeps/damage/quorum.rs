//! The brute-force judge of the levels of stores without consensus. For a register, it tries every order of the writes.
//!
//! The session guarantees follow Terry et al. (1994): each read has a set of writes, and all nodes order the writes alike.
//! Read-after-write is weak regularity (Shao, Welch, Pierce and Lee, 2011). The manual adds that the final reads show the
//! acknowledged writes, and that the writes of a process to a register keep their order.

use serde_json::Value;

use super::operation::Op;

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Level {
    read_after_write: bool,
    read_your_writes: bool,
    monotonic_reads: bool,
    monotonic_writes: bool,
    writes_follow_reads: bool,
}

impl Level {
    pub(crate) fn named(name: &str) -> Level {
        let has = |guarantee| name == guarantee || name == "session-guarantees";
        let level = Level {
            read_after_write: name == "read-after-write",
            read_your_writes: has("read-your-writes"),
            monotonic_reads: has("monotonic-reads"),
            monotonic_writes: has("monotonic-writes"),
            writes_follow_reads: has("writes-follow-reads"),
        };
        assert_ne!(level, Level::default(), "the judge has no definition of {name}");
        level
    }

    pub(crate) fn allows_lag(self) -> bool {
        !self.read_after_write
    }
}

fn precedes_in_session(first: &Op, then: &Op) -> bool {
    first.process == then.process && first.precedes(then)
}

/// Returns whether the operations on one set have the level.
pub(crate) fn set_has_level(ops: &[Op], level: Level) -> bool {
    let (reads, adds): (Vec<&Op>, Vec<&Op>) = ops.iter().partition(|op| op.request.f == "read");
    let elements = |read: &Op| read.answer().and_then(Value::as_array).cloned().unwrap_or_default();
    reads.iter().filter(|read| read.is_ok()).all(|read| {
        let found = elements(read);
        let has_added = |is_due: &dyn Fn(&Op) -> bool| {
            adds.iter().filter(|add| add.is_ok() && is_due(add)).all(|add| found.contains(&add.request.value))
        };
        let has_added_before = |op: &Op| has_added(&|add| precedes_in_session(add, op));
        let has_read_before = |op: &Op| {
            let earlier = reads.iter().filter(|earlier| precedes_in_session(earlier, op));
            earlier.flat_map(|earlier| elements(earlier)).all(|element| found.contains(&element))
        };
        let is_visible = |add: &&Op| {
            add.may_affect(read)
                && (!level.monotonic_writes || has_added_before(add))
                && (!level.writes_follow_reads || has_read_before(add))
        };
        let is_explained = |element: &Value| {
            found.iter().filter(|other| *other == element).count() == 1
                && adds.iter().filter(|add| add.request.value == *element).any(is_visible)
        };
        found.iter().all(is_explained)
            && (!level.read_after_write && !read.is_final || has_added(&|add| add.precedes(read)))
            && (!level.read_your_writes || has_added_before(read))
            && (!level.monotonic_reads || has_read_before(read))
    })
}

/// The part of an answer that tells the state of a register. Null is an absent register.
pub(crate) enum Found {
    Value(Value),
    /// This names no write, so the session guarantees do not apply.
    OtherThan(Value),
}

/// An operation on a register. It reads before it writes, and need not be atomic.
pub(crate) struct Access<'a> {
    pub op: &'a Op,
    pub found: Option<Found>,
    /// The value that it wrote, or may have written.
    pub wrote: Option<Value>,
}

/// The index of the access that wrote a value; `None` for the initial state.
type Source = Option<usize>;

struct Register<'a> {
    accesses: &'a [Access<'a>],
    level: Level,
    writes: Vec<usize>,
}

/// Returns whether the accesses to one register, in the order of their invocation, have the level.
pub(crate) fn register_has_level(accesses: &[Access<'_>], level: Level) -> bool {
    let writes = (0..accesses.len()).filter(|at| accesses[*at].wrote.is_some()).collect();
    let register = Register { accesses, level, writes };
    (0..accesses.len()).all(|at| accesses[at].found.is_none() || !register.sources(at).is_empty())
        && register.completes(&[])
}

impl Register<'_> {
    fn op(&self, at: usize) -> &Op {
        self.accesses[at].op
    }

    /// Returns the writes that explain an answer, as far as values and real time tell.
    fn sources(&self, read: usize) -> Vec<Source> {
        let fits = |source: &Source| {
            let value = source.and_then(|write| self.accesses[write].wrote.clone()).unwrap_or_default();
            match &self.accesses[read].found {
                Some(Found::Value(found)) => value == *found,
                Some(Found::OtherThan(other)) => value != *other,
                None => false,
            }
        };
        let is_overwritten = |source: &Source| {
            self.writes.iter().map(|newer| self.op(*newer)).any(|newer| {
                newer.precedes(self.op(read)) && source.is_none_or(|write| self.op(write).precedes(newer))
            })
        };
        let begun = self
            .writes
            .iter()
            .filter(|write| **write != read && self.op(**write).invoked < self.op(read).ended);
        let all = begun.copied().map(Some).chain([None]);
        all.filter(fits).filter(|source| self.level.allows_lag() || !is_overwritten(source)).collect()
    }

    /// Returns whether an order of the writes that begins like this one explains all reads.
    fn completes(&self, order: &[usize]) -> bool {
        let left = || self.writes.iter().filter(|write| !order.contains(write));
        let is_next =
            |next: &&usize| !left().any(|other| precedes_in_session(self.op(*other), self.op(**next)));
        if order.len() == self.writes.len() {
            return self.explains(order);
        }
        left().filter(is_next).any(|next| self.completes(&[order, &[*next]].concat()))
    }

    /// Each read takes the oldest source that it may show, which leaves the most room for the rest of its session.
    fn explains(&self, order: &[usize]) -> bool {
        let rank = |write: usize| order.iter().position(|other| *other == write);
        let mut shown = vec![None; self.accesses.len()];
        for (at, Access { op, found, wrote }) in self.accesses.iter().enumerate() {
            let session = || (0..at).filter(|earlier| precedes_in_session(self.op(*earlier), op));
            let read_before = session().filter_map(|earlier| shown[earlier]).max();
            if let Some(Found::Value(_)) = found {
                let acknowledged = (0..at).filter(|write| op.is_final && self.op(*write).precedes(op));
                let own = session().filter(|_| self.level.read_your_writes);
                let written = acknowledged.chain(own).filter_map(rank).max();
                let oldest = written.max(read_before.filter(|_| self.level.monotonic_reads));
                let ranks = self.sources(at).into_iter().map(|source| source.and_then(rank));
                let Some(version) = ranks.filter(|version| *version >= oldest).min() else { return false };
                shown[at] = version;
            }
            if self.level.writes_follow_reads && wrote.is_some() && rank(at) <= read_before.max(shown[at]) {
                return false;
            }
        }
        true
    }
}
