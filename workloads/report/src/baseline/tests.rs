use judge::{Availability, FaultResult, Percentiles, Run, WorkloadResult};

use super::*;

const TOLERANCE: Tolerance = Tolerance { share: 0.25 };

/// A run whose operations took `ms` on a machine whose yardstick took `machine` ms.
fn run(ms: f64, machine: f64, served: u64) -> Results {
    let times = Percentiles { count: 500, p50_ms: ms, ..Percentiles::default() };
    let service = [("add".to_owned(), times), ("read".to_owned(), Percentiles { p50_ms: ms / 2.0, ..times })];
    Results {
        run: Run { yardstick_ms: Some(machine), ..Run::default() },
        workloads: vec![WorkloadResult { service: service.into(), ..WorkloadResult::default() }],
        availability: Availability { due: 1000, served },
        ..Results::default()
    }
}

fn with_outages(outages_s: &[f64]) -> Results {
    let fault = |outage_s: &f64| FaultResult {
        f: "kill".into(),
        impact: Some(Impact { outage_s: *outage_s, ..Impact::default() }),
        ..FaultResult::default()
    };
    Results { faults: outages_s.iter().map(fault).collect(), ..run(3.0, 1.0, 900) }
}

fn baseline() -> Vec<Results> {
    [(3.0, 1.0, 950), (3.2, 1.1, 930), (2.9, 0.95, 960), (3.1, 1.0, 940)]
        .map(|(ms, machine, served)| run(ms, machine, served))
        .into()
}

/// Random factors around 1, like those of a busy machine: a fixed sequence with a standard deviation of about a third.
fn noise(seed: u64) -> impl FnMut() -> f64 {
    let mut state = seed;
    move || {
        let mut uniform = || {
            // Steele et al., SplitMix64.
            state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
            let mixed = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
            ((mixed ^ (mixed >> 27)) >> 11) as f64 / (1u64 << 53) as f64
        };
        let sum: f64 = (0..12).map(|_| uniform()).sum();
        sum - 6.0
    }
}

#[test]
fn a_rare_function_that_fails_is_found() {
    let with_adds = |mut results: Results, ok: u64| {
        results.workloads[0].counts.insert("add".to_owned(), Counts { ok, fail: 40 - ok, info: 0 });
        results
    };
    let baseline: Vec<Results> = baseline().into_iter().map(|results| with_adds(results, 38)).collect();
    for (ok, runs, verdict) in
        [(30, 4, Conclusion::Valid), (0, 4, Conclusion::Anomaly), (0, 1, Conclusion::Unknown)]
    {
        let check = compare_all(&with_adds(run(3.0, 1.0, 920), ok), &baseline[..runs], TOLERANCE);
        assert_eq!(check.verdict, verdict, "{check:?}");
    }
}

#[test]
fn a_store_that_is_half_as_slow_again_is_found() {
    for (ours, verdict, kinds) in [
        (run(3.0, 1.0, 950), Conclusion::Valid, vec![]),
        (run(1.0, 1.0, 999), Conclusion::Valid, vec![]),
        (run(3.6, 1.0, 940), Conclusion::Valid, vec![]),
        (run(4.6, 1.0, 950), Conclusion::Anomaly, vec!["slower"]),
        (run(3.0, 1.0, 700), Conclusion::Anomaly, vec!["less-available"]),
        // The machine was slower by the same factor as the store...
        (run(9.0, 3.0, 950), Conclusion::Valid, vec![]),
        (run(4.5, 1.45, 950), Conclusion::Valid, vec![]),
        // ...or too slow for a decision.
        (run(9.0, 2.0, 950), Conclusion::Unknown, vec![]),
    ] {
        let check = compare_all(&ours, &baseline(), TOLERANCE);
        let found: Vec<&str> = check.anomalies.iter().map(|anomaly| anomaly.kind.as_str()).collect();
        assert_eq!((check.verdict, found), (verdict, kinds), "{check:?}");
    }
}

