use super::*;
use cluster::faults::FaultSet;
use judge::{Anomaly, Check, FaultResult, RESULTS_VERSION};
use serde_json::json;
use std::time::Duration;
use tempfile::TempDir;

const FOUND_WITH: &str = "run --system-file old.toml --env SIZE=1 --env PASSWORD=hunter2 --workload lin-kv --faults kill-one --seed 7";

/// A folder with the ledger of a store, and the runs of its searches.
struct Bed {
    folder: TempDir,
    space: Space,
}

fn results(kind: Option<&str>, build: &str) -> Results {
    let fault =
        FaultResult { value: json!({"fault": "kill-one"}), proof: "dead".into(), ..FaultResult::default() };
    let mut results = Results { v: RESULTS_VERSION, faults: vec![fault], ..Results::default() };
    results.state(Fact::Tested { part: "version".into(), values: vec![build.into()] });
    if let Some(kind) = kind {
        let anomalies = vec![Anomaly { kind: kind.into(), ..Anomaly::default() }];
        results.add_check(Check { verdict: Conclusion::Anomaly, anomalies, ..Check::default() });
    }
    results
}

fn write_run(folder: &Path, results: &Results) {
    fs::create_dir_all(folder).unwrap();
    report::write(folder, results).unwrap();
    PlanFile::new(FOUND_WITH.split(' ').map(str::to_owned).collect()).write(folder).unwrap();
}

impl Bed {
    /// The ledger has one finding of this kind, in the build `1`.
    fn with_finding(kind: &str) -> Bed {
        let space = Space {
            choices: vec![vec![Choice::Variable("SIZE".into(), "1".into())]],
            workloads: vec![Workload { name: "lin-kv".into(), ..Workload::default() }],
            faults: ["kill-one", "pause-one"].iter().map(|name| name.parse().unwrap()).collect(),
            ..Space::default()
        };
        let bed = Bed { folder: tempfile::tempdir().unwrap(), space };
        let round = bed.folder.path().join("round-1");
        let found = results(Some(kind), "1");
        write_run(&round, &found);
        let mut outcome = Outcome::default();
        outcome.add_finding(&found, &round);
        bed.open().save(&mut outcome);
        assert_eq!(outcome.findings[0].state, State::New);
        bed
    }

    fn open(&self) -> Remembered {
        let user = Request::default().with(|user| user.store.system_file = Some("today.toml".into()));
        let mut remembered =
            Remembered::open(Some(self.folder.path()), &user, &self.space, self.folder.path(), false);
        // Real searches never begin in the same ms.
        remembered.now_ms = remembered.tests.iter().map(|test| test.record.updated_ms + 1).max().unwrap_or(1);
        remembered.file = Some(self.ledger().join(format!("{}.json", remembered.now_ms)));
        remembered
    }

    fn ledger(&self) -> PathBuf {
        self.folder.path().join(FOLDER)
    }

    /// A search whose replays have these anomalies in turn. Further replays have no results.
    fn search(&self, build: &str, kinds: &[Option<&str>]) -> Outcome {
        let mut remembered = self.open();
        let mut outcome = Outcome::default();
        let mut kinds = kinds.iter();
        while let Some(Order { request, out, tag, .. }) = remembered.next_order() {
            let trial = kinds.next().ok_or(Failure::Unknown(String::new())).map(|kind| Trial {
                has_unconfirmed_anomaly: false,
                cpu: Duration::ZERO,
                results: results(*kind, build),
                took: Duration::ZERO,
                start_up: Duration::ZERO,
            });
            trial.iter().for_each(|trial| write_run(&out, &trial.results));
            remembered.add(tag, &request, trial, &out, false, &mut outcome);
        }
        remembered.save(&mut outcome);
        outcome
    }
}

#[test]
fn replay_tests_todays_store_with_the_drawn_parts() {
    let bed = Bed::with_finding("crash");
    assert_eq!(
        bed.open().next_order().unwrap().request.flags().join(" "),
        "--system-file today.toml --env SIZE=1 --workload lin-kv --faults kill-one --seed 7 --round"
    );
    let stored = fs::read_to_string(bed.ledger().join("1.json")).unwrap();
    assert!(!stored.contains("PASSWORD") && !stored.contains("old.toml"), "{stored}");
}

