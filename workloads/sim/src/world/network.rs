//! The network between the members: delays, loses and duplicates packets.

use super::{Event, World};
use crate::{
    diagram,
    faults::Moment,
    member::{Effects, Packet},
    time::{Micros, SECOND},
};
use raft::{Body, NodeId};
use rand::RngExt as _;
use server::replica::PeerMessage;

/// Maximum additional delay of a late message.
const LATE_US: Micros = 2 * SECOND;

impl World {
    pub(super) fn deliver(&mut self, from: usize, to: usize, packet: Packet) {
        self.hash_event(2, to);
        let image = matches!(packet, Packet::Image { .. });
        // A transfer takes long, so its connection breaks more often than a message is lost.
        let breaks = image && !self.healed && self.plan.loss_percent > 0 && self.rng.random_ratio(1, 4);
        let cut = breaks || self.blocked_links.contains(&(from, to));
        self.log(|| {
            let fate = if cut { " (lost: the link is cut)" } else { "" };
            format!("{}{fate}", diagram::arrow(from, to, &packet))
        });
        let mut effects = Effects::default();
        let arrives = !cut && self.members[to].takes_part();
        let stored = arrives && self.members[to].receive(NodeId(from as u64 + 1), packet, &mut effects);
        if image {
            self.report_image(from, to, stored);
        }
        self.process_effects(to, effects);
        if image && stored && self.plan.interrupts_installs {
            self.interrupt_install(to);
        }
    }

    /// Tells the sender of an image whether it was stored.
    pub(super) fn report_image(&mut self, from: usize, to: usize, ok: bool) {
        let (after, incarnation) = (self.delay(), self.members[from].incarnation);
        self.queue_in(after, Event::Report { of: from, to, incarnation, ok });
    }

    fn delay(&mut self) -> Micros {
        let late = !self.healed && self.rng.random_range(0..100) < self.plan.late_percent;
        let late_us = if late { self.rng.random_range(0..LATE_US) } else { 0 };
        self.draw_duration(self.plan.delay_us) + self.extra_delay_us + late_us
    }

    pub(super) fn send(&mut self, from: usize, to: usize, packet: Packet) {
        if !self.may_send(from, to) {
            if matches!(packet, Packet::Image { .. }) {
                self.report_image(from, to, false);
            }
            return;
        }
        if let Packet::Peer(PeerMessage::Raft(message)) = &packet {
            if let Err(broken) = self.observer.sent(message) {
                self.violation.get_or_insert(broken.to_string());
            }
            match message.body {
                Body::VoteReply { granted: true } => self.on_moment(from, Moment::Votes),
                Body::Appended { .. } => self.on_moment(from, Moment::Acknowledges),
                _ => {}
            }
            self.remember(message);
        }
        let lost = !self.healed && self.rng.random_range(0..100) < self.plan.loss_percent;
        let may_double = matches!(packet, Packet::Peer(PeerMessage::Raft(_)));
        let twice = !self.healed && may_double && self.rng.random_range(0..100) < self.plan.duplicate_percent;
        let image = matches!(packet, Packet::Image { .. });
        if lost && !image {
            return;
        }
        if twice {
            let after = self.delay() * 3;
            self.queue_in(after, Event::Packet { from, to, packet: Box::new(packet.clone()) });
        }
        let after = self.delay();
        self.queue_in(after, Event::Packet { from, to, packet: Box::new(packet) });
    }

    /// Tells the members that their connections to one of them exist again, or were reset.
    pub(super) fn announce_connection(&mut self, at: usize, is_up: bool) {
        let id = self.members[at].id;
        for member in &mut self.members {
            member.disconnected.retain(|peer| *peer != id);
            if !is_up && self.plan.notices_disconnects {
                member.disconnected.push(id);
            }
        }
    }
}
