use super::Outcome::{Met, Missed, Undecided};
use super::*;
use crate::files::{HLOG, Journal};
use crate::flaw::{Flaw, FlawKind, InsideTimes};
use crate::http2::Failure;
use crate::interval::Interval;
use crate::node_times::NodeTimes;
use crate::outage::timeline_of;
use crate::summary::{BenchResults, Collected, Machine};
use crate::times::Times;
use evidence::timeline::Outage;
use std::time::{Duration, UNIX_EPOCH};

const MS: u64 = 1_000_000;
const DEADLINE_MS: u64 = 1000;

/// Ten seconds after one of warm-up, each with 50 puts and 50 gets. `operation` takes the second, the kind and the number within them. It
/// gives the lag and the service time in ms, and whether the operation succeeds.
fn judged(text: &str, operation: impl Fn(u64, u8, u64) -> (u64, u64, bool)) -> Vec<Judged> {
    judged_with(text, &[], |_| {}, operation)
}

fn judged_with(
    text: &str,
    flaws: &[Flaw],
    adjust: fn(&mut BenchResults),
    operation: impl Fn(u64, u8, u64) -> (u64, u64, bool),
) -> Vec<Judged> {
    let dir = tempfile::tempdir().unwrap();
    let names = vec!["put", "get"];
    let mut journal = Journal::create(dir.path(), names.clone(), UNIX_EPOCH, "").unwrap();
    let mut collected = Collected::new(names, 1.0, 1, 11, 1);
    for second in 0..11 {
        let mut interval = Interval::new(second, 2);
        interval.in_flight_max = 4;
        for (kind, number) in (0..2).flat_map(|kind| (0..50).map(move |number| (kind, number))) {
            let (lag, service, is_ok) = operation(second, kind, number);
            let failure = if service >= DEADLINE_MS { Failure::Deadline } else { Failure::of_adapter(11) };
            let outcome = if is_ok { Ok(Default::default()) } else { Err(failure) };
            interval.record(kind, 0, Some(lag * MS), (lag + service) * MS, &outcome);
            interval.lag.saturating_record(lag * MS);
        }
        journal.add(&interval, collected.add(&interval)).unwrap();
    }
    let base =
        BenchResults { machine: Machine { cores: 2, ..Machine::default() }, ..BenchResults::default() };
    let mut results = collected.finish(base, "raw");
    results.target_per_s = Some(100.0);
    results.faults =
        vec![Outage { start_s: 4.5, end_s: Some(5.5), recovery_s: Some(1.0), ..Outage::default() }];
    adjust(&mut results);
    let timeline = &timeline_of(&results.rows[1..], |_| 100.0);
    let measurement = Measurement {
        results: &results,
        proofs_s: &Default::default(),
        timeline,
        flaws,
        deadline: Duration::from_millis(DEADLINE_MS),
    };
    judge_files(&parse(text).unwrap(), measurement, &dir.path().join(HLOG)).unwrap()
}

#[test]
fn stalled_node_does_not_hide_in_a_closed_loop() {
    /// From the second 5 on, `n3` ends only two operations, each after 4 s.
    fn stall<const TIMED_OUT: bool>(results: &mut BenchResults) {
        results.target_per_s = None;
        for (second, row) in results.rows.iter_mut().enumerate() {
            let times = |node: &str, ms, count, timed_out| {
                (
                    "put".to_owned(),
                    NodeTimes { node: node.into(), op: 0, timed_out, times: vec![(ms * MS, count)] },
                )
            };
            row.nodes = vec![times("n1", 5, 1000, false), times("n2", 5, 1000, false)];
            row.nodes.extend((second < 5).then(|| times("n3", 5, 1000, false)));
            row.nodes.extend((second == 9).then(|| times("n3", 4000, 2, TIMED_OUT)));
        }
    }
    let [slow, silent]: [fn(&mut BenchResults); 2] = [stall::<false>, stall::<true>];
    for (text, adjust, expected) in [
        ("p95<500ms", slow, Undecided),
        ("mean<100ms", slow, Undecided),
        ("errors<1%", silent, Undecided),
        ("errors<1%", slow, Met),
        ("p50<500ms", slow, Met),
        ("p99<5s", slow, Met),
        ("p99{get}<500ms", slow, Met),
    ] {
        let first = judged_with(text, &[], adjust, |_, _, _| (0, 5, true)).remove(0);
        assert_eq!(first.outcome, expected, "{first:?}");
        assert_eq!(first.sentence.contains("clients of n3"), expected == Undecided, "{first:?}");
    }
}

