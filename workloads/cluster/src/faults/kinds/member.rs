//! Changes the members or the leader.
//!
//! `move-leader`: the leader transfers its leadership. `shrink`: a member is removed. Its server is left running, so that
//! clients go on asking it, and a new one without data replaces it when the fault ends. `replace`: the same, but at once.
//! `learner`: the new member is first added as a learner, and promoted when the fault ends. `grow`: the spare nodes join, and
//! leave when the fault ends. At the end, the cluster has its first members again.
//!
//! Proof: the store's answer to the change, its list of members if it has one, and the answer of a new member; or the new
//! leader. Without such a list, a spare node must serve a request of the workload. The second audit asks the first members.

use super::kill;
use super::recovery::note_end;
use crate::faults::injection::{Active, Done, FaultError, Injection, Scene, Undoing, merged, names};
use crate::faults::{Reach, Target};
use crate::testbed::{Members, Standing, Version, last_lines};
use crate::{ClusterError, NodeIndex, ProcessState};
use evidence::crash::note_crash;
use evidence::faults::Change;
use serde_json::{Map, Value, json};
use std::collections::VecDeque;
use std::time::{Duration, Instant};
use tokio::sync::MutexGuard;
use tokio::time::sleep;

/// Time limit for a request that fails, because there is no leader, a learner has not caught up, or another fault has hit
/// the member that gets it.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(20);
/// Time for which a new member is asked while another fault may keep it from serving.
const BESIDE_TIMEOUT: Duration = Duration::from_secs(2);
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// How etcd and our server end if the peer that they ask does not know them, in the words of the kernel and of docker.
const REFUSALS: [&str; 2] = ["exit status: 1", "exit status 1"];

/// Nodes that have joined or left. Other steps of a scenario may have changed that since.
#[derive(Debug)]
struct Changed {
    nodes: Vec<NodeIndex>,
    is_learner: bool,
    /// Those that have joined beside another fault, and have not served yet.
    unproved: Vec<NodeIndex>,
}

impl Changed {
    fn of(nodes: Vec<NodeIndex>, is_learner: bool) -> Changed {
        Changed { nodes, is_learner, unproved: Vec::new() }
    }
}

/// Asks a new member until it serves a client. Returns a sentence if it never does.
async fn lack_of_service(scene: &Scene, node: NodeIndex) -> Result<Option<String>, FaultError> {
    let testbed = &scene.testbed;
    let Some(client) = testbed.client() else { return Ok(None) };
    if testbed.database().admin().is_some() {
        return Ok(None);
    }
    let start = Instant::now();
    while let Some(error) = client.ask(node).await.map_err(ClusterError::io("recording a request"))? {
        if testbed.is_interrupted() {
            break;
        }
        let limit = if (scene.others_active)() { BESIDE_TIMEOUT } else { testbed.database().limits().start };
        if start.elapsed() > limit {
            return Ok(Some(format!(
                "{node} served no request for {} s after `join` had succeeded ({error}); let that script add the node, and wait until it is a member",
                start.elapsed().as_secs()
            )));
        }
        sleep(RETRY_PAUSE).await;
    }
    Ok(None)
}

impl Active for Changed {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            let mut proof = json!({});
            for &node in &self.unproved {
                let lack = if scene.testbed.roster().is_member(node) {
                    lack_of_service(scene, node).await?
                } else {
                    Some(format!(
                        "{node} has left before it served a request; give it time without other faults"
                    ))
                };
                if let Some(lack) = lack {
                    Reach::Missed(lack).add_to(&mut proof);
                }
            }
            for &node in &self.nodes {
                let mut operator = Operator::new(scene, node, FaultError::NotUndone).await?;
                proof[node.to_string()] = if scene.testbed.roster().is_spare(node) {
                    operator.dismiss().await?
                } else {
                    operator.reinstate(self.is_learner).await?
                };
                if let Some(voters) = operator.count_voters().await? {
                    proof["voters"] = voters.into();
                }
            }
            Ok(proof)
        })
    }
}

