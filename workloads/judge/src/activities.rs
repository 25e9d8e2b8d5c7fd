//! The rules about activities, the store's `state`, and the user's own check at the end.

use super::findings::Findings;
use super::{Anomaly, Case, Check, Conclusion};
use crate::words::counted;
use evidence::activity::{Attempt, Change, Difference, LINES_LOST, Occasion, Tally};
use std::collections::BTreeMap;
use std::fmt::Write as _;

/// Its counts are the successes of each activity that was tried.
pub const CHECK: &str = "activities";
/// A fault is recorded with its proof, so it may have hit an activity that ended this much earlier, in s.
const PROOF_S: f64 = 1.0;

/// An activity may fail under faults. A round of a search is too short to make up for that, so only a failure before them counts there.
pub(super) fn each_succeeded(Case { observed, faults, .. }: &Case<'_>, findings: &mut Findings) {
    let mut tallies: BTreeMap<&String, Tally> = BTreeMap::new();
    for (name, tally) in observed.phases.iter().flat_map(|phase| &phase.activities.tallies) {
        let sum = tallies.entry(name).or_default();
        sum.succeeded += tally.succeeded;
        sum.first_failure = sum.first_failure.take().or_else(|| tally.first_failure.clone());
    }
    if tallies.is_empty() || observed.is_stopped() {
        return;
    }
    let is_calm = |attempt: &Attempt| faults.iter().all(|fault| fault.act_s() > attempt.span_s[1] + PROOF_S);
    for (name, tally) in tallies.iter().filter(|(_, tally)| tally.succeeded == 0) {
        match &tally.first_failure {
            Some(attempt) if is_calm(attempt) || !observed.terms.is_round => {
                findings.left_out.push(format!("the activity `{name}`, which never succeeded"));
                findings.notes.push(format!(
                    "the first try of `{name}`, with the seed {}: {}",
                    attempt.seed, attempt.output
                ));
            }
            None if !observed.terms.is_round => {
                findings.left_out.push(format!("the activity `{name}`, which had no turn"))
            }
            Some(_) | None => {}
        }
    }
    let counts = tallies.into_iter().map(|(name, tally)| (name.clone(), tally.succeeded)).collect();
    findings.checks.push(Check { name: CHECK.into(), counts, ..Check::default() });
}

pub(super) fn state_was_kept(Case { observed, .. }: &Case<'_>, findings: &mut Findings) {
    if observed.has_lost_host() {
        return;
    }
    let all = || observed.phases.iter().map(|phase| &phase.activities);
    for part in all().flat_map(|exercised| &exercised.untested) {
        findings.left_out.push(part.clone());
    }
    let anomalies: Vec<Anomaly> = all().flat_map(|exercised| &exercised.differences).map(anomaly).collect();
    let differences = all().flat_map(|exercised| &exercised.differences);
    let lines_lost = differences.map(|difference| difference.change.shrunk_by).max();
    let mut counts = BTreeMap::from([
        ("restarts".to_owned(), all().map(|exercised| exercised.restarts).sum()),
        ("agreements".to_owned(), all().map(|exercised| exercised.agreements).sum()),
    ]);
    counts.extend(lines_lost.map(|lines| (LINES_LOST.to_owned(), lines)));
    if !anomalies.is_empty() || counts.values().any(|count| *count > 0) {
        findings.checks.push(Check { counts, ..check("state", anomalies) });
    }
}

pub(super) fn final_check_passed(Case { observed, .. }: &Case<'_>, findings: &mut Findings) {
    let sentence = observed.phases.iter().find_map(|phase| phase.failed_check.clone());
    if let Some(sentence) = sentence
        && !observed.has_lost_host()
    {
        let anomaly = Anomaly { kind: "failed-check".into(), sentence, ..Anomaly::default() };
        findings.process_checks.push(check("final-check", vec![anomaly]));
    }
}

fn check(name: &str, anomalies: Vec<Anomaly>) -> Check {
    let verdict = if anomalies.is_empty() { Conclusion::Valid } else { Conclusion::Anomaly };
    Check { name: name.into(), verdict, anomalies, ..Check::default() }
}

fn anomaly(difference: &Difference) -> Anomaly {
    let Difference { node, occasion, change, span_s, lasted_s, activities, attempts } = difference;
    let lines = in_words(change);
    let (kind, sentence, other) = match occasion {
        Occasion::Restart { fault, nodes } => (
            "changed-by-restart",
            format!(
                "after {fault} of {}, the state of {node} {lines}, although no request had run",
                nodes.join(", ")
            ),
            format!("{node} before the restart"),
        ),
        Occasion::Replica(peer) => {
            ("diverged", format!("compared with that of {peer}, the state of {node} {lines}"), peer.clone())
        }
    };
    let mut text = format!("--- {other}\n+++ {node}\n");
    for (sign, lines) in [('-', &change.lost), ('+', &change.gained)] {
        lines.iter().for_each(|line| _ = writeln!(text, "{sign} {line}"));
    }
    _ = writeln!(
        text,
        "The difference lasted for {lasted_s} s; if the store needs longer to catch up, raise `recovery` in [time-limits]."
    );
    if !attempts.is_empty() {
        _ = writeln!(text, "The last {} before it:", counted(attempts.len(), "execution"));
    }
    for Attempt { name, node, seed, span_s, ok, output } in attempts {
        let outcome = if *ok { "ok" } else { "failed" };
        _ = writeln!(text, "{:8.3} s  {name} on {node}, seed {seed}: {outcome}  {output}", span_s[0]);
    }
    Anomaly {
        kind: kind.into(),
        sentence,
        text,
        span_s: Some(*span_s),
        activities: activities.iter().cloned().collect(),
        ..Anomaly::default()
    }
}

/// Quotes two lines of each side, since the first may only have gained a comma.
fn in_words(Change { lost, gained, .. }: &Change) -> String {
    let side = |verb: &str, lines: &[String]| {
        let quoted: Vec<String> = lines.iter().take(2).map(|line| format!("`{}`", line.trim())).collect();
        let more = if lines.len() > quoted.len() { " and more" } else { "" };
        (!quoted.is_empty()).then(|| format!("{verb} {}{more}", quoted.join(", ")))
    };
    [side("has", gained), side("lacks", lost)].into_iter().flatten().collect::<Vec<_>>().join(", and ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Results, Signature};

    fn signature(activities: &[&str]) -> Signature {
        let anomaly = anomaly(&Difference {
            node: "n2".into(),
            occasion: Occasion::Replica("n1".into()),
            change: Change { lost: vec!["a 1".into()], gained: vec!["a 2".into()], shrunk_by: 0 },
            span_s: [1.0, 2.0],
            lasted_s: 20,
            activities: activities.iter().map(ToString::to_string).collect(),
            attempts: Vec::new(),
        });
        assert_eq!(anomaly.sentence, "compared with that of n1, the state of n2 has `a 2`, and lacks `a 1`");
        Results { checks: vec![check("state", vec![anomaly])], ..Results::default() }.signatures().remove(0)
    }

    #[test]
    fn accepted_difference_stands_only_for_those_with_its_activities() {
        let item = Signature::parse(&signature(&["purge"]).to_item().to_string()).unwrap();
        for (activities, is_same) in
            [(&["purge"][..], true), (&["publish", "purge"], true), (&["publish"], false)]
        {
            let seen = signature(activities);
            assert_eq!([item.accepts(&seen), item.is_same_finding(&seen)], [is_same; 2], "{activities:?}");
        }
    }
}
