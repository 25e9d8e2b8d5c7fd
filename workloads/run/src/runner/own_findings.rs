//! The `findings.toml` beside the user's system file. An entry with a ticket accepts anomalies, and the others are recognised like those of
//! a ready store.

use super::known_findings;
use crate::failure::Failure;
use crate::ready_stores::findings::{Findings, ListedFinding};
use crate::request::Request;
use checker::text_file;
use judge::{Acceptance, Check, Fact, ONLINE, Proposal, Results, Signature};
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::Path;
use std::time::SystemTime;

const FILE: &str = "findings.toml";
/// A check reports at most this number of anomalies of one kind, unless it is the one that can report each key.
const REPORTED_MAX: usize = 3;
const REPORTS_EACH_KEY: &str = "linearizable";

#[derive(Clone, Debug, Default)]
pub struct OwnFindings {
    findings: Findings,
    /// The variables under `[vary]` that the request moves from their defaults, as `NAME=VALUE`.
    varied: BTreeSet<String>,
    /// In UTC, like `2030-01-31`.
    today: String,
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
        own.varied = varied(request)?.iter().map(|(name, value)| format!("{name}={value}")).collect();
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
        let now = report::rfc3339(SystemTime::now());
        let today = now.split('T').next().unwrap_or_default().to_owned();
        Ok(OwnFindings { findings, varied: BTreeSet::new(), today })
    }

    fn items(&self) -> impl Iterator<Item = (&ListedFinding, &Signature)> {
        let entries = self.findings.finding.iter().chain(&self.findings.rare);
        entries.flat_map(|entry| entry.accepts.iter().map(move |item| (entry, item)))
    }

    /// Each item that accepts anomalies today, with its entry.
    pub fn accepted(&self) -> impl Iterator<Item = (Acceptance, &Signature)> {
        let in_force = self.items().filter(|(entry, _)| entry.lapse(&self.today).is_none());
        in_force.map(|(entry, item)| {
            (Acceptance { name: entry.name.clone(), ticket: entry.ticket.clone() }, item)
        })
    }

    /// Marks the accepted anomalies of the run in `folder`, and proposes an entry for the others.
    pub fn judge(&self, folder: &Path, results: &mut Results) {
        let mut open = Vec::new();
        let settings: BTreeSet<String> =
            known_findings::settings(results).chain(&self.varied).cloned().collect();
        let mut signatures =
            results.signatures().into_iter().map(|seen| Signature { settings: settings.clone(), ..seen });
        let Results { workloads, checks, .. } = results;
        for checks in workloads.iter_mut().map(|workload| &mut workload.checks).chain([checks]) {
            self.mark(checks, &mut signatures, &mut open);
        }
        results.facts.retain(|fact| !matches!(fact, Fact::Proposal(_)));
        if open.is_empty() {
            return doubt_unreported(results);
        }
        results.state(Fact::Proposal(self.propose(&open)));
        known_findings::recognise_own(&self.findings, folder, results);
    }

    /// Takes a signature for each anomaly of the checks, and adds those that no entry accepts to `open`.
    fn mark(
        &self,
        checks: &mut [Check],
        signatures: &mut impl Iterator<Item = Signature>,
        open: &mut Vec<Signature>,
    ) {
        let anomalies = checks.iter_mut().flat_map(|check| {
            let is_online = check.name == ONLINE;
            check.anomalies.iter_mut().map(move |anomaly| (is_online, anomaly))
        });
        let (mut online, mut exact): (Vec<_>, Vec<_>) =
            anomalies.zip(signatures).partition(|((is_online, _), _)| *is_online);
        if exact.is_empty() {
            exact.append(&mut online);
        }
        let mut verdicts = Vec::new();
        for ((_, anomaly), seen) in exact {
            anomaly.accepted = self.accepted().find(|(_, item)| item.accepts(&seen)).map(|(entry, _)| entry);
            verdicts.push(anomaly.accepted.clone());
            open.extend(anomaly.accepted.is_none().then_some(seen));
        }
        // The online check sees the same anomalies as the others, but does not tell their kinds apart.
        let of_all = verdicts.into_iter().min().flatten();
        for ((_, anomaly), _) in online {
            anomaly.accepted.clone_from(&of_all);
        }
    }

    /// `open` is not empty.
    fn propose(&self, open: &[Signature]) -> Proposal {
        let resembled = |seen: &Signature| {
            self.accepted().find(|(_, item)| item.resembles(seen)).map(|(acceptance, _)| acceptance.name)
        };
        let items = open.iter().map(|seen| Signature { settings: self.varied.clone(), ..seen.to_item() });
        let items = Signature::fewest(items.collect(), Signature::accepts);
        Proposal {
            name: items[0].name(),
            cases: items.iter().map(Signature::to_string).collect(),
            resembles: open.iter().map(resembled).collect::<Option<_>>().unwrap_or_default(),
            objections: open.iter().filter_map(|seen| self.objection(seen)).collect(),
            is_unbounded: open.iter().any(|seen| seen.is_unbounded),
        }
    }

    /// Why an entry for these faults and settings does not accept the anomaly.
    fn objection(&self, seen: &Signature) -> Option<String> {
        self.items().find_map(|(entry, item)| {
            if item.accepts(seen) {
                return entry.lapse(&self.today);
            }
            let name = &entry.name;
            if (Signature { settings: BTreeSet::new(), ..item.clone() }).accepts(seen) {
                let lacking: Vec<&str> = item.settings.difference(&seen.settings).map(String::as_str).collect();
                let lacking = lacking.join(" and ");
                return Some(format!("The entry {name:?} demands {lacking}. If this is the same bug, take that out of its `settings`."));
            }
            let with_any_loss = Signature { lost: u64::MAX, ..item.clone() };
            let harm = if with_any_loss.accepts(seen) {
                format!("no loss of {} writes", seen.lost.max(seen.late))
            } else if (Signature { operations: u64::MAX, ..item.clone() }).accepts(seen) {
                format!("no anomalies of {} operations", seen.operations)
            } else {
                let symptom = seen.symptom?;
                if !(Signature { symptom: Some(symptom), ..with_any_loss }).accepts(seen) {
                    return None;
                }
                format!("no {symptom}")
            };
            Some(format!("The entry {name:?} accepts {harm}. If this is the same bug, add the line below to its `accepts`."))
        })
    }
}

