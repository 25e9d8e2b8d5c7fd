//! Echoes: each answer repeats its request.

use super::context::{Context, ResultBuilder, conclude, unknown_function};
use crate::history::Operation;
use crate::history::lint::Problem;
use crate::render::{answer, invocation, who};
use crate::verdict::{AnomalyKind, CheckResult};
use crate::witness::aside;

pub(super) fn check(context: Context<'_>) -> Result<CheckResult, Vec<Problem>> {
    let mut builder = ResultBuilder::new("echo");
    let operations = context.history.operations();
    if let Some(other) = operations.iter().find(|operation| operation.f != "echo") {
        return Err(unknown_function(other));
    }
    builder.count("echoes", operations.iter().filter(|echo| echo.is_ok()).count());
    let differs = |echo: &&Operation| echo.answer().is_some_and(|answer| *answer != echo.value);
    let verdict = conclude(&Vec::from_iter(operations.iter().filter(differs)), |echo| {
        let aside = aside(context.history, echo);
        let sentence =
            format!("wrong echo: {} sent `{}`, and got {}{aside}", who(echo), invocation(echo), answer(echo));
        context.anomaly(AnomalyKind::WrongAnswer, sentence, &[echo.id])
    });
    Ok(builder.end("comparison", verdict))
}
