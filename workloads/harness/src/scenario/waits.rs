//! The steps that wait for an event, or for a time.

use super::director::{Director, limited};
use super::nodes::Nodes;
use super::nodes::Roles;
use super::outcome::Miss;
use super::step::Await;
use cluster::events::{Awaited, DiskCall, Event, Kinds, Passed, Sighting, Sort, Watch, distinct};
use cluster::testbed::gate::{Pattern, Point};
use evidence::duration;
use evidence::steps::{SKIPPED, SeenEvent, SeenKind, SeenNode};
use serde_json::{Value, json};
use std::future::pending;
use std::time::Duration;

/// Maximum number of other events in the sentence of a step that was not reached.
const OTHERS_SHOWN: usize = 12;

impl<'a> Director<'a> {
    pub(super) async fn await_event(&mut self, step: &Await) -> Result<Value, Miss> {
        let Await { binding, within, held, is_optional, .. } = step;
        let mut watch = match self.take_watches().pop() {
            Some(watch) => watch,
            None => self.watch_for(step).await?,
        };
        let Awaited { event, at, nth, .. } = watch.awaited().clone();
        self.let_go().await;
        let found = if event == Event::Leader {
            self.await_leader(&at, *within).await.map(|leader| leader.map(Sighting::of_leader))
        } else {
            limited(self.stop, *within, watch.wait(&mut self.logs)).await
        };
        let Some(sighting) = found? else {
            let limit = duration::format(*within);
            let place: Vec<&str> = at.iter().map(|node| self.roles.name(*node)).collect();
            let place = place.join(", ");
            let (mut instead, passed) = watch.end().await;
            instead.merge(if event == Event::Leader {
                self.logs.take_kinds()
            } else {
                kinds(&distinct(passed))
            });
            let why = match nth {
                2.. if instead.examples().is_empty() => {
                    format!("it did not happen {nth} times at {place} within {limit}")
                }
                2.. => format!(
                    "it did not happen {nth} times at {place} within {limit}; {}",
                    self.listed(&instead)
                ),
                _ => format!("it did not happen at {place} within {limit}; {}", self.listed(&instead)),
            };
            return if *is_optional { Ok(json!({SKIPPED: why})) } else { Err(Miss::Unreached(why)) };
        };
        watch.end().await;
        // The next step may wait for a line that came in the same write.
        if !matches!(event, Event::Log(_)) {
            self.logs.skip();
        }
        self.roles.bind(binding, sighting.node, sighting.peer, &at);
        let answer =
            json!({"node": self.roles.name(sighting.node), "event": self.nemesis.with_names(&sighting.text)});
        self.is_before_send = matches!(event, Event::Message { point: Point::BeforeSend, .. });
        self.sighting = Some(sighting);
        if let Some(time) = held.map(|span| span.draw_time(&mut self.rng)) {
            limited(self.stop, time, pending::<()>()).await?;
        }
        Ok(answer)
    }

    /// The event of a step, as these hosts show it.
    pub(super) fn as_seen(&self, Await { event, peers, .. }: &Await) -> Event {
        let is_server = self.testbed.hosts().traffic().is_none();
        let of_server = if is_server { event.of_server(!peers.0.is_empty()) } else { None };
        of_server.unwrap_or_else(|| event.clone())
    }

