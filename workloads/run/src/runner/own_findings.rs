//! The `findings.toml` beside the user's system file. An entry with a ticket accepts anomalies, and the others are recognised like those of
//! a ready store.

use super::known_findings;
use crate::failure::Failure;
use crate::ready_stores::case::Case;
use crate::ready_stores::findings::{Findings, ListedFinding};
use crate::request::Request;
use checker::text_file;
use judge::{Acceptance, Check, Fact, FaultResult, Proposal, Results};
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::Path;

const FILE: &str = "findings.toml";
/// A check reports at most this number of anomalies of one kind, unless it is the one that can report each key.
const REPORTED_MAX: usize = 3;
const REPORTS_EACH_KEY: &str = "linearizable";

#[derive(Clone, Debug, Default)]
pub struct OwnFindings {
    findings: Findings,
    /// The variables under `[vary]` that the request moves from their defaults, as `NAME=VALUE`.
    varied: BTreeSet<String>,
}

impl OwnFindings {
    /// `None` unless the request names a system file. A missing `findings.toml` has no entries.
    ///
    /// # Errors
    /// If the file cannot be read, or has a mistake.
    pub fn of(request: &Request) -> Result<Option<OwnFindings>, Failure> {
        let Some(path) = request.store.system_file.as_ref().map(|system| system.with_file_name(FILE)) else {
            return Ok(None);
        };
        let text = match text_file::read_configuration(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
            Err(error) => return Err(Failure::Usage(format!("{}: {error}", path.display()))),
        };
        let mut own = OwnFindings::parse(&path, &text)?;
        if let Some((system, _)) = request.store.read_system_file()? {
            let is_varied = |(name, value): &&(String, String)| {
                system.varied().get(name).is_some_and(|values| values.contains(value))
                    && system.variable(name) != Some(value)
            };
            let varied = request.store.env.iter().filter(is_varied);
            own.varied = varied.map(|(name, value)| format!("{name}={value}")).collect();
        }
        Ok(Some(own))
    }

    fn parse(path: &Path, text: &str) -> Result<OwnFindings, Failure> {
        let usage = |why: String| Failure::Usage(format!("{}: {why}", path.display()));
        let findings: Findings = toml::from_str(text).map_err(|error| usage(error.to_string()))?;
        for ListedFinding { name, ticket, accepts, .. } in findings.finding.iter().chain(&findings.rare) {
            let remedy = match (ticket.trim().is_empty(), accepts.is_empty()) {
                _ if name.is_empty() => "has no `name`; add one",
                (true, false) => "has no `ticket`; add the link to the ticket of this bug",
                (false, true) => "has a ticket and no `accepts`; copy the entry that the finding prints",
                (true, true) | (false, false) => continue,
            };
            return Err(usage(format!("the finding `{name}` {remedy}")));
        }
        Ok(OwnFindings { findings, varied: BTreeSet::new() })
    }

    /// Each accepted case, with its entry.
    pub fn accepted(&self) -> impl Iterator<Item = (Acceptance, &Case)> {
        self.findings.finding.iter().chain(&self.findings.rare).flat_map(|entry| {
            let acceptance = Acceptance { name: entry.name.clone(), ticket: entry.ticket.clone() };
            entry.accepts.iter().map(move |case| (acceptance.clone(), case))
        })
    }

    /// Marks the accepted anomalies of the run in `folder`, and proposes an entry for the others.
    pub fn judge(&self, folder: &Path, results: &mut Results) {
        let mut open = Vec::new();
        let settings: BTreeSet<String> =
            known_findings::settings(results).chain(&self.varied).cloned().collect();
        let Results { workloads, checks, faults, .. } = results;
        for checks in workloads.iter_mut().map(|workload| &mut workload.checks).chain([checks]) {
            self.mark(checks, faults, &settings, &mut open);
        }
        let Some(first) = open.first() else { return doubt_unreported(results) };
        let resembled = |seen: &Case| {
            self.accepted().find(|(_, case)| case.resembles(seen)).map(|(acceptance, _)| acceptance.name)
        };
        results.state(Fact::Proposal(Proposal {
            name: first.name(),
            cases: open.iter().map(Case::to_string).collect(),
            resembles: open.iter().map(resembled).collect::<Option<_>>().unwrap_or_default(),
        }));
        known_findings::recognise_own(&self.findings, folder, results);
    }

