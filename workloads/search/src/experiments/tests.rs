use super::*;
use judge::{Anomaly, Check, Fact, Proposal};
use std::path::Path;

fn entry() -> Acceptance {
    Acceptance { name: "a".into(), ticket: "t".into() }
}

fn case(faults: &str) -> Signature {
    let faults: Vec<&str> = faults.split_whitespace().collect();
    Signature::parse(&format!("{{ anomaly = 'x', faults = {faults:?} }}")).unwrap()
}

fn run(accepted: Option<Acceptance>) -> Results {
    let anomalies = vec![Anomaly { kind: "x".into(), accepted, ..Anomaly::default() }];
    Results { checks: vec![Check { anomalies, ..Check::default() }], ..Results::default() }
}

/// The entry has the fault `kill`. Each letter is a run that is `a`ccepted, `f`ailing, `v`alid or `u`nknown.
fn played(faults: &str, of_entry: &str, of_control: &str) -> Experiment {
    let drafts = vec![Draft::new(&Default::default(), Vec::new(), &Results::default())];
    let arms = [0; 2].map(|_| Progress { drafts: drafts.clone(), ..Progress::default() });
    let mut experiment = Experiment {
        entry: entry(),
        item: case("kill"),
        seen: case(faults),
        sources: ["round-1".into()].into(),
        arms,
    };
    for (arm, letters) in [(Arm::Entry, of_entry), (Arm::Control, of_control)] {
        for letter in letters.chars() {
            let results = match letter {
                'a' => Some(run(Some(entry()))),
                'f' => Some(run(None)),
                'v' => Some(Results::default()),
                _ => None,
            };
            experiment.add(arm, results.as_ref());
        }
    }
    experiment
}

#[test]
fn harsher_fault_needs_no_control() {
    let mut experiment = played("disk-power-loss", "a", "");
    assert!(!experiment.explains(&case("disk-power-loss")));
    experiment.arms[Arm::Control as usize].drafts.clear();
    assert!(
        experiment.explains(&case("disk-power-loss")) && !experiment.explains(&case("disk-power-loss-all"))
    );
}

#[test]
fn entry_must_suffice_and_the_further_faults_must_pass_alone() {
    for (of_entry, of_control, objection) in [
        ("a", "v", ""),
        ("vufa", "uv", ""),
        ("a", "f", "its steps also fail without"),
        ("vvvvvv", "v", "with only the faults and settings of a"),
        ("vv", "v", "no run has decided"),
        ("uuuuuu", "v", "no run has decided"),
        ("a", "uuuuuu", "no run has decided"),
    ] {
        let experiment = played("kill pause", of_entry, of_control);
        let found = experiment.objection().unwrap_or_default();
        assert!(
            found.starts_with(objection) && found.is_empty() == objection.is_empty(),
            "{of_entry}: {found}"
        );
        assert_eq!(experiment.due_arm().is_some(), of_entry == "vv", "{of_entry}");
    }
}

#[test]
fn return_of_the_bug_counts_for_the_other_anomalies_of_its_run() {
    let returned = played("kill pause", "a", "");
    for (source, control, is_explained) in
        [("round-1", "v", true), ("round-2", "v", false), ("round-1", "f", false)]
    {
        let mut other = Experiment { sources: [source.into()].into(), ..played("kill cpu", "v", control) };
        other.learn_from(&returned);
        assert_eq!(other.explains(&case("kill cpu")), is_explained, "{source}, {control}");
    }
}

#[test]
fn finding_is_accepted_only_if_all_its_cases_are_explained() {
    for (cases, status) in [
        (&["kill pause"][..], 0),
        (&["kill pause", "kill cpu"], 1),
        (&["kill pause", "cpu"], 1),
        (&["kill pause stop"], 1),
        (&["kill stop"], 1),
    ] {
        let proposal = Proposal { name: "b".into(), resembles: ["a".into()].into(), ..Proposal::default() };
        let mut outcome = Outcome::default();
        outcome.add_round(&run(Some(entry())), Path::new("round-1"), "mixed");
        outcome.add_round(
            &Results { facts: vec![Fact::Proposal(proposal)], ..run(None) },
            Path::new("round-2"),
            "mixed",
        );
        outcome.findings[0].seen = cases.iter().map(|faults| case(faults)).collect();
        let explained = conclude(
            &[
                played("kill pause", "a", "v"),
                played("kill cpu", "a", "f"),
                played("kill stop", "", ""),
                played("kill pause stop", "", ""),
                played("kill pause stop client", "a", "v"),
            ],
            &mut outcome,
        );
        outcome.conclude();
        assert_eq!(outcome.exit_code(), status);
        assert_eq!([explained.len(), outcome.findings.len()], if status == 0 { [1, 1] } else { [0, 2] });
    }
}