#[test]
fn wait_for_the_in_flight_limit_accuses_no_store() {
    let throttle = |results: &mut BenchResults| {
        results.throttled = true;
        results.generator.lag = Default::default();
    };
    for (service_ms, expected) in [(5, Undecided), (200, Missed)] {
        for text in ["p99<100ms", "mean<100ms"] {
            let first = judged_with(text, &[], throttle, |_, _, _| (300, service_ms, true)).remove(0);
            assert_eq!(first.outcome, expected, "{first:?}");
        }
    }
}

#[test]
fn objectives_select_by_kind_and_by_faults() {
    // The warm-up and the fault are slow, and gets are quicker than puts.
    let operation =
        |second, kind, _| (0, if [0, 5, 6].contains(&second) { 900 } else { [20, 2][kind as usize] }, true);
    for (text, expected) in [
        ("p75<21ms", Met),
        ("p(85) < 21ms", Missed),
        ("med{get}<3ms", Met),
        ("p50{put}<3ms", Missed),
        ("max{outside-faults}<21ms", Met),
        ("avg{get,outside-faults}<3ms", Met),
        ("p90{during-faults}<800ms", Missed),
        ("rate>=100/s", Met),
        ("rate{get}>51", Undecided),
        ("rate{get,outside-faults}>51", Missed),
        ("p99{scan}<1s", Undecided),
    ] {
        let first = judged(text, operation).remove(0);
        assert_eq!(first.outcome, expected, "{first:?}");
    }
}

#[test]
fn percentile_of_too_few_operations_names_its_need() {
    let all = judged("p99.9<1s,p99.9{get}<1s", |_, _, _| (0, 1, true));
    assert_eq!([all[0].outcome, all[1].outcome], [Met, Undecided]);
    assert!(all[1].sentence.contains("over 500 operations (get); it needs 1000"), "{all:?}");
}

#[test]
fn errors_need_a_limit_for_their_kind() {
    let operation = |_, _, number| (0, 1, number > 0);
    for (text, missed) in [
        ("p50<1s", &["errors<=0"][..]),
        ("errors<2%", &[]),
        ("errors<1%", &["errors<1%"]),
        ("errors{get}<5%", &["errors{put}<=0"]),
        ("errors{during-faults}<5%", &["errors{get,outside-faults}<=0", "errors{put,outside-faults}<=0"]),
        ("errors{outside-faults}<5%,errors{get}<5%", &["errors{put,during-faults}<=0"]),
        ("errors{outside-faults}<5%,outage<5s", &[]),
        ("errors<1", &["errors<1", "errors<=0"]),
        ("errors<100%", &["errors<100%"]),
    ] {
        let all = judged(text, operation);
        let found: Vec<&str> =
            all.iter().filter(|one| one.outcome != Met).map(|one| &*one.objective).collect();
        assert_eq!(found, missed, "{all:?}");
    }
    let without_gets = judged("p50{get}<1s,errors<100%", |_, kind, _| (0, 1, kind == 0));
    assert_eq!(without_gets[0].sentence, "none of 500 operations (get) succeeded");
    assert!(judged("errors<100%", |_, _, _| (0, 1, false)).iter().all(|one| one.outcome == Missed));
}

#[test]
fn outage_is_known_to_two_rows() {
    let operation = |second, _, _| (0, 1, !(4..7).contains(&second));
    for (text, expected) in [
        ("outage<3s", Missed),
        ("outage<4s", Undecided),
        ("outage<5.1s", Met),
        ("outage{outside-faults}<3s", Met),
    ] {
        assert_eq!(judged(text, operation)[0].outcome, expected, "{text}");
    }
}

