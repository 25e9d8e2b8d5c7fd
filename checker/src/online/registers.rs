//! Registers: the operations on a register are decided whenever none of them is open.
//!
//! Every anomaly found here is real. Only the check of the whole history covers serializable reads, differences between
//! members, and registers that were too busy or had too many operations with unknown outcome.

use std::collections::BTreeSet;

use super::pairing::{Paired, Pairing};
use super::{Check, OnlineProgress};
use crate::budget::Budget;
use crate::decode::{Start, refusal_op, register_op};
use crate::history::event::Event;
use crate::history::{Operation, Outcome};
use crate::linearizability::{OnlineResult, OnlineSearch};
use crate::options::Options;
use crate::render::{answer, invocation, moment, who};
use crate::spec::register::Register;

/// Maximum number of operations on a register without an idle moment; beyond that the register is given up.
const WINDOW_MAX: usize = 2_000;

/// The spec of the `register` workload, whose responses tell versions.
static SPEC: Register = Register { versions: true };
static SPEC_WITHOUT_VERSIONS: Register = Register { versions: false };

/// A check of registers that runs while the history is recorded.
pub struct Registers {
    online: OnlineSearch<'static, Register>,
    pairing: Pairing,
    start: Start,
    given_up: BTreeSet<String>,
    held_max: usize,
}

impl Registers {
    /// Starts a check. `options` set the limits for each window.
    pub fn new(options: &Options) -> Registers {
        Registers::of(&SPEC, options)
    }

    /// Starts a check of a store whose responses tell only values. Counting writes would multiply the states with each
    /// write of unknown outcome.
    pub fn without_versions(options: &Options) -> Registers {
        Registers::of(&SPEC_WITHOUT_VERSIONS, options)
    }

    fn of(spec: &'static Register, options: &Options) -> Registers {
        Registers {
            online: OnlineSearch::new(spec, Budget::new(options), WINDOW_MAX),
            pairing: Pairing::default(),
            start: Start::absent(),
            given_up: BTreeSet::new(),
            held_max: 0,
        }
    }

    fn ended(&mut self, operation: &Operation, at: u64) -> Option<String> {
        let key = operation.key.as_deref()?;
        let found = match register_op(operation, &mut self.start) {
            Ok(Some(op)) => match &operation.outcome {
                Outcome::Ok { .. } => self.online.returned(key, operation.id, op, at),
                Outcome::Fail { .. } => match refusal_op(operation, &op, &self.start) {
                    Some(op) => self.online.returned(key, operation.id, op, at),
                    None => self.online.failed(key, operation.id),
                },
                Outcome::Info { .. } => self.online.lost(key, operation.id, op),
            },
            // If a response cannot be decoded, the operation stays open, and the register is not decided any more.
            Ok(None) | Err(_) => None,
        };
        match found? {
            OnlineResult::Anomaly { part, stuck, .. } => {
                let failing = if stuck.id == operation.id {
                    format!(
                        "`{}` of {} was answered `{}`",
                        invocation(operation),
                        who(operation),
                        answer(operation)
                    )
                } else {
                    format!("{} was answered", stuck.id)
                };
                let ended = operation.ended().unwrap_or(operation.invoked);
                Some(format!(
                    "no valid order of key {part}: {failing}, which contradicts the operations before it; seen at {}",
                    moment(ended.t),
                ))
            }
            OnlineResult::Undecided { part, .. } => {
                self.given_up.insert(part);
                None
            }
        }
    }
}

impl Check for Registers {
    fn event(&mut self, event: &Event) -> Option<String> {
        match self.pairing.event(event)? {
            Paired::Invoked(operation) => {
                // Skip serializable reads, which have a weaker guarantee, and invalid operations, which the check of
                // the whole history reports.
                if let (Ok(Some(op)), Some(_)) = (register_op(operation, &mut self.start), &operation.key) {
                    self.online.invoked(&op.key, operation.id, event.i);
                    self.held_max = self.held_max.max(self.online.held());
                }
                None
            }
            Paired::Ended(operation) => self.ended(&operation, event.i),
        }
    }

    fn seen(&self) -> OnlineProgress {
        let (decided, given_up) = (self.online.decided(), self.given_up.clone());
        OnlineProgress { decided, held_max: self.held_max, given_up }
    }
}
