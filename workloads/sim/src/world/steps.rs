//! Lets a member take a step, checks its effects, and schedules the parts of it that go on later.

use super::{Event, Part, World};
use crate::diagram;
use crate::faults::Moment;
use crate::member::{Effects, StateDigest};
use crate::time::TICK_US;
use rand::RngExt as _;
use server::node::REMOVED;
use std::hash::Hash as _;

/// Ticks between the attempts of a member to open the connections that it lacks.
const CONNECT_TICKS: u64 = 16;
/// Mean number of ticks between two backups of a member.
const BACKUP_TICKS: u32 = 500;

impl World {
    pub(super) fn tick(&mut self, at: usize) {
        self.hash_event(1, at);
        self.queue_in(TICK_US, Event::Tick(at, self.members[at].incarnation));
        let ticks = self.members[at].running.as_ref().map_or(0, |running| running.ticks);
        if ticks.is_multiple_of(CONNECT_TICKS) || !self.members[at].takes_part() {
            self.connect_peers(at);
        }
        if self.shell.backs_up && self.rng.random_ratio(1, BACKUP_TICKS) {
            self.members[at].back_up();
        }
        let mut effects = Effects::default();
        self.members[at].tick(&mut effects);
        self.step(at, effects);
        if self.members[at].takes_part() {
            self.on_tick(at);
            self.move_members(at);
        }
    }

    pub(super) fn step_part(&mut self, at: usize, part: Part) {
        self.hash_event(3 + part as u8, at);
        let Some(running) = &mut self.members[at].running else { return };
        match part {
            Part::Tasks => running.scheduled.tasks = false,
            Part::Write => {
                running.scheduled.write = false;
                running.node.finish_write();
            }
            Part::Apply => {
                running.scheduled.apply = false;
                running.node.apply();
            }
        }
        self.step(at, Effects::default());
    }

    /// Runs a member with the inputs that it has got. `effects` are those that it has had so far.
    pub(super) fn step(&mut self, at: usize, mut effects: Effects) {
        let took_part = self.members[at].takes_part();
        self.members[at].run(self.observer.committed(), &mut effects);
        if self.shell.audits_steps {
            self.members[at].audit(&effects);
        }
        if !took_part && self.members[at].takes_part() {
            self.log(|| format!("n{} takes part", at + 1));
            self.on_admission(at);
        }
        if let Err(broken) = self.check_effects(at, &mut effects) {
            self.violation.get_or_insert(broken);
        }
        self.notice_leader(at);
        if effects.has_new_image {
            self.on_moment(at, Moment::TakesImage);
        }
        for (to, packet) in effects.packets {
            self.send(at, (to.0 - 1) as usize, packet);
        }
        match effects.stopped {
            Some(why) => self.on_stop(at, &why),
            None => self.schedule_threads(at),
        }
        self.poll_clients(at);
    }

    fn check_effects(&mut self, at: usize, effects: &mut Effects) -> Result<(), String> {
        let Some((id, term)) = self.members[at].raft().map(|raft| (raft.id(), raft.term())) else {
            return Ok(());
        };
        effects.violation.take().map_or(Ok(()), Err)?;
        for entry in &effects.committed {
            self.log(|| format!("{id} commits {}", diagram::entry(entry)));
            self.observer.applied(id, term, entry, None).map_err(|broken| broken.to_string())?;
        }
        for (index, digest) in &effects.digests {
            (index.0, digest.sum()).hash(&mut self.trace);
            self.log(|| format!("{id} has applied entry {index}"));
            if let Some(part) = digest.difference(self.digests.entry(index.0).or_insert(*digest)) {
                return Err(format!(
                    "equal logs, different states: {id} after entry {index}; the {part} differ"
                ));
            }
        }
        if let Some((index, digest)) = effects.reread
            && let Some(part) = self.digests.get(&index.0).and_then(|first| digest.difference(first))
        {
            return Err(format!("the image of {id} at entry {index} has other {part} than its state"));
        }
        if let Some((index, digest)) = effects.restored
            && let Some(first) = self.digests.get(&index)
            && let Some(part) = digest.difference(first).filter(|part| StateDigest::RESTORED.contains(part))
        {
            return Err(format!("the backup of {id} at entry {index} has other {part} than its state"));
        }
        self.check_newcomers(at)?;
        let raft = if self.members[at].takes_part() { self.members[at].raft() } else { None };
        raft.map_or(Ok(()), |raft| self.observer.saw(&raft.view())).map_err(|broken| broken.to_string())
    }

    fn on_stop(&mut self, at: usize, why: &str) {
        self.log(|| format!("n{} stops: {why}", at + 1));
        if why == REMOVED {
            self.non_members.insert(at);
        } else if !self.members[at].takes_part() && self.lost_disks.contains(&at) {
            self.unusable_disks.insert(at);
        }
        self.crash(at);
    }

    fn schedule_threads(&mut self, at: usize) {
        let incarnation = self.members[at].incarnation;
        let Some(running) = &mut self.members[at].running else { return };
        let writes = running.node.is_writing() && !std::mem::replace(&mut running.scheduled.write, true);
        let applies = running.node.has_work() && !std::mem::replace(&mut running.scheduled.apply, true);
        if writes {
            let takes = self.draw_duration(self.plan.flush_us);
            let stuck = self.flushes_stuck_until.get(&at).map_or(0, |until| until.saturating_sub(self.now));
            self.queue_in(stuck + takes, Event::Step(at, incarnation, Part::Write));
        }
        if applies {
            let takes = self.draw_duration(self.shell.apply_us);
            self.queue_in(takes, Event::Step(at, incarnation, Part::Apply));
        }
    }

    /// Lets a member see soon what a client has sent.
    pub(super) fn schedule_tasks(&mut self, at: usize) {
        let member = &mut self.members[at];
        let Some(running) = &mut member.running else { return };
        let has_input = running.node.has_woken_tasks() || member.api.has_sockets();
        if has_input && !std::mem::replace(&mut running.scheduled.tasks, true) {
            let after = self.rng.random_range(50..500);
            let incarnation = member.incarnation;
            self.queue_in(after, Event::Step(at, incarnation, Part::Tasks));
        }
    }
}
