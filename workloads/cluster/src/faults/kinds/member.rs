//! Changes the members or the leader.
//!
//! `move-leader`: the leader transfers its leadership. `shrink`: a member is removed, and a new one without data
//! replaces it when the fault ends. `replace`: the same, but at once. `learner`: the new member is first added as a
//! learner, and promoted when the fault ends. At the end, there are as many voters as before.
//!
//! Proof: the store's answer to the removal, its list of members if it has one, and the end of the process; or the new
//! leader.

use super::kill;
use crate::NodeIndex;
use crate::faults::injection::{Active, Definition, Done, FaultError, Injection, Scene, Undoing};
use crate::faults::words::words;
use crate::faults::{Family, Target};
use crate::testbed::Need;
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Time limit for a request that fails, because there is no leader, a learner has not caught up, or another fault has hit
/// the member that gets it.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(20);

/// A node that is not a member, or is about to return.
#[derive(Debug)]
struct Outsider {
    node: NodeIndex,
    /// The member that receives the requests.
    by: NodeIndex,
    /// Whether it returns as a learner.
    learner: bool,
    is_added: bool,
}

impl Active for Outsider {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            let members = scene.members()?;
            let node = self.node;
            let by = self.by;
            if !self.is_added {
                self.learner = false;
                self.come_back(scene).await?;
            }
            let revived = kill::revive(&scene.testbed, node, &*scene.others_active).await?;
            if self.learner {
                persist(scene, || members.promote(by, node)).await.map_err(not_undone("promoting", node))?;
            }
            let voters = persist(scene, || members.voters(by)).await;
            match voters.map_err(not_undone("listing members beside", node))? {
                Some(voters) if voters != scene.testbed.members() => {
                    Err(FaultError::NotUndone(format!("there are {voters} voters")))
                }
                Some(voters) => Ok(json!({node.to_string(): revived, "voters": voters})),
                None => Ok(json!({node.to_string(): revived})),
            }
        })
    }
}

impl Outsider {
    /// Adds the node again as a new member without data.
    async fn come_back(&mut self, scene: &Scene) -> Result<(), FaultError> {
        let (testbed, members, Outsider { node, by, learner, .. }) =
            (&scene.testbed, scene.members()?, &*self);
        let node = *node;
        let by = *by;
        let learner = *learner;
        // If the removal failed, it may still be a member, and must keep its data. Another fault may hold up the answer.
        let is_member = persist(scene, || members.is_member(by, node)).await;
        if is_member.map_err(not_undone("looking for", node))? {
            self.is_added = true;
            testbed.start_node(node).await?;
            return Ok(());
        }
        testbed.kill(node).await?;
        testbed.wipe(node).await?;
        persist(scene, || members.announce(by, node, learner)).await.map_err(not_undone("adding", node))?;
        self.is_added = true;
        testbed.start_node(node).await?;
        persist(scene, || members.admit(by, node)).await.map_err(not_undone("adding", node))
    }
}

fn not_undone(doing: &'static str, node: NodeIndex) -> impl FnOnce(String) -> FaultError {
    move |error| FaultError::NotUndone(format!("{doing} {node}: {error}"))
}

/// Repeats a request until it succeeds, for [`CHANGE_TIMEOUT`] or as long as a start may take.
async fn persist<T, F: Future<Output = Result<T, String>>>(
    scene: &Scene,
    ask: impl Fn() -> F,
) -> Result<T, String> {
    let start = Instant::now();
    let limit = CHANGE_TIMEOUT.max(scene.testbed.database().limits().start);
    loop {
        match ask().await {
            Err(_) if start.elapsed() < limit => sleep(Duration::from_millis(200)).await,
            outcome => return outcome,
        }
    }
}

words! {
    /// The change of the members.
    Change {
        /// The leader transfers its leadership.
        Leader = "move-leader",
        /// A member is removed, and a new one replaces it at the end of the fault.
        Shrink = "shrink",
        /// A member is replaced by a new one without data.
        Replace = "replace",
        /// A member is replaced by a learner without data, which is promoted at the end of the fault.
        Learner = "learner",
    }
}

