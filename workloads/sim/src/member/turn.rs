//! A member's turns, in the order that the server's replica determines.

use super::{Effects, Member, Packet, Running, Task, image::remaining_chunks};
use crate::backend::Reply;
use raft::{Body, Entry, Message, Ready, Saved, SnapshotMeta};
use server::{
    cluster,
    error::ApiError,
    replica::{Answers, Batch, Decided, Host, Input, Outgoing, PeerMessage, Replica, Unsaved, office},
};

/// Ticks between checks for expired leases.
const SCAN_TICKS: u64 = 5;

impl Member {
    /// Processes an input, either now or when the disk is idle.
    pub(crate) fn input(&mut self, input: Input, effects: &mut Effects) {
        let Some(running) = self.running.as_mut().filter(|_| effects.stopped.is_none()) else { return };
        let is_tick = |input: &Input| matches!(input, Input::Tick);
        if running.unsaved.is_none() {
            self.feed(input, effects);
            self.take_turns(effects);
        } else if !is_tick(&input) || !running.inbox.iter().any(is_tick) {
            // Time that the member slept through does not count twice.
            running.inbox.push(input);
        }
    }

    /// Continues after the disk has finished a write.
    pub(crate) fn saved(&mut self, effects: &mut Effects) {
        let Some(running) = &mut self.running else { return };
        let Some(unsaved) = running.unsaved.take() else { return };
        let inbox = std::mem::take(&mut running.inbox);
        self.finish(unsaved, effects);
        if effects.stopped.is_none() {
            inbox.into_iter().for_each(|input| self.feed(input, effects));
            self.take_turns(effects);
        }
    }

    fn feed(&mut self, input: Input, effects: &mut Effects) {
        match (&mut self.running, input) {
            (Some(_), Input::Tick) => self.tick(effects),
            (Some(running), input) => step(&mut running.replica, input, effects),
            (None, _) => {}
        }
    }

    fn tick(&mut self, effects: &mut Effects) {
        let Some(running) = &mut self.running else { return };
        self.backend.state_mut().scrub(self.plan.scrub);
        running.ticks += 1;
        if running.ticks.is_multiple_of(SCAN_TICKS) && running.revocation.is_none() {
            running.revocation = office::expired(&self.backend).map(|expired| {
                let backend = self.backend.clone();
                Box::pin(async move { expired.end(&backend).await }) as Task
            });
        }
        step(&mut running.replica, Input::Tick, effects);
        let change = cluster::change_to_propose(self.backend.state().roster(), running.replica.raft());
        if let Some(change) = change {
            step(&mut running.replica, Input::Change(change), effects);
        }
    }

    /// Takes turns until there is no more work, or the disk is busy. At least one: reads may wait even if Raft has no
    /// output.
    fn take_turns(&mut self, effects: &mut Effects) {
        let has_turn = |running: &Running| running.unsaved.is_none() && running.replica.has_turn();
        self.turn(effects);
        while effects.stopped.is_none() && self.running.as_ref().is_some_and(has_turn) {
            self.turn(effects);
        }
    }

    fn turn(&mut self, effects: &mut Effects) {
        let Some(running) = &mut self.running else { return };
        let turn = running.replica.turn();
        if turn.is_empty() {
            return self.end_turn(effects);
        }
        let unsaved = turn.begin(&mut Acting { member: self, effects });
        if !unsaved.writes() {
            self.finish(unsaved, effects);
        } else if let Some(running) = &mut self.running {
            running.unsaved = Some(unsaved);
            effects.saving = true;
        }
    }

    fn finish(&mut self, unsaved: Unsaved, effects: &mut Effects) {
        let mark = match unsaved.finish(&mut Acting { member: self, effects }) {
            Ok(mark) => mark,
            Err(why) => {
                effects.stopped = Some(why);
                return;
            }
        };
        let Some(running) = &mut self.running else { return };
        step(&mut running.replica, Input::Persisted(mark), effects);
        step(&mut running.replica, Input::Applied(running.applier.applied()), effects);
        self.end_turn(effects);
    }

    fn end_turn(&mut self, effects: &mut Effects) {
        let Some(running) = &self.running else { return };
        running.reads.assert_served_up_to(running.applier.applied());
        self.begin_image();
        self.continue_image(effects);
    }

