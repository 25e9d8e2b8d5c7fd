//! Recognises the catalogued findings of etcd and the ready stores by their evidence. The kind of an anomaly says little, since a broken adapter causes
//! the same kinds.

use super::marks::has_marks;
use crate::ready_stores::findings::{Evidence, Findings, ListedFinding};
use crate::ready_stores::{ETCD_FINDINGS, Entry};
use checker::history::{Operation, Outcome};
use checker::{History, Symptom};
use judge::{Anomaly, Fact, FaultResult, ONLINE, Results, Signature, fault_label};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

/// The variables of a ready store that choose its server.
const BUILD: [&str; 3] = ["VERSION", "SUITE", "PROGRAMS"];

/// An anomaly with its run.
struct Case<'a> {
    anomaly: &'a Anomaly,
    signature: Signature,
    /// Empty for an anomaly of the run as a whole.
    workload: &'a str,
    /// All of its workload.
    operations: &'a [Operation],
    results: &'a Results,
    folder: &'a Path,
}

/// Names the findings, if they fit every anomaly of the run. They are only similar unless the run has tested the build in which they
/// were found.
pub(super) fn recognise(store: &Entry, folder: &Path, results: &mut Results) {
    let is_same_build = has_default_build(store, results);
    state(&Findings::parse(store.findings), &format!("{}/", store.name), is_same_build, folder, results);
}

/// The same for etcd, whose catalogue spans its releases.
pub(super) fn recognise_of_etcd(folder: &Path, results: &mut Results) {
    if results.anomalies().next().is_some() {
        state(&Findings::parse(ETCD_FINDINGS), "etcd/", true, folder, results);
    }
}

/// The same for the catalogue of the user's own store, which describes today's build.
pub(super) fn recognise_own(catalogue: &Findings, folder: &Path, results: &mut Results) {
    if catalogue.finding.iter().chain(&catalogue.rare).any(|known| known.evidence.is_some()) {
        state(catalogue, "", true, folder, results);
    }
}

fn state(catalogue: &Findings, prefix: &str, is_same_build: bool, folder: &Path, results: &mut Results) {
    for name in explain(catalogue, folder, results).unwrap_or_default() {
        let name = format!("{prefix}{name}");
        results.state(if is_same_build { Fact::Known { name } } else { Fact::Similar { name } });
    }
}

fn has_default_build(store: &Entry, results: &Results) -> bool {
    let file: Value = toml::from_str(store.files[0].1).expect("a test reads all system files");
    let mut of_build = settings(results)
        .filter_map(|setting| setting.split_once('='))
        .filter(|(name, _)| BUILD.contains(name));
    of_build.all(|(name, value)| file["environment"][name].as_str().unwrap_or_default() == value)
}

/// Each as `NAME=VALUE`.
pub(super) fn settings(results: &Results) -> impl Iterator<Item = &String> {
    results.facts.iter().flat_map(|fact| match fact {
        Fact::Tested { part, values } if part == "settings" => &values[..],
        _ => &[],
    })
}

/// The first anomaly of the run in `folder` that fits this finding, as its kind and its sentence.
pub fn anomaly_of(known: &ListedFinding, folder: &Path, results: &Results) -> Option<String> {
    let describe = |case: &Case<'_>| {
        case.fits(known).then(|| format!("{}: {}", case.anomaly.kind, case.anomaly.sentence))
    };
    map_cases(folder, results, describe)?.into_iter().flatten().next()
}

