//! Registers with an unknown version order: searches for an order of the transactions, because only such an order
//! proves that they are serializable.

use std::time::Duration;

use rustc_hash::FxHashMap;

use super::super::context::Context;
use super::super::linearizable;
use super::explain::Explainer;
use super::findings::{Findings, cycle_of_keys};
use crate::budget::{Budget, Stop};
use crate::isolation::dependencies;
use crate::isolation::key_order::KeyOrder;
use crate::isolation::levels::{PER_KEY, STRONGEST, STRONGEST_OF_SESSIONS};
use crate::isolation::registers::{RegisterAccess, Registers, Versions};
use crate::isolation::serial::{Serial, TXNS_MAX, serial};
use crate::isolation::strict::{dead_end, has_order_in_real_time, has_order_near_real_time};
use crate::isolation::txns::{NEVER, Txn};
use crate::linearizability::Call;
use crate::spec::multi_register::{MultiRegister, MultiRegisterOp, MultiRegisterStep};
use crate::spec::starts_at::StartsAt;
use crate::verdict::{Anomaly, AnomalyKind, Progress, Verdict, Why};

/// Time limit for finding a small witness of a violation that is already proven.
const WITNESS_TIME: Duration = Duration::from_secs(1);

/// Proves every level if a short search finds an order. That spares a sound history the checks of the weak levels, whose time
/// grows with the number of processes.
pub(super) fn try_strict(
    findings: &mut Findings,
    registers: &Registers,
    versions: &Versions,
    budget: &Budget,
) {
    if findings.real_time
        && findings.leave_open(STRONGEST)
        && has_order_in_real_time(registers, versions, budget)
    {
        findings.builder.count("serial_order_found", 1);
        findings.complete.push(STRONGEST);
    }
}

/// Searches for an order for each kind of serializability that is not decided yet.
pub(super) fn find(
    findings: &mut Findings,
    explain: &Explainer<'_>,
    registers: &Registers,
    versions: &Versions,
) {
    let known = findings.anomalies.len();
    // This search is the cheapest, and its order proves every level.
    let doubt_of_strict = find_strict(findings, explain, registers, versions);
    let keys = (findings.real_time && findings.leave_open(PER_KEY))
        .then(|| check_keys(explain, registers, versions));
    if let Some(Ok(Keys::Proven)) = keys {
        findings.complete.push(PER_KEY);
    }
    // An order that keeps that of the processes proves both levels, and fewer orders need to be tried.
    for (level, order, kind) in [
        (STRONGEST_OF_SESSIONS, of_processes(registers, versions), AnomalyKind::NotSerializableProcess),
        ("serializable", Vec::new(), AnomalyKind::NotSerializable),
    ] {
        if let Some(anomaly) = find_serial(findings, explain, (registers, versions), (level, kind), &order) {
            // A violation that is proven without the order of processes or real time needs no second proof.
            findings.anomalies.truncate(known);
            findings.anomalies.push(anomaly);
        }
    }
    match keys {
        Some(Ok(Keys::Violated(anomaly))) => findings.anomalies.push(anomaly),
        Some(Ok(Keys::Open(pairs))) => {
            let level = (PER_KEY, AnomalyKind::NotLinearizable);
            let anomaly = find_serial(findings, explain, (registers, versions), level, &pairs);
            findings.anomalies.extend(anomaly);
        }
        Some(Err(stop)) => findings.doubts.push(doubt(findings, explain, Some(stop))),
        Some(Ok(Keys::Proven)) | None => {}
    }
    findings.doubts.extend(doubt_of_strict);
    findings.doubts.dedup();
}

