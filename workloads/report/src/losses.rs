//! How much a store lost, as a sentence.

use super::progress;
use checker::verdict::{LOST, PERHAPS_LATE};
use judge::{Check, ERASING, FaultResult, Results};

/// A write that was acknowledged up to this long before a fault or after it, in s, may have been lost by that fault.
const NEAR_S: f64 = 1.0;
/// With additions up to this size, a dozen unanswered ones explain most wrong totals.
const SMALL_ADDITION_MAX: u64 = 1000;

/// Describes the counts `lost` and `excused` of a check; `None` if it has none, or they tell nothing.
pub(super) fn describe(check: &Check) -> Option<String> {
    let count = |name: &str| check.counts.get(name).copied();
    let acknowledged = count("acknowledged")?;
    let lost = count(LOST)?;
    let excused = count("excused")?;
    let perhaps_late = count(PERHAPS_LATE).unwrap_or(0);
    let is_complete = lost == 0 && perhaps_late == 0 && check.lacking().next().is_none();
    if is_complete && excused == 0 {
        return None;
    }
    if is_complete && check.name == "queue" {
        return Some(format!(
            "{excused} of {acknowledged} acknowledged elements never came out; unanswered requests may have taken them"
        ));
    }
    if is_complete {
        let unit = match (check.name.as_str(), count("largest addition")) {
            ("counter", Some(..=SMALL_ADDITION_MAX)) => {
                "in the acknowledged amount, or a doubled addition; larger additions would tell, as with --load amount=1000000"
            }
            ("counter", _) => "in the acknowledged amount",
            _ => "acknowledged writes",
        };
        return Some(format!(
            "unanswered requests would hide a loss of up to {excused} of {acknowledged} {unit}"
        ));
    }
    let whole = match check.name.as_str() {
        "counter" => format!("of an acknowledged amount of {acknowledged}"),
        _ => format!("of {acknowledged} acknowledged writes"),
    };
    let written = match check.loss_span_s().map(|span| span.map(|s| format!("{s:.2} s"))) {
        Some([first, last]) if first == last => format!(", written at {first}"),
        Some([first, last]) => format!(", written from {first} to {last}"),
        None => String::new(),
    };
    let verb = if check.anomalies.is_empty() { "the final reads lack" } else { "lost" };
    let of_all = (lost > 0).then(|| format!("{verb} {lost}"));
    let of_nodes = check.lacking().map(|(node, count)| format!("{node} lacks {count}"));
    let mut parts: Vec<String> = of_all.into_iter().chain(of_nodes).collect();
    for (at, part) in parts.iter_mut().enumerate() {
        *part += &match at {
            0 => format!(" {whole}{written}"),
            _ if lost > 0 => " more".to_owned(),
            _ => String::new(),
        };
    }
    if perhaps_late > 0 {
        let share = if parts.is_empty() { &whole } else { "more" };
        parts.push(format!("the final reads lack {perhaps_late} {share}: lost, or not yet visible"));
    }
    parts.extend((excused > 0).then(|| format!("unanswered requests excuse up to {excused} more")));
    Some(parts.join("; "))
}

/// The losses of all workloads, each after the workload's name.
pub(super) fn all(results: &Results) -> impl Iterator<Item = String> {
    results.workloads.iter().flat_map(move |workload| {
        workload.checks.iter().filter_map(move |check| {
            let fault = suspect(check, &results.faults).unwrap_or_default();
            Some(format!("{}: {}{fault}", workload.name, describe(check)?))
        })
    })
}

