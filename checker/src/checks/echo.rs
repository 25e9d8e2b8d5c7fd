//! Echoes: each answer repeats its request.

use super::context::{Context, ResultBuilder, conclude};
use crate::history::Operation;
use crate::history::lint::{Problem, ProblemKind};
use crate::render::{answer, invocation, who};
use crate::verdict::{Anomaly, AnomalyKind, CheckResult};
use crate::witness::{aside, witness};

pub(super) fn check(context: Context<'_>) -> Result<CheckResult, Vec<Problem>> {
    let (mut builder, operations) = (ResultBuilder::new("echo"), context.history.operations());
    if let Some(other) = operations.iter().find(|operation| operation.f != "echo") {
        return Err(vec![Problem { line: None, kind: ProblemKind::UnknownFunction { f: other.f.clone() } }]);
    }
    builder.count("echoes", operations.iter().filter(|echo| echo.is_ok()).count());
    let differs = |echo: &&Operation| echo.answer().is_some_and(|answer| *answer != echo.value);
    let verdict = conclude(&Vec::from_iter(operations.iter().filter(differs)), |echo| Anomaly {
        kind: AnomalyKind::WrongAnswer,
        sentence: format!(
            "wrong echo: {} sent `{}`, and got {}{}",
            who(echo),
            invocation(echo),
            answer(echo),
            aside(context.history, echo)
        ),
        witness: witness(context.history, &[echo.id], &[echo.id], Vec::new()),
    });
    Ok(builder.end("comparison", verdict))
}
