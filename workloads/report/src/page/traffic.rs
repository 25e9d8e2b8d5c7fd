//! Chooses the messages that could have led to the answers of a witness. It goes by links and times alone (Lamport's "happened before"),
//! so the store may call its fields as it likes.

use super::super::progress::plain;
use super::budget::without_middle;
use super::focus::{Focus, MARGIN_S};
use evidence::journal::{Fate, Journaled};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Numbers of messages: those whose bodies are compared, those in a diagram, and those that it shows without a click.
const COMPARED_MAX: usize = 5000;
const DRAWN_MAX: usize = 600;
const OPEN_MAX: usize = 80;
const MESSAGE_CHARS: usize = 300;
const SHORT_FIELD_CHARS: usize = 40;
/// A message that takes so much longer than the median one is late, in s.
const LATE_S: f64 = 0.02;

pub(super) struct Message<'a> {
    pub(super) entry: &'a Journaled,
    /// When it met its fate, in s from the start of the run.
    pub(super) at: f64,
    pub(super) is_late: bool,
    /// Whether it only continues the pattern of the messages of its type on its link, as heartbeats do.
    pub(super) is_routine: bool,
    pub(super) is_folded: bool,
    position: usize,
}

impl Message<'_> {
    pub(super) fn took_s(&self) -> f64 {
        self.entry.ended.saturating_sub(self.entry.sent) as f64 / 1e6
    }

    /// The time to the nearest request or answer of the witness, in µs.
    fn distance(&self, foci: &[Focus<'_>]) -> u64 {
        let moments = foci.iter().flat_map(|focus| [focus.from, focus.to]);
        moments.map(|at| ((at - self.at).abs() * 1e6) as u64).min().unwrap_or(0)
    }

    fn belongs_to(&self, focus: &Focus<'_>) -> bool {
        let Journaled { from, to, message, .. } = self.entry;
        let is_during = (focus.from - MARGIN_S..focus.to + MARGIN_S).contains(&self.at);
        match client(from).or(client(to)) {
            Some(client) => is_during && client == focus.operation.process + 1,
            None if self.is_routine => is_during && focus.to - self.at < MARGIN_S && focus.is_on(to),
            None => {
                is_during && (focus.is_on(from) || focus.is_on(to)) || mentions(body(message), &focus.written)
            }
        }
    }
}

/// The number of a client. Client 0 is the harness.
pub(super) fn client(name: &str) -> Option<u64> {
    name.strip_prefix('c')?.parse().ok()
}

/// Returns the messages for a diagram in the order of their arrival, and the number of further ones for which it has no room. Those that
/// were dropped are among them, since their absence may be the cause. `start_s` is the start of the run, after 1970. The messages before
/// `prelude_end_s` are folded.
pub(super) fn leading_to<'a>(
    foci: &[Focus<'_>],
    journal: &'a [Journaled],
    start_s: f64,
    prelude_end_s: f64,
) -> (Vec<Message<'a>>, usize) {
    let mut messages = causal_past(foci, journal, start_s);
    let all = messages.len();
    messages.sort_by_cached_key(|message| message.distance(foci));
    messages.truncate(COMPARED_MAX);
    messages.sort_by_key(|message| message.position);
    mark_routine(&mut messages);
    messages.sort_by_cached_key(|message| {
        let is_own = foci.iter().any(|focus| message.belongs_to(focus));
        let is_telling = is_own || message.is_late && !message.is_routine;
        (
            message.at < prelude_end_s,
            !is_telling,
            message.is_routine,
            !message.is_late,
            message.distance(foci),
        )
    });
    messages.truncate(DRAWN_MAX);
    for (rank, message) in messages.iter_mut().enumerate() {
        message.is_folded = rank >= OPEN_MAX
            || message.at < prelude_end_s
            || message.is_routine && !foci.iter().any(|focus| message.belongs_to(focus));
    }
    messages.sort_by_key(|message| message.position);
    let hidden = all - messages.len();
    (messages, hidden)
}

fn causal_past<'a>(foci: &[Focus<'_>], journal: &'a [Journaled], start_s: f64) -> Vec<Message<'a>> {
    // For each party, the latest time at which it could still have an effect on an answer.
    let mut horizons: BTreeMap<&str, f64> = BTreeMap::new();
    let mut past = Vec::new();
    for (position, entry) in journal.iter().enumerate().rev() {
        let [sent, at] = [entry.sent, entry.ended].map(|us| us as f64 / 1e6 - start_s);
        let message = Message { entry, at, is_late: false, is_routine: false, is_folded: false, position };
        let has_effect = match client(&entry.to) {
            Some(_) => foci.iter().any(|focus| message.belongs_to(focus)),
            None => {
                horizons.get(&*entry.to).is_some_and(|horizon| at <= *horizon)
                    || foci.iter().any(|focus| focus.is_on(&entry.to) && at <= focus.to)
            }
        };
        if has_effect {
            let horizon = horizons.entry(&entry.from).or_insert(f64::NEG_INFINITY);
            if matches!(entry.fate, Fate::Delivered | Fate::Held) {
                *horizon = horizon.max(sent);
            }
            past.push(message);
        }
    }
    past
}