/// The variables of `--env` that have a value under `[vary]` of the system file, other than their default.
///
/// # Errors
/// If the file cannot be read.
pub fn varied(request: &Request) -> Result<Vec<(String, String)>, Failure> {
    let Some((system, _)) = request.store.read_system_file()? else { return Ok(Vec::new()) };
    let is_varied = |(name, value): &&(String, String)| {
        system.varied().get(name).is_some_and(|values| values.contains(value))
            && system.variable(name) != Some(value)
    };
    Ok(request.store.env.iter().filter(is_varied).cloned().collect())
}

/// Every anomaly must be explained, also those that a check has not reported.
fn doubt_unreported(results: &mut Results) {
    for check in results.workloads.iter_mut().flat_map(|workload| &mut workload.checks) {
        let count = |kind: &str| check.anomalies.iter().filter(|other| other.kind == kind).count();
        let is_full = check.anomalies.iter().any(|anomaly| count(&anomaly.kind) >= REPORTED_MAX);
        let why =
            "it reports only its first anomalies, so the accepted ones may hide another; shorten the run";
        // A stored run may be judged again.
        if is_full && check.name != REPORTS_EACH_KEY && !check.reasons.iter().any(|reason| reason == why) {
            results.reasons.push(format!("{}: {why}", check.name));
            check.reasons.push(why.to_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::{Anomaly, Conclusion, FaultResult, NO_TICKET, WorkloadResult};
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
        let unchanged = judged(&entry, &["A=1"], &[stale], &[cut]);
        assert!(unchanged.proposal().unwrap().to_string().contains("accepts nothing until its `ticket`"));
        let entry = entry.replace(NO_TICKET, "T-1");
        let same = judged(&entry, &["A=1", "B=2"], &[stale], &[("kill-one", 1.0), ("partition-leader", 5.2)]);
        assert_eq!(same.verdict_for_gate(), Conclusion::Valid);
        assert_eq!(same.proposal(), None);
        assert!(judged(&entry, &["A=1"], &[stale], &[("partition-one", 3.0)]).is_accepted());
        for (is_similar, other) in [
            (false, judged(&entry, &["A=1"], &[("lost-element", 5.0)], &[cut])),
            (false, judged(&entry, &["A=1"], &[stale], &[("kill-one", 5.0)])),
            (false, judged(&entry, &["A=1"], &[stale], &[])),
            (true, judged(&entry, &["A=1"], &[stale], &[cut, ("pause-one", 5.0)])),
            (true, judged(&entry, &[], &[stale], &[cut])),
            // The second read follows the partition too, but the kill is not accepted.
            (true, judged(&entry, &["A=1"], &[stale, ("stale-read", 9.0)], &[cut, ("kill-one", 8.0)])),
        ] {
            assert_eq!(other.verdict_for_gate(), Conclusion::Anomaly, "{other:?}");
            let proposal = other.proposal().unwrap();
            assert_eq!((proposal.cases.len(), !proposal.resembles.is_empty()), (1, is_similar), "{other:?}");
        }
    }

    #[test]
    fn entry_allows_only_the_further_faults_that_it_lists() {
        let entry = "[[finding]]\nname = 'a'\nticket = 't'\n\
            accepts = [{ anomaly = 'x', faults = ['partition'], beside = ['pause'] }]";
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
    fn entry_accepts_until_its_date() {
        for (until, is_accepted) in [("2999-01-31", true), ("'2999-01-31'", true), ("2020-01-31", false)] {
            let entry = format!(
                "[[finding]]\nname = 'a'\nticket = 't'\nuntil = {until}\naccepts = [{{ anomaly = 'x' }}]"
            );
            let results = judged(&entry, &[], &[("x", 5.0)], &[]);
            assert_eq!(results.is_accepted(), is_accepted, "{until}");
            assert!(results.proposal().is_none_or(|entry| entry.to_string().contains("until 2020-01-31")));
        }
    }

    #[test]
    fn worse_symptom_fails_with_the_line_to_add() {
        let entry = "[[finding]]\nname = 'a'\nticket = 't'\naccepts = [{ anomaly = 'not-linearizable' }]";
        let anomaly = Anomaly {
            kind: "not-linearizable".into(),
            symptom: Some(checker::Symptom::StaleRead),
            ..Anomaly::default()
        };
        let counts = [("lost".to_owned(), 27)].into();
        let mut results = Results::default();
        results.add_check(Check {
            verdict: Conclusion::Anomaly,
            anomalies: vec![anomaly],
            counts,
            ..Check::default()
        });
        OwnFindings::parse(Path::new(FILE), entry).unwrap().judge(Path::new("."), &mut results);
        let text = results.proposal().unwrap().to_string();
        assert!(
            text.contains("\"a\" accepts no lost-write") && text.contains("\"lost-write\", lost = 100 }"),
            "{text}"
        );
    }

    #[test]
    fn finding_of_unknown_extent_gets_the_reason_in_place_of_an_entry() {
        let entry = "[[finding]]\nname = 'a'\nticket = 't'\naccepts = [{ anomaly = 'x', lost = 999, operations = 999 }]";
        let mut results = Results::default();
        results.add_check(Check {
            verdict: Conclusion::Anomaly,
            decided_by: checker::user_model::METHODS[0].into(),
            anomalies: vec![Anomaly { kind: "x".into(), ..Anomaly::default() }],
            ..Check::default()
        });
        OwnFindings::parse(Path::new(FILE), entry).unwrap().judge(Path::new("."), &mut results);
        let text = results.proposal().unwrap().to_string();
        assert!(
            !results.is_accepted() && text.contains("`affected`") && !text.contains("accepts = "),
            "{text}"
        );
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
            ("until = 'soon'", "write a date"),
            ("ticket = 't'\naccepts = [{}]", "missing field `anomaly`"),
        ] {
            let text = format!("[[finding]]\nname = 'a'\n{keys}");
            let error = OwnFindings::parse(Path::new(FILE), &text).unwrap_err().to_string();
            assert!(error.contains(FILE) && error.contains(remedy), "{error}");
        }
    }
}
