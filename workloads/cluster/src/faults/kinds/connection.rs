//! The connections between one node and all others fail in another way than by silence, or its names do not resolve.
//!
//! A store often takes a refusal for proof that its peer is dead, and a reset for proof that its request had no effect. A firewall, a proxy
//! or a load balancer causes both while the peer runs.
//!
//! Proof: the number of the store's own packets that were hit. Undone when probes arrive.

use super::{packet, partition};
use crate::faults::Reach;
use crate::faults::injection::{Active, FaultError, Injection, Scene, Undoing, names};
use crate::{Breakage, Disturbance, Disturbed, Hindrance, Link, NodeIndex};
use evidence::faults::{ConnectionTrouble, Failure};
use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use serde_json::json;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Instant;
use supervisor::Way;

/// Percentages of the segments that reset their connection. With a low one, a transaction gets as far as its commit, and so does its retry.
const RESETS: [u8; 4] = [5, 10, 25, 100];
const LOST_ANSWERS: [u8; 3] = [5, 10, 25];
/// Around the 5 s after which the C library asks again. Source: resolv.conf(5).
const NAME_DELAYS_MS: RangeInclusive<u32> = 500..=6000;

fn draw(trouble: ConnectionTrouble, rng: &mut ChaCha8Rng) -> Disturbance {
    let way = match trouble.failure {
        Failure::Refuse => Way::Refuse,
        Failure::Reset => Way::Reset(RESETS[rng.random_range(0..RESETS.len())]),
        Failure::LostAnswer => Way::LoseAnswer(LOST_ANSWERS[rng.random_range(0..LOST_ANSWERS.len())]),
        Failure::NewConnections => Way::BlockNew,
        Failure::NameError => Way::DenyNames,
        Failure::Silence => Way::Drop,
        Failure::NameDelay => {
            return Disturbance { delay_ms: rng.random_range(NAME_DELAYS_MS), ..Disturbance::default() };
        }
    };
    Disturbance { breakage: Some(Breakage { way, ports: trouble.ports }), ..Disturbance::default() }
}

fn reach(trouble: ConnectionTrouble, seen: Disturbed) -> Reach {
    let hits = if trouble.failure == Failure::NameDelay { seen.delayed } else { seen.broken };
    let miss = match trouble.failure {
        _ if hits > 0 => {
            return Reach::Touched(format!("{hits} of the store's packets were hit"));
        }
        Failure::NameError | Failure::NameDelay => "the node resolved no name; add a kill with --overlap 2",
        _ if seen.packets == 0 => {
            "the store sent nothing over these links; check that the nodes form one cluster"
        }
        _ if trouble.ports != ConnectionTrouble::ALL_PORTS => {
            "no packet at these ports was hit; check the ports, or raise --fault-time"
        }
        Failure::NewConnections => "the nodes opened no new connection; add a kill with --overlap 2",
        Failure::Refuse | Failure::Reset | Failure::LostAnswer | Failure::Silence => {
            "no connection was hit; raise --fault-time or --rate"
        }
    };
    Reach::Missed(miss.to_owned())
}

#[derive(Debug)]
struct Breaking {
    trouble: ConnectionTrouble,
    links: BTreeSet<Link>,
    before: Disturbed,
}

impl Active for Breaking {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            let testbed = &scene.testbed;
            testbed.mend(scene.number).await?;
            let between_nodes = self.links.iter().copied().filter(|link| link.from != link.to).collect();
            let probes =
                partition::await_open(testbed, between_nodes).await?.map_err(FaultError::NotUndone)?;
            let seen = packet::count(testbed, &self.links) - self.before;
            let mut proof = json!({"packets": seen, "probes": probes.len()});
            reach(self.trouble, seen).add_to(&mut proof);
            Ok(proof)
        })
    }
}

/// Hits the leader in half of the cases.
pub(in crate::faults) async fn inject(
    scene: &mut Scene,
    trouble: ConnectionTrouble,
) -> Result<Option<Injection>, FaultError> {
    let all: Vec<NodeIndex> = scene.testbed.indexes().collect();
    let mut nodes = scene.named.clone();
    if nodes.is_empty() {
        let leader = scene.view.leader.filter(|_| scene.rng.random());
        nodes.extend(leader.or_else(|| all.choose(&mut scene.rng).copied()));
    }
    let links: BTreeSet<Link> = if trouble.hits_names() {
        nodes.iter().copied().map(Link::from_name_server).collect()
    } else {
        let pairs = all.iter().flat_map(|&from| all.iter().map(move |&to| Link::new(from, to)));
        pairs.filter(|link| nodes.contains(&link.from) != nodes.contains(&link.to)).collect()
    };
    let disturbance = draw(trouble, &mut scene.rng);
    let before = packet::count(&scene.testbed, &links);
    let act_at = Instant::now();
    let disturbed = links.iter().map(|&link| (link, disturbance)).collect();
    scene.testbed.hinder(scene.number, Hindrance { disturbed, ..Hindrance::default() }).await?;
    let mut detail = json!({"nodes": names(&nodes)});
    match disturbance.breakage {
        Some(breakage) => detail["way"] = json!(breakage.way),
        None => detail["delay_ms"] = disturbance.delay_ms.into(),
    }
    // The end of the fault adds the hits, or marks it as one that missed.
    let proof = Ok(json!({}));
    Ok(Some(Injection { active: Box::new(Breaking { trouble, links, before }), detail, act_at, proof }))
}

#[cfg(test)]
mod tests {
    use crate::faults::Fault;

    #[test]
    fn name_may_end_with_ports() {
        for (name, is_known) in [
            ("partition-refuse-port-5432", true),
            ("partition-one-port-7000-7005", true),
            ("partition-one-port-1-65535", true),
            ("partition-one-port-0", false),
            ("partition-reset-port-9-8", false),
            ("partition-reset-port-70000", false),
            ("partition-ring-port-80", false),
            ("partition-name-delay-port-53", false),
        ] {
            let parsed = name.parse::<Fault>().ok().map(|fault| fault.to_string());
            assert_eq!(parsed.as_deref(), is_known.then_some(name));
        }
    }
}