#[test]
fn lag_leaves_open_only_the_objectives_that_it_could_change() {
    let operation = |_, _, number| (if number < 5 { 10 } else { 0 }, 15, true);
    for (text, expected) in [
        ("p99<30ms", Met),
        ("p99<20ms", Undecided),
        ("p99<10ms", Missed),
        ("p50<16ms", Met),
        ("mean<15.5ms", Undecided),
    ] {
        assert_eq!(judged(text, operation)[0].outcome, expected, "{text}");
    }
}

#[test]
fn time_without_an_answer_is_a_lower_bound() {
    let operation = |_, _, number| if number == 0 { (0, DEADLINE_MS, false) } else { (0, 1, true) };
    for (text, expected) in
        [("max<10s", Undecided), ("mean<1s", Undecided), ("p99<900ms", Missed), ("p95<10s", Met)]
    {
        assert_eq!(judged(text, operation)[0].outcome, expected, "{text}");
    }
}

#[test]
fn store_that_never_recovers_has_missed() {
    for refused in [2, 15, 50] {
        let operation = |second, _, number| (0, 1, second < 5 || number >= refused);
        let all = judged("outage<5s,errors{outside-faults}<0.1%", operation);
        let missed: Vec<&str> =
            all.iter().filter(|one| one.outcome == Missed).map(|one| &*one.objective).collect();
        assert!(
            missed.contains(&if refused < 5 { "errors{outside-faults}<0.1%" } else { "recovery" }),
            "{all:?}"
        );
    }
    let operation = |second, _, number| (0, 1, second < 5 || number >= 15);
    let recovery = |text| judged(text, operation).pop().unwrap().outcome;
    assert_eq!([recovery("outage<8s"), recovery("errors<40%")], [Undecided, Met]);
}

#[test]
fn closed_loop_hides_neither_a_dead_nor_a_slow_store() {
    let closed = |results: &mut BenchResults| {
        results.target_per_s = None;
        results.faults.clear();
    };
    for (last_second, expected) in [(10, Met), (7, Undecided), (4, Missed)] {
        let all = judged_with("errors<90%", &[], closed, |second, _, _| (0, 1, second <= last_second));
        assert_eq!(all.iter().map(|one| one.outcome).max(), Some(expected), "{all:?}");
    }
    let operation = |_, _, number| if number < 48 { (0, 1, false) } else { (0, 100, true) };
    assert_eq!(judged_with("p90<50ms", &[], closed, operation)[0].outcome, Missed);
}

#[test]
fn margins_do_not_dilute_a_fault() {
    let adjust = |results: &mut BenchResults| results.faults[0].start_s = 5.0;
    let all = judged_with("errors{during-faults}<40%", &[], adjust, |second, _, _| (0, 1, second != 5));
    assert_eq!(all[0].outcome, Missed, "{all:?}");
}

#[test]
fn operations_that_were_not_due_accuse_no_store() {
    let rare_puts =
        |results: &mut BenchResults| results.rows[2..9].iter_mut().for_each(|row| _ = row.ops.remove("put"));
    for (text, expected) in [("outage{put}<3s", Met), ("rate>90", Undecided)] {
        assert_eq!(judged_with(text, &[], rare_puts, |_, _, _| (0, 1, true))[0].outcome, expected, "{text}");
    }
}

#[test]
fn failure_makes_no_outage_of_a_pause_elsewhere() {
    let rare_puts =
        |results: &mut BenchResults| results.rows[4..9].iter_mut().for_each(|row| _ = row.ops.remove("put"));
    for (failing, expected) in [(1, Met), (3, Missed), (9, Met)] {
        let all = judged_with("outage{put}<3s", &[], rare_puts, |second, _, number| {
            (0, 1, second != failing || number > 0)
        });
        assert_eq!(all[0].outcome, expected, "{all:?}");
    }
}

