//! The steps that get answers: requests of the workload, and shell commands.

use super::command;
use super::demand::{Demand, Force, to_json};
use super::director::{Director, limited};
use super::nodes::{Binding, Nodes};
use super::outcome::Miss;
use super::step::{Pace, Request};
use crate::activity::Recovery;
use crate::completion::{is_refusal, is_service};
use crate::ordered::Call;
use crate::wait::REFUSED_PAUSE;
use crate::{Completion, Wanted};
use cluster::NodeIndex;
use cluster::backoff::Backoff;
use cluster::task::erased;
use evidence::duration;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, try_join_all};
use serde_json::{Value, json};
use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Maximum number of answers that a step returns: the last ones.
const ANSWERS_MAX: usize = 100;

/// Makes the calls of one try.
type Attempt<'a> = &'a (dyn Fn() -> Result<Vec<BoxFuture<'a, io::Result<Completion>>>, Miss> + Sync);

/// The parts of a director that concurrent calls share.
#[derive(Clone, Copy)]
struct Caller<'a> {
    stop: &'a crate::Flag,
    node: &'a str,
    demand: Option<&'a Demand>,
    end: Instant,
}

impl Caller<'_> {
    /// Makes calls one after the other. With `until`, it begins anew as long as an answer falls short.
    async fn call(self, attempt: Attempt<'_>) -> Result<Vec<Value>, Miss> {
        'tries: loop {
            let mut answers = Vec::new();
            for call in attempt()? {
                let completion = call.await?;
                limited(self.stop, Duration::MAX, async {}).await?;
                if self
                    .demand
                    .is_some_and(|demand| demand.force == Force::Until && !demand.is_met(&completion))
                    && Instant::now() < self.end
                {
                    sleep(REFUSED_PAUSE).await;
                    continue 'tries;
                }
                judge(self.demand, self.node, &completion)?;
                answers.push(to_json(self.node, &completion));
            }
            return Ok(answers);
        }
    }
}

fn judge(demand: Option<&Demand>, node: &str, completion: &Completion) -> Result<(), Miss> {
    if let Some(why) = command::obstacle(completion) {
        return Err(Miss::Unreached(format!(
            "the command could not run on {node}: {why}; correct it, or install what it needs"
        )));
    }
    match demand.filter(|demand| !demand.is_met(completion)) {
        None => Ok(()),
        Some(demand) if demand.force == Force::Assert => {
            Err(Miss::Violated(demand.complaint(node, completion)))
        }
        Some(demand) => Err(Miss::Unexpected(demand.complaint(node, completion))),
    }
}

fn last_answers(mut answers: Vec<Value>) -> Value {
    json!({"answers": answers.split_off(answers.len().saturating_sub(ANSWERS_MAX))})
}

