use super::*;
use load::{BenchResults, Collected, Interval, Journal, Judged, Outcome, rewrite_results};
use std::path::Path;
use std::time::UNIX_EPOCH;

/// Stores and reads a bench of 20 s. The rate of its gets varies by `noise`, and `failed` in 30 of its puts fail.
pub(crate) fn bench(rate: u64, noise: u64, failed: u64) -> Entry {
    bench_with_puts(rate, noise, failed, None)
}

/// The same, and one in 10,000 of its response times is that of a put.
pub(crate) fn bench_with_puts(rate: u64, noise: u64, failed: u64, put_ns: Option<u64>) -> Entry {
    let dir = tempfile::tempdir().unwrap();
    let names = vec!["get", "put"];
    let mut journal = Journal::create(dir.path(), names.clone(), UNIX_EPOCH, "1970").unwrap();
    let mut collected = Collected::new(names, 1.0, 0, 20, 1);
    for second in 0..20 {
        let mut interval = Interval::new(second, 2);
        interval.tallies[0].ok = rate + second % 3 * noise;
        interval.tallies[0].response.saturating_record_n(1_000_000, 9999);
        put_ns.into_iter().for_each(|ns| interval.tallies[1].response.saturating_record(ns));
        interval.tallies[1].ok = 3000 - 100 * failed;
        interval.tallies[1].errors.insert(load::http2::Failure::Deadline, 100 * failed);
        journal.add(&interval, collected.add(&interval)).unwrap();
    }
    rewrite_results(dir.path(), &collected.finish(Default::default(), "raw")).unwrap();
    Entry { run: Run::read(dir.path()).unwrap().0, ..Entry::default() }
}

fn system(groups: &[(&Entry, usize)]) -> System {
    let entries = groups.iter().flat_map(|(entry, count)| vec![(*entry).clone(); *count]).collect();
    System { name: String::new(), entries }
}

fn flawed(entry: &Entry) -> Entry {
    Entry { flaws: vec!["busy".to_owned()], ..entry.clone() }
}

pub(crate) fn in_turns(sides: [&System; 2], gate: &Gate) -> Compared {
    let look = Look { design: Design::Turns, elapsed: Duration::from_secs(60), waits_for_calm: true };
    Compared::of_pairs(sides, gate, look)
}

fn status(new: fn([&System; 2], &Gate) -> Compared, before: &System, after: &System) -> u8 {
    judge(&[new([before, after], &Gate::default())]).verdict.exit_code()
}

#[test]
fn regression_fails_and_a_run_that_is_not_valid_gives_no_pass() {
    let base = bench(10_000, 1, 0);
    for (after, expected) in [
        (base.clone(), 0),
        (bench(5000, 1, 0), 1),
        (bench(13_000, 1, 30), 1),
        (flawed(&bench(5000, 1, 0)), 3),
        (Entry { miss: Some("too many errors".to_owned()), ..base.clone() }, 3),
    ] {
        assert_eq!(status(Compared::of_benches, &system(&[(&base, 4)]), &system(&[(&after, 4)])), expected);
    }
}

#[test]
fn only_named_figures_count_and_each_must_be_decided() {
    let [fast, slow] = [10_000, 5000].map(|rate| system(&[(&bench(rate, 1, 0), 6)]));
    for (sizes, says) in [
        ("p50:5%,p99:25%", "no regression of 5 % in p50 and of 25 % in p99, and none in errors"),
        ("throughput:20%", "a regression of more than 20 % in throughput"),
        ("p50:5%,cpu:5%", "a regression of 5 % in cpu is not ruled out"),
    ] {
        let gate =
            Gate { rules: Rules { sizes: sizes.parse().unwrap(), ..Rules::default() }, ..Gate::default() };
        let compared = in_turns([&fast, &slow], &gate);
        assert_eq!((compared.sentence.as_str(), compared.is_open), (says, false));
    }
}

#[test]
fn undecided_figure_says_why_and_how_long_it_would_take() {
    let two = system(&[(&bench(10_000, 1, 0), 2)]);
    let compared = in_turns([&two; 2], &Gate::default());
    assert!(compared.is_open);
    assert_eq!(
        compared.undecided[1],
        "p50: too few starts show how much starts differ; it needs about 2 min more, or a larger size"
    );
}

#[test]
fn single_benches_decide_no_timing_unless_a_trend_confirms_it() {
    let [fast, slow] = [10_000, 5000].map(|rate| system(&[(&bench(rate, 1, 0), 1)]));
    for after in [&fast, &slow] {
        assert_eq!(status(Compared::of_benches, &fast, after), 3);
    }
    let in_trend = |after, has_worsened| {
        Compared::of_trend([&fast, after], has_worsened, &Gate::default()).verdict.exit_code()
    };
    assert_eq!([in_trend(&fast, false), in_trend(&slow, false), in_trend(&slow, true)], [0, 3, 1]);
}

#[test]
fn regression_counts_if_the_sound_runs_show_it_too() {
    let [fast, slow] = [10_000, 5000].map(|rate| bench(rate, 1, 0));
    let base = system(&[(&fast, 6)]);
    for new in [Compared::of_benches, in_turns] {
        assert_eq!(status(new, &base, &system(&[(&slow, 5), (&flawed(&slow), 1)])), 1);
        assert_eq!(status(new, &base, &system(&[(&fast, 1), (&flawed(&slow), 5)])), 3);
    }
}

