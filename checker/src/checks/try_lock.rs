//! Locks that never expire, and whose calls name a holder that acquires only once.
//!
//! A holder *certainly* has the lock from the answer to its `acquire` until its first `release` that did not fail begins.
//! It *possibly* has it from the start of an `acquire` that did not fail until a `release` is acknowledged. These
//! times name most anomalies, and a search finds the others. Unlike `mutex`, both also judge refusals: an `acquire` of a held
//! lock and a `release` by another holder fail with `precondition_failed`.

use std::collections::BTreeMap;

use super::context::{Context, ResultBuilder, conclude, not_observed, wrong_value};
use super::linearizable::exact_named;
use super::queue::asked;
use super::tokens::Tokens;
use crate::decode;
use crate::decode::lock::is_refused;
use crate::history::lint::Problem;
use crate::history::{OpId, Operation};
use crate::spec::lock::Lock;
use crate::verdict::{Anomaly, AnomalyKind, CheckResult};
use crate::witness::{aside, witness};

struct Holder<'a> {
    acquire: &'a Operation,
    /// In the order of their invocations.
    releases: Vec<&'a Operation>,
}

struct Violation {
    kind: AnomalyKind,
    finding: &'static str,
    culprit: OpId,
    /// The calls that contradict the culprit.
    evidence: Vec<OpId>,
}

pub(super) fn check(context: Context<'_>) -> Result<CheckResult, Vec<Problem>> {
    let mut builder = ResultBuilder::new("try-lock");
    let operations = context.history.operations();
    let mut locks: BTreeMap<_, BTreeMap<i64, Holder<'_>>> = BTreeMap::new();
    for operation in operations {
        let holders = locks.entry(&operation.key).or_default();
        let name = context.history.codes().number(&operation.value.read());
        match (operation.f.as_str(), holders.get_mut(&name)) {
            ("acquire", None) => {
                _ = holders.insert(name, Holder { acquire: operation, releases: Vec::new() })
            }
            ("release", Some(holder)) => holder.releases.push(operation),
            _ => {
                let why = "an acquire names a new holder, and a release an earlier one; otherwise judge it as mutex";
                return Err(wrong_value(operation, why));
            }
        }
    }
    builder.count("locks", locks.len());
    let mut found = Vec::new();
    for holders in locks.into_values() {
        let mut holders: Vec<Holder<'_>> = holders.into_values().collect();
        found.extend(two_holders(&mut holders));
        found.extend(refused_while_free(&mut holders));
        found.extend(holders.iter().find_map(Holder::wrong_release));
    }
    let is_tested = operations.iter().any(|call| call.f == "acquire" && is_refused(call))
        && operations.iter().any(|call| call.f == "release" && call.is_ok());
    if !found.is_empty() {
        return Ok(builder.end("times of holders", conclude(&found, |violation| explain(context, violation))));
    }
    let mut result =
        exact_named(context, &Lock, decode::lock::with_holders(context.history), builder, &Tokens);
    if result.verdict.is_valid() && !is_tested {
        result.verdict = not_observed("a refused acquire and a successful release; use each lock more often");
    }
    Ok(result)
}

fn ended(operation: &Operation) -> u64 {
    operation.ended().map_or(u64::MAX, |at| at.i)
}

impl Holder<'_> {
    fn certainly_until(&self) -> u64 {
        self.releases.iter().find(|release| !release.is_fail()).map_or(u64::MAX, |release| release.invoked.i)
    }

    fn possibly_until(&self) -> u64 {
        self.releases.iter().find(|release| release.is_ok()).map_or(u64::MAX, |release| ended(release))
    }

    fn calls(&self) -> Vec<OpId> {
        [self.acquire].iter().chain(&self.releases).map(|call| call.id).collect()
    }

    fn wrong_release(&self) -> Option<Violation> {
        let (from, until) = (ended(self.acquire), self.certainly_until());
        let is_held = |call: &Operation| self.acquire.is_ok() && from < call.invoked.i && ended(call) < until;
        let refused = self.releases.iter().find(|release| is_refused(release) && is_held(release));
        let surplus =
            self.releases.iter().filter(|release| release.is_ok()).nth(usize::from(!self.acquire.is_fail()));
        Some(Violation {
            kind: AnomalyKind::NotLinearizable,
            finding: "wrong answer to a release",
            culprit: refused.or(surplus)?.id,
            evidence: self.calls(),
        })
    }
}

/// Finds two holders of which each had the lock before the other began to release it.
fn two_holders(holders: &mut [Holder<'_>]) -> Option<Violation> {
    holders.sort_by_key(|holder| ended(holder.acquire));
    let granted = || {
        holders
            .iter()
            .filter(|holder| holder.acquire.is_ok() && ended(holder.acquire) < holder.certainly_until())
    };
    let (first, second) = granted()
        .zip(granted().skip(1))
        .find(|(first, second)| ended(second.acquire) < first.certainly_until())?;
    let finding = "two holders of a lock";
    Some(Violation {
        kind: AnomalyKind::TwoHolders,
        finding,
        culprit: second.acquire.id,
        evidence: first.calls(),
    })
}

fn refused_while_free(holders: &mut [Holder<'_>]) -> Option<Violation> {
    // Each refusal follows all holders that began before its end.
    holders.sort_by_key(|holder| {
        if holder.acquire.is_fail() { (ended(holder.acquire), 1) } else { (holder.acquire.invoked.i, 0) }
    });
    let mut longest: Option<&Holder<'_>> = None;
    for holder in &*holders {
        let held_until = longest.map(Holder::possibly_until);
        if is_refused(holder.acquire) && held_until < Some(holder.acquire.invoked.i) {
            return Some(Violation {
                kind: AnomalyKind::NotLinearizable,
                finding: "a free lock was refused",
                culprit: holder.acquire.id,
                evidence: longest.map(Holder::calls).unwrap_or_default(),
            });
        }
        if !holder.acquire.is_fail() && held_until < Some(holder.possibly_until()) {
            longest = Some(holder);
        }
    }
    None
}

fn explain(context: Context<'_>, violation: &Violation) -> Anomaly {
    let Violation { kind, finding, culprit, evidence } = violation;
    let operation = context.operation(*culprit);
    let outcome = if operation.is_ok() { "succeeded" } else { "was refused" };
    let sentence =
        format!("{finding}: {} {outcome}{}", asked(context, *culprit), aside(context.history, operation));
    Anomaly { kind: *kind, sentence, witness: witness(context.history, evidence, &[*culprit], Vec::new()) }
}