#[test]
fn a_short_burst_of_other_load_is_no_alarm() {
    let with_punctual = |ms: f64| {
        let mut results = run(3.0, 1.0, 950);
        let workload = &mut results.workloads[0];
        let times = workload.service["add"];
        workload.service.insert("cas".into(), times);
        workload.punctual.insert("add".into(), Percentiles { p50_ms: ms, ..times });
        results
    };
    let baselines = [3.0, 3.1, 2.9].map(with_punctual);
    assert_eq!(compare_all(&with_punctual(9.0), &baselines, TOLERANCE).verdict, Conclusion::Valid);
}

#[test]
fn an_unchanged_program_on_a_busy_machine_never_alarms() {
    let mut alarms = Vec::new();
    for seed in 0..400 {
        let mut noise = noise(seed);
        let mut one = || {
            // The store slows down with its machine, and has some random variation of its own.
            let machine = (0.3 * noise()).exp();
            let ms = 3.0 * machine * (0.1 * noise()).exp();
            run(ms, machine, 900 + (20.0 * noise()) as u64)
        };
        let baselines: Vec<Results> = (0..5).map(|_| one()).collect();
        if compare_all(&one(), &baselines, TOLERANCE).verdict == Conclusion::Anomaly {
            alarms.push(seed);
        }
    }
    assert!(alarms.len() <= 1, "seeds {alarms:?} of 400");
}

#[test]
fn one_baseline_run_leaves_a_difference_undecided() {
    let check = compare(&run(4.6, 1.0, 950), &run(3.0, 1.0, 950), TOLERANCE);
    assert_eq!(check.verdict, Conclusion::Unknown);
    assert!(check.reasons[0].contains("--baseline A,B,C (now 1)"), "{check:?}");
    assert_eq!(compare(&run(3.3, 1.0, 900), &run(3.0, 1.0, 950), TOLERANCE).verdict, Conclusion::Valid);
}

/// Of ten faults in the baseline one hit the leader, and of the run's four all did.
#[test]
fn faults_that_hit_the_leader_by_chance_are_no_alarm() {
    let with_faults = |unserved: [u64; 4]| {
        let fault = |unserved| {
            let during = Availability { due: 100, served: 100 - unserved };
            let impact = Some(Impact { during, recovery_s: Some(0.0), ..Impact::default() });
            FaultResult { f: "kill".into(), impact, ..FaultResult::default() }
        };
        let served = 980 - unserved.iter().sum::<u64>();
        Results { faults: unserved.map(fault).into(), ..run(3.0, 1.0, served) }
    };
    let baselines = [[0, 0, 2, 0], [70, 0, 0, 1], [0, 3, 0, 0]].map(with_faults);
    assert_eq!(compare_all(&with_faults([70; 4]), &baselines, TOLERANCE).verdict, Conclusion::Valid);
    let unavailable =
        Results { availability: Availability { due: 1000, served: 500 }, ..with_faults([70; 4]) };
    assert_eq!(compare_all(&unavailable, &baselines, TOLERANCE).verdict, Conclusion::Anomaly);
}

#[test]
fn times_of_faults_count_only_when_there_are_enough() {
    let baselines =
        [with_outages(&[0.1, 1.2, 0.0, 0.9, 1.0, 0.2]), with_outages(&[0.8, 1.1, 0.3, 0.2, 0.4, 1.0])];
    for (outages_s, kinds) in [
        (&[3.0, 2.5][..], vec![]),
        (&[3.0, 2.5, 2.8, 4.0], vec!["longer-outage"]),
        (&[3.0, 2.5, 2.8, 0.1], vec![]),
    ] {
        let check = compare_all(&with_outages(outages_s), &baselines, TOLERANCE);
        let found: Vec<&str> = check.anomalies.iter().map(|anomaly| anomaly.kind.as_str()).collect();
        assert_eq!(found, kinds, "{outages_s:?}: {check:?}");
    }
}

#[test]
fn incomparable_runs_are_unknown() {
    let mut other = run(3.0, 1.0, 960);
    other.run.rate_per_s = 7;
    let check = compare(&run(3.0, 1.0, 960), &other, TOLERANCE);
    assert_eq!(check.verdict, Conclusion::Unknown);
    assert!(check.reasons[0].contains("rate: `0` here, `7` there"), "{check:?}");
    let nothing = compare(&Results::default(), &Results::default(), TOLERANCE);
    assert_eq!(nothing.verdict, Conclusion::Unknown);
}