#[test]
fn closed_loop_hides_neither_a_wait_for_connections_nor_a_lasting_slowdown() {
    let stalled = |results: &mut BenchResults| {
        results.target_per_s = None;
        results.rows[5..7].iter_mut().for_each(|row| (row.ok, row.in_flight_max) = (0, 0));
    };
    for text in ["max<1s", "p99.9<1s", "p50{during-faults}<1s", "errors{during-faults}<50%"] {
        assert_eq!(judged_with(text, &[], stalled, |_, _, _| (0, 1, true))[0].outcome, Undecided, "{text}");
    }
    let slowed = |results: &mut BenchResults| {
        results.target_per_s = None;
        results.rows[5..10].iter_mut().for_each(|row| row.ok = 4);
    };
    let operation = |second, _, _| (0, if second > 4 { 900 } else { 1 }, true);
    assert_eq!(judged_with("max{outside-faults}<400ms", &[], slowed, operation)[0].outcome, Missed);
}

#[test]
fn requests_in_flight_at_the_end_accuse_no_closed_loop() {
    let ends_early = |results: &mut BenchResults| {
        results.target_per_s = None;
        results.rows[10].outside = true;
    };
    for (text, expected) in [("rate>99", Met), ("rate>105", Undecided), ("rate>120", Missed)] {
        assert_eq!(judged_with(text, &[], ends_early, |_, _, _| (0, 1, true))[0].outcome, expected, "{text}");
    }
}

#[test]
fn backlog_belongs_to_its_fault() {
    let drains = |results: &mut BenchResults| results.rows[6..9].iter_mut().for_each(|row| row.ok = 140);
    let operation = |second, _, _| (0, if (5..9).contains(&second) { 900 } else { 1 }, true);
    let outcome = |adjust| judged_with("max{outside-faults}<100ms", &[], adjust, operation)[0].outcome;
    assert_eq!([outcome(drains), outcome(|_| {})], [Met, Missed]);
}

#[test]
fn one_good_second_is_no_recovery() {
    let all = judged("errors<9%", |second, _, number| (0, 1, second < 9 || number >= 20));
    assert_eq!([all[0].outcome, all[all.len() - 1].outcome], [Met, Undecided], "{all:?}");
}

#[test]
fn flaw_excuses_only_what_it_can_explain() {
    let inside = ["put", "get"].map(|kind| (kind.to_owned(), Times::from_iter([(50 * MS, 500)])));
    let queue = FlawKind::Queue(InsideTimes(inside.into()));
    for (kind, text, expected) in [
        (queue.clone(), "p99<40ms", Missed),
        (queue.clone(), "p99<60ms", Undecided),
        (queue, "p99<1s", Undecided),
        (FlawKind::Overhead, "p99<40ms", Undecided),
        (FlawKind::Overhead, "errors<1%", Missed),
        (FlawKind::Other, "errors<1%", Undecided),
    ] {
        let all =
            judged_with(text, &[Flaw::new(kind, "a flaw")], |_| {}, |_, _, number| (0, 500, number > 0));
        assert_eq!(all[0].outcome, expected, "{all:?}");
    }
}

#[test]
fn fraction_in_place_of_a_number_is_undecided() {
    for (text, expected) in [("p0.95<1s", Undecided), ("rate>0.99", Undecided), ("rate>0.5/s", Met)] {
        assert_eq!(judged(text, |_, _, _| (0, 1, true))[0].outcome, expected, "{text}");
    }
}

#[test]
fn line_names_its_operations_and_quick_failures() {
    let all =
        judged("p50{put}<10ms", |_, _, number| if number < 30 { (0, 1, false) } else { (0, 800, true) });
    let sentence = &all[0].sentence;
    assert!(sentence.contains("over 500 operations (put); 300 of them failed"), "{sentence}");
    assert!(sentence.contains("response time was 800."), "{sentence}");
}

#[test]
fn quick_failures_do_not_help_to_meet_a_limit() {
    // Of 50 operations, 30 fail at once, 2 fail slowly, 6 succeed slowly and 12 succeed quickly.
    let operation = |_, _, number| (0, if (30..38).contains(&number) { 300 } else { 1 }, number >= 32);
    for (text, expected) in [
        ("p75<150ms", Missed),
        ("p50<150ms", Met),
        ("mean<100ms", Missed),
        ("mean<150ms", Met),
        ("max<1s", Met),
    ] {
        assert_eq!(judged(text, operation)[0].outcome, expected, "{text}");
    }
}

