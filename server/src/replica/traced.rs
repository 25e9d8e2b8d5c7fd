//! A Raft node whose inputs and outputs can be recorded.

use raft::ready::Ready;
use raft::{Input, Raft, StepError};
use std::fmt::Debug;
use std::ops::Deref;

/// Records the inputs and outputs of a Raft node in order. Together with the initial state they determine it
/// completely, because equal nodes stay equal if they get equal inputs.
pub trait Recorder: Debug + Send {
    /// Called before the node handles this input.
    fn input(&mut self, input: &Input);

    /// Called when the node has returned this output.
    fn turn(&mut self, ready: &Ready);
}

/// A Raft node with an optional recorder.
#[derive(Debug)]
pub(super) struct Traced {
    raft: Raft,
    recorder: Option<Box<dyn Recorder>>,
}

impl Traced {
    pub(super) fn new(raft: Raft) -> Traced {
        Traced { raft, recorder: None }
    }

    pub(super) fn record(&mut self, recorder: Box<dyn Recorder>) {
        self.recorder = Some(recorder);
    }

    pub(super) fn step(&mut self, input: Input) -> Result<(), StepError> {
        if let Some(recorder) = &mut self.recorder {
            recorder.input(&input);
        }
        self.raft.step(input)
    }

    pub(super) fn ready(&mut self) -> Ready {
        let ready = self.raft.ready();
        if let Some(recorder) = &mut self.recorder {
            recorder.turn(&ready);
        }
        ready
    }
}

impl Deref for Traced {
    type Target = Raft;

    fn deref(&self) -> &Raft {
        &self.raft
    }
}
