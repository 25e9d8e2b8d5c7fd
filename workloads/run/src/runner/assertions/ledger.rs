//! Counts and compares the reports of all nodes, in bounded memory.

use super::line::{Agreement, AssertType, Assertion, Report};
use checker::render::visible;
use judge::words::cut;
use judge::{Anomaly, Check, Conclusion};
use report::figures::BROKEN;
use serde_json::Value;
use std::collections::{BTreeMap, HashMap};
use std::fmt::{self, Display};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::path::Path;

pub const CHECK: &str = "assertions";
pub(super) const ASSERTIONS_MAX: usize = 10_000;
/// Maximum number of keys of all agreements together.
const KEYS_MAX: usize = 400_000;
/// Maximum number of anomalies, of reasons, and of assertions in a note.
pub(super) const LISTED_MAX: usize = 10;
/// Maximum length of a quoted text in a sentence, and in the witness.
const SENTENCE_CHARS: usize = 200;
const WITNESS_CHARS: usize = 4000;
/// The Go SDK reports this as a broken `always` in each program that was built without cgo.
const GO_BUILD_ADVICE: &str = "Go application under test compiled with CGO enabled";

/// The origin of a report.
#[derive(Clone, Copy)]
pub(super) struct Place<'a> {
    pub writer: &'a str,
    pub path: &'a Path,
    pub line: u64,
    /// Whether a fault may have damaged the node's files before.
    pub is_damaged: bool,
    /// The number of earlier restarts from a crash image.
    pub branch: usize,
}

impl Display for Place<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, line {}", self.path.display(), self.line)
    }
}

#[derive(Default)]
pub(super) struct Ledger<'a> {
    /// By label, such as `always: MESSAGE`.
    tallies: BTreeMap<String, Tally>,
    /// By the hash of name and key.
    first_values: HashMap<u64, FirstValue<'a>>,
    /// The first violation of each label.
    anomalies: Vec<(String, Anomaly)>,
    reasons: Vec<String>,
    skipped: usize,
}

#[derive(Default)]
struct Tally {
    held: u64,
    is_broken: bool,
    /// Whether a report of a node with damaged files was left out.
    is_excused: bool,
}

struct FirstValue<'a> {
    hash: u64,
    shown: String,
    place: Place<'a>,
}

impl<'a> Ledger<'a> {
    pub(super) fn add(&mut self, report: Report, place: Place<'a>) {
        match report {
            Report::Assertion(assertion) => self.add_assertion(&assertion, place),
            Report::Agreement(agreement) => self.add_agreement(agreement, place),
        }
    }

    /// Records that lines are left unjudged.
    pub(super) fn skip(&mut self, place: impl Display, why: impl Display) {
        self.skipped += 1;
        if self.reasons.len() < LISTED_MAX {
            self.reasons.push(format!("cannot judge {place}: {}", quote(&why.to_string())));
        }
    }

    fn add_assertion(&mut self, assertion: &Assertion, place: Place<'a>) {
        let &Assertion { assert_type, condition, hit, must_hit, .. } = assertion;
        if !hit && !must_hit || assertion.message == GO_BUILD_ADVICE {
            return;
        }
        let (kind, holds, violation) = match assert_type {
            AssertType::Always => ("always", condition, Some("does not hold")),
            AssertType::Sometimes => ("sometimes", condition, None),
            AssertType::Reachability if must_hit => ("sometimes", true, None),
            AssertType::Reachability => ("always", false, Some("must be unreachable, but was reached")),
        };
        let label = format!("{kind}: {}", quote(&assertion.message));
        match violation.filter(|_| hit && !holds) {
            None => self.count(label, place, |tally| tally.held += u64::from(hit && holds)),
            Some(_) if place.is_damaged => self.count(label, place, |tally| tally.is_excused = true),
            Some(verb) => self.add_violation(label, place, broken(assertion, verb, place)),
        }
    }

    fn add_agreement(&mut self, Agreement { name, key, value }: Agreement, place: Place<'a>) {
        let label = format!("agree: {}", quote(&name));
        if place.is_damaged {
            return self.count(label, place, |tally| tally.is_excused = true);
        }
        let (key, value) = (canonical(key), canonical(value));
        let (id, hash) = (hash_of((place.branch, &name, &key)), hash_of(&value));
        match self.first_values.get(&id) {
            Some(first) if first.hash == hash => {}
            Some(first) => {
                let anomaly = disagreement(&name, &key, first, &value, place);
                return self.add_violation(label, place, anomaly);
            }
            None if self.first_values.len() >= KEYS_MAX => {
                return self.skip(place, format_args!("there are more than {KEYS_MAX} keys; report fewer"));
            }
            None => drop(self.first_values.insert(id, FirstValue { hash, shown: quote(&value), place })),
        }
        self.count(label, place, |tally| tally.held += 1);
    }

