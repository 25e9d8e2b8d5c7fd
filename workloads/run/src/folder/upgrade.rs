//! Translates the run folders of earlier releases. The words in this file are those of the releases, whatever Assay prints today.

use crate::request::stores::WITH_ETCD_API;
use checker::isolation::levels;
use judge::{Check, Fact, Results};
use report::shell::unquote;
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::path::Path;

/// Flags that are replaced by their meaning in the results.
const SPELT_OUT: [&str; 2] = ["--scenario", "--profile"];
/// Flags of the runs whose faults follow from the seed if they have no plan file.
const OF_PROGRAMS: [&str; 4] = ["--program", "--store", "--system-file", "--compose-file"];

/// Replaces `--system` by `--store`, and `--model LEVEL` by `--level LEVEL`.
pub(super) fn rename_flags(words: &mut [String]) {
    // Today, a model may have the name of a level.
    let is_level = |word: &String| levels::names().any(|level| level == word) && !Path::new(word).exists();
    for at in 1..words.iter().position(|word| word == "--").unwrap_or(words.len()) {
        let name = match words[at].as_str() {
            _ if words[at - 1] == "--arg" => continue,
            "--system" => "--store",
            "--model" if words.get(at + 1).is_some_and(is_level) => "--level",
            _ => continue,
        };
        words[at] = name.to_owned();
    }
}

/// The arguments of a run that has no plan file; `None` if its faults do not follow from them.
pub(super) fn arguments_without_plan(results: &Results) -> Option<Vec<String>> {
    let command = unquote(&results.run.command);
    let is_of_program = command.iter().any(|word| OF_PROGRAMS.contains(&word.as_str()))
        && !command.windows(2).any(|pair| pair[0] == "--store" && WITH_ETCD_API.contains(&pair[1].as_str()));
    let mut words = command.into_iter().skip_while(|word| word != "run");
    if is_of_program {
        return Some(words.collect());
    }
    if !results.faults.is_empty() {
        return None;
    }
    let mut arguments = Vec::new();
    while let Some(word) = words.next() {
        if SPELT_OUT.contains(&word.as_str()) { drop(words.next()) } else { arguments.push(word) }
    }
    let workloads: Vec<&str> = results.workloads.iter().map(|workload| workload.name.as_str()).collect();
    if !workloads.is_empty() {
        arguments.extend(["--workload".into(), workloads.join(",")]);
    }
    if results.run.cluster != "endpoints" {
        arguments.extend(["--faults".into(), "none".into()]);
    }
    Some(arguments)
}

/// Whether the text of a `results.json` lacks the key `facts`, so that only its notes state them.
pub(super) fn lacks_facts(json: &str) -> bool {
    #[derive(Deserialize)]
    struct Keys {
        facts: Option<IgnoredAny>,
    }
    serde_json::from_str(json).is_ok_and(|Keys { facts }| facts.is_none())
}

/// Adds the facts that results up to 0.1.0 have only as sentences. Results with one of these kinds of facts have them all.
pub(super) fn add_facts_of_gaps(results: &mut Results) {
    let is_new = |fact: &Fact| {
        matches!(
            fact,
            Fact::Untested { .. } | Fact::Contrast { .. } | Fact::NoFailover | Fact::ImpossibleFaults { .. }
        )
    };
    if !results.facts.iter().any(is_new) {
        results.facts.extend(results.notes.iter().filter_map(|note| gap_of_note(note)));
        results.facts.extend(results.left_out.iter().filter_map(|part| fact_of_left_out(part)));
    }
}

/// Runs up to 0.2.0 have the name of an assertion only at the start of its sentence.
pub(super) fn name_assertions(checks: &mut [Check]) {
    for anomaly in checks.iter_mut().flat_map(|check| &mut check.anomalies) {
        if anomaly.assertion.is_empty() && ["assertion", "disagreement"].contains(&&*anomaly.kind) {
            anomaly.assertion = anomaly.sentence.split('`').nth(1).unwrap_or_default().to_owned();
        }
    }
}

fn gap_of_note(note: &str) -> Option<Fact> {
    if let Some(what) = note.strip_prefix("not tested: ") {
        return Some(Fact::Untested { what: what.into() });
    }
    let (number, rest) = note.strip_prefix("without step ")?.split_once(", ")?;
    let (step, difference) = rest
        .split_once(", the same seed is valid; from that step on, this run first differs from that one ")?;
    Some(Fact::Contrast { number: number.parse().ok()?, step: step.into(), difference: difference.into() })
}

fn fact_of_left_out(part: &str) -> Option<Fact> {
    if part.starts_with("a failover: ") {
        return Some(Fact::NoFailover);
    }
    let (names, _) = part.split_once(" left out: ")?;
    Some(Fact::ImpossibleFaults { names: names.split(", ").map(str::to_owned).collect() })
}

