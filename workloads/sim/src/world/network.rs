//! The network between the members: delays, loses and duplicates packets.

use super::{Event, World};
use crate::diagram;
use crate::faults::Moment;
use crate::member::Effects;
use crate::time::{Micros, SECOND};
use raft::{Body, NodeId};
use rand::RngExt as _;
use server::node::stepped::Packet;
use server::replica::PeerMessage;

/// Maximum additional delay of a late message.
const LATE_US: Micros = 2 * SECOND;

impl World {
    pub(super) fn deliver(&mut self, from: usize, to: usize, packet: &Packet) {
        self.hash_event(2, to);
        let image = packet.image_bytes().is_some();
        // A transfer takes long, so its connection breaks more often than a message is lost.
        let breaks = image && !self.healed && self.plan.loss_percent > 0 && self.rng.random_ratio(1, 4);
        let cut = breaks || self.blocked_links.contains(&(from, to));
        self.log(|| {
            let fate = if cut { " (lost: the link is cut)" } else { "" };
            format!("{}{fate}", diagram::arrow(from, to, packet))
        });
        let node = if cut { None } else { self.members[to].node() };
        let stored = node.is_some_and(|node| node.receive(NodeId(from as u64 + 1), packet));
        if image {
            self.report_image(from, to, stored);
        }
        self.step(to, Effects::default());
        if image && stored && self.plan.interrupts_installs {
            self.interrupt_install(to);
        }
    }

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
        let image = packet.image_bytes().is_some();
        if !self.connect(from, to) {
            if image {
                self.report_image(from, to, false);
            }
            return;
        }
        if let (PeerMessage::Raft(message), false) = (packet.message(), image) {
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
        let may_double = !image && matches!(packet.message(), PeerMessage::Raft(_));
        let twice = !self.healed && may_double && self.rng.random_range(0..100) < self.plan.duplicate_percent;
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
}
