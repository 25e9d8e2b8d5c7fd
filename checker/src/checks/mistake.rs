//! Names the mistake of a register that has no valid order, as an engineer would. Each name is proved by the operations that it quotes.

use crate::history::accesses::{reads, writes};
use crate::history::{History, Operation};
use crate::render::{answer, invocation, plain, who};
use crate::witness::{Overwritten, overwritten, when};
use crate::workloads::Spec;
use serde_json::Value;

/// `failing` fits no order of the `witness`. Returns `None` if no usual mistake explains that.
pub(super) fn name(history: &History, witness: &[&Operation], failing: &Operation) -> Option<String> {
    let case = Case { history, witness, failing };
    let mistakes =
        [Case::double_swap, Case::baseless_swap, Case::second_effect, Case::missed_write, Case::old_state];
    mistakes.into_iter().find_map(|mistake| mistake(&case))
}

struct Case<'a> {
    history: &'a History,
    witness: &'a [&'a Operation],
    failing: &'a Operation,
}

fn precedes(one: &Operation, other: &Operation) -> bool {
    one.returned().is_some_and(|at| at.i < other.invoked.i)
}

/// The value from which a compare-and-set has succeeded.
fn swapped_from(operation: &Operation) -> Option<Value> {
    let has_swapped = operation.f == "cas" && operation.is_ok() && !writes(operation).is_empty();
    if has_swapped { operation.value.read().get(0).cloned() } else { None }
}

/// The value that an operation on one key has found there.
fn found(operation: &Operation) -> Option<Value> {
    if operation.f == "txn" {
        return None;
    }
    swapped_from(operation).or_else(|| Some(reads(operation).pop()?.1))
}

impl<'a> Case<'a> {
    fn key(&self) -> String {
        self.failing.key.as_ref().map(|key| format!(" of key {key}")).unwrap_or_default()
    }

    fn is_same(&self, one: &Value, other: &Value) -> bool {
        self.history.codes().number(one) == self.history.codes().number(other)
    }

