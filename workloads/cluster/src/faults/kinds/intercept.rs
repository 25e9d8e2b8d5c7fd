//! A rule of a scenario holds, drops or copies chosen messages between the nodes of a program.
//!
//! Proof: the number of the store's own messages that the rule has hit, by type and link.

use super::message::traffic;
use crate::faults::Reach;
use crate::faults::injection::{Active, FaultError, Injection, Scene, Undoing, names};
use crate::testbed::gate::Interception;
use serde_json::json;
use std::time::Instant;

#[derive(Debug)]
struct Intercepting;

pub(in crate::faults) fn inject(
    scene: &Scene,
    interception: Interception,
) -> Result<Option<Injection>, FaultError> {
    let filter = &interception.filter;
    let detail = json!({"type": filter.pattern.name, "from": names(&filter.from), "to": names(&filter.to)});
    traffic(scene)?.gate.add_rule(scene.number, interception);
    // The end of the fault adds the hits, or marks it as one that missed.
    let proof = Ok(json!({}));
    Ok(Some(Injection { active: Box::new(Intercepting), detail, act_at: Instant::now(), proof }))
}

impl Active for Intercepting {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            let hits = traffic(scene)?.gate.remove_rule(scene.number);
            let reach = match hits.values().sum::<u64>() {
                0 => Reach::Missed("no such message was sent; `assay events` lists the types".to_owned()),
                count => Reach::Touched(format!("it has hit {count} of the store's messages")),
            };
            let mut proof = json!({"messages": hits});
            reach.add_to(&mut proof);
            Ok(proof)
        })
    }
}
