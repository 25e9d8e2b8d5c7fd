//! Pairs of inserts that exclude each other, as in `jepsen.tests.adya`: for each key, two transactions look for rows with
//! the key, and insert one if they find none. If both succeed, each missed the other's row, which no serial order
//! explains.

use std::collections::BTreeMap;

use super::context::{Context, ResultBuilder, conclude, not_observed, wrong_value};
use crate::history::OpId;
use crate::history::lint::Problem;
use crate::history::text::plain;
use crate::render::who;
use crate::verdict::{AnomalyKind, CheckResult};
use crate::witness::aside;

pub(super) fn check(context: Context<'_>) -> Result<CheckResult, Vec<Problem>> {
    let mut builder = ResultBuilder::new("g2");
    let mut inserts: BTreeMap<String, Vec<OpId>> = BTreeMap::new();
    for operation in context.history.operations() {
        let key =
            operation.key.clone().or_else(|| Some(plain(operation.value.parts()?.next()?).into_owned()));
        let Some(key) = key.filter(|_| matches!(operation.f.as_str(), "add" | "insert")) else {
            return Err(wrong_value(operation, "an insert has a key and one of two ids: [key [id nil]]"));
        };
        let succeeded = inserts.entry(key).or_default();
        if operation.is_ok() {
            succeeded.push(operation.id);
        }
    }
    builder.count("keys", inserts.len());
    let both: Vec<_> = inserts.iter().filter(|(_, succeeded)| succeeded.len() > 1).collect();
    let verdict = conclude(&both, |(key, ids)| {
        let last = context.operation(ids[1]);
        let sentence = format!(
            "of two inserts that each found no row with the key {key} one fails, but {} and {} of {} both succeeded{}",
            ids[0],
            ids[1],
            who(last),
            aside(context.history, last)
        );
        context.anomaly(AnomalyKind::G2, sentence, ids)
    });
    let rivals = context.history.operations().len() > inserts.len();
    Ok(builder
        .end("successes by key", if rivals { verdict } else { not_observed("two inserts with one key") }))
}
