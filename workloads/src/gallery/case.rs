//! A known bug, and the anomalies that count as finding it.

use checker::History;
use judge::{Anomaly, Fact, Results};
use run::ready_stores::findings::{Evidence, Kind, RareCrash};
use run::request::Request;
use run::runner::has_marks;
use std::path::Path;

/// A known bug, and the runs that show it.
#[derive(Debug)]
pub(crate) struct Case {
    /// `#ISSUE` for etcd, else `STORE/FINDING`.
    pub(crate) name: String,
    pub(super) what: String,
    pub(super) kind: Kind,
    pub(super) source: String,
    /// The file of the store that shows the bug without Assay.
    pub(super) script: Option<String>,
    pub(crate) affected: Vec<Variant>,
    pub(crate) control: Variant,
    /// Kinds of anomaly that show this bug. If empty, any anomaly counts.
    pub(super) shown_by: Vec<String>,
    /// Tells this bug from others that cause the same kinds.
    pub(super) evidence: Evidence,
    pub(super) rare_crashes: Vec<RareCrash>,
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

    /// How the results show the bug, in one sentence; `None` if they do not.
    pub(super) fn shown(&self, results: &Results, folder: &Path) -> Option<String> {
        let (anomaly, _) = anomalies(results).find(|(anomaly, history)| {
            if self.rare_crash(anomaly).is_some()
                || !self.shown_by.is_empty() && !self.shown_by.contains(&anomaly.kind)
            {
                return false;
            }
            let history = history.and_then(|file| History::load(&folder.join(file)).ok());
            has_marks(&self.evidence, anomaly, history.as_ref().map_or(&[], History::operations))
        })?;
        Some(format!("{}: {}", anomaly.kind, anomaly.sentence))
    }

    /// The other finding as which a run for this one was recognised. Either the run has met that bug, or its evidence is not specific.
    pub(super) fn taken_for<'a>(&self, facts: &'a [Fact]) -> Option<&'a str> {
        if facts.contains(&Fact::Known { name: self.name.clone() }) {
            return None;
        }
        facts.iter().find_map(|fact| if let Fact::Known { name } = fact { Some(&**name) } else { None })
    }

    /// The issue of a rare crash, if the run found nothing else.
    pub(super) fn only_rare_crash(&self, results: &Results) -> Option<u32> {
        anomalies(results).map(|(anomaly, _)| self.rare_crash(anomaly)).collect::<Option<Vec<_>>>()?.pop()
    }

    fn rare_crash(&self, anomaly: &Anomaly) -> Option<u32> {
        let crash = self.rare_crashes.iter().find(|crash| anomaly.text.contains(&crash.logged))?;
        (anomaly.kind == "crash").then_some(crash.issue)
    }
}

/// All anomalies, each with the history of its workload.
fn anomalies(results: &Results) -> impl Iterator<Item = (&Anomaly, Option<&Path>)> {
    let of_workloads = results.workloads.iter().map(|workload| (&workload.checks, Some(&*workload.history)));
    of_workloads.chain([(&results.checks, None)]).flat_map(|(checks, history)| {
        checks.iter().flat_map(|check| &check.anomalies).map(move |anomaly| (anomaly, history))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::Check;

    fn case(issue: &str) -> Case {
        crate::gallery::of_etcd(Path::new("."), false).into_iter().find(|case| case.is_named(issue)).unwrap()
    }

    fn shown(case: &Case, results: &Results) -> Option<String> {
        case.shown(results, Path::new("."))
    }

    #[test]
    fn find_needs_a_matching_anomaly() {
        let found = |kind: &str| {
            let anomaly = Anomaly { kind: kind.into(), sentence: "it is so".into(), ..Anomaly::default() };
            let check = Check { anomalies: vec![anomaly], ..Check::default() };
            Results { checks: vec![check], ..Results::default() }
        };
        let watch = case("15271");
        assert_eq!(shown(&watch, &found("watch-duplicate")).unwrap(), "watch-duplicate: it is so");
        assert_eq!(shown(&watch, &found("watch-bookmark-broken")), None, "another bug of the same release");
        let gap = case("18089");
        assert_eq!(shown(&gap, &found("watch-gap")), None, "the witness has no deletion");
        let any = case("14685");
        assert!(shown(&any, &found("divergence")).is_some() && shown(&any, &Results::default()).is_none());
    }

    #[test]
    fn run_that_only_another_finding_explains_is_no_find() {
        let [own, other] = ["#14685", "other"].map(|name| Fact::Known { name: name.into() });
        let facts = [Fact::Similar { name: "third".into() }, other, own];
        assert_eq!(
            [1, 2, 3].map(|count| case("14685").taken_for(&facts[..count])),
            [None, Some("other"), None]
        );
    }

    #[test]
    fn rare_crash_is_no_find_and_hides_no_other_anomaly() {
        let results = |logs: &[&str]| {
            let crash =
                |text: &&str| Anomaly { kind: "crash".into(), text: (*text).into(), ..Anomaly::default() };
            let check = Check { anomalies: logs.iter().map(crash).collect(), ..Check::default() };
            Results { checks: vec![check], ..Results::default() }
        };
        let any = case("14685");
        let rare = "panic: failed to open snapshot backend\ngoroutine 212";
        assert_eq!(any.only_rare_crash(&results(&[rare])), Some(18055));
        assert_eq!(any.only_rare_crash(&results(&[rare, "panic: nil map"])), None);
        assert_eq!(any.only_rare_crash(&results(&[])), None);
        assert_eq!(shown(&any, &results(&[rare])), None);
    }
}
