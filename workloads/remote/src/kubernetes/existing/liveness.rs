//! Tells a restart for a failed liveness probe from a crash.
//!
//! Only the event `Killing` states the cause. But a kubelet sends 25 events for a pod, and then one in five minutes. Source:
//! client-go, tools/record/events_cache.go.

use super::super::waiting::{items, text};
use serde_json::Value;
use std::time::{Duration, Instant};

const EVENT_BURST: u64 = 25;
/// Time from the end of a container to the kubelet's report.
const REPORT_DELAY: Duration = Duration::from_secs(5);
/// The exit codes after an orderly shutdown, SIGKILL and SIGTERM.
const CODES_OF_STOP: [u64; 3] = [0, 137, 143];

/// The starts and ends of the faults of one kind that may fail a pod's probe.
#[derive(Clone, Debug, Default)]
pub(super) struct Outages(Vec<(Instant, Option<Instant>)>);

impl Outages {
    pub(super) fn set_active(&mut self, is_active: bool) {
        match self.0.last_mut() {
            Some((_, end @ None)) => *end = (!is_active).then(Instant::now),
            Some(_) | None => self.0.extend(is_active.then(|| (Instant::now(), None))),
        }
    }

    /// Whether one was long and recent enough for the kubelet to have just ended the container.
    pub(super) fn may_have_failed_probe(&self, pod: &Value, container: &str) -> bool {
        let container = items(&pod["spec"]["containers"]).iter().find(|one| one["name"] == container);
        let Some(probe) = container.and_then(|one| one.get("livenessProbe")) else { return false };
        let [period, timeout, failures] = ["periodSeconds", "timeoutSeconds", "failureThreshold"]
            .map(|key| probe[key].as_u64().unwrap_or(1));
        let grace = [probe, &pod["spec"]].iter().find_map(|of| of["terminationGracePeriodSeconds"].as_u64());
        let length_min = Duration::from_secs(period * failures.saturating_sub(1));
        let age_max = Duration::from_secs(period + timeout + grace.unwrap_or(0)) + REPORT_DELAY;
        self.0.iter().any(|(start, end)| {
            let end = end.unwrap_or_else(Instant::now);
            end - *start >= length_min && end.elapsed() <= age_max
        })
    }
}

/// Whether one of the pod's events gives the probe as the cause of this end.
pub(super) fn is_reported(events: &[Value], container: &str, end: &Value) -> bool {
    let message = format!("Container {container} failed liveness probe");
    // Both times are from the node's clock, in a format that sorts.
    events.iter().any(|event| {
        text(&event["message"]).contains(&message) && text(&event["lastTimestamp"]) >= text(&end["startedAt"])
    })
}

/// Whether the end looks like a stop by the kubelet, whose event may be missing.
pub(super) fn may_be_unreported(events: &[Value], end: &Value) -> bool {
    // Events expire. While the first one exists, all can be counted.
    let are_complete = events.iter().any(|event| event["reason"] == "Scheduled")
        && events.iter().map(|event| event["count"].as_u64().unwrap_or(1)).sum::<u64>() < EVENT_BURST;
    !are_complete && end["reason"] != "OOMKilled" && CODES_OF_STOP.iter().any(|code| end["exitCode"] == *code)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn dropped_events_excuse_only_a_stop() {
        for (count, code, reason, is_excused) in [
            (25, 137, "Error", true),
            (9, 137, "Error", false),
            (25, 42, "Error", false),
            (25, 137, "OOMKilled", false),
        ] {
            let events = [json!({ "reason": "Scheduled" }), json!({ "count": count })];
            let end = json!({ "exitCode": code, "reason": reason });
            assert_eq!(may_be_unreported(&events, &end), is_excused, "{count} events, {end}");
        }
    }

    #[test]
    fn only_a_long_and_recent_fault_fails_a_probe() {
        let probe = json!({ "periodSeconds": 3, "failureThreshold": 3 });
        let pod = json!({ "spec": { "containers": [{ "name": "db", "livenessProbe": probe }, { "name": "web" }] } });
        let ago = |seconds| Instant::now() - Duration::from_secs(seconds);
        for (container, start, end, fails) in
            [("db", 8, 0, true), ("db", 4, 0, false), ("db", 30, 20, false), ("web", 8, 0, false)]
        {
            let outages = Outages(vec![(ago(start), Some(ago(end)))]);
            let may_fail = outages.may_have_failed_probe(&pod, container);
            assert_eq!(may_fail, fails, "{container}, {start} to {end} s ago");
        }
    }
}
