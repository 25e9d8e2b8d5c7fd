//! A case in which flags have no effect, and the response to it.

use crate::failure::Failure;
use crate::request::{Given, Request};

/// A command line that any release has accepted must keep running, so its rule can only be `Harmless`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Severity {
    /// The flag asks for something that the store cannot do: a usage error.
    Impossible,
    /// The verdict would seem to cover something untested: a usage error. A replay and a round of a search inherit their
    /// flags, so they get a note.
    Misleading,
    /// A note. Scripts share such flags among runs, and recorded plans have them.
    Harmless,
}

pub(super) struct Rule<Facts> {
    /// Separated by spaces.
    pub(super) flags: &'static str,
    pub(super) severity: Severity,
    pub(super) when: fn(&Facts) -> bool,
    /// The reason and the remedy.
    pub(super) text: &'static str,
}

/// A rule that still lacks its text. It always applies unless it gets a condition.
pub(super) struct Case<Facts> {
    flags: &'static str,
    severity: Severity,
    when: fn(&Facts) -> bool,
}

impl<Facts> Case<Facts> {
    pub(super) const fn when(self, when: fn(&Facts) -> bool) -> Case<Facts> {
        Case { when, ..self }
    }

    pub(super) const fn because(self, text: &'static str) -> Rule<Facts> {
        Rule { flags: self.flags, severity: self.severity, when: self.when, text }
    }
}

impl<Facts> Rule<Facts> {
    pub(super) const fn impossible(flags: &'static str) -> Case<Facts> {
        Case { flags, severity: Severity::Impossible, when: |_| true }
    }

    pub(super) const fn misleading(flags: &'static str) -> Case<Facts> {
        Case { flags, severity: Severity::Misleading, when: |_| true }
    }

    pub(super) const fn harmless(flags: &'static str) -> Case<Facts> {
        Case { flags, severity: Severity::Harmless, when: |_| true }
    }
}

/// Returns the notes, or the first refusal.
pub(super) fn check<Facts>(
    rules: &[Rule<Facts>],
    request: &Request,
    given: &Given,
    facts: &Facts,
) -> Result<Vec<String>, Failure> {
    let is_inherited = request.replay.is_some() || request.series.is_of_search;
    let mut notes = Vec::new();
    for rule in rules.iter().filter(|rule| (rule.when)(facts)) {
        let is_refused = match rule.severity {
            Severity::Impossible => true,
            Severity::Misleading => !is_inherited,
            Severity::Harmless => false,
        };
        for flag in rule.flags.split(' ').filter(|flag| given.has(flag)) {
            if is_refused {
                return Err(Failure::Usage(format!("{flag} does not apply: {}", rule.text)));
            }
            notes.push(format!("{flag} has no effect: {}", rule.text));
        }
    }
    Ok(notes)
}
