//! Why a round has no verdict, and whether another run may give it one.

use judge::{Conclusion, DoubtKind, Fact, Results};
use run::failure::Failure;
use run::request::Request;
use run::runner::ASSERTIONS;
use run::setup::rounds::VALUE_BYTES;

/// Requests per second that overload no store. Most workloads of servers need them beside the steps of cells for their verdict.
pub(super) const LIGHT_RATE: u64 = 5;
/// The anomalies that a lack of CPU time can cause.
const BY_CLOCK: [&str; 2] = ["no-recovery", "unavailable"];
/// The store did not recover, and the machine was too busy to blame it. No gentler run can tell more.
pub(super) const OVERLOADED_MACHINE: &str = "overloaded-machine";

pub(super) struct NoVerdict {
    pub(super) kind: &'static str,
    pub(super) sentence: String,
    /// False if the reason may be a mistake of the store, which a gentler run would hide.
    pub(super) may_repeat: bool,
}

impl NoVerdict {
    pub(super) fn of_failure(failure: &Failure) -> NoVerdict {
        NoVerdict { kind: DoubtKind::NoStore.name(), sentence: failure.to_string(), may_repeat: true }
    }

    pub(super) fn of(request: &Request, results: &Results, is_overloaded: bool) -> Option<NoVerdict> {
        let find = |kind| results.doubts.iter().find(|doubt| doubt.kind == kind);
        let only_timed_out = results.anomalies().all(|(.., anomaly)| BY_CLOCK.contains(&&*anomaly.kind))
            && (results.verdict == Conclusion::Anomaly || find(DoubtKind::NotSettled).is_some());
        let malformed = malformed(results);
        let may_be_slow = !results.is_virtual() && only_timed_out && malformed.is_none();
        let kind = match results.verdict {
            Conclusion::Valid => return None,
            _ if may_be_slow && is_overloaded => {
                return Some(NoVerdict {
                    kind: OVERLOADED_MACHINE,
                    sentence: results.sentence(),
                    may_repeat: false,
                });
            }
            _ if may_be_slow && may_be_overloaded(request, results) => "overloaded-store",
            Conclusion::Anomaly => return None,
            // The search itself has ended the run, since one that the user interrupts does not count.
            Conclusion::Unknown if find(DoubtKind::Interrupted).is_some() => {
                let sentence = "the round had not ended some minutes after its time".to_owned();
                return Some(NoVerdict { kind: "too-slow", sentence, may_repeat: true });
            }
            Conclusion::Unknown => {
                let unread = find(DoubtKind::NotSettled).filter(|_| find(DoubtKind::NotHealed).is_none());
                if let Some((kind, sentence)) =
                    malformed.or(unread.map(|doubt| (doubt.kind.name(), &*doubt.sentence)))
                {
                    // A pause cuts short a write that waits for a full pipe, and unbuffered Python then drops the rest of the line.
                    let has_long_values = request.overrides().names().any(|name| name == VALUE_BYTES);
                    let may_be_cut = has_long_values && find(DoubtKind::MalformedAnswers).is_some();
                    return Some(NoVerdict { kind, sentence: sentence.to_owned(), may_repeat: may_be_cut });
                }
                results.doubts.first().map_or("undecided-check", |doubt| doubt.kind.name())
            }
        };
        Some(NoVerdict { kind, sentence: results.sentence(), may_repeat: true })
    }
}

/// Late answers also come from a stuck store whose clients time out. They point to the load only if that was more than light.
fn may_be_overloaded(request: &Request, results: &Results) -> bool {
    let is_light =
        request.has_steps() && (request.load.rate.is_none() || results.run.rate_per_s <= LIGHT_RATE);
    !is_light && results.facts.iter().any(|fact| matches!(fact, Fact::MostlyLate { .. }))
}

