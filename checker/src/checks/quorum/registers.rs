//! Registers: finds the write that each read shows, and compares the two with real time and with the [`WriteOrder`].
//!
//! Without consensus a `cas` is not atomic. One that swapped counts as a read of the old value and a write of the new one.
//! One that was refused counts as a read of some other value.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;

use super::evidence::Evidence;
use super::undecided;
use super::write_order::{Version, WriteOrder};
use crate::budget::Stop;
use crate::checks::context::{Context, ResultBuilder, call_of, exchange, not_observed, sound};
use crate::checks::register::{found, written};
use crate::checks::{agreement, losses};
use crate::decode;
use crate::gap::Gap;
use crate::history::codes::argument;
use crate::history::lint::Problem;
use crate::history::{Json, OpId, Operation};
use crate::linearizability::Call;
use crate::quorum_levels::QuorumLevel;
use crate::render::answer;
use crate::spec::register::{Action, RegisterOp};
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Verdict};
use crate::witness::when;

type RegisterCall = Call<RegisterOp>;

/// Of the writes that began up to a position, the one that ends last. It is the best explanation of a read.
#[derive(Clone, Copy)]
struct LastWrites<'a> {
    until: u64,
    last: &'a RegisterCall,
    /// The last of the writes that are not alike with `last`.
    other: Option<&'a RegisterCall>,
}

#[derive(Default)]
struct Register<'a> {
    calls: Vec<&'a RegisterCall>,
    /// For each value, an entry for each of its writes.
    writes: FxHashMap<i64, Vec<LastWrites<'a>>>,
    /// The first failed write of each value.
    failed: FxHashMap<i64, &'a RegisterCall>,
}

struct RegisterFindings<'a> {
    context: Context<'a>,
    level: &'a QuorumLevel,
    anomalies: Vec<Anomaly>,
    /// The first piece of information that the history lacks.
    doubt: Option<String>,
    evidence: Evidence<'a>,
}

pub(super) fn check(context: Context<'_>, level: &QuorumLevel) -> Result<CheckResult, Vec<Problem>> {
    let mut builder = ResultBuilder::new(level.name);
    let (decoded, start) = decode::register_from(context.history);
    let decoded = sound(decoded)?;
    let mut registers: BTreeMap<&str, Register<'_>> = BTreeMap::new();
    for call in &decoded.calls {
        registers.entry(&call.op.key).or_default().add(call);
    }
    for call in &decoded.failed {
        if let Some(value) = written(&call.op) {
            registers.entry(&call.op.key).or_default().failed.entry(value).or_insert(call);
        }
    }
    builder.count("operations", decoded.calls.len());
    builder.count("parts", registers.len());
    let mut findings = RegisterFindings {
        context,
        level,
        anomalies: Vec::new(),
        doubt: None,
        evidence: Evidence::default(),
    };
    let examined = registers.iter().try_for_each(|(key, register)| findings.examine(key, register, start));
    let verdict = match (examined, findings.doubt) {
        (Err(stop), _) => undecided(context, stop),
        (Ok(()), Some(what)) => not_observed(what),
        (Ok(()), None) => findings.evidence.verdict(context, level),
    };
    let verdict = verdict.merge(agreement::of_final_reads_by(context, |one, other| {
        registers
            .get(one.key.as_deref().unwrap_or_default())
            .is_some_and(|register| register.has_diverged([one.id, other.id]))
    }));
    let mut result = builder.end("order of writes", verdict.merge(Verdict::of(findings.anomalies)));
    let is_uncompared = |call: &&RegisterCall| {
        level.allows_lag() && matches!(call.op.action, Action::Cas { swapped: Some(false), .. })
    };
    Gap::CAS_REFUSALS.add_to(&mut result, decoded.calls.iter().filter(is_uncompared).count());
    Gap::SERIALIZABLE_READS.add_to(&mut result, decoded.serializable.len());
    // The count takes real time for the order of the writes.
    if !level.allows_lag() {
        losses::count(context, std::slice::from_mut(&mut result));
    }
    Ok(result)
}

/// A write without an answer may take effect at any later time.
fn end(call: &RegisterCall) -> u64 {
    call.returned.unwrap_or(u64::MAX)
}

/// Returns the state that an answer rules out: the expected value of a refused `cas`, or the absence of a deleted value.
fn ruled_out(call: &RegisterCall, operation: &Operation) -> Option<Option<i64>> {
    match call.op.action {
        Action::Cas { old, swapped: Some(false), .. } => Some(old),
        Action::Write { value, .. } if operation.f == "delete" => {
            operation.answer().and_then(Json::as_bool)?.then_some(Some(value))
        }
        _ => None,
    }
}