#[test]
fn replay_has_todays_load_and_only_the_drawn_parts_of_the_old_one() {
    let request = |flags: &str| {
        let words = format!("run --workload lin-kv {flags}");
        Request::of_command(&words.split(' ').map(str::to_owned).collect::<Vec<_>>()).unwrap()
    };
    let mut bed = Bed::with_finding("crash");
    bed.space.workloads[0].open = vec!["keys", "amount"];
    let round = request("--rate 400 --load keys=3,value-bytes=5000,amount=9");
    let replay = bed.open().with_drawn(&request("--rate 7 --load adds-per-element=1"), &round);
    assert_eq!(replay.load, request("--rate 7 --load keys=3,adds-per-element=1").load);
}

#[test]
fn record_of_the_second_release_is_the_same_finding() {
    let bed = Bed::with_finding("stale-read");
    let file = bed.ledger().join("1.json");
    let stored = fs::read_to_string(&file).unwrap();
    assert!(stored.contains("faults = ["), "{stored}");
    fs::write(&file, stored.replace("faults = [", "during = [")).unwrap();
    let outcome = bed.search("1", &[Some("stale-read")]);
    assert_eq!([outcome.earlier[0].state, outcome.findings[0].state], [State::Ongoing; 2]);
}

#[test]
fn finding_is_gone_only_after_all_its_replays_pass_on_another_build() {
    for (build, kinds, state, findings) in [
        ("2", &[None, None, Some("crash")][..], State::Ongoing, &[State::Ongoing][..]),
        ("2", &[None, None, None], State::Gone, &[]),
        ("1", &[None, None, None], State::Dormant, &[]),
        ("2", &[None, None], State::Unchecked, &[]),
        ("2", &[Some("stale-read"), None, None], State::Unchecked, &[State::New]),
    ] {
        let outcome = Bed::with_finding("crash").search(build, kinds);
        assert_eq!(outcome.earlier[0].state, state, "{kinds:?}");
        assert_eq!(outcome.findings.iter().map(|finding| finding.state).collect::<Vec<_>>(), findings);
    }
}

#[test]
fn finding_is_forgotten_after_some_searches_in_a_row_without_it() {
    let bed = Bed::with_finding("crash");
    bed.search("2", &[None; 3]);
    bed.search("2", &[Some("crash")]);
    for _ in 0..SEARCHES {
        assert_eq!(bed.search("3", &[None; 3]).earlier.len(), 1);
    }
    assert_eq!(bed.ledger().read_dir().unwrap().count(), 0);
}

#[test]
fn finding_outside_todays_promise_is_closed_with_the_reason() {
    let mut bed = Bed::with_finding("crash");
    bed.space.faults = FaultSet::default();
    for _ in 0..2 {
        let outcome = bed.search("1", &[Some("crash")]);
        assert!(outcome.findings.is_empty() && outcome.earlier[0].state == State::Closed);
        assert_eq!(
            outcome.earlier[0].evidence(),
            "is not replayed, since this search does not inject kill-one"
        );
    }
}

#[test]
fn ledgers_merge_by_copying_and_other_files_are_ignored() {
    let bed = Bed::with_finding("crash");
    let other = fs::read_to_string(Bed::with_finding("stale-read").ledger().join("1.json")).unwrap();
    let newer = other.replace(r#""v":1"#, r#""v":2"#).replace("stale-read", "lost-element");
    for (name, text) in
        [("a", &*other), ("b", &other), ("torn", &other[..40]), ("newer", &newer), ("foreign", "[]")]
    {
        fs::write(bed.ledger().join(name).with_extension("json"), text).unwrap();
    }
    let kinds: BTreeSet<String> =
        bed.search("1", &[]).earlier.into_iter().map(|earlier| earlier.kind).collect();
    assert_eq!(kinds, ["crash", "stale-read"].map(String::from).into());
    assert!(bed.ledger().join("newer.json").exists() && !bed.ledger().join("a.json").exists());
}
