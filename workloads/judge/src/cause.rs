//! Finds the cause of a lack of service in the errors of the requests, so that an `unknown` verdict names it first.

use super::findings::{Findings, Rank};
use super::{Case, Conclusion, DoubtKind, FaultResult};
use crate::words::cut;
use checker::history::event::OpError;
use checker::history::{History, Operation, Outcome};
use evidence::duration;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Minimum number of failed requests that explain anything.
const FAILED_MIN: usize = 3;
/// A load with fewer operations may be too small for a verdict even if all succeed.
const FEW: u64 = 100;
const QUOTE_CHARS: usize = 160;

/// The timeout of requests, and the time that the slowest late answer took.
#[derive(Clone, Copy, Debug)]
struct Deadline {
    limit: Duration,
    slowest_late: Option<Duration>,
}

impl Deadline {
    /// `seen` has timeouts where `judged` has late answers. Faults explain late answers, so only those before them count.
    fn of(limit: Duration, seen: &History, judged: &History) -> Deadline {
        let first_fault = judged.faults().first().map(|fault| fault.start);
        let both = seen.operations().iter().zip(judged.operations());
        let late = both.filter(|(seen, judged)| seen.ended() != judged.ended()).filter_map(|(_, late)| {
            let end = late.ended().filter(|end| first_fault.is_none_or(|fault| *end < fault))?;
            Some(Duration::from_nanos(end.t - late.invoked.t))
        });
        Deadline { limit, slowest_late: late.max() }
    }
}

/// `seen` is the `judged` history with timeouts in place of its late answers.
pub(super) fn diagnose(
    seen: &History,
    judged: &History,
    faults: &[FaultResult],
    deadline: Duration,
    findings: &mut Findings,
) {
    findings.diagnoses.extend(diagnoses(seen.operations(), faults, Deadline::of(deadline, seen, judged)));
}

fn diagnoses(operations: &[Operation], faults: &[FaultResult], deadline: Deadline) -> Vec<(Rank, String)> {
    let mut failures =
        operations.iter().filter(|operation| operation.f == checker::user_model::GENERATOR_FAILED);
    if let Some(error) = failures.find_map(lack_of_service) {
        // The store has had no request since.
        return vec![(Rank::Requests, cut(&error.text, QUOTE_CHARS))];
    }
    let first_fault_s = faults.first().map_or(f64::INFINITY, FaultResult::act_s);
    let calm = &operations[..operations.partition_point(|operation| start_s(operation) < first_fault_s)];
    let outage = lasting_outage(operations, faults).map(|sentence| (Rank::Outage, sentence));
    failing_requests(calm, deadline).into_iter().chain(outage).collect()
}

/// Adds the likeliest cause to a run that lacks service, unless a process or the harness has failed.
pub(super) fn explain_lack_of_service(case: &Case<'_>, findings: &mut Findings) {
    let verdicts = || case.workloads.iter().map(|workload| workload.verdict);
    let is_anomaly =
        verdicts().chain(findings.all_checks().map(|check| check.verdict)).max() == Some(Conclusion::Anomaly);
    let lacks_service = findings.has(Rank::NotSettled)
        || findings.has(Rank::TooLittle)
        || verdicts().any(|verdict| verdict == Conclusion::Unknown);
    let is_explained =
        [Rank::Interrupted, Rank::Harness, Rank::Process].iter().any(|rank| findings.has(*rank));
    if is_anomaly || !lacks_service || is_explained || case.observed.bench.is_some() {
        return;
    }
    // The refusals of followers are no lack of service.
    let has_followers = case.observed.phases.iter().any(|phase| phase.has_sole_server);
    let likeliest = if has_followers { None } else { findings.diagnoses.drain(..).min() };
    if let Some((rank, sentence)) = likeliest.or_else(|| Some((Rank::Outage, small_load(case, findings)?))) {
        findings.doubt(rank, DoubtKind::HardlyServed, sentence);
    }
}

fn start_s(operation: &Operation) -> f64 {
    operation.invoked.t as f64 / 1e9
}

/// The error of an operation, unless it is an answer about the data.
pub(super) fn lack_of_service(operation: &Operation) -> Option<&OpError> {
    match &operation.outcome {
        Outcome::Fail { error, .. } | Outcome::Info { error: Some(error), .. } => {
            (!evidence::gap::is_answer(&error.kind)).then_some(error)
        }
        Outcome::Ok { .. } | Outcome::Info { error: None, .. } => None,
    }
}