/// Names a fault if it is the only one that fits the times of all lost writes.
fn suspect(check: &Check, faults: &[FaultResult]) -> Option<String> {
    let [first, last] = check.loss_span_s()?;
    let mut suspects = faults.iter().filter(|fault| {
        let from = fault.act_s() - NEAR_S;
        let are_during = first >= from && fault.end_s.is_none_or(|end| last <= end + NEAR_S);
        let end_at_it = ERASING.contains(&&*fault.f) && (from..=fault.start_s + NEAR_S).contains(&last);
        fault.is_proved() && (are_during || end_at_it)
    });
    let fault = suspects.next().filter(|_| suspects.next().is_none())?;
    Some(format!("; {} began at {:.2} s", progress::describe(&fault.f, &fault.value), fault.act_s()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn losses_and_excuses_are_told_if_there_are_any() {
        for (name, lost, excused, want) in [
            ("queue", 0, 0, None),
            ("set", 3, 0, Some("the final reads lack 3 of 50 acknowledged writes")),
            (
                "counter",
                0,
                4,
                Some("unanswered requests would hide a loss of up to 4 of 50 in the acknowledged amount"),
            ),
        ] {
            let counts = [("acknowledged", 50), ("lost", lost), ("excused", excused)];
            let counts = counts.map(|(name, count)| (name.to_owned(), count)).into();
            assert_eq!(describe(&Check { name: name.into(), counts, ..Check::default() }).as_deref(), want);
        }
    }

    #[test]
    fn small_additions_get_a_remedy() {
        for (largest, has_remedy) in [(5, true), (999_000, false)] {
            let counts = [("acknowledged", 50), ("lost", 0), ("excused", 4), ("largest addition", largest)];
            let counts = counts.map(|(name, count)| (name.to_owned(), count)).into();
            let text = describe(&Check { name: "counter".into(), counts, ..Check::default() }).unwrap();
            assert_eq!(text.contains("--load amount=1000000"), has_remedy, "{text}");
        }
    }

    #[test]
    fn loss_names_only_a_fault_that_fits_all_lost_writes() {
        let fault = |f: &str, start_s: f64| FaultResult {
            f: f.into(),
            start_s,
            end_s: Some(start_s + 2.0),
            proof: true.into(),
            ..FaultResult::default()
        };
        let faults = [fault("pause", 3.0), fault("kill", 8.0)];
        for (first, last, wanted) in
            [(100, 7990, Some("kill")), (3100, 4900, Some("pause")), (100, 3500, None), (100, 15_000, None)]
        {
            let counts = [("lost from ms".to_owned(), first), ("lost until ms".to_owned(), last)].into();
            let named = suspect(&Check { counts, ..Check::default() }, &faults);
            assert_eq!(named.as_deref().and_then(|text| text.split(' ').nth(1)), wanted, "{first} to {last}");
        }
    }

    #[test]
    fn only_writes_that_no_node_has_are_called_lost() {
        for (more, want) in [
            (&[("lacking on n2", 32)][..], "n2 lacks 32 of 46 acknowledged writes"),
            (&[("lost", 3), ("lacking on n2", 32)], "lost 3 of 46 acknowledged writes; n2 lacks 32 more"),
            (
                &[(PERHAPS_LATE, 12)],
                "the final reads lack 12 of 46 acknowledged writes: lost, or not yet visible",
            ),
        ] {
            let counts = [("acknowledged", 46), ("lost", 0), ("excused", 0)].iter().chain(more);
            let counts = counts.map(|(name, count)| ((*name).to_owned(), *count)).collect();
            let check = Check { counts, anomalies: vec![Default::default()], ..Check::default() };
            assert_eq!(describe(&check).unwrap(), want);
        }
    }

    #[test]
    fn loss_tells_from_when_to_when() {
        let counts = [
            ("acknowledged", 9),
            ("lost", 2),
            ("excused", 0),
            ("lost from ms", 1500),
            ("lost until ms", 2250),
        ];
        let mut check =
            Check { counts: counts.map(|(name, count)| (name.to_owned(), count)).into(), ..Check::default() };
        check.anomalies.push(Default::default());
        let want = "lost 2 of 9 acknowledged writes, written from 1.50 s to 2.25 s";
        assert_eq!(describe(&check).unwrap(), want);
    }
}