    /// Adds the cases that no entry accepts to `open`.
    fn mark(
        &self,
        checks: &mut [Check],
        faults: &[FaultResult],
        settings: &BTreeSet<String>,
        open: &mut Vec<Case>,
    ) {
        let failed = checks.iter_mut().filter(|check| !check.anomalies.is_empty());
        let (mut online, mut exact): (Vec<&mut Check>, Vec<&mut Check>) =
            failed.partition(|check| check.name == known_findings::ONLINE);
        if exact.is_empty() {
            exact.append(&mut online);
        }
        let mut verdicts = Vec::new();
        for anomaly in exact.into_iter().flat_map(|check| &mut check.anomalies) {
            let mut seen = Case::of(anomaly, faults);
            seen.settings.clone_from(settings);
            anomaly.accepted = self.accepted().find(|(_, case)| case.accepts(&seen)).map(|(entry, _)| entry);
            verdicts.push(anomaly.accepted.clone());
            if anomaly.accepted.is_none() {
                seen.settings.clone_from(&self.varied);
                open.push(seen);
            }
        }
        // The online check sees the same anomalies as the others, but does not tell their kinds apart.
        let of_all = verdicts.into_iter().min().flatten();
        for anomaly in online.into_iter().flat_map(|check| &mut check.anomalies) {
            anomaly.accepted.clone_from(&of_all);
        }
    }
}

