//! The wait for one event.

use super::calls::{Calls, Tracers, sort_of};
use super::leader::await_leader;
use super::passed::{Passed, Sort};
use super::{DiskCall, Kinds, Logs};
use crate::testbed::gate::{Caught, Filter, Pattern, Point, Sent, Standstill};
use crate::testbed::{Need, Testbed};
use crate::{Armed, ClusterError, NodeIndex};
use parking_lot::Mutex;
use std::future::pending;
use std::sync::Arc;
use tokio::sync::oneshot;

/// Maximum length of a quoted line, in characters.
const QUOTE_CHARS: usize = 120;
/// Begins the description of a message. Histories have it as the `at` of a fault, so it is part of their format.
const MESSAGE: &str = "message ";

/// Something that happens at a node.
#[derive(Clone, Debug, PartialEq)]
pub enum Event {
    /// The node leads.
    Leader,
    /// The node sends a message to a peer, or receives one from it.
    Message { point: Point, pattern: Pattern },
    /// A server writes to a socket: to any, or only to one that leads to a peer.
    Send { is_after: bool, is_to_peer: bool },
    /// The node connects to a peer.
    Connect { is_after: bool },
    /// The node changes a file whose path ends with this shell pattern.
    Disk { is_after: bool, call: DiskCall, file: Option<String> },
    /// The node logs a line that contains this text.
    Log(String),
}

impl Event {
    pub fn need(&self) -> Option<Need> {
        match self {
            Event::Leader => Some(Need::Leader),
            Event::Message { .. } => Some(Need::Messages),
            Event::Send { .. } | Event::Connect { .. } | Event::Disk { .. } => Some(Need::Syscalls),
            Event::Log(_) => None,
        }
    }

    /// The same event for hosts that do not see single messages, if they can show it in another way.
    pub fn of_server(&self, is_to_peer: bool) -> Option<Event> {
        match self {
            Event::Message { point, pattern } if is_at_sender(*point) && *pattern == Pattern::default() => {
                Some(Event::Send { is_after: *point == Point::AfterSend, is_to_peer })
            }
            _ => None,
        }
    }
}

/// The `nth` such event at one of the nodes `at`, counted from 1. Calls are counted for each node apart.
#[derive(Clone, Debug)]
pub struct Awaited {
    pub event: Event,
    pub at: Vec<NodeIndex>,
    /// The possible other ends of a message or a connection.
    pub peers: Vec<NodeIndex>,
    pub nth: u32,
}

impl Awaited {
    /// The next such event at any node.
    pub fn anywhere(event: Event, testbed: &Testbed) -> Awaited {
        Awaited { event, at: testbed.indexes().collect(), peers: testbed.indexes().collect(), nth: 1 }
    }
}

/// An event that has come.
#[derive(Debug)]
pub struct Sighting {
    pub node: NodeIndex,
    pub peer: Option<NodeIndex>,
    pub text: String,
    _standstill: Option<Standstill>,
    tracer: Option<Armed>,
}

impl Sighting {
    pub fn of_leader(node: NodeIndex) -> Sighting {
        Sighting::new(node, format!("{node} leads"))
    }

    pub(crate) fn new(node: NodeIndex, text: String) -> Sighting {
        Sighting { node, peer: None, text, _standstill: None, tracer: None }
    }

    pub(crate) fn of_line(node: NodeIndex, line: &str) -> Sighting {
        Sighting::new(node, format!("log of {node}: {}", line.chars().take(QUOTE_CHARS).collect::<String>()))
    }

    pub fn holds_call(&self) -> bool {
        self.tracer.is_some()
    }

    /// Lets a held call go on. If no other watch traces its node, it waits until another tracer can attach.
    pub async fn release_call(&mut self) {
        if let Some(tracer) = self.tracer.take() {
            // A tracer that does not answer ends with its orders.
            let _ = tracer.disarm().await;
        }
    }
}

type SentSoFar = Arc<Mutex<Vec<Sent>>>;

/// A wait that misses no message or call from [`Watch::begin`] on.
pub struct Watch<'a> {
    testbed: &'a Testbed,
    awaited: Awaited,
    messages: Option<(oneshot::Receiver<Caught>, SentSoFar)>,
    tracers: Option<Tracers>,
    lines: Kinds,
}

