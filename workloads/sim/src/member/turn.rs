//! A member's turns, in the order that the server's replica determines.

use super::{Effects, Member, Packet, Task, image::chunks};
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
    /// Processes turns until there is no more work, or the disk is busy.
    pub(super) fn process_inbox(&mut self, effects: &mut Effects) {
        let mut first = true;
        loop {
            let Some(running) = &mut self.running else { return };
            if running.unsaved.is_some() || effects.stopped.is_some() {
                return;
            }
            let mut inbox = std::mem::take(&mut running.inbox);
            for input in inbox.drain(..) {
                first = true;
                if matches!(input, Input::Tick) {
                    self.backend.state_mut().scrub(self.plan.scrub);
                    running.ticks += 1;
                    if running.ticks.is_multiple_of(SCAN_TICKS) && running.revocation.is_none() {
                        let backend = self.backend.clone();
                        running.revocation = office::expired(&backend)
                            .map(|expired| Box::pin(async move { expired.end(&backend).await }) as Task);
                    }
                }
                let ticks = matches!(input, Input::Tick);
                step(&mut running.replica, input, effects);
                let change = ticks.then(|| {
                    cluster::change_to_propose(self.backend.state().roster(), running.replica.raft())
                });
                if let Some(change) = change.flatten() {
                    step(&mut running.replica, Input::Change(change), effects);
                }
            }
            // No input arrived in the meantime, so the buffer can be reused.
            running.inbox = inbox;
            if !first && !running.replica.has_turn() {
                return;
            }
            first = false;
            self.turn(effects);
        }
    }

    fn turn(&mut self, effects: &mut Effects) {
        let Some(running) = &mut self.running else { return };
        let unsaved = running.replica.turn().begin(&mut Acting { member: self, effects });
        if !unsaved.writes() {
            self.finish(unsaved, effects);
        } else if let Some(running) = &mut self.running {
            running.unsaved = Some(unsaved);
            effects.saving = true;
        }
    }

    pub(super) fn finish(&mut self, unsaved: Unsaved, effects: &mut Effects) {
        let mark = match unsaved.finish(&mut Acting { member: self, effects }) {
            Ok(mark) => mark,
            Err(why) => {
                effects.stopped = Some(why);
                return;
            }
        };
        let Some(running) = &mut self.running else { return };
        step(&mut running.replica, Input::Persisted(mark), effects);
        let applied = running.applier.applied();
        running.reads.assert_served_up_to(applied);
        step(&mut running.replica, Input::Applied(applied), effects);
        self.begin_image();
        self.continue_image(effects);
    }

    pub(super) fn answer_all(&mut self, answers: Answers) {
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
            let chunks = chunks(&self.member.backend.state(), self.member.plan.chunk_bytes).collect();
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
