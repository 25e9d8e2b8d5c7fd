//! The cells of a backup under load and its restore, with a promised fault before, during or after them.

use super::edge::VICTIM;
use super::operation::Interruption;
use crate::acts::Stage;
use crate::episodes::Episode;
use cluster::faults::Fault;
use harness::scenario::{Break, Request, Step};
use std::fmt;

/// The load writes for this time before the backup, and again before the restore.
const WRITING_MS: u64 = 400;
/// The role of the node that takes the backup.
const SOURCE: &str = "source";
/// The harshest comes first.
const CRASHES: [&str; 4] = ["disk-power-loss-all", "kill-all", "disk-power-loss", "kill-one"];

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Rehearsal {
    Plain,
    /// One node is cut off, and is the first to be asked for the backup.
    CutOff,
    /// A node has missed writes, and has just started again.
    CatchingUp,
    /// One node is down during the backup.
    Down,
    /// The restored store crashes as soon as it has recovered.
    Crash(Fault),
    /// The fault hits the node that is taking the backup.
    InterruptedBackup(Interruption),
    /// The fault hits a node during a restore through a server, or else during the first start on the restored data.
    InterruptedRestore(Interruption),
}

impl Rehearsal {
    pub(super) fn all(stage: &Stage<'_>) -> Vec<Rehearsal> {
        let mut all = vec![Rehearsal::Plain];
        if stage.members.len() >= 3 && stage.has_failover {
            all.extend(stage.allows("partition-one").then_some(Rehearsal::CutOff));
            if stage.allows("kill-one") {
                all.extend([Rehearsal::CatchingUp, Rehearsal::Down]);
            }
        }
        let crash = CRASHES.into_iter().find(|name| stage.allows(name));
        all.extend(crash.and_then(|name| name.parse().ok()).map(Rehearsal::Crash));
        for by in Interruption::all(stage) {
            all.extend([Rehearsal::InterruptedBackup(by), Rehearsal::InterruptedRestore(by)]);
        }
        all
    }

    pub(super) fn steps(self, stage: &Stage<'_>) -> Episode {
        let mut steps = Episode::of(Step::sleep_ms(WRITING_MS));
        let disturbance = match self {
            Rehearsal::CutOff => Some(Break::isolate("any")),
            Rehearsal::CatchingUp | Rehearsal::Down => Some(Break::kill("any")),
            Rehearsal::Plain
            | Rehearsal::Crash(_)
            | Rehearsal::InterruptedBackup(_)
            | Rehearsal::InterruptedRestore(_) => None,
        };
        if let Some(disturbance) = disturbance {
            steps.step(disturbance.named(VICTIM));
            steps.step(Request::write(["any", "!victim"]).until_ok(stage.patience()));
            steps.step(Step::sleep_ms(WRITING_MS));
        }
        if self == Rehearsal::CatchingUp {
            steps.step(Step::heal(VICTIM));
        }
        if let Rehearsal::InterruptedBackup(by) = self {
            steps.step(Break::backup("all").named(SOURCE).detached_ms(Interruption::head_start_ms(stage)));
            interrupt(&mut steps, stage, by, SOURCE);
            steps.step(Step::Recovery(stage.recovery()));
        } else {
            steps.step(Break::backup("all"));
        }
        steps.step(Step::sleep_ms(WRITING_MS));
        if let Rehearsal::InterruptedRestore(by) = self {
            steps.step(Step::restore_detached_ms(Interruption::head_start_ms(stage)));
            interrupt(&mut steps, stage, by, "any");
        } else {
            steps.step(Step::restore());
        }
        if let Rehearsal::Crash(fault) = self {
            steps.step(Step::Recovery(stage.recovery()));
            steps.step(Break::fault(fault, None, None).for_ms(stage.moment_ms()));
        }
        steps.step(Step::Recovery(stage.recovery()));
        // Otherwise a mistake might show only in a later cell.
        steps.step(Request::new("read", "any"));
        steps
    }
}

fn interrupt(steps: &mut Episode, stage: &Stage<'_>, by: Interruption, node: &str) {
    by.steps(stage, node).into_iter().for_each(|step| steps.step(step));
    steps.step(Step::heal(VICTIM));
}

impl fmt::Display for Rehearsal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Rehearsal::Plain => f.write_str(" under load"),
            Rehearsal::CutOff => f.write_str(" beside a node that is cut off"),
            Rehearsal::CatchingUp => f.write_str(" after a restart"),
            Rehearsal::Down => f.write_str(" while a node is down"),
            Rehearsal::Crash(fault) => write!(f, ", then {fault}"),
            Rehearsal::InterruptedBackup(by) => write!(f, ", with {by} during the backup"),
            Rehearsal::InterruptedRestore(by) => write!(f, ", with {by} during the restore"),
        }
    }
}