pub(crate) struct Member;

impl Definition for Member {
    type Detail = Change;
    const DETAILS: &[Change] = Change::ALL;
    const FAMILY: Family = Family::Member;

    fn nodes_min(change: Change) -> usize {
        if change == Change::Leader { 2 } else { 3 }
    }

    fn needs(change: Change) -> Vec<Need> {
        match change {
            Change::Leader | Change::Learner => vec![Need::Admin],
            Change::Shrink | Change::Replace => vec![Need::Members],
        }
    }

    async fn inject(scene: &mut Scene, change: Change) -> Result<Option<Injection>, FaultError> {
        if change == Change::Leader {
            return hand_over(scene).await;
        }
        let Some(&node) = scene.take_members(Target::One).first() else { return Ok(None) };
        let Some(by) = scene.other_than(&[node]) else { return Ok(None) };
        let act_at = Instant::now();
        let mut outsider = Outsider { node, by, learner: change == Change::Learner, is_added: false };
        let proof = async {
            let proof = remove(scene, by, node).await?;
            if change != Change::Shrink {
                outsider.come_back(scene).await?;
            }
            Ok(proof)
        };
        let proof = proof.await;
        let detail = json!({"nodes": [node.to_string()], "asked": by.to_string()});
        Ok(Some(Injection { active: Box::new(outsider), detail, act_at, proof }))
    }
}

/// Replaces a node by a new member without data, with requests to node `by`.
pub(crate) async fn replace(scene: &Scene, by: NodeIndex, node: NodeIndex) -> Result<Value, FaultError> {
    scene.testbed.kill(node).await?;
    let removed =
        remove(scene, by, node).await.map_err(|error| not_undone("replacing", node)(error.to_string()))?;
    let back = Outsider { node, by, learner: false, is_added: false }.undo(scene).await?;
    Ok(json!({"replaced": removed, "back": back}))
}

/// Removes a node from the cluster, with a request to node `by`.
async fn remove(scene: &Scene, by: NodeIndex, node: NodeIndex) -> Result<Value, FaultError> {
    let (testbed, members) = (&scene.testbed, scene.members()?);
    let failed =
        |doing: &'static str| move |error: String| FaultError::NotProved(format!("{doing} {node}: {error}"));
    if !persist(scene, || members.is_member(by, node)).await.map_err(failed("looking for"))? {
        return Err(FaultError::NotProved(format!("{node} is no member")));
    }
    // A removed member may end by itself.
    testbed.expect_end(node).await;
    let removed = persist(scene, || members.remove(by, node)).await.map_err(failed("removing"))?;
    if persist(scene, || members.is_member(by, node)).await.map_err(failed("looking for"))? {
        return Err(FaultError::NotProved(format!("{node} is still a member")));
    }
    let ended = match testbed.kill(node).await? {
        Some(end) => Some(end.status),
        None => testbed.expected_end(node).await.map(|end| end.status),
    };
    Ok(json!({node.to_string(): {"removed": removed, "ended": ended}}))
}

async fn hand_over(scene: &mut Scene) -> Result<Option<Injection>, FaultError> {
    let Some(leader) = scene.view.leader else { return Ok(None) };
    let Some(&to) = scene.take_members(Target::Follower).first() else { return Ok(None) };
    let act_at = Instant::now();
    let asked = scene.admin()?.move_leader(leader, to).await;
    let start = Instant::now();
    let proof = loop {
        if scene.leader().await == Some(to) {
            break Ok(json!({"leader_now": to.to_string()}));
        }
        if start.elapsed() > Duration::from_secs(5) {
            let said = asked.as_ref().err().map_or("it agreed", String::as_str);
            break Err(FaultError::NotProved(format!("{leader} does not hand over to {to}: {said}")));
        }
        sleep(Duration::from_millis(20)).await;
    };
    let detail = json!({"nodes": [to.to_string()], "from": leader.to_string()});
    Ok(Some(Injection { active: Box::new(Done), detail, act_at, proof }))
}