impl Register<'_> {
    /// Whether two reads differ, and one shows an unanswered write in place of an acknowledged one that began later.
    ///
    /// A sound store may leave its newest, unanswered write on a minority. But a node that keeps an older one may ignore all later writes.
    fn has_diverged(&self, reads: [OpId; 2]) -> bool {
        let [one, other] =
            reads.map(|id| self.calls.iter().find(|call| call.id == id).and_then(|read| found(read)));
        let hides_a_write = |shown: Option<Option<i64>>| {
            let source = self
                .calls
                .iter()
                .rfind(|call| written(&call.op).is_some_and(|value| shown == Some(Some(value))));
            source.is_some_and(|source| {
                let is_later = |call: &&RegisterCall| {
                    call.invoked > source.invoked && call.returned.is_some() && written(&call.op).is_some()
                };
                source.returned.is_none() && self.calls.iter().any(is_later)
            })
        };
        one != other && (hides_a_write(one) || hides_a_write(other))
    }
}

impl<'a> LastWrites<'a> {
    /// Adds the entry of the write that began next.
    fn push(
        all: &mut Vec<LastWrites<'a>>,
        write: &'a RegisterCall,
        is_alike: impl Fn(&RegisterCall) -> bool,
    ) {
        let (last, other) = match all.last() {
            None => (write, None),
            Some(&LastWrites { last, other, .. }) if end(last) <= end(write) => {
                (write, if is_alike(last) { other } else { Some(last) })
            }
            Some(&LastWrites { last, other, .. }) => {
                (last, if is_alike(last) || other.map(end) > Some(end(write)) { other } else { Some(write) })
            }
        };
        all.push(LastWrites { until: write.invoked, last, other });
    }

    /// Returns the entries of the writes that began before a read ended.
    fn before<'b>(all: &'b [LastWrites<'a>], read: &RegisterCall) -> &'b [LastWrites<'a>] {
        &all[..all.partition_point(|writes| writes.until <= end(read))]
    }

    fn except(&self, is_excluded: impl Fn(&RegisterCall) -> bool) -> Option<&'a RegisterCall> {
        if is_excluded(self.last) { self.other } else { Some(self.last) }
    }
}

impl<'a> Register<'a> {
    fn add(&mut self, call: &'a RegisterCall) {
        self.calls.push(call);
        if let Some(value) = written(&call.op) {
            LastWrites::push(self.writes.entry(value).or_default(), call, |_| false);
        }
    }

    /// Returns how many writes may explain a read of this value, and the one that ends last. A swap cannot read its own write.
    fn sources(&self, read: &RegisterCall, value: Option<i64>) -> (usize, Option<&'a RegisterCall>) {
        let all = value.and_then(|value| self.writes.get(&value)).map_or(&[][..], Vec::as_slice);
        let begun = LastWrites::before(all, read);
        let own = usize::from(value.is_some() && written(&read.op) == value);
        (begun.len() - own, begun.last().and_then(|writes| writes.except(|write| write.id == read.id)))
    }

    /// Returns an entry for each write. Writes of the same value are alike.
    fn all_writes(&self) -> Vec<LastWrites<'a>> {
        let mut all = Vec::new();
        for write in self.calls.iter().filter(|call| written(&call.op).is_some()) {
            LastWrites::push(&mut all, write, |other| written(&other.op) == written(&write.op));
        }
        all
    }

    fn failed_source(&self, read: &RegisterCall, value: Option<i64>) -> Option<OpId> {
        self.failed.get(&value?).filter(|write| write.invoked <= end(read)).map(|write| write.id)
    }

    /// Returns the position of each acknowledgement in ascending order, with the write so far that began last.
    fn acknowledgements(&self) -> Vec<(u64, &'a RegisterCall)> {
        let writes = self.calls.iter().filter(|call| written(&call.op).is_some());
        let mut all: Vec<_> = writes.filter_map(|write| Some((write.returned?, *write))).collect();
        all.sort_by_key(|(returned, _)| *returned);
        for at in 1..all.len() {
            if all[at - 1].1.invoked > all[at].1.invoked {
                all[at].1 = all[at - 1].1;
            }
        }
        all
    }

    /// Returns the first state that no write explains, among the reads that began up to a position.
    fn first_state(&self, until: u64) -> Option<Option<i64>> {
        self.calls.iter().take_while(|call| call.invoked <= until).find_map(|call| {
            found(call).filter(|value| {
                self.sources(call, *value).0 == 0 && self.failed_source(call, *value).is_none()
            })
        })
    }
}

