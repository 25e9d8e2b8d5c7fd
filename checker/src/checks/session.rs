//! The sessions of the `api` workload. Each operation returns a whole [`Session`].

use super::calls;
use super::context::{Context, REPORTED_MAX, ResultBuilder, not_observed, unknown_function, wrong_value};
use crate::history::lint::Problem;
use crate::session::{Session, judge};
use crate::verdict::{CheckResult, Verdict};

pub(super) fn check(context: Context<'_>) -> Result<CheckResult, Vec<Problem>> {
    let mut builder = ResultBuilder::new("reference");
    let mut requests = 0;
    let mut events = 0;
    let mut anomalies = Vec::new();
    for operation in context.history.operations().iter().filter(|operation| operation.f != calls::FUNCTION) {
        if operation.f != "session" {
            return Err(unknown_function(operation));
        }
        let (id, Some(answer)) = (operation.id, operation.answer()) else { continue };
        let session: Session = answer.parse().map_err(|error| wrong_value(operation, error))?;
        requests += session.exchanges.len();
        events += session.watches.iter().flat_map(|log| &log.batches).map(Vec::len).sum::<usize>();
        if let Some((kind, text)) = judge(&session)
            && anomalies.len() < REPORTED_MAX
        {
            let sentence = format!("{text}: {}", context.cite(id));
            anomalies.push(context.anomaly(kind, sentence, &[id]));
        }
    }
    builder.count("requests", requests);
    builder.count("events", events);
    let verdict = if requests == 0 { not_observed("a single answer") } else { Verdict::of(anomalies) };
    Ok(builder.end("replay of sessions", verdict))
}