#[test]
fn system_that_fails_every_request_is_a_regression() {
    let [working, broken] = [bench(10_000, 1, 0), flawed(&bench(0, 0, 30))].map(|run| system(&[(&run, 3)]));
    for new in [Compared::of_benches, in_turns] {
        assert_eq!([status(new, &working, &broken), status(new, &broken, &working)], [1, 3]);
    }
}

#[test]
fn regression_in_errors_names_no_size() {
    let [before, after] = [0, 3].map(|failed| system(&[(&bench(10_000, 1, failed), 5)]));
    assert_eq!(in_turns([&before, &after], &Gate::default()).sentence, "a regression in errors of put");
}

#[test]
fn system_with_more_errors_is_never_better() {
    let before = system(&[(&bench(10_000, 1, 0), 5)]);
    for (failed, is_better) in [(0, true), (3, false)] {
        let compared = in_turns([&before, &system(&[(&bench(20_000, 1, failed), 5)])], &Gate::default());
        assert_eq!(
            compared.figures.timings().any(|one| one.verdict == Verdict::Better),
            is_better,
            "{compared:?}"
        );
    }
}

#[test]
fn busier_machine_is_no_regression() {
    let on = |rate, share| system(&[(&Entry { others_share: Some(share), ..bench(rate, 1, 0) }, 4)]);
    assert_eq!(status(Compared::of_benches, &on(10_000, 0.05), &on(5000, 0.6)), 3);
}

#[test]
fn late_generator_does_not_keep_pairs_from_deciding() {
    let flaws = ["the generator was late".to_owned()];
    let figures = BenchResults { invalid: flaws.to_vec(), ..BenchResults::default() };
    let late = |rate| {
        let entry = Entry::of_pair(Path::new("run"), &figures, &[], &flaws, Some(&flaws[0]));
        system(&[(&entry.with_run(bench(rate, 1, 0).run), 5)])
    };
    let base = late(10_000);
    assert_eq!([status(in_turns, &base, &late(5000)), status(in_turns, &base, &base)], [1, 0]);
}

/// A run of a pair whose adapter was the limit. It has this outcome of its due rate.
fn limited(entry: &Entry, outcome: Outcome, further_flaw: Option<&str>) -> Entry {
    let route_flaws = ["the adapter was the limit".to_owned()];
    let invalid = route_flaws.iter().cloned().chain(further_flaw.map(str::to_owned)).collect();
    let objective =
        Judged { objective: "the due rate".into(), outcome, sentence: String::new(), is_implied: true };
    let figures = BenchResults { invalid, ..BenchResults::default() };
    Entry::of_pair(Path::new("run"), &figures, &[objective], &route_flaws, None).with_run(entry.run.clone())
}

#[test]
fn spoilt_pair_does_not_count_unless_it_may_show_a_regression() {
    let [fast, slow] = [10_000, 5000].map(|rate| bench(rate, 1, 0));
    let spoilt = limited(&slow, Outcome::Undecided, None);
    let missed = limited(&slow, Outcome::Missed, None);
    let crashed = limited(&slow, Outcome::Undecided, Some("n1 crashed"));
    let outcome = |before: &[(&Entry, usize)], after: &[(&Entry, usize)]| {
        let compared = in_turns([&system(before), &system(after)], &Gate::default());
        (compared.verdict.exit_code(), compared.left_out.len())
    };
    let base = [(&fast, 9)];
    assert_eq!(outcome(&base, &[(&fast, 8), (&spoilt, 1)]), (0, 1));
    assert_eq!(outcome(&[(&spoilt, 3), (&fast, 6)], &base), (0, 3));
    assert_eq!(outcome(&base, &[(&slow, 8), (&spoilt, 1)]), (1, 1));
    assert_eq!(outcome(&base, &[(&fast, 7), (&spoilt, 2)]), (3, 0));
    assert_eq!(outcome(&[(&fast, 11)], &[(&fast, 9), (&spoilt, 2)]), (0, 2));
    assert_eq!(outcome(&base, &[(&spoilt, 9)]), (3, 0));
    for failed in [&missed, &crashed] {
        assert_eq!(outcome(&base, &[(&fast, 8), (failed, 1)]), (3, 0));
        assert_eq!(outcome(&[(&fast, 8), (&spoilt, 1)], &[(&fast, 8), (failed, 1)]), (3, 0));
    }
}

#[test]
fn after_a_failed_run_only_a_likely_regression_gets_further_pairs() {
    let [fast, slow, faster] = [10_000, 5000, 14_000].map(|rate| bench(rate, 1, 0));
    let failed = Entry { miss: Some("too many errors".to_owned()), ..fast.clone() };
    for (slow_runs, is_open) in [(1, false), (3, true)] {
        let after = system(&[(&failed, 1), (&slow, slow_runs), (&faster, 5 - slow_runs)]);
        let compared = in_turns([&system(&[(&fast, 6)]), &after], &Gate::default());
        assert_eq!((compared.verdict, compared.is_open), (Conclusion::Unknown, is_open));
    }
}
