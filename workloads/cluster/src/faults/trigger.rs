//! Events at which a fault begins, so that it falls into an election, a snapshot or a recovery.

use crate::events::{Awaited, Event, Kinds, Logs, Sighting, Watch};
use crate::testbed::gate::{Pattern, Point};
use crate::testbed::{Testbed, Types};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use tokio::time::timeout;

/// Time limit for an event that the user has named, and for any rare one.
const NAMED_TIMEOUT: Duration = Duration::from_secs(10);
pub(super) const RARE_TIMEOUT: Duration = Duration::from_millis(1200);
/// A line is rare if the end of its log has fewer lines like it than this.
const RARE_LINES: usize = 10;
/// One in this number of rare events is a line of a log, although the store has messages.
const LOG_LINE_EVERY: u64 = 5;

/// An event that a planned fault waits for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Trigger {
    /// A node sends a message of this type to another.
    Message(String),
    /// A node logs a line that contains this text.
    Log(String),
    /// A rare type of message, or a rare kind of line in a log. Without one, the fault begins anyway.
    Rare,
}

impl Trigger {
    /// Parses `message:TYPE` or `log:TEXT`.
    pub fn parse(text: &str) -> Option<Trigger> {
        match text.split_once(':').filter(|(_, rest)| !rest.is_empty())? {
            ("message", name) => Some(Trigger::Message(name.to_owned())),
            ("log", part) => Some(Trigger::Log(part.to_owned())),
            _ => None,
        }
    }

    /// Waits for the event; `None` after the time limit.
    pub(super) async fn wait(&self, testbed: &Testbed, seed: u64) -> Option<Sighting> {
        let event = match self {
            Trigger::Message(name) => {
                let pattern = Pattern { name: Some(name.clone()), ..Pattern::default() };
                Event::Message { point: Point::BeforeSend, pattern }
            }
            Trigger::Log(part) => Event::Log(part.clone()),
            Trigger::Rare => return timeout(RARE_TIMEOUT, rare_event(testbed, seed)).await.ok()?,
        };
        timeout(NAMED_TIMEOUT, next(testbed, event)).await.ok()?
    }
}

async fn next(testbed: &Testbed, event: Event) -> Option<Sighting> {
    let mut logs = Logs::open(testbed);
    logs.skip();
    let mut watch = Watch::begin(testbed, Awaited::anywhere(event, testbed)).await.ok()?;
    Some(watch.wait(&mut logs).await)
}

async fn rare_event(testbed: &Testbed, seed: u64) -> Option<Sighting> {
    // The low half of the seed chooses the types.
    let high = seed >> (u64::BITS / 2);
    if let Some(traffic) = testbed.hosts().traffic()
        && !high.is_multiple_of(LOG_LINE_EVERY)
    {
        let except = traffic.types_outside(&Types::Some { seed, only_rare: true });
        let point = if high.is_multiple_of(2) { Point::BeforeReceive } else { Point::BeforeSend };
        return next(testbed, Event::Message { point, pattern: Pattern { except, ..Pattern::default() } })
            .await;
    }
    let mut logs = Logs::open(testbed);
    let tails = logs.skip_and_quote();
    loop {
        let (node, line) = logs.next_line().await;
        if tails.iter().any(|(of, earlier)| *of == node && is_rare(&line, earlier)) {
            return Some(Sighting::of_line(node, &line));
        }
    }
}

fn is_rare(line: &str, earlier: &[String]) -> bool {
    let kind = Kinds::of_line(line);
    earlier.iter().filter(|other| Kinds::of_line(other) == kind).nth(RARE_LINES - 1).is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_that_differ_in_numbers_are_alike() {
        let earlier: Vec<String> =
            (0..RARE_LINES).map(|index| format!("12:00:{index} applied {index} of n1")).collect();
        assert!(!is_rare("12:01:00 applied 4711 of n2", &earlier));
        assert!(is_rare("12:01:00 elected in term 3", &earlier));
    }
}
