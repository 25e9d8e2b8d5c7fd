//! How much a store lost, as a sentence.

use super::results::{Check, Results};

/// Describes the counts `lost` and `excused` of a check; `None` if it has none, or they tell nothing.
pub(super) fn describe(check: &Check) -> Option<String> {
    let count = |name: &str| check.counts.get(name).copied();
    let (acknowledged, lost, excused) = (count("acknowledged")?, count("lost")?, count("excused")?);
    if lost == 0 && excused == 0 && check.anomalies.is_empty() {
        return None;
    }
    let lost = match check.name.as_str() {
        "counter" => format!("lost {lost} of an acknowledged amount of {acknowledged}"),
        _ => format!("lost {lost} of {acknowledged} acknowledged writes"),
    };
    Some(match excused {
        0 => lost,
        _ => format!("{lost}; unanswered requests excuse up to {excused} more"),
    })
}

/// The losses of all workloads, each after the workload's name.
pub(super) fn all(results: &Results) -> impl Iterator<Item = String> {
    results.workloads.iter().flat_map(|workload| {
        workload.checks.iter().filter_map(describe).map(|losses| format!("{}: {losses}", workload.name))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn losses_and_excuses_are_told_if_there_are_any() {
        for (name, lost, excused, want) in [
            ("queue", 0, 0, None),
            ("set", 3, 0, Some("lost 3 of 50 acknowledged writes")),
            (
                "counter",
                0,
                4,
                Some("lost 0 of an acknowledged amount of 50; unanswered requests excuse up to 4 more"),
            ),
        ] {
            let counts = [("acknowledged", 50), ("lost", lost), ("excused", excused)];
            let counts = counts.map(|(name, count)| (name.to_owned(), count)).into();
            assert_eq!(describe(&Check { name: name.into(), counts, ..Check::default() }).as_deref(), want);
        }
    }
}
