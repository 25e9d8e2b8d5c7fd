//! Transfers between accounts: every read of all accounts must find the same total, and no negative balance.

use std::collections::BTreeMap;

use serde_json::Value;

use super::context::{Context, REPORTED_MAX, ResultBuilder, not_observed};
use crate::history::codes::whole;
use crate::history::lint::{Problem, ProblemKind};
use crate::history::{Json, OpId, Operation};
use crate::render::who;
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Verdict};
use crate::witness::{aside, witness};

type Balances = BTreeMap<String, i64>;

pub(super) fn check(context: Context<'_>) -> Result<CheckResult, Vec<Problem>> {
    let mut builder = ResultBuilder::new("bank");
    let mut reads: Vec<(OpId, Balances)> = Vec::new();
    for operation in context.history.operations() {
        match (operation.f.as_str(), operation.answer()) {
            ("read", Some(answer)) => {
                let Some(balances) = balances(answer) else {
                    let why = format!("a read answers the balance of each account, not {answer}");
                    let kind = ProblemKind::WrongValue { op: operation.id, why };
                    return Err(vec![Problem { line: None, kind }]);
                };
                reads.push((operation.id, balances));
            }
            ("read" | "transfer", _) => {}
            (f, _) => {
                let kind = ProblemKind::UnknownFunction { f: f.to_owned() };
                return Err(vec![Problem { line: None, kind }]);
            }
        }
    }
    builder.count("reads", reads.len());
    let Some((first, balances)) = reads.first() else {
        return Ok(builder.end("totals", not_observed("a single read of all accounts")));
    };
    let total: i128 = sum(balances);
    let by = |operation: &Operation| {
        format!("{} of {}{}", operation.id, who(operation), aside(context.history, operation))
    };
    let mut anomalies: Vec<Anomaly> = Vec::new();
    let mut report = |kind: AnomalyKind, sentence: String, ids: &[OpId]| {
        if anomalies.iter().filter(|anomaly| anomaly.kind == kind).count() < REPORTED_MAX {
            anomalies.push(Anomaly {
                kind,
                sentence,
                witness: witness(context.history, ids, ids, Vec::new()),
            });
        }
    };
    for (id, balances) in &reads {
        let found = sum(balances);
        if found != total {
            let sentence = format!(
                "transfers keep the total, which was {total} when {first} read it, but {} read {found}",
                by(context.operation(*id))
            );
            report(AnomalyKind::WrongTotal, sentence, &[*first, *id]);
        }
        if let Some((account, balance)) = balances.iter().find(|(_, balance)| **balance < 0) {
            let sentence = format!(
                "no account is overdrawn, but {} read {balance} in account {account}",
                by(context.operation(*id))
            );
            report(AnomalyKind::NegativeBalance, sentence, &[*id]);
        }
    }
    Ok(builder.end("totals", Verdict::of(anomalies).merge(super::balances::check(context, &reads))))
}

/// Decodes the answer of a read. An account without a balance is missing.
fn balances(answer: &Json) -> Option<Balances> {
    let all: BTreeMap<String, Value> = answer.parse().ok()?;
    let present = all.into_iter().filter(|(_, balance)| !balance.is_null());
    present.map(|(account, balance)| Some((account, whole(&balance)?))).collect()
}

fn sum(balances: &Balances) -> i128 {
    balances.values().map(|balance| i128::from(*balance)).sum()
}
