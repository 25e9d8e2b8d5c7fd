//! The steps that wait for an event, or for a time.

use super::director::{Director, limited};
use super::nodes::Nodes;
use super::outcome::Miss;
use super::step::Await;
use super::trail::SKIPPED;
use crate::duration;
use cluster::events::{Awaited, DiskCall, Event, Kinds, Watch};
use cluster::testbed::Need;
use cluster::testbed::gate::{Pattern, Point};
use serde_json::{Value, json};
use std::future::pending;
use std::time::Duration;

/// Maximum number of other events in the sentence of a step that was not reached.
const OTHERS_SHOWN: usize = 12;

impl<'a> Director<'a> {
    pub(super) async fn await_event(&mut self, step: &Await) -> Result<Value, Miss> {
        let Await { event, at, peers, nth, binding, within, is_optional } = step;
        let event = &self.as_seen(event);
        let at = match at {
            Some(nodes) => self.any_nodes(nodes).await?,
            None if *event == Event::Leader => self.possible_leaders().await,
            None => self.any_nodes(&Nodes::default()).await?,
        };
        let place: Vec<&str> = at.iter().map(|node| self.roles.name(*node)).collect();
        let place = place.join(", ");
        let peers = self.any_nodes(peers).await?;
        if let Some(traffic) = self.testbed.hosts().traffic()
            && *event == Event::Leader
        {
            traffic.forget_leader();
        }
        let nth = nth.draw(&mut self.rng) as u32;
        let mut watch = self.begin_watch(Awaited { event: event.clone(), at, peers, nth }).await?;
        self.send_unsent();
        self.let_go().await;
        let found = limited(self.stop, *within, watch.wait(&mut self.logs)).await;
        let others = watch.end().await;
        let Some(sighting) = found? else {
            let limit = duration::format(*within);
            let instead = if *event == Event::Leader { self.late_lines().await } else { others };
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
        // The next step may wait for a line that came in the same write.
        if !matches!(event, Event::Log(_)) {
            self.logs.skip();
        }
        self.roles.bind(binding, sighting.node, sighting.peer);
        let answer =
            json!({"node": self.roles.name(sighting.node), "event": self.nemesis.with_names(&sighting.text)});
        self.is_before_send = matches!(event, Event::Message { point: Point::BeforeSend, .. });
        self.sighting = Some(sighting);
        Ok(answer)
    }

    /// The event as these hosts show it.
    pub(super) fn as_seen(&self, event: &Event) -> Event {
        let of_server = if self.testbed.hosts().traffic().is_none() { event.of_server() } else { None };
        of_server.unwrap_or_else(|| event.clone())
    }

    pub(super) fn needs_tracer(&self, event: &Event) -> bool {
        !self.testbed.hosts().has_virtual_time() && event.need() == Some(Need::Syscalls)
    }

    async fn begin_watch(&mut self, awaited: Awaited) -> Result<Watch<'a>, Miss> {
        // A process must run before a tracer can attach, and has only one.
        if self.needs_tracer(&awaited.event) {
            self.await_launches().await?;
            if let Some(sighting) = &mut self.sighting {
                sighting.release_call().await;
            }
        }
        Ok(Watch::begin(self.testbed, awaited).await?)
    }

    /// The lines that the nodes have logged since the previous event.
    async fn late_lines(&mut self) -> Kinds {
        lines_during(self, Duration::from_millis(20)).await.unwrap_or_default()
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
        let testbed = self.testbed;
        let messages = Event::Message { point: Point::BeforeSend, pattern: Pattern::default() };
        let calls = Event::Disk { is_after: false, call: DiskCall::ALL[0], file: None };
        let endless = |event| Awaited { nth: u32::MAX, ..Awaited::anywhere(event, testbed) };
        let of_messages = self.begin_watch(endless(messages)).await;
        let of_calls = self.begin_watch(endless(calls)).await;
        self.let_go().await;
        let lines = lines_during(self, time).await?;
        let mut answer = json!({"log_lines": self.examples(&lines)});
        if let Ok(watch) = of_messages {
            answer["messages"] = self.examples(&watch.end().await);
        }
        if let Ok(watch) = of_calls {
            let calls = watch.end().await;
            answer["disk_calls"] = self.examples(&calls);
            self.disk_calls.merge(calls);
        }
        Ok(answer)
    }

    fn examples(&self, kinds: &Kinds) -> Value {
        kinds.examples().iter().map(|(example, _)| self.nemesis.with_names(example)).collect()
    }
}

async fn lines_during(director: &mut Director<'_>, time: Duration) -> Result<Kinds, Miss> {
    let every_line =
        Awaited { nth: u32::MAX, ..Awaited::anywhere(Event::Log(String::new()), director.testbed) };
    let mut watch = Watch::begin(director.testbed, every_line).await?;
    limited(director.stop, time, watch.wait(&mut director.logs)).await?;
    Ok(watch.end().await)
}