/// A message is routine if it differs from the one before it in the same fields as that one did from its own predecessor.
fn mark_routine(messages: &mut [Message<'_>]) {
    let mut times: Vec<f64> = messages.iter().map(Message::took_s).collect();
    times.sort_by(f64::total_cmp);
    let usual_s = times.get(times.len() / 2).copied().unwrap_or(0.0);
    let mut streams: BTreeMap<_, (&Journaled, Option<BTreeSet<&String>>)> = BTreeMap::new();
    for message in messages {
        let entry = message.entry;
        let own = body(&entry.message);
        message.is_late = message.took_s() > 4.0 * usual_s + LATE_S;
        let sender = client(&entry.from).is_none().then_some(&entry.from);
        let stream = (sender, &entry.to, own["type"].as_str(), message.is_late);
        let previous = streams.get(&stream).filter(|(previous, _)| previous.fate == entry.fate);
        let changes = previous.map(|(previous, _)| {
            let changed = fields(own).filter(|(name, value)| body(&previous.message)[name] != **value);
            changed.map(|(name, _)| name).collect()
        });
        message.is_routine = previous.is_some_and(|(_, earlier)| *earlier == changes);
        streams.insert(stream, (entry, changes));
    }
}

fn body(message: &Value) -> &Value {
    message.get("body").unwrap_or(message)
}

/// Without those that the protocol has for all messages.
pub(super) fn fields(body: &Value) -> impl Iterator<Item = (&String, &Value)> {
    let all = body.as_object().into_iter().flatten();
    all.filter(|(name, _)| !["type", "msg_id", "in_reply_to"].contains(&name.as_str()))
}

fn mentions(value: &Value, words: &BTreeSet<String>) -> bool {
    match value {
        _ if words.is_empty() => false,
        Value::Array(all) => all.iter().any(|one| mentions(one, words)),
        Value::Object(_) => fields(value).any(|(_, one)| mentions(one, words)),
        value => words.contains(&plain(value)),
    }
}

/// The type of a message, and its fields. The short ones come first, so that a long list hides none of them.
pub fn message_text(message: &Value) -> String {
    let body = body(message);
    if !body.is_object() {
        return without_middle(&plain(body), MESSAGE_CHARS);
    }
    let mut words: Vec<String> = fields(body).map(|(name, value)| format!("{name}={value}")).collect();
    words.sort_by_key(|word| word.len() > SHORT_FIELD_CHARS);
    words.splice(..0, body.get("type").map(plain));
    without_middle(&words.join(" "), MESSAGE_CHARS)
}

#[cfg(test)]
mod tests {
    use super::*;
    use checker::history::{Moment, OpId, Operation, Outcome};
    use serde_json::json;

    /// Each word is a sender, a type and a receiver, and they come a second apart. n1 answers a read just after the last one.
    fn diagram(words: &str) -> Vec<String> {
        let entry = |(word, second): (&str, u64)| {
            let (name, to) = word[1..].split_at(word.len() - 2);
            let entry = json!({
                "sent": second * 1_000_000, "ended": second * 1_000_000, "from": format!("n{}", &word[..1]), "to": format!("n{to}"),
                "fate": if name == "lost" { "cut" } else { "delivered" }, "message": {"body": {"type": name, "round": second}},
            });
            serde_json::from_value(entry).unwrap()
        };
        let journal: Vec<Journaled> = words.split(' ').zip(0..).map(entry).collect();
        let at = Moment { i: 0, t: 0 };
        let operation = &Operation {
            id: OpId(0),
            process: 0,
            node: Some("n1".into()),
            f: "read".into(),
            key: None,
            value: Value::Null.into(),
            invoked: at,
            outcome: Outcome::Ok { at, value: Value::Null.into(), rev: None },
        };
        let focus = Focus { operation, from: 0.0, to: journal.len() as f64, written: BTreeSet::new() };
        let word = |message: &Message<'_>| {
            if message.is_folded { "-".to_owned() } else { plain(&message.entry.message["body"]["type"]) }
        };
        leading_to(&[focus], &journal, 0.0, 0.0).0.iter().map(word).collect()
    }

    #[test]
    fn diagram_has_the_causes_and_nothing_else() {
        let shown = diagram("3tell2 1query2 1query4 4lost1 2answer1 2answer1 3afterwards2");
        assert_eq!(shown, ["tell", "query", "lost", "answer", "answer"]);
    }

    #[test]
    fn heartbeats_are_folded() {
        assert_eq!(diagram("2beat1 2beat1 2beat1 2vote1 2beat1"), ["beat", "beat", "-", "vote", "-"]);
    }
}