pub(super) fn quote(error: &OpError) -> String {
    match cut(&error.text, QUOTE_CHARS) {
        text if text.is_empty() => format!("`{}`", error.kind),
        text => format!("`{}` ({text:?})", error.kind),
    }
}

/// Describes the requests of one node, of one function, or of all, if most of them failed.
fn failing_requests(operations: &[Operation], deadline: Deadline) -> Option<(Rank, String)> {
    let mut groups: BTreeMap<(Option<&str>, Option<&str>), Vec<&Operation>> = BTreeMap::new();
    for operation in operations {
        for key in
            BTreeSet::from([(None, None), (operation.node.as_deref(), None), (None, Some(&*operation.f))])
        {
            groups.entry(key).or_default().push(operation);
        }
    }
    let failed =
        |group: &[&Operation]| group.iter().filter_map(|operation| lack_of_service(operation)).count();
    // A node or a function is to blame only if another one works.
    let healthy = groups.iter().filter(|(_, group)| failed(group) * 4 <= group.len());
    let working: Vec<_> = healthy.map(|((node, f), _)| (node.is_some(), f.is_some())).collect();
    groups.retain(|_, group| failed(group) >= FAILED_MIN && failed(group) * 2 >= group.len());
    let part = groups.iter().find(|((node, f), _)| working.contains(&(node.is_some(), f.is_some())));
    let ((node, f), group) = part.or(groups.get_key_value(&(None, None)))?;
    let failures = || group.iter().filter_map(|operation| Some((operation, lack_of_service(operation)?)));
    // The very last requests may have met the first fault.
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    failures().for_each(|(_, error)| *counts.entry(&error.kind).or_default() += 1);
    let (last, error) = failures().max_by_key(|(_, error)| counts[&*error.kind])?;
    let logs = format!("nodes/{}*.log", last.node.as_deref().unwrap_or_default());
    // The requests after the load have more time, so a slow store serves them too.
    let is_prompt = |operation: &Operation| {
        operation
            .ended()
            .is_some_and(|end| Duration::from_nanos(end.t - operation.invoked.t) <= deadline.limit)
    };
    let is_late = group.last().is_some_and(|last| lack_of_service(last).is_none() && is_prompt(last))
        && group.iter().take(failed(group)).all(|operation| lack_of_service(operation).is_some());
    let slowest_s = deadline.slowest_late.unwrap_or_default().as_secs_f64();
    let remedy = match (&*error.kind, node, f) {
        _ if is_late => "the store became ready only during the load: let `ready` or the answer to `init` wait for it, or raise --time-limit".to_owned(),
        ("deadline", ..) if deadline.slowest_late.is_some() => format!(
            "the store is slow, and answered after up to {:.1} s: use --deadline {}s, or lower --rate",
            slowest_s,
            (2.0 * slowest_s).ceil()
        ),
        ("deadline", None, Some(f)) => format!("check that each `{f}` gets an answer, or raise --deadline; see {logs}"),
        ("deadline", ..) => format!("if the store is slow, lower --rate or raise --deadline above {}; if it never answers, see {logs}", duration::format(deadline.limit)),
        ("unavailable" | "abort", Some(_), _) => "either every node serves, or one at a time: let a replica, or its adapter, pass requests on to the leader".to_owned(),
        ("no_leader" | "leader_changed" | "server_timeout" | "too_many_requests", ..) => format!("the store cannot keep up: lower --rate, or give it a quieter machine; see {logs}"),
        _ => format!("the store or its adapter gives this error even without a fault; see {logs}"),
    };
    let requests = f.map_or("requests".to_owned(), |f| format!("calls of `{f}`"));
    let to = node.map(|node| format!(" to {node}")).unwrap_or_default();
    let is_partial = f.is_some() && error.kind == "unavailable" && failed(group) < group.len();
    let sentence = format!(
        "without any fault, {} of {} {requests}{to} failed, most often with {}; {remedy}",
        failed(group),
        group.len(),
        quote(error)
    );
    Some((if is_partial { Rank::Refusals } else { Rank::Requests }, sentence))
}

