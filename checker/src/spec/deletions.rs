//! Registers whose deletions tell that they found a value.

use super::SequentialSpec;
use super::register::{Register, RegisterOp, RegisterState};

#[derive(Clone, Copy, Debug)]
pub(crate) struct Deletions {
    /// The initial value; `None` if no operation writes it.
    pub(crate) start: Option<i64>,
    /// The value that a deletion writes.
    pub(crate) absent: i64,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct DeletionOp {
    pub(crate) op: RegisterOp,
    /// Whether the register must have had a value.
    pub(crate) found_value: bool,
}

const REGISTER: Register = Register { versions: false };

impl SequentialSpec for Deletions {
    type State = RegisterState;
    type Op = DeletionOp;

    fn init(&self) -> RegisterState {
        RegisterState { value: self.start, ..RegisterState::default() }
    }

    fn step(&self, state: &RegisterState, op: &DeletionOp) -> Option<RegisterState> {
        REGISTER.step(state, &op.op).filter(|_| !op.found_value || state.value != Some(self.absent))
    }

    fn read_only(&self, op: &DeletionOp) -> bool {
        REGISTER.read_only(&op.op)
    }

    fn touches<'a>(&self, op: &'a DeletionOp, parts: &mut Vec<&'a str>) -> bool {
        REGISTER.touches(&op.op, parts)
    }

    fn observes(&self, op: &DeletionOp, write: &DeletionOp) -> bool {
        op.found_value || REGISTER.observes(&op.op, &write.op)
    }

    fn describe(&self, state: &RegisterState) -> String {
        if state.value == Some(self.absent) { "absent".to_owned() } else { REGISTER.describe(state) }
    }
}