    fn of_key(&self) -> impl Iterator<Item = &'a Operation> {
        let is_plain = self.history.spec() == Spec::Register;
        let key = &self.failing.key;
        self.history.operations().iter().filter(move |operation| is_plain && operation.key == *key)
    }

    /// The operations that may have written this value before the failing one ended; `None` if it may be the initial state.
    fn writers(&self, value: &Value) -> Option<Vec<&'a Operation>> {
        let is_initial =
            value.is_null() || self.history.initial().is_some_and(|initial| self.is_same(initial, value));
        let has_value = |operation: &&Operation| {
            writes(operation).iter().any(|(_, written)| self.is_same(written, value))
        };
        let possible =
            self.of_key().filter(|operation| !operation.is_fail() && !precedes(self.failing, operation));
        (!is_initial && self.history.spec() == Spec::Register).then(|| possible.filter(has_value).collect())
    }

    fn sole_writer(&self, value: &Value) -> Option<&'a Operation> {
        self.writers(value).filter(|writers| writers.len() == 1)?.pop()
    }

    fn baseless_swap(&self) -> Option<String> {
        let from = swapped_from(self.failing)?;
        self.writers(&from)?.is_empty().then(|| {
            format!(
                "a compare-and-set succeeded from a value that was never written: `{}` of {} returned `{}`{}",
                invocation(self.failing),
                who(self.failing),
                answer(self.failing),
                when(self.history, self.failing)
            )
        })
    }

    fn double_swap(&self) -> Option<String> {
        let from = swapped_from(self.failing)?;
        let writer = self.sole_writer(&from)?;
        let changes = |swap: &Operation| !self.is_same(&swap.value.read()[1], &from);
        let is_rival = |other: &&&Operation| {
            other.id != self.failing.id
                && changes(other)
                && swapped_from(other).is_some_and(|own| self.is_same(&own, &from))
        };
        if !changes(self.failing) {
            return None;
        }
        let rival = self.witness.iter().find(is_rival)?;
        Some(format!(
            "two compare-and-sets{} from {} both succeeded: {} of {} and {} of {}{}, but only {} wrote that value",
            self.key(),
            plain(&from),
            rival.id,
            who(rival),
            self.failing.id,
            who(self.failing),
            when(self.history, self.failing),
            writer.id
        ))
    }

    /// An operation that proves a state other than `value` between the two.
    fn between(&self, earlier: &Operation, value: &Value) -> Option<&'a Operation> {
        let is_other = |state: Value| !self.is_same(&state, value);
        let shows_other = |operation: &Operation| {
            found(operation).is_some_and(is_other)
                || writes(operation).into_iter().any(|(_, written)| is_other(written))
        };
        let is_between =
            |one: &&&Operation| one.is_ok() && precedes(earlier, one) && precedes(one, self.failing);
        self.witness.iter().filter(is_between).copied().find(|operation| shows_other(operation))
    }

    /// A value has come back while its write was still open, so that the store may have repeated the write.
    fn second_effect(&self) -> Option<String> {
        let value = found(self.failing)?;
        let writer = self.sole_writer(&value)?;
        let saw_it = |one: &&&Operation| found(one).is_some_and(|own| self.is_same(&own, &value));
        let (first, other) = self
            .witness
            .iter()
            .filter(saw_it)
            .find_map(|first| Some((first, self.between(first, &value)?)))?;
        (!precedes(writer, other)).then(|| {
            format!(
                "a request took effect twice, or a node answered from an old state: only {} `{}` wrote that value. {} saw it, {} then \
                 had another, and {} saw it again{}",
                writer.id,
                invocation(writer),
                first.id,
                other.id,
                who(self.failing),
                when(self.history, self.failing)
            )
        })
    }

    fn missed_write(&self) -> Option<String> {
        let Case { history, failing, .. } = *self;
        let Overwritten { key, has_source, newer: write } = overwritten(history, self.witness, failing)?;
        let finding = if self.is_lost(write) {
            "lost write"
        } else if has_source {
            "stale read"
        } else {
            "stale read or lost write"
        };
        let ms = failing.invoked.t.saturating_sub(write.ended().map_or(0, |at| at.t)) / 1_000_000;
        Some(format!(
            "{finding} of key {key}: {} read {}{}, but `{}` had been acknowledged {}earlier",
            who(failing),
            answer(failing),
            when(history, failing),
            invocation(write),
            if ms > 0 { format!("{ms} ms ") } else { String::new() }
        ))
    }

    /// Whether no later answer has the write, and the final reads of several nodes agree on the older value.
    fn is_lost(&self, write: &Operation) -> bool {
        let (Some(old), Some((_, new))) = (found(self.failing), writes(write).pop()) else { return false };
        // The failing read may itself be a final one, and follow that of a node which has the write.
        let is_later = |one: &&Operation| {
            one.invoked.i >= self.failing.invoked.i || self.history.is_final(one) && precedes(write, one)
        };
        let later = || self.of_key().filter(is_later);
        let mut finals = later().filter(|one| self.history.is_final(one) && one.is_ok()).peekable();
        let first_node = finals.peek().map(|read| &read.node);
        let finals: Vec<&Operation> = finals.collect();
        finals.iter().any(|read| Some(&read.node) != first_node)
            && finals.iter().all(|read| found(read).is_some_and(|value| self.is_same(&value, &old)))
            && later().filter_map(found).all(|value| !self.is_same(&value, &new))
    }

    /// The value had been replaced, as an earlier answer shows.
    fn old_state(&self) -> Option<String> {
        let value = found(self.failing)?;
        let newer = self.between(self.sole_writer(&value)?, &value)?;
        Some(format!(
            "a node answered from an old state{}: `{}` of {} found {}{}, but {} `{}` had already ended with `{}`",
            self.key(),
            invocation(self.failing),
            who(self.failing),
            plain(&value),
            when(self.history, self.failing),
            newer.id,
            invocation(newer),
            answer(newer)
        ))
    }
}