    pub(super) async fn watch_for(&mut self, step: &Await) -> Result<Watch<'a>, Miss> {
        let event = self.as_seen(step);
        let at = match &step.at {
            Some(nodes) => self.any_nodes(nodes).await?,
            None if event == Event::Leader => self.possible_leaders().await,
            None => self.any_nodes(&Nodes::default()).await?,
        };
        let peers = self.any_nodes(&step.peers).await?;
        if let Some(traffic) = self.testbed.hosts().traffic()
            && event == Event::Leader
        {
            traffic.forget_leader();
        }
        let nth = step.nth.draw(&mut self.rng) as u32;
        Ok(Watch::begin(self.testbed, Awaited { event, at, peers, nth }).await?)
    }

    /// A watch for each sort of events that these hosts show. None of them holds an event.
    pub(super) async fn watch_all(&mut self) -> Vec<Watch<'a>> {
        let testbed = self.testbed;
        let sends = match testbed.hosts().traffic() {
            Some(_) => Event::Message { point: Point::BeforeSend, pattern: Pattern::default() },
            None => Event::Send { is_after: false, is_to_peer: true },
        };
        let mut watches = Vec::new();
        for event in [sends, Event::Disk { is_after: false, call: DiskCall::ALL[0], file: None }] {
            let endless = Awaited { nth: u32::MAX, ..Awaited::anywhere(event, testbed) };
            watches.extend(Watch::begin(testbed, endless).await);
        }
        watches
    }

    fn listed(&self, kinds: &Kinds) -> String {
        let examples = kinds.examples();
        let one = |(example, count): &(&str, u64)| match count {
            0 | 1 => format!("`{example}`"),
            _ => format!("`{example}` ({count} times)"),
        };
        let shown: Vec<String> = examples.iter().take(OTHERS_SHOWN).map(one).collect();
        let list = self.nemesis.with_names(&shown.join(", "));
        match examples.len() {
            0 => "no event of its sort came in that time".to_owned(),
            1..=OTHERS_SHOWN => format!("instead came {list}"),
            all => format!("instead came {list}, and {} other kinds", all - OTHERS_SHOWN),
        }
    }

    pub(super) async fn sleep(&mut self, time: Duration) -> Result<(), Miss> {
        self.let_go().await;
        limited(self.stop, time, pending::<()>()).await?;
        self.logs.skip();
        Ok(())
    }

    /// Sleeps, and returns the events of all sorts that these hosts show.
    pub(super) async fn watch(&mut self, time: Duration) -> Result<Value, Miss> {
        let mut watches = self.take_watches();
        if watches.is_empty() {
            watches = self.watch_all().await;
        }
        self.let_go().await;
        limited(self.stop, time, pending::<()>()).await?;
        let mut passed = Vec::new();
        for watch in watches {
            passed.extend(watch.end().await.1);
        }
        let passed = distinct(passed);
        let is_call = |passed: &Passed| matches!(passed.sort, Sort::Disk { .. });
        let (calls, sends): (Vec<_>, Vec<_>) = passed.iter().cloned().partition(is_call);
        let lines = self.logs.take_kinds();
        let answer = json!({
            "log_lines": self.examples(&lines),
            "messages": self.examples(&kinds(&sends)),
            "disk_calls": self.examples(&kinds(&calls)),
        });
        self.disk_calls.merge(kinds(&calls));
        self.seen = passed.into_iter().filter_map(|passed| seen_event(passed, &self.roles)).collect();
        Ok(answer)
    }

    fn examples(&self, kinds: &Kinds) -> Value {
        kinds.examples().iter().map(|(example, _)| self.nemesis.with_names(example)).collect()
    }
}

fn seen_event(Passed { node, sort, count, .. }: Passed, roles: &Roles) -> Option<SeenEvent> {
    let named = |node| SeenNode { name: roles.name(node).to_owned(), roles: roles.of(node) };
    let kind = match sort {
        Sort::Disk { call, file } => SeenKind::Disk { call, file },
        Sort::Send { to } => SeenKind::Send { to: named(to?) },
        Sort::Message { name, to } => SeenKind::Message { name, to: named(to) },
        Sort::Connect { .. } => return None,
    };
    Some(SeenEvent { node: named(node), kind, count })
}

/// Calls have no counts, which would change their order from run to run.
fn kinds(all: &[Passed]) -> Kinds {
    let mut kinds = Kinds::default();
    for Passed { node, sort, count, .. } in all {
        kinds.add(&sort.describe(*node), if matches!(sort, Sort::Disk { .. }) { 0 } else { *count });
    }
    kinds
}
