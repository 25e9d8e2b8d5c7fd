//! Records where the import has given an answer another meaning, so that the output can say so and quote the file.

use std::collections::{BTreeMap, BTreeSet};

use super::super::json::JsonKind;
use super::super::text::short;
use super::super::{Json, OpId, Operation, Origin, Outcome};
use super::words::{Named, READS, named};

/// Maximum number of rewritten answers that the output names.
const NAMED_MAX: usize = 12;
pub(super) const SWITCH: &str = "(not with --map values=exact)";

#[derive(Clone, Debug, Default)]
pub(super) struct Rewrites {
    /// The original answer of each rewritten call. A witness prints it after the call's number.
    pub(super) originals: BTreeMap<OpId, String>,
    meanings: BTreeSet<String>,
}

impl Rewrites {
    pub(super) const NONE: Rewrites = Rewrites { originals: BTreeMap::new(), meanings: BTreeSet::new() };

    /// Applies a change, and notes the words, flags and numbers among the answers that it has replaced.
    pub(super) fn watch(&mut self, operations: &mut [Operation], change: impl FnOnce(&mut [Operation])) {
        let before: Vec<(OpId, Json)> =
            operations.iter().filter_map(|call| Some((call.id, plain_answer(call)?.clone()))).collect();
        change(operations);
        for (id, answer) in before {
            let call = &operations[id.index()];
            let Some(meaning) = meaning(call, &answer) else { continue };
            let answer = short(&answer.to_string());
            if self.meanings.len() < NAMED_MAX {
                self.meanings.insert(format!("the answer {answer} to `{}` means {meaning}", call.f));
            }
            self.originals.insert(id, format!("was answered {answer}"));
        }
    }

    pub(super) fn report(&mut self, origin: &mut Origin) {
        let meanings: Vec<String> = std::mem::take(&mut self.meanings).into_iter().collect();
        let said = format!("{} {SWITCH}", meanings.join(", "));
        if !meanings.is_empty() && !origin.assumptions.contains(&said) {
            origin.assumptions.push(said);
        }
    }
}

fn plain_answer(call: &Operation) -> Option<&Json> {
    call.answer().filter(|answer| !matches!(answer.kind(), JsonKind::Array | JsonKind::Object))
}

/// Returns the meaning that the import gave an answer, or `None` if the meaning is unchanged.
fn meaning(call: &Operation, answer: &Json) -> Option<String> {
    let is_acknowledgement = || {
        *answer == call.value && !READS.contains(&&*call.f)
            || call.f == "cas"
            || answer.as_str().is_some_and(|word| named(word) == Some(Named::Ok))
    };
    match &call.outcome {
        Outcome::Fail { .. } => Some("`fail`".to_owned()),
        Outcome::Info { .. } => Some("`info`".to_owned()),
        Outcome::Ok { .. } => match plain_answer(call).filter(|new| *new != answer)? {
            new if new.is_null() => (!is_acknowledgement()).then(|| "that there was nothing".to_owned()),
            // A table has no truth values.
            new => (!answer.as_str().is_some_and(|word| word.eq_ignore_ascii_case(&new.to_string())))
                .then(|| new.to_string()),
        },
    }
}
