//! Says where a failing run first differs from one that passes with the same seed.

use super::trials::Run;
use checker::{History, render};
use evidence::journal::Journaled;
use report::{message_text, parse_time};
use std::collections::BTreeSet;

/// A message between the nodes.
struct Sent {
    at_s: f64,
    link: String,
    /// Its first word is the type.
    text: String,
}

fn messages(run: &Run, from_s: f64) -> Vec<Sent> {
    let (mut journal, _) =
        evidence::journal::read_journal(&run.folder.join("nodes"), |_| true).unwrap_or_default();
    let is_node = |name: &String| run.results.nodes.iter().any(|node| node.name == *name);
    journal.retain(|entry| is_node(&entry.from) && is_node(&entry.to));
    let start_s = parse_time(&run.results.run.started).unwrap_or_default();
    let sent = |entry: &Journaled| Sent {
        at_s: entry.sent as f64 / 1e6 - start_s,
        link: format!("{} sends {}", entry.from, entry.to),
        text: message_text(&entry.message),
    };
    journal.iter().map(sent).filter(|sent| sent.at_s >= from_s).collect()
}

fn only_in<'a>(one: &'a [Sent], other: &'a [Sent]) -> impl Iterator<Item = &'a Sent> {
    let known: BTreeSet<_> = other.iter().map(|sent| (&sent.link, &sent.text)).collect();
    one.iter().filter(move |sent| !known.contains(&(&sent.link, &sent.text)))
}

fn first_message(failing: &[Sent], passing: &[Sent]) -> Option<(f64, String)> {
    let Sent { at_s, link, text } = only_in(failing, passing).next()?;
    let is_alike =
        |other: &&Sent| other.link == *link && other.text.split(' ').next() == text.split(' ').next();
    let instead =
        only_in(passing, failing).find(is_alike).map(|other| format!(" in place of `{}`", other.text));
    Some((*at_s, format!("when {link} `{text}`{}", instead.unwrap_or_default())))
}

fn first_answer(failing: &Run, passing: &Run) -> Option<(f64, String)> {
    let history = |run: &Run| History::load(&run.folder.join(&run.results.workloads.first()?.history)).ok();
    let [failing, passing] = [history(failing)?, history(passing)?];
    let text = |operation| format!("{} -> {}", render::invocation(operation), render::answer(operation));
    let (own, other) = failing
        .operations()
        .iter()
        .zip(passing.operations())
        .find(|(own, other)| text(own) != text(other))?;
    let at_s = own.ended().unwrap_or(own.invoked).t as f64 / 1e9;
    Some((at_s, format!("with `{}` in place of `{}`", text(own), text(other))))
}

/// The first message of a program, or the first answer, that the passing run lacks.
/// Differences before `from_s` come from the setup, such as a disk that only a fault needs.
pub(super) fn first_difference(failing: &Run, passing: &Run, from_s: f64) -> Option<String> {
    let [own, other] = [failing, passing].map(|run| messages(run, from_s));
    let answer = first_answer(failing, passing).filter(|(at_s, _)| *at_s >= from_s);
    let differences = first_message(&own, &other).into_iter().chain(answer);
    let (at_s, text) = differences.min_by(|one, other| one.0.total_cmp(&other.0))?;
    Some(format!("at {at_s:.3} s, {text}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn order_and_repetitions_are_no_difference() {
        let run = |texts: &[&str]| {
            let sent = |text: &&str| Sent { at_s: 1.0, link: "n1 sends n2".into(), text: (*text).into() };
            texts.iter().map(sent).collect::<Vec<_>>()
        };
        let passing = run(&["ping", "ask", "pong", "vote granted=false"]);
        assert_eq!(first_message(&run(&["ask", "ping", "ping"]), &passing), None);
        assert_eq!(
            first_message(&run(&["ask", "vote granted=true"]), &passing).unwrap().1,
            "when n1 sends n2 `vote granted=true` in place of `vote granted=false`"
        );
    }
}
