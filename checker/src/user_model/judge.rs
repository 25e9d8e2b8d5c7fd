//! Lets a model judge a whole history.

use rustc_hash::FxHashSet;
use serde::Deserialize;
use serde_json::json;

use super::harm::AFFECTED;
use super::session::{Failure, Session, encode, quoted};
use super::shown::describe_operations;
use crate::checks::{Context, REPORTED_MAX, ResultBuilder};
use crate::history::{OpId, Operation};
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Verdict, Why};
use crate::witness::{aside, witness};

const REQUEST: &str = r#"{"type":"judge"}"#;
const WITNESS_MAX: usize = 20;
pub(super) const METHOD: &str = "the model";

#[derive(Deserialize)]
struct Judgement {
    /// May be null, as Go writes an empty list, but not missing: any other object would then mean `valid`.
    #[serde(deserialize_with = "Option::deserialize")]
    anomalies: Option<Vec<Finding>>,
    unknown: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Finding {
    text: String,
    operations: Option<Vec<u32>>,
    /// The operations may be mere examples, so only this number tells the extent.
    affected: Option<usize>,
}

impl Finding {
    /// The first clause. The details follow it.
    fn rule(&self) -> String {
        let clause =
            [": ", ". "].iter().fold(&*self.text, |text, end| text.split(end).next().unwrap_or(text));
        quoted(clause.trim_end_matches('.'))
    }
}

pub(super) fn check(context: Context<'_>, session: &mut Session) -> Result<CheckResult, Failure> {
    let mut builder = ResultBuilder::new("judge");
    let operations = context.history.operations();
    session.load(&Vec::from_iter(operations.iter().map(|operation| with_times(context, operation))))?;
    let usual = std::mem::replace(&mut session.limit, context.options.time_limit);
    let Judgement { anomalies, unknown } = session.ask(REQUEST)?;
    session.limit = usual;
    let doubt = |text: &String| Verdict::unknown(Why::EngineCannot { what: quoted(text) });
    let mut verdict =
        unknown.iter().flatten().take(REPORTED_MAX).map(doubt).fold(Verdict::Valid, Verdict::merge);
    let anomalies = anomalies.unwrap_or_default();
    let affected: Option<Vec<usize>> =
        anomalies.iter().map(|finding| Some(finding.affected?.max(1))).collect();
    if let Some(sum) = affected.and_then(|each| each.into_iter().reduce(usize::saturating_add)) {
        builder.count(AFFECTED, sum);
    }
    // Many breaches of one rule must not hide that of another.
    let mut rules = FxHashSet::default();
    let (firsts, repeats): (Vec<_>, Vec<_>) =
        anomalies.iter().partition(|finding| rules.insert(finding.text.replace(char::is_numeric, "")));
    for finding in firsts.into_iter().chain(repeats).take(REPORTED_MAX) {
        let ids: Vec<OpId> =
            finding.operations.iter().flatten().rev().take(WITNESS_MAX).map(|id| OpId(*id)).collect();
        if let Some(id) = ids.iter().find(|id| id.index() >= operations.len()) {
            return Err(session
                .failure(&format!("the model names the operation {id}, which does not exist"), REQUEST));
        }
        let mut witness = witness(context.history, &ids, &ids[..ids.len().min(1)], Vec::new());
        witness.rules.insert(finding.rule());
        let numbers: Vec<u32> = witness.operations.iter().map(|operation| operation.id.0).collect();
        describe_operations(session, &mut witness.operations, &numbers)?;
        let when = ids.first().map(|id| aside(context.history, context.operation(*id))).unwrap_or_default();
        let sentence = quoted(&finding.text) + &when;
        verdict =
            verdict.merge(Verdict::of(vec![Anomaly { kind: AnomalyKind::WrongAnswer, sentence, witness }]));
    }
    builder.count("operations", operations.len());
    Ok(builder.end(METHOD, verdict))
}

fn with_times(context: Context<'_>, operation: &Operation) -> String {
    let more = json!({
        "id": operation.id,
        "node": operation.node,
        "invoked": operation.invoked.i,
        "invoked_ns": operation.invoked.t,
        "completed": operation.returned().map(|at| at.i),
        "completed_ns": operation.returned().map(|at| at.t),
        "final": context.history.is_final(operation),
    });
    let fields = encode(operation, true);
    format!("{},{}", &fields[..fields.len() - 1], &more.to_string()[1..])
}
