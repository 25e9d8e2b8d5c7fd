//! The sessions of the `api` workload. Each operation returns a whole [`Session`].

use super::calls;
use super::context::{Context, REPORTED_MAX, ResultBuilder, not_observed};
use crate::history::lint::{Problem, ProblemKind};
use crate::render::who;
use crate::session::{Session, judge};
use crate::verdict::{Anomaly, CheckResult, Verdict};
use crate::witness::{circumstances, witness};

pub(super) fn check(context: Context<'_>) -> Result<CheckResult, Vec<Problem>> {
    let mut builder = ResultBuilder::new("reference");
    let (mut requests, mut events, mut anomalies) = (0, 0, Vec::new());
    for operation in context.history.operations().iter().filter(|operation| operation.f != calls::FUNCTION) {
        let problem = |kind| vec![Problem { line: None, kind }];
        if operation.f != "session" {
            return Err(problem(ProblemKind::UnknownFunction { f: operation.f.clone() }));
        }
        let (id, Some(answer)) = (operation.id, operation.answer()) else { continue };
        let session: Session = answer
            .parse()
            .map_err(|error| problem(ProblemKind::WrongValue { op: id, why: error.to_string() }))?;
        requests += session.exchanges.len();
        events += session.watches.iter().flat_map(|log| &log.batches).map(Vec::len).sum::<usize>();
        if let Some((kind, text)) = judge(&session).filter(|_| anomalies.len() < REPORTED_MAX) {
            let sentence =
                format!("{text}: {id} of {} ({})", who(operation), circumstances(context.history, operation));
            anomalies.push(Anomaly {
                kind,
                sentence,
                witness: witness(context.history, &[id], &[id], Vec::new()),
            });
        }
    }
    builder.count("requests", requests);
    builder.count("events", events);
    let verdict = if requests == 0 { not_observed("a single answer") } else { Verdict::of(anomalies) };
    Ok(builder.end("replay of sessions", verdict))
}