/// Adds or removes one node, by requests to the other members.
struct Operator<'a> {
    scene: &'a Scene,
    members: &'a dyn Members,
    node: NodeIndex,
    /// The first one gets the requests, until one fails.
    peers: VecDeque<NodeIndex>,
    failure: fn(String) -> FaultError,
    /// Stores take one change at a time.
    _turn: MutexGuard<'a, ()>,
}

impl<'a> Operator<'a> {
    async fn new(
        scene: &'a Scene,
        node: NodeIndex,
        failure: fn(String) -> FaultError,
    ) -> Result<Operator<'a>, FaultError> {
        let testbed = &scene.testbed;
        let turn = testbed.member_change.lock().await;
        let cut_off = testbed.cut_off().await;
        let mut peers = Vec::new();
        for peer in testbed.current_members().into_iter().filter(|peer| *peer != node) {
            let is_down = !matches!(testbed.state(peer).await, ProcessState::Running { .. });
            peers.push((is_down || cut_off.contains(&peer), Some(peer) != scene.view.leader, peer));
        }
        peers.sort();
        if peers.is_empty() {
            return Err(failure(format!("{node} is the last member")));
        }
        let peers = peers.into_iter().map(|(.., peer)| peer).collect();
        Ok(Operator { scene, members: scene.members()?, node, peers, failure, _turn: turn })
    }

    /// Repeats a request until it succeeds, for [`CHANGE_TIMEOUT`] or as long as a start may take.
    async fn persist<T, F: Future<Output = Result<T, String>>>(
        &mut self,
        doing: &str,
        ask: impl Fn(NodeIndex) -> F,
    ) -> Result<T, FaultError> {
        let scene = self.scene;
        let mut retries =
            scene.detachment.retries(CHANGE_TIMEOUT.max(scene.testbed.database().limits().start));
        loop {
            match ask(self.peers[0]).await {
                Ok(answer) => return Ok(answer),
                Err(_) if retries.allow_another() => self.peers.rotate_left(1),
                Err(error) => return Err((self.failure)(format!("{doing} {}: {error}", self.node))),
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Removes the node from the cluster, and leaves its server alone.
    async fn remove(&mut self) -> Result<Value, FaultError> {
        let Operator { scene, members, node, .. } = *self;
        // A removed member may end by itself.
        scene.testbed.expect_end(node).await;
        scene.detachment.begin_on(node);
        // Without a list of members, only a success tells whether the node has left.
        if scene.testbed.database().admin().is_none() {
            scene.testbed.roster().doubt(node);
        }
        let removed = self.persist("removing", |by| members.remove(by, node)).await?;
        let is_gone = |by| async move {
            if members.is_member(by, node).await? { Err("it is still a member".to_owned()) } else { Ok(()) }
        };
        self.persist("looking for", is_gone).await?;
        scene.testbed.roster().set(node, Standing::Removed);
        Ok(json!({"removed": removed}))
    }

    /// Adds the node as a new member without data. Returns what went wrong at its first starts.
    async fn add(&mut self, is_learner: bool) -> Result<Value, FaultError> {
        let Operator { scene, members, node, .. } = *self;
        let testbed = &scene.testbed;
        testbed.kill(node).await?;
        testbed.roster().set(node, Standing::Joining);
        // A cluster whose members are all upgraded may refuse the old version.
        if self.peers.iter().all(|peer| testbed.version_of(*peer) == Version::New)
            && testbed.version_of(node) == Version::Old
        {
            testbed.set_version(node, Version::New).await.map_err(self.failure)?;
        }
        testbed.wipe(node).await?;
        // A store with an operator's API adds the node before its start, and a script adds it afterwards.
        let has_admin = testbed.database().admin().is_some();
        if has_admin {
            scene.detachment.begin_on(node);
        }
        self.persist("adding", |by| members.announce(by, node, is_learner)).await?;
        let mut proof = json!({});
        if scene.detachment.is_detached() {
            self.admit_beside_faults(&mut proof).await?;
        }
        if has_admin {
            self.start_until_known(&mut proof).await?;
        }
        testbed.start_node(node).await?;
        if !testbed.roster().is_member(node) {
            self.persist("adding", |by| members.admit(by, node)).await?;
            testbed.roster().set(node, Standing::Member);
        }
        Ok(proof)
    }

    /// Starts the node, and tries to add it until the faults are healed. Its server may end meanwhile, for lack of a peer.
    async fn admit_beside_faults(&mut self, proof: &mut Value) -> Result<(), FaultError> {
        let Operator { scene, members, node, .. } = *self;
        let start = scene.testbed.start_doubtful(node).await?;
        scene.detachment.begin_on(node);
        while scene.detachment.is_detached() {
            if members.admit(self.peers[0], node).await.is_ok() {
                scene.testbed.roster().set(node, Standing::Member);
                break;
            }
            self.peers.rotate_left(1);
            sleep(RETRY_PAUSE).await;
        }
        scene.detachment.await_healing().await;
        if !scene.testbed.is_superseded(&start) {
            self.note_early_end(proof).await;
        }
        Ok(())
    }

    /// A new member asks any peer for the list of members, and ends if that peer lags or no peer answers. An operator would start it again.
    async fn start_until_known(&self, proof: &mut Value) -> Result<(), FaultError> {
        let testbed = &self.scene.testbed;
        let node = self.node;
        let start = Instant::now();
        testbed.start_doubtful(node).await?;
        while testbed.answers(node).await.is_err() && start.elapsed() < CHANGE_TIMEOUT {
            sleep(RETRY_PAUSE).await;
            if self.note_early_end(proof).await {
                testbed.start_doubtful(node).await?;
            }
        }
        Ok(())
    }

    /// Returns whether the new member's server has ended. Adds that to the proof, as a refusal or as a crash.
    async fn note_early_end(&self, proof: &mut Value) -> bool {
        let testbed = &self.scene.testbed;
        let Some(end) = testbed.expected_end(self.node).await else { return false };
        let log = last_lines(&testbed.log_tail(self.node));
        let has_known_refusals = testbed.database().admin().is_some();
        if has_known_refusals && !REFUSALS.iter().any(|refusal| end.status.ends_with(refusal)) {
            note_crash(proof, &end.status, &log);
        } else if !note_end(proof, &end.status, &log) {
            proof["refused_to_start"] = log.into();
        }
        true
    }

    async fn await_answer(&self) -> Result<Value, FaultError> {
        kill::revive(&self.scene.testbed, self.node, &*self.scene.others_active).await
    }

    /// Makes one of the first nodes a voter again.
    async fn reinstate(&mut self, is_learner: bool) -> Result<Value, FaultError> {
        let Operator { scene, members, node, .. } = *self;
        // After a removal without an answer, it may still be a member, and must then keep its data.
        let is_member = scene.testbed.roster().is_member(node)
            && self.persist("looking for", |by| members.is_member(by, node)).await?;
        let added = if is_member { json!({}) } else { self.add(is_learner).await? };
        let answered = merged(added, self.await_answer().await?);
        if is_learner {
            self.persist("promoting", |by| members.promote(by, node)).await?;
        }
        Ok(answered)
    }

    /// Makes a spare node idle again.
    async fn dismiss(&mut self) -> Result<Value, FaultError> {
        let testbed = &self.scene.testbed;
        let proof = if testbed.roster().is_outside(self.node) { json!({}) } else { self.remove().await? };
        let ended = match testbed.kill(self.node).await? {
            Some(end) => Some(end),
            None => testbed.expected_end(self.node).await,
        };
        testbed.roster().set(self.node, Standing::Idle);
        Ok(merged(proof, json!({"ended": ended.map(|end| end.status)})))
    }

    /// Proves that the store has as many voters as it should have members; `None` if it does not tell.
    async fn count_voters(&mut self) -> Result<Option<usize>, FaultError> {
        let members = self.members;
        let expected = self.scene.testbed.current_members().len();
        let count = |by| async move {
            match members.voters(by).await? {
                Some(voters) if voters != expected => {
                    Err(format!("there are {voters} voters, and not {expected}"))
                }
                voters => Ok(voters),
            }
        };
        self.persist("listing members beside", count).await
    }
}

pub(in crate::faults) async fn inject(
    scene: &mut Scene,
    change: Change,
) -> Result<Option<Injection>, FaultError> {
    match change {
        Change::Leader => hand_over(scene).await,
        Change::Grow => grow(scene).await,
        Change::Shrink | Change::Replace | Change::Learner => shrink(scene, change).await,
    }
}

async fn shrink(scene: &mut Scene, change: Change) -> Result<Option<Injection>, FaultError> {
    let Some(node) = scene.take_leader_or_one() else { return Ok(None) };
    if node.0 >= scene.testbed.members() || !scene.testbed.roster().is_member(node) {
        scene.release();
        return Err(FaultError::NotProved(format!("{node} is no member")));
    }
    let act_at = Instant::now();
    let is_learner = change == Change::Learner;
    let mut operator = Operator::new(scene, node, FaultError::NotProved).await?;
    let mut proof = operator.remove().await;
    if change != Change::Shrink
        && let Ok(removed) = proof
    {
        proof = operator.add(is_learner).await.map(|added| merged(removed, added));
    }
    let detail = json!({"nodes": [node.to_string()], "asked": operator.peers[0].to_string()});
    // A member whose removal has failed is a voter already.
    let is_learner = is_learner && (proof.is_ok() || !scene.testbed.roster().is_member(node));
    let proof = proof.map(|proof| json!({node.to_string(): proof}));
    Ok(Some(Injection { active: Box::new(Changed::of(vec![node], is_learner)), detail, act_at, proof }))
}

async fn grow(scene: &mut Scene) -> Result<Option<Injection>, FaultError> {
    let roster = std::sync::Arc::clone(scene.testbed.roster());
    let mut nodes = if scene.named.is_empty() { roster.spares().collect() } else { scene.named.clone() };
    nodes.retain(|node| roster.is_outside(*node) && scene.take_node(*node));
    if nodes.is_empty() {
        let why = "only a spare node, or one that has left, can join; a test with steps of its own needs --faults member-grow";
        return Err(FaultError::NotProved(why.to_owned()));
    }
    let act_at = Instant::now();
    let detail = json!({"nodes": names(&nodes)});
    let mut changed = Changed::of(nodes, false);
    let proof = join(scene, &mut changed).await;
    Ok(Some(Injection { active: Box::new(changed), detail, act_at, proof }))
}

async fn join(scene: &Scene, Changed { nodes, unproved, .. }: &mut Changed) -> Result<Value, FaultError> {
    let mut proof = Map::new();
    for &node in &*nodes {
        let mut operator = Operator::new(scene, node, FaultError::NotProved).await?;
        let added = operator.add(false).await?;
        proof.insert(node.to_string(), merged(added, operator.await_answer().await?));
        proof.extend(operator.count_voters().await?.map(|voters| ("voters".to_owned(), voters.into())));
    }
    for &node in &*nodes {
        match lack_of_service(scene, node).await? {
            Some(_) if (scene.others_active)() => unproved.push(node),
            Some(lack) => return Err(FaultError::NotProved(lack)),
            None => {}
        }
    }
    Ok(proof.into())
}

/// Replaces a node by a new member without data.
pub(crate) async fn replace(scene: &Scene, node: NodeIndex) -> Result<Value, FaultError> {
    scene.testbed.kill(node).await?;
    let removed = Operator::new(scene, node, FaultError::NotUndone).await?.remove().await?;
    let back = Changed::of(vec![node], false).undo(scene).await?;
    Ok(json!({"replaced": {node.to_string(): removed}, "back": back}))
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