/// Returns the name of each finding; `None` if an anomaly fits none.
fn explain(catalogue: &Findings, folder: &Path, results: &Results) -> Option<BTreeSet<String>> {
    let all = catalogue.finding.iter().chain(&catalogue.rare);
    let specific = all.filter(|known| known.evidence.as_ref().is_some_and(Evidence::is_specific));
    let recognise =
        |case: &Case<'_>| (case.workload.to_owned(), specific.clone().find(|known| case.fits(known)));
    let recognised = map_cases(folder, results, recognise)?;
    let shown = || recognised.iter().filter_map(|(_, known)| *known);
    let is_damaged = |workload: &String| shown().any(|known| known.damages.as_ref() == Some(workload));
    let are_all_explained =
        recognised.iter().all(|(workload, known)| known.is_some() || is_damaged(workload));
    are_all_explained.then(|| shown().map(|known| known.name.clone()).collect())
}

/// Applies `judge` to each anomaly, with one history in memory at a time. `None` if a history cannot be read.
fn map_cases<T>(folder: &Path, results: &Results, judge: impl Fn(&Case<'_>) -> T) -> Option<Vec<T>> {
    let of_workloads = results.workloads.iter().map(|one| (&*one.name, &one.checks, Some(&one.history)));
    let mut judged = Vec::new();
    let mut signatures = results.signatures().into_iter();
    for (workload, checks, history) in of_workloads.chain([("", &results.checks, None)]) {
        let anomalies = checks.iter().flat_map(|check| check.anomalies.iter().map(move |one| (check, one)));
        let mut failed: Vec<_> = anomalies.zip(&mut signatures).collect();
        if failed.is_empty() {
            continue;
        }
        if failed.iter().any(|((check, _), _)| check.name != ONLINE) {
            // It sees the same anomalies as the others, but does not tell their kinds apart.
            failed.retain(|((check, _), _)| check.name != ONLINE);
        }
        let history = history.map(|file| History::load(&folder.join(file))).transpose().ok()?;
        let operations = history.as_ref().map_or(&[][..], History::operations);
        for ((_, anomaly), signature) in failed {
            judged.push(judge(&Case { anomaly, signature, workload, operations, results, folder }));
        }
    }
    Some(judged)
}

impl Case<'_> {
    fn witness(&self) -> impl Iterator<Item = &Operation> {
        self.anomaly.operations.iter().filter_map(|id| self.operations.get(*id as usize))
    }

    /// A finding without kinds has any kind.
    fn fits(&self, known: &ListedFinding) -> bool {
        let evidence = &known.evidence.clone().unwrap_or_default();
        let Evidence {
            symptom, settings, faults, within_s, in_logs, request, refused, absent, vanished, ..
        } = evidence;
        let is_cause = |fault: &str| faults.iter().any(|start| fault.starts_with(fault_label(start)));
        let is_recent = |fault: &FaultResult, within_s| {
            fault.is_proved() && is_cause(fault.label()) && self.follows(fault, within_s)
        };
        // A catalogue does not say how much a bug loses.
        let lost = if symptom.is_none_or(|symptom| symptom == Symptom::LostWrite) { u64::MAX } else { 0 };
        let listed =
            Signature { symptom: symptom.or(self.signature.symptom), lost, ..self.signature.clone() };
        let hit_leader = |fault: &FaultResult| {
            is_cause(fault.label())
                && fault.value["nodes"].as_array().is_some_and(|nodes| nodes.contains(&fault.value["leader"]))
                && self.follows(fault, f64::INFINITY)
        };
        (known.shown_by.is_empty() || known.shown_by.contains(&self.signature.anomaly))
            && (!evidence.on_leader || self.results.faults.iter().any(hit_leader))
            && listed.has_harm_of(&self.signature)
            && (settings.is_empty() || settings.iter().any(|setting| self.has_setting(setting)))
            && (faults.is_empty() || self.signature.follows(is_cause))
            && within_s
                .is_none_or(|within_s| self.results.faults.iter().any(|fault| is_recent(fault, within_s)))
            && has_marks(evidence, self.anomaly, self.operations)
            && request.as_ref().is_none_or(|f| self.witness().any(|operation| operation.f == *f))
            && refused.as_ref().is_none_or(|kind| self.witness().any(|operation| is_refused(operation, kind)))
            && (!absent || self.witness().any(is_absent))
            && (!vanished || self.witness().any(|read| self.has_vanished(read)))
            && in_logs.as_ref().is_none_or(|text| self.is_logged(text))
    }

    fn has_setting(&self, setting: &str) -> bool {
        settings(self.results).any(|one| one == setting)
    }

    /// An anomaly without operations, such as a failed assertion, has no time.
    fn follows(&self, fault: &FaultResult, within_s: f64) -> bool {
        let seconds = |ns: u64| ns as f64 / 1e9;
        self.witness().max_by_key(|operation| operation.invoked.t).is_none_or(|last| {
            last.ended().is_none_or(|end| fault.act_s() <= seconds(end.t))
                && fault.end_s.is_none_or(|end_s| seconds(last.invoked.t) <= end_s + within_s)
        })
    }

    fn has_vanished(&self, read: &Operation) -> bool {
        let is_open_write = |other: &Operation| {
            other.is_info()
                && other.f != "read"
                && other.key == read.key
                && read.ended().is_some_and(|end| other.invoked.t < end.t)
        };
        is_absent(read) && self.operations.iter().any(is_open_write)
    }

    fn is_logged(&self, text: &str) -> bool {
        let files = fs::read_dir(self.folder.join("nodes")).into_iter().flatten().flatten();
        let logs =
            files.map(|file| file.path()).filter(|path| path.extension().is_some_and(|end| end == "log"));
        logs.flat_map(fs::read).any(|log| String::from_utf8_lossy(&log).contains(text))
    }
}

