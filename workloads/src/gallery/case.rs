//! A known bug, and the anomalies that count as finding it.

use judge::{Fact, Results};
use run::ready_stores::findings::ListedFinding;
use run::request::Request;

/// A known bug, and the runs that show it.
#[derive(Debug)]
pub(crate) struct Case {
    /// `#ISSUE` for etcd, else `STORE/FINDING`.
    pub(crate) name: String,
    pub(super) finding: ListedFinding,
    pub(crate) affected: Vec<Variant>,
    pub(crate) control: Variant,
    /// The names of the store's findings that show too seldom for a run of their own. The controls may have them too.
    pub(super) rare: Vec<String>,
}

/// A version and configuration of a store, under a load.
#[derive(Debug)]
pub(crate) struct Variant {
    /// Empty if only the run tells it.
    pub(super) release: String,
    /// The arguments that a control adds.
    pub(super) change: String,
    pub(crate) request: Request,
}

impl Case {
    /// A bug without a fix or a safe setting has none.
    pub(crate) fn has_control(&self) -> bool {
        !self.control.release.is_empty() || !self.control.change.is_empty()
    }

    pub(crate) fn is_named(&self, name: &str) -> bool {
        self.name == name || self.name.rsplit(['#', '/']).next() == Some(name)
    }

    /// The other finding as which a run for this one was recognised. Either the run has met that bug, or its evidence is not specific.
    pub(super) fn taken_for<'a>(&self, results: &'a Results) -> Option<&'a str> {
        if known(results).any(|name| name == self.finding.name) { None } else { known(results).next() }
    }

    /// A rare finding of the run, if it has found nothing else.
    pub(super) fn only_rare<'a>(&self, results: &'a Results) -> Option<&'a str> {
        if known(results).all(|name| self.rare.iter().any(|rare| rare == name)) {
            known(results).next()
        } else {
            None
        }
    }
}

/// The findings that explain all anomalies of a run, without the name of their store.
fn known(results: &Results) -> impl Iterator<Item = &str> {
    results
        .facts
        .iter()
        .filter_map(|fact| if let Fact::Known { name } = fact { name.rsplit('/').next() } else { None })
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::{Anomaly, Check};
    use std::path::Path;

    fn case(issue: &str) -> Case {
        crate::gallery::of_etcd(Path::new("."), false).into_iter().find(|case| case.is_named(issue)).unwrap()
    }

    fn known_as(names: &[&str]) -> Results {
        let facts = names.iter().map(|name| Fact::Known { name: format!("etcd/{name}") }).collect();
        Results { facts, ..Results::default() }
    }

    #[test]
    fn find_needs_a_matching_anomaly() {
        let shown = |issue, kind: &str| {
            let anomaly = Anomaly { kind: kind.into(), sentence: "it is so".into(), ..Anomaly::default() };
            let check = Check { anomalies: vec![anomaly], ..Check::default() };
            let results = Results { checks: vec![check], ..Results::default() };
            run::runner::anomaly_of(&case(issue).finding, Path::new("."), &results)
        };
        assert_eq!(shown("15271", "watch-duplicate").unwrap(), "watch-duplicate: it is so");
        assert_eq!(shown("15271", "watch-bookmark-broken"), None, "another bug of the same release");
        assert_eq!(shown("18089", "watch-gap"), None, "the witness has no deletion");
        assert!(shown("14685", "divergence").is_some());
    }

    #[test]
    fn run_that_only_another_finding_explains_is_no_find() {
        for (names, other) in [(&[][..], None), (&["22376"], Some("22376")), (&["22376", "18667"], None)] {
            assert_eq!(case("18667").taken_for(&known_as(names)), other, "{names:?}");
        }
    }

    #[test]
    fn rare_finding_excuses_no_other() {
        for (names, rare) in [(&[][..], None), (&["18055"], Some("18055")), (&["18055", "22376"], None)] {
            assert_eq!(case("14685").only_rare(&known_as(names)), rare, "{names:?}");
        }
    }
}
