//! Collects the steps of a situation, and keeps their faults within the store's promise.

use super::stage::Stage;
use crate::episodes::Episode;
use cluster::faults::{Family, Fault, Shape};
use cluster::testbed::gate::Handling;
use harness::scenario::{Break, Step};
use std::collections::VecDeque;

const CUT: &str = "cut";
const MUTED: &str = "muted";
const DOWN: &str = "down";

/// The situation needs a fault, or an overlap of faults, that the store need not survive.
#[derive(Debug)]
pub(super) struct BeyondPromise;

pub(super) type Written = Result<(), BeyondPromise>;

pub(super) struct Script<'a> {
    stage: &'a Stage<'a>,
    steps: Episode,
    isolated: Vec<String>,
    /// Whether single links stand for that isolation.
    is_cut_by_links: bool,
    paused: Vec<String>,
    is_down: bool,
    /// The ends of the link of a server whose bytes are held.
    held_link: Option<[String; 2]>,
    /// The labels of the steps that keep messages or copies, the oldest first, and whether they hold a request up.
    kept: VecDeque<(String, bool)>,
    labels: u32,
    /// Whether a fault has ended since the store was last seen to be whole.
    is_recovering: bool,
}

impl<'a> Script<'a> {
    pub(super) fn new(stage: &'a Stage<'a>) -> Script<'a> {
        Script {
            stage,
            steps: Episode::default(),
            isolated: Vec::new(),
            is_cut_by_links: false,
            paused: Vec::new(),
            is_down: false,
            held_link: None,
            kept: VecDeque::new(),
            labels: 0,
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
    pub(super) fn admit(&mut self, fault: Fault) -> Written {
        let of_messages = fault.family() == Family::Message;
        let in_force = self.faults_in_force(fault.family() == Family::Partition || of_messages);
        let is_beyond = if self.may_overlap() {
            !of_messages && in_force >= self.stage.space.overlap_max
        } else {
            !self.is_whole()
        };
        if !self.stage.allows(fault) || is_beyond {
            return Err(BeyondPromise);
        }
        if self.is_recovering && !self.may_overlap() {
            self.recover();
        }
        self.is_recovering = true;
        Ok(())
    }

    /// All cut and held links together are one partition, which a further fault on links only changes.
    fn faults_in_force(&self, is_next_on_links: bool) -> usize {
        let has_partition = !is_next_on_links && (self.has_isolated() || self.held_link.is_some());
        self.paused.len() + usize::from(self.is_down) + usize::from(has_partition)
    }

    fn is_whole(&self) -> bool {
        self.faults_in_force(false) == 0 && self.kept.is_empty()
    }

    /// Waits until each node serves, unless a fault is in force.
    pub(super) fn recover(&mut self) {
        if self.is_whole() {
            self.step(Step::Recovery(self.stage.recovery()));
            self.is_recovering = false;
        }
    }

    /// Replaces the isolation before. Without nodes, it only ends that one.
    pub(super) fn isolate(&mut self, nodes: Vec<String>) -> Written {
        if nodes == self.isolated {
            return Ok(());
        }
        let spared =
            self.held_link.clone().filter(|ends| matches!(&nodes[..], [node] if ends.contains(node)));
        if !std::mem::take(&mut self.isolated).is_empty() {
            if std::mem::take(&mut self.is_cut_by_links) {
                self.step(Step::heal(CUT));
                self.step(Step::heal(MUTED));
            // The partitions of Maelstrom follow each other at once too.
            } else if nodes.is_empty()
                || spared.is_some()
                || !self.may_overlap() && !self.stage.space.shows_messages
            {
                self.step(Step::heal(CUT));
            } else {
                self.is_recovering = false;
            }
        }
        if let Some([from, to]) = spared {
            // A cut of this link would also stop the held bytes when they are released.
            self.admit(Fault::Partition(Shape::Bridge))?;
            self.step(Break::cut(nodes.clone(), vec![format!("!{from}"), format!("!{to}")]).named(CUT));
            self.step(Break::intercept(Handling::Hold, None, &*to, &*from).named(MUTED).optional());
            self.is_cut_by_links = true;
        } else if !nodes.is_empty() {
            if self.stage.members.len() < 3 {
                return Err(BeyondPromise);
            }
            self.admit(if nodes.len() > 1 { Fault::Partition(Shape::Minority) } else { Fault::PARTITION })?;
            self.step(Break::isolate(nodes.clone()).named(CUT));
        }
        self.isolated = nodes;
        Ok(())
    }

    pub(super) fn has_isolated(&self) -> bool {
        !self.isolated.is_empty()
    }

    pub(super) fn pause(&mut self, node: &str) -> Written {
        if !self.has_paused(node) {
            self.admit(Fault::PAUSE)?;
            self.step(Break::pause(node));
            self.paused.push(node.to_owned());
        }
        Ok(())
    }

    pub(super) fn has_paused(&self, node: &str) -> bool {
        self.paused.iter().any(|paused| paused == node)
    }

    /// `node` may be `all`.
    pub(super) fn resume(&mut self, node: &str) {
        if self.paused.extract_if(.., |paused| node == "all" || paused == node).count() > 0 {
            self.step(Step::resume(node));
        }
    }

    /// Kills a node, which stays down until [`Script::start`].
    pub(super) fn take_down(&mut self, node: &str) -> Written {
        if !self.is_down {
            self.admit(Fault::KILL)?;
            self.step(Break::kill(node).named(DOWN));
            self.is_down = true;
        }
        Ok(())
    }

    /// Does not wait for the start, so that the next event may fall into it. Returns whether a node was down.
    pub(super) fn start(&mut self) -> bool {
        if self.is_down {
            self.step(Step::start(DOWN));
        }
        std::mem::take(&mut self.is_down)
    }

    /// Holds the bytes of one link of a server until one [`Script::release`].
    pub(super) fn hold_link(&mut self, from: &str, to: &str) -> Written {
        self.keep(
            Fault::Partition(Shape::OneWay),
            vec![Break::intercept(Handling::Hold, None, from, to)],
            true,
        )?;
        self.held_link = Some([from, to].map(String::from));
        Ok(())
    }

    /// Adds steps that keep messages until one [`Script::release`].
    pub(super) fn keep(&mut self, fault: Fault, steps: Vec<Break>, is_obstacle: bool) -> Written {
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
        self.held_link = None;
        self.wait_a_moment();
        true
    }

    /// Leaves a whole cluster to the next situation.
    pub(super) fn finish(mut self) -> Episode {
        self.step(Step::heal("all"));
        self.step(Step::Recovery(self.stage.recovery()));
        self.steps
    }
}