/// Whether nothing is wrong with a run but that a check has seen too little.
pub(super) fn lacks_evidence(results: &Results) -> bool {
    let mut checks = results.workloads.iter().flat_map(|workload| &workload.checks);
    results.verdict == Conclusion::Unknown
        && results.doubts.is_empty()
        && checks.any(judge::Check::lacks_evidence)
}

/// Whether nothing is wrong with a run but that a node has ended, and has come back. A full disk allows that.
pub(super) fn only_crashed(results: &Results) -> bool {
    let is_stuck =
        [DoubtKind::NotHealed, DoubtKind::NotSettled].into_iter().any(|kind| has_doubt(results, kind));
    results.verdict != Conclusion::Valid
        && !is_stuck
        && results.anomalies().all(|(.., anomaly)| anomaly.kind == "crash")
}

pub(super) fn has_doubt(results: &Results, kind: DoubtKind) -> bool {
    results.doubts.iter().any(|doubt| doubt.kind == kind)
}

/// Whether the store has understood the requests of a run, and has answered one wrongly.
pub(super) fn shows_wrong_answer(results: &Results) -> bool {
    // Few writes are no excuse: the online check ends a run at its first anomaly.
    let is_understood = !has_doubt(results, DoubtKind::MalformedAnswers);
    let breaks_assertion =
        results.checks.iter().any(|check| check.name == ASSERTIONS && !check.anomalies.is_empty());
    is_understood
        && (breaks_assertion
            || results.workloads.iter().any(|workload| workload.verdict == Conclusion::Anomaly))
}

/// The kind and the description of answers or assertions that cannot be judged.
pub(super) fn malformed(results: &Results) -> Option<(&'static str, &str)> {
    let answers = results.doubts.iter().find(|doubt| doubt.kind == DoubtKind::MalformedAnswers);
    answers.map(|doubt| (doubt.kind.name(), &*doubt.sentence)).or_else(|| {
        let check = results.checks.iter().find(|check| check.name == ASSERTIONS)?;
        Some(("malformed-assertions", &**check.reasons.first()?))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::episodes::{Episode, set_episodes};
    use harness::scenario::Step;
    use judge::{Anomaly, Check, Doubt};

    #[test]
    fn overload_excuses_only_a_missed_deadline() {
        for (kind, is_overloaded, is_finding) in
            [("no-recovery", true, false), ("no-recovery", false, true), ("crash", true, true)]
        {
            let mut results = Results::default();
            let anomalies = vec![Anomaly { kind: kind.into(), ..Anomaly::default() }];
            results.add_check(Check { verdict: Conclusion::Anomaly, anomalies, ..Check::default() });
            assert_eq!(
                NoVerdict::of(&Request::default(), &results, is_overloaded).is_none(),
                is_finding,
                "{kind}"
            );
        }
    }

    #[test]
    fn store_with_mostly_late_answers_gets_a_gentler_round() {
        let mut results = Results::default();
        results.doubt(Doubt::new(DoubtKind::NotSettled, "n1 did not serve"));
        results.facts.push(Fact::MostlyLate { late: 3360, answers: 4724, deadline: "500ms".into() });
        assert!(NoVerdict::of(&Request::default(), &results, false).is_some_and(|doubt| doubt.may_repeat));
        let cells = Request::default().with(|round| set_episodes(round, &[Episode::of(Step::sleep_ms(1))]));
        assert!(NoVerdict::of(&cells, &results, false).is_some_and(|doubt| !doubt.may_repeat));
    }

    #[test]
    fn repeats_do_not_excuse_bad_answers() {
        for (kind, may_repeat) in [
            (DoubtKind::NotSettled, false),
            (DoubtKind::MalformedAnswers, false),
            (DoubtKind::HardlyServed, true),
        ] {
            let mut results = Results::default();
            results.doubt(Doubt::new(kind, ""));
            assert_eq!(
                NoVerdict::of(&Request::default(), &results, false).unwrap().may_repeat,
                may_repeat,
                "{kind}"
            );
        }
    }
}
