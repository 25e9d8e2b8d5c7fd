//! The rules on the links between hosts, and what they do to a packet.

use super::clock::{MICROSECOND, MILLISECOND};
use crate::{Counts, Effect, Host, PROBE_PORT, Rule};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::{collections::BTreeMap, ops::Range};

/// Between two hosts without a fault.
const LATENCY: Range<i64> = 50 * MICROSECOND..250 * MICROSECOND;
/// Linux's shortest timeout before a retransmission. It doubles with each loss.
const RETRANSMISSION: i64 = 200 * MILLISECOND;
const RETRANSMISSIONS_MAX: u32 = 6;

/// The sender and then the receiver.
#[derive(Clone, Copy)]
pub struct Route {
    pub hosts: [Host; 2],
    pub ports: [u16; 2],
}

impl Route {
    pub fn reversed(mut self) -> Route {
        self.hosts.reverse();
        self.ports.reverse();
        self
    }

    fn meets(self, rule: &Rule) -> bool {
        [rule.from, rule.to] == self.hosts && rule.port.is_none_or(|port| port == self.ports[1])
    }
}

#[derive(Default)]
pub struct Layer {
    pub rules: Vec<Rule>,
    pub counts: BTreeMap<[Host; 2], Counts>,
}

pub struct Links {
    pub layers: BTreeMap<u8, Layer>,
    /// When each link with a limited rate has sent its last packet.
    busy_until: BTreeMap<[Host; 2], i64>,
    rng: ChaCha8Rng,
}

impl Links {
    pub fn new(rng: ChaCha8Rng) -> Links {
        Links { layers: BTreeMap::new(), busy_until: BTreeMap::new(), rng }
    }

    fn has(&self, route: Route, effect: Effect) -> bool {
        self.layers
            .values()
            .flat_map(|layer| &layer.rules)
            .any(|rule| route.meets(rule) && rule.effect == effect)
    }

    pub fn holds(&self, route: Route) -> bool {
        self.has(route, Effect::Hold) || self.has(route, Effect::Cut)
    }

    /// Whether both packets of a handshake arrive. Counts the one that does not.
    pub fn shakes_hands(&mut self, route: Route, now: i64) -> bool {
        let cut = [route, route.reversed()].into_iter().find(|route| self.has(*route, Effect::Cut));
        cut.map(|route| self.send(route, 0, now)).is_none()
    }

    /// Counts a packet, and returns when it arrives unless it is held.
    pub fn send(&mut self, route: Route, bytes: usize, now: i64) -> i64 {
        let mut arrival =
            now + if route.hosts[0] == route.hosts[1] { 0 } else { self.rng.random_range(LATENCY) };
        for Layer { rules, counts } in self.layers.values_mut().filter(|_| !route.ports.contains(&PROBE_PORT))
        {
            let Some(rule) = rules.iter().find(|rule| route.meets(rule)) else { continue };
            let counts = counts.entry(route.hosts).or_default();
            let Effect::Slow { delay_ms, jitter_ms, loss_percent, rate_kbit } = rule.effect else {
                counts.held += 1;
                continue;
            };
            let undisturbed = arrival;
            if rate_kbit > 0 {
                let busy_until = self.busy_until.entry(route.hosts).or_default();
                // 1 kbit/s is one bit per millisecond.
                arrival = arrival.max(*busy_until) + bytes as i64 * 8 * MILLISECOND / i64::from(rate_kbit);
                *busy_until = arrival;
            }
            let jitter = i64::from(jitter_ms.min(delay_ms));
            arrival += (i64::from(delay_ms) + self.rng.random_range(-jitter..=jitter)) * MILLISECOND;
            counts.slow += 1;
            counts.delayed += u64::from(arrival > undisturbed);
            for earlier in
                (0..RETRANSMISSIONS_MAX).take_while(|_| self.rng.random_range(0..100) < loss_percent)
            {
                arrival += RETRANSMISSION << earlier;
                counts.lost += 1;
            }
        }
        arrival
    }
}
