//! Single messages between the nodes of a program are held, repeated, reordered or dropped.
//!
//! The seed chooses the messages: of all types or of some, on all links or only from or to one node, and a share of those.
//!
//! Proof: the number of the store's own messages of each type that were hit.  No message is held beyond the planned time.

use crate::NodeIndex;
use crate::faults::injection::{Active, FaultError, Injection, Scene, Undoing};
use crate::testbed::{Action, Rule, Traffic, Types};
use evidence::faults::MessageTrouble;
use rand::RngExt;
use rand::seq::IndexedRandom;
use serde_json::json;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Time limit for a first hit.
const HIT_TIMEOUT: Duration = Duration::from_secs(2);

pub(in crate::faults) async fn inject(
    scene: &mut Scene,
    trouble: MessageTrouble,
) -> Result<Option<Injection>, FaultError> {
    let drawn = draw(scene, trouble);
    // An ordinary run has few faults, and each must take effect.
    let wider = (!scene.is_rough).then(|| Rule {
        types: Types::All,
        from: None,
        to: scene.named.first().copied(),
        ..drawn.clone()
    });
    let traffic = traffic(scene)?;
    for rule in [drawn].into_iter().chain(wider) {
        let name = |node: Option<NodeIndex>| node.map_or("all".to_owned(), |node| node.to_string());
        let detail = json!({"from": name(rule.from), "to": name(rule.to), "percent": rule.percent});
        traffic.set_rule(scene.number, rule);
        let start = Instant::now();
        while start.elapsed() < HIT_TIMEOUT {
            let act_at = Instant::now();
            sleep(Duration::from_millis(10)).await;
            let hits = traffic.hits(scene.number);
            if !hits.is_empty() {
                let proof = Ok(json!({"messages": hits}));
                return Ok(Some(Injection { active: Box::new(Message), detail, act_at, proof }));
            }
        }
    }
    traffic.remove_rule(scene.number);
    Ok(None)
}

#[derive(Debug)]
struct Message;

impl Active for Message {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move { Ok(json!({"messages": traffic(scene)?.remove_rule(scene.number)})) })
    }
}

pub(super) fn traffic(scene: &Scene) -> Result<&Traffic, FaultError> {
    let traffic = scene.testbed.hosts().traffic();
    traffic.ok_or_else(|| FaultError::NotProved("these hosts do not see single messages".to_owned()))
}

fn draw(scene: &mut Scene, trouble: MessageTrouble) -> Rule {
    let nodes = scene.testbed.members();
    let rng = &mut scene.rng;
    // Counted from the leader, so that a replay hits the same role.
    let offset = if rng.random() { 0 } else { rng.random_range(0..nodes) };
    let node = Some(NodeIndex((scene.view.leader.map_or(0, |leader| leader.0) + offset) % nodes));
    let (from, to) = [(None, None), (None, None), (node, None), (None, node)][rng.random_range(0..4)];
    let (from, to) = scene.named.first().map_or((from, to), |node| (None, Some(*node)));
    let types = if rng.random() {
        Types::All
    } else {
        Types::Some { seed: rng.random(), only_rare: rng.random_ratio(1, 3) }
    };
    let is_narrow = from.or(to).is_some() || matches!(types, Types::Some { only_rare: true, .. });
    let mut one_of = |values: &[u32]| *values.choose(rng).expect("there are some");
    let ms = |ms: u32| Duration::from_millis(ms.into());
    let action = match trouble {
        MessageTrouble::Hold => Action::Delay(ms(one_of(&[1000, 2000, 4000]))),
        MessageTrouble::Repeat => Action::Repeat(ms(one_of(&[50, 500, 2000, 4000]))),
        MessageTrouble::Reorder => Action::Delay(ms(one_of(&[20, 80, 300]))),
        MessageTrouble::Drop => Action::Drop,
    };
    // A store that loses most of its messages makes no progress, and so no mistake.
    let stalls = matches!(trouble, MessageTrouble::Hold | MessageTrouble::Drop) && !is_narrow;
    let percent = one_of(if stalls { &[5, 15, 40] } else { &[20, 60, 100] });
    Rule { types, from, to, percent, action, lasts: scene.lasts, rng: rng.clone() }
}
