//! Registers: finds the write that each read shows, and compares the two with real time and with the [`WriteOrder`].
//!
//! Without consensus a `cas` is not atomic. One that swapped counts as a read of the old value and a write of the new one.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;

use super::evidence::Evidence;
use super::undecided;
use super::write_order::{Version, WriteOrder};
use crate::budget::Stop;
use crate::checks::context::{Context, ResultBuilder, call_of, exchange, not_observed, sound};
use crate::checks::losses;
use crate::checks::register::{found, written};
use crate::decode;
use crate::history::OpId;
use crate::history::codes::argument;
use crate::history::lint::Problem;
use crate::linearizability::Call;
use crate::quorum_levels::QuorumLevel;
use crate::render::answer;
use crate::sort::SharedSort;
use crate::spec::register::{Action, RegisterOp};
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Verdict};
use crate::witness::when;

type RegisterCall = Call<RegisterOp>;

#[derive(Default)]
struct Register<'a> {
    calls: Vec<&'a RegisterCall>,
    /// For each value, the position at which each of its writes began, and the one so far that ends last.
    writes: FxHashMap<i64, Vec<(u64, &'a RegisterCall)>>,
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
    let is_refused =
        |call: &&RegisterCall| matches!(call.op.action, Action::Cas { swapped: Some(false), .. });
    for (name, count) in [
        ("refusals of cas not compared", decoded.calls.iter().filter(is_refused).count()),
        ("serializable reads not compared", decoded.serializable.len()),
    ] {
        if count > 0 {
            builder.count(name, count);
        }
    }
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
    let mut result = builder.end("order of writes", verdict.merge(Verdict::of(findings.anomalies)));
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

impl<'a> Register<'a> {
    fn add(&mut self, call: &'a RegisterCall) {
        self.calls.push(call);
        if let Some(value) = written(&call.op) {
            let writes = self.writes.entry(value).or_default();
            let longer = writes.last().map(|(_, write)| *write).filter(|write| end(write) > end(call));
            writes.push((call.invoked, longer.unwrap_or(call)));
        }
    }

    /// Returns the entries of `writes` that may explain a read of this value.
    fn sources(&self, read: &RegisterCall, value: Option<i64>) -> &[(u64, &'a RegisterCall)] {
        let all = value.and_then(|value| self.writes.get(&value)).map_or(&[][..], Vec::as_slice);
        &all[..all.partition_point(|(invoked, _)| *invoked <= end(read))]
    }

    fn failed_source(&self, read: &RegisterCall, value: Option<i64>) -> Option<OpId> {
        self.failed.get(&value?).filter(|write| write.invoked <= end(read)).map(|write| write.id)
    }

    /// Returns the position of each acknowledgement in ascending order, with the write so far that began last.
    fn acknowledgements(&self) -> Vec<(u64, &'a RegisterCall)> {
        let writes = self.calls.iter().filter(|call| written(&call.op).is_some());
        let mut all: Vec<_> = writes.filter_map(|write| Some((write.returned?, *write))).collect();
        all.shared_sort_by_key(|(returned, _)| *returned);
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
                self.sources(call, *value).is_empty() && self.failed_source(call, *value).is_none()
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
        let mut is_stale = false;
        let mut last = None;
        for call in &register.calls {
            pace.step()?;
            let operation = context.operation(call.id);
            if let Some(value) = found(call) {
                let sources = register.sources(call, value);
                let source = sources.last().map(|(_, write)| *write);
                let version = source.map_or(Version::Initial, |write| Version::Written(write.id));
                match sources.len() + usize::from(value == start) {
                    0 => self.report_unwritten(call.id, register.failed_source(call, value)),
                    1 => order.read(operation, version),
                    _ if self.level.allows_lag() => {
                        self.doubt.get_or_insert_with(|| {
                            format!(
                                "which write {} shows; write each value of a key only once",
                                context.mention(call.id)
                            )
                        });
                    }
                    _ => {}
                }
                if !self.level.allows_lag() && (source.is_some() || value == start) {
                    is_stale |= self.report_stale(call, source, &acknowledgements);
                }
                if let Some(write) = source {
                    self.evidence.note_shown(context.operation(write.id), operation);
                }
                last = Some((operation, source.is_none()));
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
                    "the initial value of register {key}: {value} was read before any write of it; set it with --initial {}",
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