/// Searches for a serial order that extends `order`, unless the level is decided. Returns the anomaly if there is none.
fn find_serial(
    findings: &mut Findings,
    explain: &Explainer<'_>,
    (registers, versions): (&Registers, &Versions),
    (level, kind): (&'static str, AnomalyKind),
    order: &[(Txn, Txn)],
) -> Option<Anomaly> {
    match findings.leave_open(level).then(|| serial(registers, versions, order, explain.context.budget))? {
        Serial::Yes => {
            findings.builder.count("serial_order_found", 1);
            findings.complete.push(level);
        }
        Serial::No { key, one, other } => return Some(explain.not_serial(key, one, other, kind)),
        Serial::Unknown(why) => {
            findings.builder.count("serial_order_unknown", 1);
            let doubt = doubt(findings, explain, why);
            if !findings.doubts.contains(&doubt) {
                findings.doubts.push(doubt);
            }
        }
    }
    None
}

enum Keys {
    Proven,
    Violated(Anomaly),
    /// A serial order must keep these pairs.
    Open(Vec<(Txn, Txn)>),
}

/// Tries to decide [`PER_KEY`] by the methods that suit histories of any length.
fn check_keys(explain: &Explainer<'_>, registers: &Registers, versions: &Versions) -> Result<Keys, Stop> {
    let order = &KeyOrder::of_registers(registers, versions);
    // The other searches get half of the time.
    let budget = &explain.context.budget.part(Duration::MAX);
    if let Some(cycle) =
        cycle_of_keys(explain, &dependencies::of_registers(registers, versions, budget)?, order)?
    {
        return Ok(Keys::Violated(cycle));
    }
    for (key, users) in (0..).zip(order.users()) {
        budget.go_on()?;
        let part = registers.of_key(key, users);
        if let Some(under_way) = dead_end(&part, &Versions::new(&part, budget)?, budget)? {
            let ids = &Vec::from_iter(part.txns.all().map(|txn| part.txns.id(txn)));
            let found = explain_dead_end(&Explainer { ids, ..*explain }, &part, &under_way).swap_remove(0);
            let sentence = format!("key {} is not linearizable: {}", part.txns.keys[0], found.sentence);
            return Ok(Keys::Violated(Anomaly { kind: AnomalyKind::NotLinearizable, sentence, ..found }));
        }
    }
    let pairs = order.pairs(&registers.txns, budget)?;
    Ok(if has_order_near_real_time(registers, versions, &pairs, budget) {
        Keys::Proven
    } else {
        Keys::Open(pairs)
    })
}

/// Returns at least one anomaly, with a small witness if there is time to find one.
fn explain_dead_end(explain: &Explainer<'_>, registers: &Registers, under_way: &[Txn]) -> Vec<Anomaly> {
    let context = explain.context;
    match linearize(Context { budget: &context.budget.part(WITNESS_TIME), ..context }, registers) {
        Verdict::Anomaly(anomalies) => anomalies,
        Verdict::Valid | Verdict::Unknown(_) => vec![explain.dead_end(under_way)],
    }
}

/// Decides strict serializability, unless that is decided already. Returns the reason if the search gave up.
fn find_strict(
    findings: &mut Findings,
    explain: &Explainer<'_>,
    registers: &Registers,
    versions: &Versions,
) -> Option<Why> {
    if !findings.real_time || !findings.leave_open(STRONGEST) {
        return None;
    }
    let context = explain.context;
    // The other searches get half of the time.
    let budget = context.budget.part(Duration::MAX);
    match dead_end(registers, versions, &budget) {
        Ok(None) => {
            findings.builder.count("serial_order_found", 1);
            findings.complete.push(STRONGEST);
        }
        Ok(Some(under_way)) => findings.anomalies.extend(explain_dead_end(explain, registers, &under_way)),
        Err(stop) => return Some(doubt(findings, explain, Some(stop))),
    }
    None
}

/// Decides strict serializability of transactions whose values do not tell their writers.
pub(super) fn find_by_values(context: Context<'_>, findings: &mut Findings, registers: &Registers) {
    match linearize(context, registers) {
        Verdict::Valid => findings.complete.push(STRONGEST),
        Verdict::Unknown(why) => findings.doubts.extend(why),
        Verdict::Anomaly(anomalies) => findings.anomalies.extend(anomalies),
    }
}

fn doubt(findings: &Findings, explain: &Explainer<'_>, why: Option<Stop>) -> Why {
    let of = explain.ids.len() as u64;
    match why {
        Some(stop) => explain.context.budget.why(stop, Progress { part: String::new(), done: 0, of }),
        None => {
            let time = if findings.real_time { "" } else { ", and real time does not tell it" };
            let limit = if explain.ids.len() > TXNS_MAX {
                format!("orders of up to {TXNS_MAX} transactions are tried, of {of} here")
            } else {
                "the reads allow too many orders to try, unlike those of lists".to_owned()
            };
            let what = format!("the order of versions, which serializability depends on; {limit}{time}");
            Why::NotObserved { what }
        }
    }
}

/// Returns pairs of successive transactions of the same process, among those that took effect.
fn of_processes(registers: &Registers, versions: &Versions) -> Vec<(Txn, Txn)> {
    let mut last: FxHashMap<u64, Txn> = FxHashMap::default();
    let txns = &registers.txns;
    let happened = txns.all().filter(|txn| versions.happened[*txn as usize]);
    happened
        .filter_map(|txn| {
            let before = last.insert(txns.span(txn).process, txn)?;
            (txns.span(before).returned < txns.span(txn).invoked).then_some((before, txn))
        })
        .collect()
}

/// Decides strict serializability: searches for an order of the transactions in which each takes effect between its
/// call and its response.
fn linearize(context: Context<'_>, registers: &Registers) -> Verdict {
    let txns = &registers.txns;
    let step = |step: &RegisterAccess| match *step {
        RegisterAccess::Write { key, value } => {
            MultiRegisterStep::Write { key: txns.keys[key as usize].clone(), value }
        }
        RegisterAccess::Read { key, found, .. } => MultiRegisterStep::Read {
            key: txns.keys[key as usize].clone(),
            found: Some(found.or(registers.first)),
        },
    };
    let call = |txn: Txn| {
        let span = txns.span(txn);
        let op = MultiRegisterOp(txns.steps(txn).iter().map(step).collect());
        let returned = (span.returned != NEVER).then_some(span.returned);
        Call { id: span.id, op, invoked: span.invoked, returned }
    };
    let spec = MultiRegister { unknown_start: false };
    let calls = txns.all().map(call).collect();
    let mut verdict = match registers.first {
        None => linearizable::order(context, &spec, calls),
        Some(first) => {
            let state = txns.keys.iter().map(|key| (key.clone(), Some(first))).collect();
            linearizable::order(context, &StartsAt { spec, state }, calls)
        }
    };
    if let Verdict::Anomaly(anomalies) = &mut verdict {
        anomalies.iter_mut().for_each(|anomaly| anomaly.kind = AnomalyKind::NotSerializableRealtime);
    }
    verdict
}