#[test]
fn mistakes_name_their_part() {
    let bounds: Vec<Bound> =
        parse("p99.9 < 2s, MEAN<300us, errors<1%").unwrap().iter().map(|one| one.bound).collect();
    assert_eq!(bounds, [Bound::Percentile(99.9, 2000.0), Bound::Mean(0.3), Bound::Errors(0.01)]);
    for text in
        "p99 p101<1ms p0<1ms p99<fast p99<-1ms errors<200% p99<10 rate<5 max>1s p9{a<1s p9{a,b}<1s".split(' ')
    {
        let error = parse(&format!("max<1s,{text}")).unwrap_err().to_string();
        assert!(error.starts_with(&format!("`{text}` is no objective")), "{error}");
        assert_eq!(error.contains("add the unit"), text == "p99<10", "{error}");
    }
}

#[test]
fn bench_without_objectives_allows_few_errors_outside_faults() {
    let missed = |fails: fn(u64, u64) -> bool| {
        let all = judged("", |second, kind, number| (0, 1, kind == 1 || !fails(second, number)));
        all.into_iter().filter(|one| one.outcome != Met).map(|one| one.objective).collect::<Vec<_>>()
    };
    assert_eq!(missed(|second, number| second == 5 || (second, number) == (2, 0)), [""; 0]);
    assert_eq!(missed(|_, number| number < 5), ["errors{put,outside-faults}<=1%"]);
}

#[test]
fn request_with_an_unknown_outcome_meets_no_limit() {
    fn unknown(results: &mut BenchResults) {
        for op in results.rows.iter_mut().flat_map(|row| row.ops.values_mut()) {
            op.errors = [(Failure::of_adapter(13).kind(), op.failed)].into();
        }
    }
    let outcomes = |adjust| {
        let text = "p50<500ms,p99<500ms,mean<500ms,errors<10%";
        let judged = judged_with(text, &[], adjust, |_, _, number| (0, 100, number >= 2));
        judged[..3].iter().map(|one| one.outcome).collect::<Vec<_>>()
    };
    assert_eq!(outcomes(|_| {}), [Met, Met, Met]);
    assert_eq!(outcomes(unknown), [Met, Undecided, Undecided]);
}

#[test]
fn bad_spell_misses_an_objective_for_every_window() {
    // It lies on the border between two windows that follow each other.
    let spell = |second, _, _| (0, if (4..6).contains(&second) { 200 } else { 5 }, true);
    for (text, expected, says) in [
        ("p70<100ms", Met, ""),
        ("p70{every=4s}<100ms", Missed, "in the worst of 7 windows, the p70 response time was 200"),
        ("p70{get,every=4s}<300ms", Met, "from 2.0 to 6.0 s"),
        ("p70{every=1m}<100ms", Undecided, "raise --time-limit"),
        ("p99.9{every=2s}<1s", Undecided, "it needs 1000"),
        ("rate{every=2s}>90", Met, "100.0 operations"),
    ] {
        let first = judged(text, spell).remove(0);
        assert!(first.outcome == expected && first.sentence.contains(says), "{first:?}");
    }
    for text in ["errors{every=1s}<50%", "rate{every=1s}>50"] {
        assert_eq!(judged(text, |second, _, _| (0, 5, second != 8))[0].outcome, Missed, "{text}");
    }
    assert!(["p99{every=5}<1s", "outage{every=5s}<1s"].iter().all(|text| parse(text).is_err()));
}

#[test]
fn load_that_has_ended_for_one_objective_meets_no_other() {
    let stop = |results: &mut BenchResults| results.stopped_for_objective = Some("max<1ms".to_owned());
    let judged = judged_with("max<1ms,p50<1s", &[], stop, |_, _, _| (0, 5, true));
    assert_eq!([judged[0].outcome, judged[1].outcome], [Missed, Undecided]);
}