pub(super) fn fact_of_note(note: &str) -> Option<Fact> {
    let fact = if let Some(evidence) = note.strip_prefix("exact: ") {
        Fact::Exactness { is_exact: true, evidence: evidence.into() }
    } else if let Some(evidence) = note.strip_prefix("not exact: ") {
        Fact::Exactness { is_exact: false, evidence: evidence.into() }
    } else if let Some(name) = note.strip_prefix("the evidence fits the catalogued finding ") {
        Fact::Known { name: name.into() }
    } else if let Some(list) = note.strip_prefix("tested files: ") {
        let files = list.trim_end_matches(')').split("), ").filter_map(|file| file.rsplit_once(" ("));
        Fact::Files { files: files.map(|(name, fingerprint)| (name.into(), fingerprint.into())).collect() }
    } else if let Some(model) = note.strip_prefix("tested guarantee: the model ") {
        match model.rsplit_once(" and the usual checks of ") {
            Some((name, workload)) => Fact::Model { name: name.into(), beside: Some(workload.into()) },
            None => Fact::Model { name: model.strip_suffix(" alone").unwrap_or(model).into(), beside: None },
        }
    } else if let Some((part, values)) = note.strip_prefix("tested ").and_then(|rest| rest.split_once(": ")) {
        Fact::Tested { part: part.into(), values: values.split(", ").map(str::to_owned).collect() }
    } else {
        let (of, level) = note.split_once(" are checked against the level ")?;
        Fact::Level { of: of.into(), level: level.into() }
    };
    Some(fact)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    #[test]
    fn old_assertion_gets_its_name_from_its_sentence() {
        let anomalies = json!([
            {"kind": "assertion", "sentence": "`one leader` is false on n1: `x`"},
            {"kind": "disagreement", "sentence": "`log` has two values for key 7"},
            {"kind": "assertion", "assertion": "a `b`", "sentence": "`a `b`` is false on n1"},
            {"kind": "crash", "sentence": "`n1` ended"},
        ]);
        let mut checks =
            [Check { anomalies: serde_json::from_value(anomalies).unwrap(), ..Check::default() }];
        name_assertions(&mut checks);
        let names: Vec<&str> = checks[0].anomalies.iter().map(|anomaly| &*anomaly.assertion).collect();
        assert_eq!(names, ["one leader", "log", "a `b`", ""]);
    }

    #[test]
    fn notes_keep_their_meaning() {
        for (note, fact) in [
            (
                "exact: a second run",
                json!({"fact": "exactness", "is_exact": true, "evidence": "a second run"}),
            ),
            (
                "not exact: it differs",
                json!({"fact": "exactness", "is_exact": false, "evidence": "it differs"}),
            ),
            ("tested version: db: 7", json!({"fact": "tested", "part": "version", "values": ["db: 7"]})),
            (
                "tested files: /a (2) (sha256:1), /b (sha256:2)",
                json!({"fact": "files", "files": [["/a (2)", "sha256:1"], ["/b", "sha256:2"]]}),
            ),
            (
                "tested guarantee: the model m.py alone",
                json!({"fact": "model", "name": "m.py", "beside": null}),
            ),
            (
                "tested guarantee: the model m and the usual checks of set",
                json!({"fact": "model", "name": "m", "beside": "set"}),
            ),
            (
                "reads are checked against the level linearizable",
                json!({"fact": "level", "of": "reads", "level": "linearizable"}),
            ),
            ("the evidence fits the catalogued finding a/b", json!({"fact": "known", "name": "a/b"})),
            ("not tested: kills", Value::Null),
        ] {
            assert_eq!(json!(fact_of_note(note)), fact);
        }
    }

    #[test]
    fn gaps_become_facts_once() {
        let notes = vec!["not tested: kills".to_owned()];
        let left_out =
            ["a failover: none came", "packet, partition left out: no namespaces"].map(String::from).into();
        let mut results = Results { notes, left_out, ..Results::default() };
        add_facts_of_gaps(&mut results);
        add_facts_of_gaps(&mut results);
        assert_eq!(results.untested().collect::<Vec<_>>(), ["kills"]);
        assert_eq!(results.impossible_faults(), ["packet", "partition"].into());
        assert!(results.lacks_failover());
    }

    #[test]
    fn flags_get_their_names_of_today() {
        for (recorded, today) in [
            ("run --system etcd --nodes 3", "run --store etcd --nodes 3"),
            ("run --program p --model read-committed", "run --program p --level read-committed"),
            ("run --program p --model ./register.py", "run --program p --model ./register.py"),
            ("run --program p --arg --system", "run --program p --arg --system"),
            ("run --program p -- --model serializable", "run --program p -- --model serializable"),
        ] {
            let mut words = unquote(recorded);
            rename_flags(&mut words);
            assert_eq!(words.join(" "), today);
        }
    }
}