/// Describes the first node that served, and from some moment on never did again.
fn lasting_outage(operations: &[Operation], faults: &[FaultResult]) -> Option<String> {
    let mut since_service: BTreeMap<&str, Vec<&Operation>> = BTreeMap::new();
    for operation in operations {
        let node = operation.node.as_deref()?;
        if lack_of_service(operation).is_none() {
            since_service.entry(node).or_default().clear();
        } else if let Some(failed) = since_service.get_mut(node) {
            failed.push(operation);
        }
    }
    let lasting = since_service.iter().filter(|(_, failed)| failed.len() >= FAILED_MIN);
    let (node, failed) = lasting.min_by_key(|(_, failed)| failed[0].invoked)?;
    let error = quote(lack_of_service(failed.last()?)?);
    let since_s = start_s(failed[0]);
    // The first request may have been in flight when the fault began.
    let is_active = |fault: &&FaultResult| {
        fault.act_s() <= start_s(failed[1]) && fault.end_s.is_none_or(|end| end >= since_s)
    };
    Some(match faults.iter().find(is_active) {
        Some(fault) => format!(
            "{node} has served nothing since the {} at {:.1} s, and its last error is {error}; see nodes/{node}*.log: an adapter \
             must connect again, and a server that recovers slowly needs a longer --final-reads, or `final-reads` in [time-limits]",
            fault.f, fault.start_s
        ),
        None => format!(
            "{node} has served nothing since {since_s:.1} s, when no fault was active, and its last error is {error}; see nodes/{node}*.log"
        ),
    })
}

/// Describes a load that was too small, although the store served most of it.
fn small_load(
    Case { observed, workloads, availability, .. }: &Case<'_>,
    findings: &Findings,
) -> Option<String> {
    let is_served = availability.share().is_some_and(|share| share > 0.5);
    let has_only_steps = observed.terms.steps.is_some_and(|steps| !steps.has_load_after);
    let has_few_writes = findings.doubts.iter().any(|(_, doubt)| doubt.kind == DoubtKind::HardlyAnyWrite);
    workloads.iter().filter(|workload| has_few_writes || workload.verdict == Conclusion::Unknown).find_map(
        |workload| {
            let sent: u64 = workload.counts.values().map(|counts| counts.total()).sum();
            (is_served && sent < FEW && !has_only_steps).then(|| {
                format!("{} had only {sent} operations; raise --rate or --time-limit", workload.name)
            })
        },
    )
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use checker::history::{Moment, OpId};
    use serde_json::Value;

    /// A request that takes a millisecond.
    pub(in super::super) fn request(at_ms: u64, node: &str, f: &str, error: Option<&str>) -> Operation {
        let [invoked, at] = [at_ms, at_ms + 1].map(|ms| Moment { i: ms, t: ms * 1_000_000 });
        let outcome = match error {
            Some(kind) => Outcome::Fail { at, error: OpError { kind: kind.into(), ..OpError::default() } },
            None => Outcome::Ok { at, value: Value::Null.into(), rev: None },
        };
        Operation {
            id: OpId(0),
            process: 0,
            node: Some(node.into()),
            f: f.into(),
            key: None,
            value: Value::Null.into(),
            invoked,
            outcome,
        }
    }

    /// The likeliest cause in a run of 6 s with a kill at 3 s. `fails` selects requests by their time in ms, node and function.
    fn cause(kind: &str, fails: impl Fn(u64, &str, &str) -> bool) -> String {
        let operation = |at: usize| {
            let [node, f] = [["n1", "n2", "n3"][at % 3], ["read", "add"][at % 2]];
            let ms = at as u64 * 50;
            request(ms, node, f, fails(ms, node, f).then_some(kind))
        };
        let kill = FaultResult { f: "kill".into(), start_s: 3.0, end_s: Some(4.0), ..FaultResult::default() };
        let deadline = Deadline { limit: Duration::from_secs(1), slowest_late: None };
        let all = diagnoses(&(0..120).map(operation).collect::<Vec<_>>(), &[kill], deadline);
        all.into_iter().min().map_or("none".to_owned(), |(_, sentence)| sentence)
    }

    #[test]
    fn errors_of_requests_tell_the_cause() {
        for (reason, wanted) in [
            (cause("crash", |_, _, _| true), "60 of 60 requests failed, most often with `crash`"),
            (cause("deadline", |_, _, _| true), "raise --deadline"),
            (cause("deadline", |_, _, f| f == "add"), "each `add` gets an answer"),
            (cause("unavailable", |_, node, _| node != "n1"), "requests to n2 failed"),
            (cause("unavailable", |ms, _, _| ms < 2400), "ready only during the load"),
            (cause("crash", |ms, node, _| ms > 3000 && node == "n3"), "n3 has served nothing since the kill"),
            (cause("crash", |ms, _, _| (3000..4000).contains(&ms)), "none"),
        ] {
            assert!(reason.contains(wanted), "{wanted}: {reason}");
        }
    }
}