    fn add_violation(&mut self, label: String, place: Place<'a>, anomaly: Anomaly) {
        if self.anomalies.len() < LISTED_MAX && self.anomalies.iter().all(|(known, _)| *known != label) {
            self.anomalies.push((label.clone(), anomaly));
        }
        self.count(label, place, |tally| tally.is_broken = true);
    }

    fn count(&mut self, label: String, place: Place<'a>, update: impl FnOnce(&mut Tally)) {
        if self.tallies.len() >= ASSERTIONS_MAX && !self.tallies.contains_key(&label) {
            let why = format!(
                "there are more than {ASSERTIONS_MAX} assertions; keep changing values out of their messages"
            );
            return self.skip(place, why);
        }
        update(self.tallies.entry(label).or_default());
    }

    fn note(&self, heading: &str, is_listed: impl Fn(&Tally) -> bool) -> Option<String> {
        let mut labels = self.tallies.iter().filter(|(_, tally)| is_listed(tally)).map(|(label, _)| label);
        let mut listed: Vec<String> =
            labels.by_ref().take(LISTED_MAX).map(|label| format!("`{label}`")).collect();
        let more = labels.count();
        listed.extend((more > 0).then(|| format!("and {more} more")));
        (!listed.is_empty()).then(|| format!("{heading}: {}", listed.join(", ")))
    }

    /// The check and the notes; `None` if nothing was reported.
    pub(super) fn conclude(mut self) -> Option<(Check, Vec<String>)> {
        let verdict = match () {
            () if !self.anomalies.is_empty() => Conclusion::Anomaly,
            () if self.skipped > 0 => Conclusion::Unknown,
            () if self.tallies.is_empty() => return None,
            () => Conclusion::Valid,
        };
        let is_gap = |tally: &Tally| tally.held == 0 && !tally.is_broken && !tally.is_excused;
        let notes = [
            self.note("these assertions never held, so the run did not cover them", is_gap),
            self.note("these assertions were not judged on nodes with damaged files", |tally| {
                tally.is_excused
            }),
        ];
        let more = self.skipped - self.reasons.len();
        self.reasons.extend((more > 0).then(|| format!("cannot judge {more} more lines")));
        let violated = self.tallies.iter().filter(|(_, tally)| tally.is_broken);
        let mut counts: BTreeMap<_, _> = violated.map(|(label, _)| (format!("{BROKEN}{label}"), 1)).collect();
        counts.extend(self.tallies.into_iter().map(|(label, tally)| (label, tally.held)));
        let check = Check {
            name: CHECK.into(),
            verdict,
            reasons: self.reasons,
            anomalies: self.anomalies.into_iter().map(|(_, anomaly)| anomaly).collect(),
            counts,
            ..Check::default()
        };
        Some((check, notes.into_iter().flatten().collect()))
    }
}

fn broken(Assertion { message, location, details, .. }: &Assertion, verb: &str, place: Place<'_>) -> Anomaly {
    let mut sentence = format!("`{}` {verb} on {}", quote(message), place.writer);
    let mut text = place.to_string();
    let location: Value = serde_json::from_str(location).unwrap_or_default();
    if let Some(file) = location["file"].as_str().filter(|file| !file.is_empty()) {
        sentence += &format!(" at {}", quote(file));
        sentence.extend(location["begin_line"].as_u64().map(|line| format!(":{line}")));
    }
    let details = cut(details, WITNESS_CHARS);
    if !["", "null", "{}"].contains(&&*details) {
        sentence += &format!(": {}", quote(&details));
        text += &format!(": {}", cut(&visible(&details), WITNESS_CHARS));
    }
    Anomaly { kind: "assertion".into(), assertion: quote(message), sentence, text, ..Anomaly::default() }
}

fn disagreement(name: &str, key: &str, first: &FirstValue<'_>, value: &str, place: Place<'_>) -> Anomaly {
    let ([name, key, other], one) = ([name, key, value].map(quote), &first.shown);
    Anomaly {
        kind: "disagreement".into(),
        sentence: format!(
            "`{name}` has two values for key {key}: {} reported {one}, and {} reported {other}",
            first.place.writer, place.writer
        ),
        text: format!("{}: {one}\n{place}: {other}", first.place),
        assertion: name,
        ..Anomaly::default()
    }
}

/// Makes a store's text short, and safe to show.
fn quote(text: &str) -> String {
    cut(&visible(text), SENTENCE_CHARS)
}

fn canonical(mut value: Value) -> String {
    value.sort_all_objects();
    value.to_string()
}

fn hash_of(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}