impl<'a> Watch<'a> {
    /// # Errors
    /// If a tracer cannot attach, or the hosts do not carry messages.
    pub async fn begin(testbed: &'a Testbed, awaited: Awaited) -> Result<Watch<'a>, ClusterError> {
        let Awaited { event, at, peers, nth } = &awaited;
        let mut messages = None;
        let mut tracers = None;
        match event {
            Event::Leader | Event::Log(_) => {}
            Event::Message { point, pattern } => {
                let traffic = testbed.hosts().traffic();
                let traffic = traffic
                    .ok_or_else(|| ClusterError::Spec("these hosts do not see single messages".to_owned()))?;
                let [from, to] = if is_at_sender(*point) { [at, peers] } else { [peers, at] };
                let filter = Filter { pattern: pattern.clone(), from: from.clone(), to: to.clone() };
                messages = Some(traffic.gate.watch(*point, filter, *nth));
            }
            Event::Send { is_after, is_to_peer } => {
                let calls = if *is_to_peer { Calls::SendTo { peers } } else { Calls::Send };
                tracers = Some(Tracers::attach(testbed, at, calls, *is_after, *nth).await?);
            }
            Event::Connect { is_after } => {
                tracers =
                    Some(Tracers::attach(testbed, at, Calls::Connect { peers }, *is_after, *nth).await?);
            }
            Event::Disk { is_after, call, file } => {
                let calls = Calls::Disk { call: *call, file: file.as_deref() };
                tracers = Some(Tracers::attach(testbed, at, calls, *is_after, *nth).await?);
            }
        }
        Ok(Watch { testbed, awaited, messages, tracers, lines: Kinds::default() })
    }

    /// The caller must bound the time. Lines count from the position of `logs`.
    pub async fn wait(&mut self, logs: &mut Logs) -> Sighting {
        let testbed = self.testbed;
        match (&self.awaited.event, &mut self.messages, &mut self.tracers) {
            (Event::Message { point, .. }, Some((caught, _)), _) => {
                let Ok(Caught { link, name, standstill }) = caught.await else { return pending().await };
                let [node, peer] =
                    if is_at_sender(*point) { [link.from, link.to] } else { [link.to, link.from] };
                let sighting = Sighting::new(node, format!("{MESSAGE}{name} {link}"));
                Sighting { peer: Some(peer), _standstill: Some(standstill), ..sighting }
            }
            (_, _, Some(tracers)) => {
                let (node, report, tracer) = tracers.wait().await;
                let sort = sort_of(testbed, node, &report);
                let sighting = Sighting::new(node, format!("{} at {node}", sort.describe(node)));
                Sighting { peer: sort.peer(), tracer: Some(tracer), ..sighting }
            }
            (Event::Log(text), ..) => {
                let mut remaining = self.awaited.nth;
                loop {
                    let (node, line) = logs.next_line().await;
                    remaining -= u32::from(self.awaited.at.contains(&node) && line.contains(text));
                    if remaining == 0 {
                        return Sighting::of_line(node, &line);
                    }
                    self.lines.add_line(&line);
                }
            }
            _ => Sighting::of_leader(await_leader(testbed, &self.awaited.at, pending()).await),
        }
    }

    pub fn awaited(&self) -> &Awaited {
        &self.awaited
    }

    /// Returns the other lines, and the other calls or messages of the awaited sort.
    pub async fn end(self) -> (Kinds, Vec<Passed>) {
        let mut passed = Vec::new();
        if let Some((_, sent)) = self.messages {
            passed.extend(sent.lock().drain(..).map(|Sent { name, link, first_at, count }| Passed {
                node: link.from,
                sort: Sort::Message { name, to: link.to },
                first_at,
                count,
            }));
        }
        if let Some(tracers) = self.tracers {
            passed.extend(tracers.detach(self.testbed).await);
        }
        (self.lines, passed)
    }
}

/// Returns the type and the sender of the message that a [`Sighting`] describes.
pub fn message_of(description: &str) -> Option<(&str, &str)> {
    let (name, link) = description.strip_prefix(MESSAGE)?.rsplit_once(' ')?;
    Some((name, link.split_once("->")?.0))
}

fn is_at_sender(point: Point) -> bool {
    matches!(point, Point::BeforeSend | Point::AfterSend)
}