impl RegisterFindings<'_> {
    fn examine(&mut self, key: &str, register: &Register<'_>, start: Option<i64>) -> Result<(), Stop> {
        let context = self.context;
        context.budget.go_on()?;
        let mut pace = context.budget.pace();
        let acknowledgements = register.acknowledgements();
        let first_acknowledged = acknowledgements.first().map(|(at, _)| *at);
        let start = self.start(key, register, start, first_acknowledged);
        let mut order = WriteOrder::new(context, self.level);
        // The acknowledged writes that a later read must show.
        let due = if self.level.allows_lag() { &[][..] } else { &acknowledgements };
        let mut all_writes = None;
        let mut is_stale = false;
        let mut last = None;
        for call in &register.calls {
            pace.step()?;
            let operation = context.operation(call.id);
            if let Some(value) = found(call) {
                let (sources, source) = register.sources(call, value);
                let version = source.map_or(Version::Initial, |write| Version::Written(write.id));
                match sources + usize::from(value == start) {
                    0 => self.report_unwritten(call.id, register.failed_source(call, value)),
                    2.. if self.level.allows_lag() => {
                        self.doubt.get_or_insert_with(|| {
                            format!(
                                "which write {} shows; write each value of a key only once",
                                context.mention(call.id)
                            )
                        });
                    }
                    _ => order.read(operation, version),
                }
                if source.is_some() || value == start {
                    is_stale |= self.report_stale(call, source, due);
                }
                if let Some(write) = source {
                    self.evidence.note_shown(context.operation(write.id), operation);
                }
                last = Some((operation, source.is_none()));
            } else if let Some(value) = ruled_out(call, operation) {
                let begun = LastWrites::before(all_writes.get_or_insert_with(|| register.all_writes()), call);
                let source =
                    begun.last().and_then(|writes| writes.except(|write| written(&write.op) == value));
                if self.report_stale(call, source, due) {
                    is_stale = true;
                } else if source.is_none() && value == start && context.history.is_start_known() {
                    self.report_unchanged(call);
                }
            }
            if written(&call.op).is_some() {
                order.write(operation);
            }
        }
        if let Some((read, is_empty)) = last {
            self.evidence.note_last(read, is_empty, first_acknowledged);
        }
        // A stale read is the simpler witness.
        if !is_stale {
            order.report(key, &mut self.anomalies)?;
        }
        Ok(())
    }

    /// Returns the initial state. If that is a guess, the verdict is unknown at best.
    fn start(
        &mut self,
        key: &str,
        register: &Register<'_>,
        usual: Option<i64>,
        first_acknowledged: Option<u64>,
    ) -> Option<i64> {
        if self.context.history.is_start_known() {
            return usual;
        }
        let until = if self.level.allows_lag() { None } else { first_acknowledged };
        let first = register.first_state(until.unwrap_or(u64::MAX)).unwrap_or(usual);
        if let Some(value) = first.filter(|value| Some(*value) != usual) {
            self.doubt.get_or_insert_with(|| {
                format!(
                    "the initial value of register {key}: {value} was read before any write of it; record a first write or, \
                     if all registers began with that value, set it with --initial {}",
                    argument(value)
                )
            });
        }
        first
    }

    fn report_unwritten(&mut self, read: OpId, failed: Option<OpId>) {
        let context = self.context;
        let seen = self.describe(read);
        let Some(write) = failed.map(|id| context.operation(id)) else {
            let sentence =
                format!("phantom value: {seen}, but no write of the value that it found had begun");
            return context.report(&mut self.anomalies, AnomalyKind::PhantomValue, sentence, &[read]);
        };
        let sentence = format!(
            "a failed operation took effect: {seen}, which only {} explains, and that {}",
            call_of(write),
            answer(write)
        );
        context.report(&mut self.anomalies, AnomalyKind::FailedOpObserved, sentence, &[write.id, read]);
    }

    fn report_unchanged(&mut self, call: &RegisterCall) {
        let sentence = format!(
            "wrong answer for key {}: {}, but no write that changes the initial state had begun",
            call.op.key,
            self.describe(call.id)
        );
        self.context.report(&mut self.anomalies, AnomalyKind::WrongAnswer, sentence, &[call.id]);
    }

    /// Reports a write that lies wholly between a read and its source. Returns whether there is one.
    fn report_stale(
        &mut self,
        read: &RegisterCall,
        source: Option<&RegisterCall>,
        acknowledgements: &[(u64, &RegisterCall)],
    ) -> bool {
        let before = &acknowledgements[..acknowledgements.partition_point(|(at, _)| *at < read.invoked)];
        let Some((_, newer)) = before.last().filter(|(_, write)| source.map(end) < Some(write.invoked))
        else {
            return false;
        };
        let sentence = format!(
            "stale read of key {}: {}, but the newer {} had been acknowledged before it began",
            read.op.key,
            self.describe(read.id),
            call_of(self.context.operation(newer.id))
        );
        let ids: Vec<_> = source.into_iter().chain([*newer, read]).map(|call| call.id).collect();
        self.context.report(&mut self.anomalies, AnomalyKind::StaleRead, sentence, &ids);
        true
    }

    fn describe(&self, read: OpId) -> String {
        let read = self.context.operation(read);
        exchange(read) + &when(self.context.history, read)
    }
}
