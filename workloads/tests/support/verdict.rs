//! Checks the verdict of a run against a correct store, on a fast or a slow machine.

use serde_json::Value;
use std::process::ExitStatus;

/// Doubts that a short run under faults may raise on a slow machine.
const TOO_LITTLE: [&str; 2] = ["hardly-served", "hardly-any-write"];

/// Asserts that the run found no anomaly: its verdict is `valid`, or `unknown` because too few operations succeeded.
/// Returns whether it is valid.
pub fn assert_no_alarm(status: ExitStatus, results: &Value, text: &str) -> bool {
    let doubts = results["doubts"].as_array().map_or(&[][..], Vec::as_slice);
    let served_too_little = doubts.iter().all(|doubt| TOO_LITTLE.iter().any(|kind| doubt["kind"] == *kind));
    let expected = if doubts.is_empty() { (0, "valid") } else { (3, "unknown") };
    assert_eq!((status.code(), results["verdict"].as_str()), (Some(expected.0), Some(expected.1)), "{text}");
    assert!(served_too_little, "{text}");
    for workload in results["workloads"].as_array().expect("workloads") {
        let checks = workload["checks"].as_array().expect("checks");
        let undecided = checks.iter().filter(|check| check["verdict"] != "valid");
        for check in undecided {
            let reasons = check["reasons"].as_array().map_or(&[][..], Vec::as_slice);
            let too_few = |reason: &Value| reason.to_string().contains("needed for a verdict");
            assert!(
                check["verdict"] == "unknown" && !reasons.is_empty() && reasons.iter().all(too_few),
                "{text}"
            );
        }
    }
    doubts.is_empty()
}
