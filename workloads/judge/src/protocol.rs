//! The rules about answers: they followed the protocol, and most of them came in time.

use super::findings::{Findings, Rank};
use super::{Answers, Breach, Case, DoubtKind, Fact, Observations};
use evidence::complaint::ComplaintKind;
use evidence::duration;

/// With a greater share of late answers, the run has seen hardly any service.
const LATE_SHARE_MAX: f64 = 0.75;

impl Observations {
    /// The breaches that count, and the ends of servers that are no anomalies.
    pub(super) fn counted_breaches(&self) -> Vec<Breach> {
        // The second audit has shown whether a silent node serves.
        let is_audited = !self.phases.is_empty()
            && (self.terms.is_rough()
                || self.terms.must_recover && self.gaps().any(|(_, gap)| gap.is_outage));
        let counts = |breach: &&Breach| breach.kind != ComplaintKind::Silent || !is_audited;
        let mut all: Vec<Breach> = self.breaches.iter().filter(counts).cloned().collect();
        let mut ended: Vec<_> =
            self.ended.iter().filter(|ended| !self.breaks_promise(&ended.crash)).collect();
        ended.sort_by_key(|ended| ended.crash.node.clone());
        ended.dedup_by_key(|ended| ended.crash.node.clone());
        all.extend(
            ended.iter().map(|ended| Breach { kind: ComplaintKind::Ended, sentence: ended.sentence.clone() }),
        );
        // The end of a process explains its silence, and the half of a line that it left.
        all.sort_by_key(|breach| breach.kind != ComplaintKind::Ended);
        all
    }

    /// Whether some answers broke the protocol, so that the histories lack them.
    pub fn lacks_answers(&self) -> bool {
        !self.counted_breaches().is_empty()
    }

    /// Whether the store was made for another workload, and reads values that this one never wrote.
    pub(super) fn is_foreign(&self) -> bool {
        self.breaches.iter().any(|breach| breach.kind == ComplaintKind::NotSupported)
    }

    pub(super) fn is_mostly_late(&self) -> bool {
        self.answers.late > self.answers.timely
    }
}

pub(super) fn answers_followed_it(Case { observed, .. }: &Case<'_>, findings: &mut Findings) {
    let has_run = !observed.phases.is_empty();
    let breaches = observed.counted_breaches();
    for Breach { kind, sentence } in &breaches {
        let rank = if has_run && *kind == ComplaintKind::Silent { Rank::TooLittle } else { Rank::Process };
        findings.doubt(rank, doubt_kind(*kind), sentence);
    }
    for part in observed.parts.iter().filter(|part| part.malformed > 0 && breaches.is_empty()) {
        let sentence =
            format!("{}: {} answers break the contract of the store's API", part.name, part.malformed);
        findings.doubt(Rank::Process, DoubtKind::MalformedAnswers, sentence);
    }
}

pub(super) fn answers_came_in_time(Case { observed, .. }: &Case<'_>, findings: &mut Findings) {
    if !observed.is_mostly_late() {
        return;
    }
    let Answers { requests, timely, late } = observed.answers;
    let fact = Fact::MostlyLate {
        late,
        answers: late + timely,
        deadline: duration::format(observed.terms.deadline),
    };
    if late as f64 > requests as f64 * LATE_SHARE_MAX && !observed.terms.is_rough() {
        findings.doubt(Rank::TooLittle, DoubtKind::HardlyServed, fact.to_string());
    } else {
        findings.facts.push(fact);
    }
}

fn doubt_kind(kind: ComplaintKind) -> DoubtKind {
    match kind {
        ComplaintKind::Silent | ComplaintKind::Ended | ComplaintKind::HasData => DoubtKind::NoStore,
        ComplaintKind::NoMessage
        | ComplaintKind::LongLine
        | ComplaintKind::WrongSource
        | ComplaintKind::UnknownDestination
        | ComplaintKind::AnswersNothing
        | ComplaintKind::AnsweredTwice
        | ComplaintKind::AnsweredAnother
        | ComplaintKind::WrongAnswer
        | ComplaintKind::NotSupported
        | ComplaintKind::Flood => DoubtKind::MalformedAnswers,
    }
}
