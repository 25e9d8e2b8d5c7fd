//! Collects the steps of a situation, and keeps their faults within the store's promise.

use super::stage::Stage;
use crate::episodes::Episode;
use harness::scenario::{Break, Step};
use std::collections::VecDeque;

const CUT: &str = "cut";

/// The situation needs a fault, or an overlap of faults, that the store need not survive.
#[derive(Debug)]
pub(super) struct BeyondPromise;

pub(super) type Written = Result<(), BeyondPromise>;

pub(super) struct Script<'a> {
    stage: &'a Stage<'a>,
    steps: Episode,
    isolated: Vec<String>,
    paused: Option<String>,
    /// The labels of the steps that keep messages or copies, the oldest first, and whether they hold a request up.
    kept: VecDeque<(String, bool)>,
    labels: u32,
    has_fault: bool,
    /// Whether a fault has ended since the store was last seen to be whole.
    is_recovering: bool,
}

impl<'a> Script<'a> {
    pub(super) fn new(stage: &'a Stage<'a>) -> Script<'a> {
        let (steps, isolated, kept) = Default::default();
        Script {
            stage,
            steps,
            isolated,
            paused: None,
            kept,
            labels: 0,
            has_fault: false,
            is_recovering: false,
        }
    }

    pub(super) fn step(&mut self, step: impl Into<Step>) {
        self.steps.step(step);
    }

    pub(super) fn wait_a_moment(&mut self) {
        self.step(Step::sleep_ms(self.stage.moment_ms()));
    }

    pub(super) fn may_overlap(&self) -> bool {
        self.stage.space.overlap_max > 1
    }

    /// Prepares for a step with this fault of the catalogue.
    pub(super) fn admit(&mut self, fault: &str) -> Written {
        let is_overlap = !self.isolated.is_empty() || self.paused.is_some() || !self.kept.is_empty();
        if !self.stage.allows(fault) || is_overlap && !self.may_overlap() {
            return Err(BeyondPromise);
        }
        if self.is_recovering && !self.may_overlap() {
            self.step(Step::recovery());
        }
        self.has_fault = true;
        self.is_recovering = true;
        Ok(())
    }

    /// Replaces the isolation before. Without nodes, it only ends that one.
    pub(super) fn isolate(&mut self, nodes: Vec<String>) -> Written {
        if nodes == self.isolated {
            return Ok(());
        }
        if !std::mem::take(&mut self.isolated).is_empty() {
            // The partitions of Maelstrom follow each other at once too.
            if nodes.is_empty() || !self.may_overlap() && !self.stage.space.shows_messages {
                self.step(Step::heal(CUT));
            } else {
                self.is_recovering = false;
            }
        }
        if !nodes.is_empty() {
            if self.stage.members.len() < 3 {
                return Err(BeyondPromise);
            }
            self.admit(if nodes.len() > 1 { "partition-minority" } else { "partition-one" })?;
            self.step(Break::isolate(nodes.clone()).named(CUT));
        }
        self.isolated = nodes;
        Ok(())
    }

    pub(super) fn has_isolated(&self) -> bool {
        !self.isolated.is_empty()
    }

    pub(super) fn pause(&mut self, node: &str) -> Written {
        self.admit("pause-one")?;
        self.step(Break::pause(node));
        self.paused = Some(node.to_owned());
        Ok(())
    }

    pub(super) fn has_paused(&self) -> bool {
        self.paused.is_some()
    }

    pub(super) fn resume(&mut self) {
        if self.paused.take().is_some() {
            self.step(Step::resume("all"));
        }
    }

    /// Adds steps that keep messages until one [`Script::release`].
    pub(super) fn keep(&mut self, fault: &str, steps: Vec<Break>, is_obstacle: bool) -> Written {
        self.admit(fault)?;
        self.labels += 1;
        let label = format!("late{}", self.labels);
        steps.into_iter().for_each(|step| self.step(step.named(&label)));
        self.kept.push_back((label, is_obstacle));
        Ok(())
    }

    pub(super) fn holds_messages(&self) -> bool {
        self.kept.iter().any(|(_, is_obstacle)| *is_obstacle)
    }

    /// Delivers the oldest kept messages. Returns whether a step had kept any.
    pub(super) fn release(&mut self) -> bool {
        let Some((label, _)) = self.kept.pop_front() else { return false };
        self.step(Step::release(&label));
        self.wait_a_moment();
        true
    }

    /// Leaves a whole cluster to the next situation. Returns `None` if nothing has disturbed it.
    pub(super) fn finish(mut self) -> Option<Episode> {
        self.step(Step::heal("all"));
        self.step(Step::recovery());
        self.has_fault.then_some(self.steps)
    }
}