fn is_refused(operation: &Operation, kind: &str) -> bool {
    matches!(&operation.outcome, Outcome::Fail { error, .. } if error.kind == kind)
}

fn is_absent(read: &Operation) -> bool {
    is_refused(read, "key_does_not_exist")
        || read.f == "read" && read.answer().is_some_and(|value| value.is_null())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ready_stores::STORES;
    use judge::{Check, WorkloadResult};
    use serde_json::json;

    /// A run whose witness begins in second 20. Each word is a request and its outcome. The fault lasts for a second.
    fn recognised(
        store: &str,
        kind: &str,
        witness: &str,
        (fault, start_s): (&str, f64),
        text: &str,
    ) -> Option<Fact> {
        let folder = tempfile::tempdir().unwrap();
        let mut lines = vec![
            json!({"v": 1, "seed": 1, "scenario": "s", "system": "s", "nodes": 1, "clock": "monotonic_ns"}),
        ];
        for (p, word) in (0_u64..).zip(witness.split_whitespace()) {
            let (f, outcome) = word.split_once(':').unwrap();
            let event = |i: u64, kind: &str| json!({"i": i, "t": (20 + p) * 1_000_000_000, "type": kind, "p": p, "f": f, "key": "1"});
            let mut end = event(2 * p + 1, "ok");
            match outcome {
                "1" | "null" => end["value"] = outcome.parse::<Value>().unwrap(),
                error => {
                    end["type"] = if error == "deadline" { "info" } else { "fail" }.into();
                    end["error"] = json!({"kind": error, "text": ""});
                }
            }
            lines.extend([event(2 * p, "invoke"), end]);
        }
        fs::write(folder.path().join("h"), lines.iter().map(|line| format!("{line}\n")).collect::<String>())
            .unwrap();
        fs::create_dir(folder.path().join("nodes")).unwrap();
        fs::write(folder.path().join("nodes/n1.log"), text).unwrap();
        let operations = (0..witness.split_whitespace().count() as _).collect();
        let anomalies = vec![Anomaly { kind: kind.into(), operations, ..Anomaly::default() }];
        let checks = vec![Check { anomalies, ..Check::default() }];
        let value = json!({"fault": fault});
        let results = Results {
            workloads: vec![WorkloadResult { history: "h".into(), checks, ..WorkloadResult::default() }],
            faults: vec![FaultResult {
                value,
                start_s,
                end_s: Some(start_s + 1.0),
                proof: "seen".into(),
                ..FaultResult::default()
            }],
            ..Results::default()
        };
        let values = text.split(", ").map(str::to_owned).collect();
        let mut results =
            Results { facts: vec![Fact::Tested { part: "settings".into(), values }], ..results };
        recognise(Entry::named(store).unwrap(), folder.path(), &mut results);
        results.facts.get(1).cloned()
    }

    fn explained(store: &str, kind: &str, witness: &str, fault: (&str, f64), text: &str) -> bool {
        recognised(store, kind, witness, fault, text).is_some()
    }

    /// A planted bug: the store loses a write, under the very settings and faults of a catalogued finding.
    #[test]
    fn lost_write_is_never_named_after_a_finding() {
        for store in STORES {
            let Findings { finding, rare, .. } = Findings::parse(store.findings);
            for ListedFinding { name, shown_by, evidence, .. } in finding.iter().chain(&rare) {
                let Some(Evidence { settings, faults, request, .. }) = evidence else { continue };
                let witness = format!("{}:1 read:null", request.as_deref().unwrap_or("write"));
                let fault = (faults.first().map_or("kill", String::as_str), 19.5);
                for kind in shown_by {
                    let fact = recognised(store.name, kind, &witness, fault, &settings.join(", "));
                    assert_eq!(fact, None, "{name} {kind}");
                }
            }
        }
    }

    #[test]
    fn finding_in_another_build_is_only_similar() {
        let name = || "nats/rejected-write".to_owned();
        let with = |settings| {
            recognised("nats", "failed-op-observed", "cas:txn_conflict read:1", ("pause-one", 19.0), settings)
        };
        assert_eq!(with("SUITE=sid, VERSION="), Some(Fact::Known { name: name() }));
        for settings in ["SUITE=trixie", "VERSION=3", "PROGRAMS=<hidden>"] {
            assert_eq!(with(settings), Some(Fact::Similar { name: name() }));
        }
    }

    #[test]
    fn all_evidence_is_well_formed() {
        for store in STORES {
            let Findings { finding, rare, .. } = Findings::parse(store.findings);
            for ListedFinding { name, evidence, .. } in finding.iter().chain(&rare) {
                assert!(evidence.iter().all(Evidence::is_specific), "{name} would never be recognised");
            }
        }
    }

    #[test]
    fn fault_must_come_just_before_the_anomaly() {
        let after = |fault| explained("nats", "failed-op-observed", "cas:txn_conflict read:1", fault, "");
        assert!(after(("pause-one", 19.0)));
        for fault in [("kill-all", 19.0), ("pause-one", 1.0), ("pause-one", 30.0)] {
            assert!(!after(fault), "{fault:?}");
        }
    }

    #[test]
    fn kind_and_evidence_must_match() {
        let missing_drive = "drive not found, will be retried";
        for (expected, store, kind, witness, fault, text) in [
            (true, "minio", "not-linearizable", "write:deadline read:null", "pause-one", ""),
            (false, "minio", "phantom-value", "write:deadline read:null", "pause-one", ""),
            (false, "minio", "not-linearizable", "write:deadline read:1", "pause-one", ""),
            (false, "minio", "not-linearizable", "write:1 read:null", "pause-one", ""),
            (true, "minio", "not-linearizable", "read:null", "kill-one", missing_drive),
            (false, "minio", "not-linearizable", "read:null", "kill-one", ""),
            (true, "nats", "failed-op-observed", "cas:txn_conflict read:1", "pause-one", ""),
            (false, "nats", "failed-op-observed", "cas:unavailable read:1", "pause-one", ""),
            (false, "pysyncobj", "assertion", "", "pause-one", ""),
        ] {
            assert_eq!(
                explained(store, kind, witness, (fault, 19.0), text),
                expected,
                "{store} {kind} {witness}"
            );
        }
    }

    #[test]
    fn worse_symptom_is_not_the_known_bug() {
        let text = "[[finding]]\nname = 'a'\nshown-by = ['x']\nevidence = { symptom = 'stale-read', logged = 'gap' }";
        for (symptom, count) in [(Symptom::StaleRead, 1), (Symptom::MissedWrite, 1), (Symptom::LostWrite, 0)]
        {
            let anomaly = Anomaly {
                kind: "x".into(),
                symptom: Some(symptom),
                text: "a gap".into(),
                ..Anomaly::default()
            };
            let mut results = Results::default();
            results.add_check(Check { anomalies: vec![anomaly], ..Check::default() });
            recognise_own(&Findings::parse(text), Path::new("."), &mut results);
            assert_eq!(results.facts.len(), count, "{symptom}");
        }
    }

    #[test]
    fn bug_of_etcd_needs_its_own_evidence_and_must_explain_everything() {
        const FAILED: (&str, &str) =
            ("failed-op-observed", "etcdserver: mvcc: required revision has been compacted");
        const OTHER: (&str, &str) = ("failed-op-observed", "no leader");
        const EARLY: (&str, &str) = ("lease-expired-early", "");
        const PANIC: (&str, &str) = ("crash", "range failed to find revision pair");
        let folder = tempfile::tempdir().unwrap();
        let header =
            json!({"v": 1, "seed": 1, "scenario": "s", "system": "s", "nodes": 1, "clock": "monotonic_ns"});
        fs::write(folder.path().join("h"), format!("{header}\n")).unwrap();
        let checks = |found: &[(&str, &str)]| {
            let anomaly = |(kind, text): &(&str, &str)| Anomaly {
                kind: (*kind).into(),
                text: (*text).into(),
                ..Anomaly::default()
            };
            vec![Check { anomalies: found.iter().map(anomaly).collect(), ..Check::default() }]
        };
        let workload = |name: &str, found| WorkloadResult {
            name: name.into(),
            history: "h".into(),
            checks: checks(found),
            ..WorkloadResult::default()
        };
        for (of_kv, of_lease, of_run, paused, name) in [
            (&[FAILED, OTHER][..], &[][..], &[][..], "n1", Some("etcd/18667")),
            (&[OTHER], &[], &[], "n1", None),
            (&[FAILED], &[OTHER], &[], "n1", None),
            (&[OTHER], &[], &[PANIC], "n1", Some("etcd/22376")),
            (&[], &[], &[PANIC, ("crash", "out of range")], "n1", None),
            (&[], &[EARLY], &[], "n1", Some("etcd/16822")),
            (&[], &[EARLY], &[], "n2", None),
        ] {
            let value = json!({"fault": "pause-one", "leader": "n1", "nodes": [paused]});
            let mut results = Results {
                workloads: vec![workload("kv", of_kv), workload("lease", of_lease)],
                checks: checks(of_run),
                faults: vec![FaultResult { value, proof: "seen".into(), ..FaultResult::default() }],
                ..Results::default()
            };
            recognise_of_etcd(folder.path(), &mut results);
            assert_eq!(
                results.facts.pop(),
                name.map(|name| Fact::Known { name: name.into() }),
                "{results:?}"
            );
        }
    }

    #[test]
    fn evidence_without_a_mark_of_the_bug_names_nothing() {
        for (evidence, count) in [("", 0), ("logged = 'gap'", 1)] {
            let text = format!("[[finding]]\nname = 'a'\nshown-by = ['x']\nevidence = {{ {evidence} }}");
            let anomalies = vec![Anomaly { kind: "x".into(), text: "a gap".into(), ..Anomaly::default() }];
            let mut results =
                Results { checks: vec![Check { anomalies, ..Check::default() }], ..Results::default() };
            recognise_own(&Findings::parse(&text), Path::new("."), &mut results);
            assert_eq!(results.facts.len(), count, "{evidence}");
        }
    }
}
