//! The verdict of a model. A model that fails anywhere is trusted nowhere.

use std::time::Instant;

use rustc_hash::FxHashMap;
use serde::Deserialize;
use serde_json::Value;

use super::judge;
use super::order::{self, Connect, Part};
use super::session::{CHUNK, Failure, Session};
use crate::budget::Budget;
use crate::check::conclude;
use crate::checks::{self, Context, ResultBuilder};
use crate::history::lint::{Problem, ProblemKind};
use crate::history::{History, Operation, Outcome};
use crate::options::Options;
use crate::verdict::{CheckReport, CheckResult, Progress, Verdict, Why};

/// The function of the operation that stands in a history for the failure of its generator.
pub const GENERATOR_FAILED: &str = "generator-failed";
/// One in this many writes must succeed, not counting those that the store has refused for a reason.
const WRITES_SHARE: u64 = 20;

#[derive(Deserialize)]
struct Split {
    parts: Vec<Value>,
    reads: Vec<bool>,
}

/// Like [`crate::check()`], with the model's guarantee. `connect` starts a process of it.
pub fn check(history: &History, options: &Options, connect: &Connect<'_>) -> CheckReport {
    let started = Instant::now();
    let context = Context { history, options, budget: &Budget::new(options) };
    let mut problems = history.problems().to_vec();
    let mut results = Vec::new();
    if problems.is_empty() {
        let builder = ResultBuilder::new("protocol");
        results = all(context, connect, &mut problems).unwrap_or_else(|Failure(what)| {
            problems.clear();
            vec![builder.end("nothing", Verdict::unknown(Why::EngineCannot { what }))]
        });
    }
    conclude(history, problems, results, started)
}

fn all(
    context: Context<'_>,
    connect: &Connect<'_>,
    problems: &mut Vec<Problem>,
) -> Result<Vec<CheckResult>, Failure> {
    let failed = context.history.operations().iter().find(|operation| operation.f == GENERATOR_FAILED);
    if let Some(Operation { outcome: Outcome::Fail { error, .. }, .. }) = failed {
        return Err(Failure(error.text.clone()));
    }
    let mut session = connect()?;
    if !session.can("step") && !session.can("judge") {
        return Err(Failure("the model has neither `step` nor `judge`; define one of them".to_owned()));
    }
    let parts = split(context, &mut session)?;
    problems.extend(too_few(context, &parts));
    let mut results = Vec::new();
    if session.can("judge") {
        results.push(judge::check(context, &mut session)?);
    }
    if session.can("step") {
        results.push(order::check(context, &parts, session, connect)?);
    }
    results.extend(checks::own_client::check(context));
    results.extend(checks::of_members(context));
    Ok(results)
}

fn split(context: Context<'_>, session: &mut Session) -> Result<Vec<Part>, Failure> {
    let relevant: Vec<&Operation> =
        context.history.operations().iter().filter(|one| session.is_relevant(one)).collect();
    let mut numbers: FxHashMap<String, usize> = FxHashMap::default();
    let mut all: Vec<Part> = Vec::new();
    for chunk in relevant.chunks(CHUNK) {
        let progress = Progress { of: relevant.len() as u64, ..Progress::default() };
        context.budget.go_on().map_err(|stop| Failure(context.budget.why(stop, progress).to_string()))?;
        let mut split = Split { parts: vec![Value::Null; chunk.len()], reads: vec![false; chunk.len()] };
        if session.can("split") {
            let texts: Vec<String> = chunk.iter().map(|operation| session.encode(operation)).collect();
            let request = format!(r#"{{"type":"split","operations":[{}]}}"#, texts.join(","));
            split = session.ask(&request)?;
            if [split.parts.len(), split.reads.len()] != [chunk.len(); 2] {
                return Err(session
                    .failure("`parts` and `reads` of the model need an entry for each operation", &request));
            }
        }
        for ((operation, name), is_read) in chunk.iter().zip(split.parts).zip(split.reads) {
            if !(is_read && operation.is_info()) {
                let number = *numbers.entry(name.to_string()).or_insert_with(|| {
                    all.push(Part { name, operations: Vec::new() });
                    all.len() - 1
                });
                all[number].operations.push((operation.id, is_read));
            }
        }
    }
    Ok(all)
}

/// Right answers prove nothing unless something was written, and another answer may have depended on that.
fn too_few(context: Context<'_>, parts: &[Part]) -> Option<Problem> {
    let [mut answered, mut writes, mut written, mut later] = [0; 4];
    for part in parts {
        let operations = || part.operations.iter().map(|(id, is_read)| (context.operation(*id), *is_read));
        let first = operations().find(|(operation, is_read)| !is_read && !operation.is_fail());
        for (operation, is_read) in operations() {
            answered += u64::from(!operation.is_info());
            writes += u64::from(!is_read && !operation.is_fail());
            written += u64::from(!is_read && operation.is_ok());
            later += u64::from(first.is_some_and(|(first, _)| {
                first.id != operation.id && operation.returned().is_some_and(|at| at.i >= first.invoked.i)
            }));
        }
    }
    let ok_min = context.options.ok_min;
    let least = if context.history.conventions().reads_back { ok_min } else { 1 };
    let counts = [
        ("operations were answered", answered, least),
        ("writes succeeded", written, (writes / WRITES_SHARE).max((least / 3).clamp(1, 10))),
        ("answers came after a write to their part", later, 1),
    ];
    let (what, found, least) = counts.into_iter().find(|(_, found, least)| found < least && ok_min > 0)?;
    Some(Problem { line: None, kind: ProblemKind::TooFew { what: what.to_owned(), found, least } })
}