impl Director<'_> {
    fn calls(&self, wanted: &Wanted, node: NodeIndex, deadline: Duration) -> Result<Vec<Call>, Miss> {
        let calls = |wanted| Arc::clone(&self.orders).calls(wanted, node.0, deadline, &self.aborts[node.0]);
        match calls(wanted) {
            Err(_) if self.is_drawn && wanted.kind == "write" => Ok(calls(&Wanted::of_kind("any"))?),
            calls => Ok(calls?),
        }
    }

    /// Sends requests to each member until it has served one, so that the store has data, and is known to work. Returns whether any
    /// member has served.
    pub(super) async fn open_with_requests(&self, limit: Duration) -> Result<bool, Miss> {
        let end = Instant::now() + limit;
        let has_served = &AtomicBool::new(false);
        let serve = |node| async move {
            // A replica may serve only reads.
            for kind in ["write", "any"].into_iter().cycle() {
                let calls = self.calls(&Wanted::of_kind(kind), node, self.deadline);
                for call in calls.or_else(|_| self.calls(&Wanted::of_kind("any"), node, self.deadline))? {
                    let completion = call.await?;
                    has_served.fetch_or(is_service(&completion), Relaxed);
                    let follows =
                        self.orders.has_sole_server() && is_refusal(&completion) && has_served.load(Relaxed);
                    if is_service(&completion) || follows || Instant::now() >= end {
                        return Ok(());
                    }
                }
                limited(self.stop, Duration::MAX, sleep(REFUSED_PAUSE)).await?;
            }
            Ok::<_, Miss>(())
        };
        try_join_all(self.testbed.current_members().into_iter().map(serve)).await?;
        Ok(has_served.load(Relaxed))
    }

    pub(super) async fn await_recovery(
        &mut self,
        recovery: Recovery<'_>,
        within: Duration,
    ) -> Result<(), Miss> {
        let end = Instant::now() + within;
        self.logs.skip();
        self.let_go().await;
        self.await_starts().await?;
        self.await_activities().await?;
        self.open_with_requests(within).await?;
        let mut lack = "a node served no request".to_owned();
        let backoff = Backoff::new(REFUSED_PAUSE);
        while Instant::now() < end {
            let Some(why) = recovery().await else { return Ok(()) };
            lack = why;
            limited(self.stop, end - Instant::now(), backoff.pause()).await?;
            self.logs.skip();
        }
        Err(Miss::Unreached(format!("the store did not recover within {}: {lack}", duration::format(within))))
    }

    pub(super) async fn request(&mut self, step: &Request) -> Result<Value, Miss> {
        let Request { wanted, to, count, pace, demand, deadline, within } = step;
        let nodes = self.select(to, self.testbed.members()).await?;
        self.logs.skip();
        let count = count.draw(&mut self.rng);
        let deadline = deadline.unwrap_or(self.deadline);
        if *pace != Pace::Open || !self.starts.is_empty() {
            // A watch could hold a server in its start.
            self.discard_watches();
            self.let_go().await;
            self.await_starts().await?;
        }
        let targets = nodes.iter().flat_map(|node| std::iter::repeat_n(*node, count as usize));
        if *pace == Pace::Open {
            self.watch_ahead().await;
            for node in targets {
                self.calls(wanted, node, deadline)?.into_iter().for_each(|call| self.leave_open(node, call));
            }
            return Ok(json!({}));
        }
        let director = &*self;
        let send = |node: NodeIndex| async move {
            let end = Instant::now() + *within;
            let caller =
                Caller { stop: director.stop, node: director.roles.name(node), demand: demand.as_ref(), end };
            caller.call(&|| director.calls(wanted, node, deadline)).await
        };
        let mut answers = Vec::new();
        if *pace == Pace::Burst {
            // A call that is dropped would stay open in the history.
            for one in futures_util::future::join_all(targets.map(send).collect::<Vec<_>>()).await {
                answers.extend(one?);
            }
        } else {
            for node in targets {
                answers.extend(send(node).await?);
            }
        }
        Ok(last_answers(answers))
    }

    fn leave_open(&mut self, node: NodeIndex, mut call: Call) {
        // The request leaves now, before the next step acts.
        let early = (&mut call).now_or_never();
        self.open
            .spawn(erased(async move { (node, if let Some(ended) = early { ended } else { call.await }) }));
    }

    pub(super) async fn await_answer(
        &mut self,
        at: &Nodes,
        demand: Option<&Demand>,
        binding: &Binding,
        within: Duration,
    ) -> Result<Value, Miss> {
        let nodes = self.select(at, self.testbed.members()).await?;
        self.let_go().await;
        let end = Instant::now() + within;
        let mut refusal = None;
        loop {
            if let Some(position) = self.answers.iter().position(|(node, _)| nodes.contains(node)) {
                let (node, completion) = self.answers.remove(position);
                match judge(demand, self.roles.name(node), &completion) {
                    Err(miss) if demand.is_some_and(|demand| demand.force == Force::Until) => {
                        refusal = Some(miss)
                    }
                    judged => {
                        self.roles.bind(binding, node, None, &nodes);
                        self.logs.skip();
                        return judged
                            .map(|()| last_answers(vec![to_json(self.roles.name(node), &completion)]));
                    }
                }
                continue;
            }
            let why = match limited(self.stop, end - Instant::now(), self.open.join_next()).await? {
                Some(Some(ended)) => {
                    let (node, completion) = ended.map_err(io::Error::other)?;
                    self.answers.push((node, completion?));
                    continue;
                }
                Some(None) => "no request to these nodes is open; send one with `wait = false`".to_owned(),
                None => format!("no open request was answered within {}", duration::format(within)),
            };
            return Err(refusal.unwrap_or(Miss::Unreached(why)));
        }
    }

    pub(super) async fn abort(&mut self, nodes: &Nodes) -> Result<(), Miss> {
        for node in self.select(nodes, self.testbed.members()).await? {
            std::mem::replace(&mut self.aborts[node.0], self.stop.child_token()).cancel();
        }
        Ok(())
    }

    /// Waits until every open request has ended, which each does at its deadline.
    pub(super) async fn await_open(&mut self) -> Result<(), Miss> {
        self.answers.clear();
        while let Some(ended) = self.open.join_next().await {
            ended.map_err(io::Error::other)?.1?;
        }
        Ok(())
    }

    /// The event goes on only after the command, so that it can look at the node's files.
    pub(super) async fn run(
        &mut self,
        command: &str,
        on: &Nodes,
        demand: &Demand,
        within: Duration,
    ) -> Result<Value, Miss> {
        let nodes = self.any_nodes(on).await?;
        self.logs.skip();
        self.standstill = None;
        if demand.force == Force::Until {
            self.let_go().await;
        }
        self.await_launches().await?;
        // A server that is still starting has broken no promise. Other commands may be what its start waits for.
        if demand.force == Force::Assert && self.sighting.is_none() {
            self.await_starts().await?;
        }
        let testbed = &**self.testbed;
        let mut answers = Vec::new();
        for node in nodes {
            let call = move || command::run(testbed, node, command, within).map(Ok);
            let caller = Caller {
                stop: self.stop,
                node: self.roles.name(node),
                demand: Some(demand),
                end: Instant::now() + within,
            };
            answers.extend(caller.call(&|| Ok(vec![call().boxed()])).await?);
        }
        Ok(last_answers(answers))
    }
}