/// Every anomaly must be explained, also those that a check has not reported.
fn doubt_unreported(results: &mut Results) {
    for check in results.workloads.iter_mut().flat_map(|workload| &mut workload.checks) {
        let count = |kind: &str| check.anomalies.iter().filter(|other| other.kind == kind).count();
        let is_full = check.anomalies.iter().any(|anomaly| count(&anomaly.kind) >= REPORTED_MAX);
        if is_full && check.name != REPORTS_EACH_KEY {
            let why =
                "it reports only its first anomalies, so the accepted ones may hide another; shorten the run";
            results.reasons.push(format!("{}: {why}", check.name));
            check.reasons.push(why.to_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::{Anomaly, Conclusion, WorkloadResult};
    use serde_json::json;

    /// Each anomaly has its witness in the given second. Each fault lasts from half a second before its time until half a second after it.
    fn judged(file: &str, varied: &[&str], anomalies: &[(&str, f64)], faults: &[(&str, f64)]) -> Results {
        let anomaly = |(kind, at_s): &(&str, f64)| Anomaly {
            kind: (*kind).into(),
            span_s: Some([*at_s; 2]),
            ..Anomaly::default()
        };
        let fault = |(name, at_s): &(&str, f64)| FaultResult {
            value: json!({"fault": name}),
            start_s: at_s - 0.5,
            end_s: Some(at_s + 0.5),
            proof: "seen".into(),
            ..FaultResult::default()
        };
        let mut results = Results { faults: faults.iter().map(fault).collect(), ..Results::default() };
        let anomalies = anomalies.iter().map(anomaly).collect();
        results.add_check(Check { verdict: Conclusion::Anomaly, anomalies, ..Check::default() });
        let mut own = OwnFindings::parse(Path::new(FILE), file).unwrap();
        own.varied = varied.iter().map(ToString::to_string).collect();
        own.judge(Path::new("."), &mut results);
        results
    }

    #[test]
    fn printed_entry_accepts_its_finding_and_no_other() {
        let stale = ("stale-read", 5.0);
        let cut = ("partition-one", 5.0);
        let entry = judged("", &["A=1"], &[stale], &[cut]).proposal().unwrap().to_string();
        let same = judged(&entry, &["A=1", "B=2"], &[stale], &[("kill-one", 1.0), ("partition-leader", 5.2)]);
        assert_eq!(same.verdict_for_gate(), Conclusion::Valid);
        assert_eq!(same.proposal(), None);
        for (is_similar, other) in [
            (false, judged(&entry, &["A=1"], &[("lost-element", 5.0)], &[cut])),
            (false, judged(&entry, &["A=1"], &[stale], &[("kill-one", 5.0)])),
            (false, judged(&entry, &["A=1"], &[stale], &[])),
            (true, judged(&entry, &["A=1"], &[stale], &[cut, ("pause-one", 5.0)])),
            (true, judged(&entry, &["A=1"], &[stale], &[("partition-one", 3.0)])),
            (true, judged(&entry, &[], &[stale], &[cut])),
            (false, judged(&entry, &["A=1"], &[stale, ("stale-read", 9.0)], &[cut, ("kill-one", 8.0)])),
        ] {
            assert_eq!(other.verdict_for_gate(), Conclusion::Anomaly, "{other:?}");
            let proposal = other.proposal().unwrap();
            assert_eq!((proposal.cases.len(), !proposal.resembles.is_empty()), (1, is_similar), "{other:?}");
        }
    }

    #[test]
    fn entry_allows_only_the_further_faults_that_it_lists() {
        let entry = "[[finding]]\nname = 'a'\nticket = 't'\n\
            accepts = [{ anomaly = 'x', during = ['partition'], beside = ['pause'] }]";
        for (faults, expected) in [
            (&["partition-one", "pause-one"][..], Conclusion::Valid),
            (&["partition-one", "pause-one", "kill-one"], Conclusion::Anomaly),
            (&["pause-one"], Conclusion::Anomaly),
        ] {
            let faults: Vec<_> = faults.iter().map(|name| (*name, 5.0)).collect();
            assert_eq!(judged(entry, &[], &[("x", 5.0)], &faults).verdict_for_gate(), expected, "{faults:?}");
        }
    }

    #[test]
    fn check_that_may_have_left_out_an_anomaly_does_not_pass() {
        let entry = "[[finding]]\nname = 'a'\nticket = 't'\naccepts = [{ anomaly = 'x' }]";
        for (name, expected) in [("set", Conclusion::Unknown), (REPORTS_EACH_KEY, Conclusion::Valid)] {
            let anomalies = vec![Anomaly { kind: "x".into(), ..Anomaly::default() }; REPORTED_MAX];
            let checks = vec![Check {
                name: name.into(),
                verdict: Conclusion::Anomaly,
                anomalies,
                ..Check::default()
            }];
            let workloads = vec![WorkloadResult { checks, ..WorkloadResult::default() }];
            let mut results = Results { workloads, ..Results::default() };
            OwnFindings::parse(Path::new(FILE), entry).unwrap().judge(Path::new("."), &mut results);
            assert_eq!(results.verdict_for_gate(), expected, "{name}");
        }
    }

    #[test]
    fn catalogue_of_a_ready_store_accepts_nothing() {
        for store in crate::ready_stores::STORES {
            assert_eq!(OwnFindings::parse(Path::new(FILE), store.findings).unwrap().accepted().count(), 0);
        }
    }

    #[test]
    fn mistakes_name_the_file_and_the_remedy() {
        for (keys, remedy) in [
            ("accepts = [{ anomaly = 'x' }]", "add the link"),
            ("ticket = 't'\nshown-by = ['x']", "copy the entry"),
            ("ticket = 't'\naccepts = [{ anomaly = 'x', durin = [] }]", "`during`"),
            ("ticket = 't'\naccepts = [{}]", "missing field `anomaly`"),
        ] {
            let text = format!("[[finding]]\nname = 'a'\n{keys}");
            let error = OwnFindings::parse(Path::new(FILE), &text).unwrap_err().to_string();
            assert!(error.contains(FILE) && error.contains(remedy), "{error}");
        }
    }
}