    pub(super) fn answer_all(&mut self, answers: Answers) {
        if answers.outcomes.is_empty() && answers.reads.is_empty() {
            return;
        }
        for (number, outcome) in answers.outcomes {
            self.answer(number, outcome.map(Reply::Applied));
        }
        for number in answers.reads {
            self.answer(number, Ok(Reply::Serve));
        }
    }

    fn answer(&mut self, number: u64, reply: Result<Reply, ApiError>) {
        match (&mut self.running, &reply) {
            (Some(running), Ok(Reply::Serve)) => running.reads.serve(number, running.applier.applied()),
            (Some(running), Err(_)) => running.reads.refuse(number),
            (None, _) | (_, Ok(Reply::Applied(_))) => {}
        }
        if let Some(at) = self.open_requests.iter().position(|open| *open == number) {
            self.open_requests.swap_remove(at);
            self.backend.reply(number, reply);
        }
    }
}

/// A member in a turn, with the effects so far.
struct Acting<'a> {
    member: &'a mut Member,
    effects: &'a mut Effects,
}

impl Host for Acting<'_> {
    type Error = String;

    fn send(&mut self, messages: Vec<Message>, outgoing: Vec<Outgoing>) {
        if messages.is_empty() && outgoing.is_empty() {
            return;
        }
        let Some(running) = &mut self.member.running else { return };
        for mut message in messages {
            let to = message.to;
            let Body::InstallSnapshot { meta } = &mut message.body else {
                if self.member.disconnected.contains(&to) {
                    step(&mut running.replica, Input::Unreachable(to), self.effects);
                } else {
                    self.effects.packets.push((to, Packet::Peer(PeerMessage::Raft(message))));
                }
                continue;
            };
            meta.clone_from(running.applier.meta());
            let state = self.member.backend.state();
            let chunks = remaining_chunks(&state, &mut state.begin_image(), self.member.plan.chunk_bytes);
            self.effects.packets.push((to, Packet::Image { message, chunks }));
        }
        for outgoing in outgoing {
            if self.member.disconnected.contains(&outgoing.to) {
                step(&mut running.replica, Input::Undelivered(outgoing), self.effects);
            } else {
                self.effects.packets.push((outgoing.to, Packet::Peer(outgoing.message)));
            }
        }
    }

    fn refuse(&mut self, refused: Vec<(u64, ApiError)>) {
        for (number, why) in refused {
            self.member.answer(number, Err(why));
        }
    }

    fn apply(&mut self, entries: Vec<Entry>) {
        let Member { id, backend, running: Some(running), .. } = &mut *self.member else { return };
        let mut answers = Answers::default();
        for entry in entries {
            let mut state = backend.state_mut();
            state.copy_medium_values(id.0.is_multiple_of(2));
            state.record_events(backend.is_watched());
            running.applier.apply(&mut state, Batch::prepare(vec![entry.clone()]), &mut answers);
            let (news, revision) = (state.take_effects(), state.kv().revision());
            self.effects.applied.push((entry, running.digester.digest(&state)));
            drop(state);
            backend.publish(news, revision);
        }
        if running.applier.applied() >= running.serves_from {
            backend.set_serving(true);
        }
        self.member.answer_all(answers);
    }

    fn serve(&mut self, reads: Vec<Decided>) {
        let Some(running) = &mut self.member.running else { return };
        let mut answers = Answers::default();
        for decided in reads {
            running.reads.decide(&decided);
            running.applier.wait(decided, &mut answers);
        }
        self.member.answer_all(answers);
    }

    fn save(&mut self, ready: Ready) -> Result<Saved, String> {
        let running = self.member.running.as_mut().ok_or("the member is down")?;
        ready.save(&mut running.wal).map_err(|error| error.to_string())
    }

    fn install(&mut self, image: SnapshotMeta) -> Result<(), String> {
        self.member.install(image, self.effects).map_err(|error| error.to_string())
    }

    fn refuse_lost(&mut self, numbers: Vec<u64>) {
        for number in numbers {
            self.member.answer(number, Err(ApiError::NoLeader));
        }
    }
}

pub(super) fn step(replica: &mut Replica, input: Input, effects: &mut Effects) {
    if let Err(error) = replica.step(input)
        && error.is_violation()
    {
        let id = replica.raft().id();
        effects.violation.get_or_insert_with(|| format!("{id}: raft refused an input: {error}"));
    }
}
