//! Generated identifiers: no identifier may be returned twice.

use std::collections::BTreeMap;

use super::context::{Context, ResultBuilder, conclude, not_observed};
use crate::history::{Json, OpId, Operation};
use crate::verdict::{AnomalyKind, CheckResult, Verdict};

pub(super) fn check(context: Context<'_>) -> CheckResult {
    let mut builder = ResultBuilder::new("unique-ids");
    // Each object may count its own ids.
    let mut first: BTreeMap<(Option<&str>, String), OpId> = BTreeMap::new();
    let mut twice: Vec<(String, OpId, OpId)> = Vec::new();
    for operation in context.history.operations() {
        let Some(answer) = operation.answer().filter(|answer| !answer.is_null()) else { continue };
        // The text of a tree has no spaces, and its fields are sorted.
        let id = (operation.key.as_deref(), answer.read().to_string());
        match first.get(&id) {
            Some(before) => twice.push((id.1, *before, operation.id)),
            None => {
                first.insert(id, operation.id);
            }
        }
    }
    builder.count("ids", first.len());
    let verdict = conclude(&twice, |(id, before, after)| {
        let sentence = format!("duplicate id: {id} was given to {before} and to {}", context.mention(*after));
        context.anomaly(AnomalyKind::DuplicateId, sentence, &[*before, *after])
    });
    let compared = if first.len() < 2 && twice.is_empty() { not_observed("two ids") } else { verdict };
    let is_blank = |operation: &&Operation| operation.answer().is_some_and(Json::is_null);
    let blank = context.history.operations().iter().find(is_blank).map(|operation| operation.id);
    let doubt = blank
        .map_or(Verdict::Valid, |id| not_observed(format!("the id of {id}, which succeeded without one")));
    builder.end("comparison", compared.merge(doubt))
}
