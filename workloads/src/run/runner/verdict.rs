//! The verdict on a whole run. It is `valid` only if all of these hold, whatever the store:
//!
//! 1. Every planned fault was observed to take effect under load, and so was its end. Each family touched the store.
//! 2. Every node served requests before and after the faults, and the store served enough of the load.
//! 3. After healing a write succeeded, and every node read back everything that was written, that write too.
//! 4. Every answer followed the protocol, late ones too, and every check of every history passed.
//! 5. No node ended by itself.
//!
//! In a rough run, one fault with effect is enough for the first, and a small share of the load for the second. A
//! scenario must also reach each of its steps.

use super::cause::{Causes, Deadline, Rank};
use super::collected::{Collected, Part};
use super::judge::{CHECK_LIMIT, judge_guarded};
use super::online::OnlineOutcome;
use super::spec::RunSpec;
use super::store::Store;
use super::{crashes, effect, known, old_data, overload, steps, successes, writes};
use crate::report::{
    self, Conclusion, Doubt, DoubtKind, FaultResult, Results, RunResults, Service, WorkloadResult,
};
use checker::History;
use harness::{Gap, GapKind, Sent};
use std::path::Path;

/// Checks every history, and adds all doubts.
pub(super) fn judge_all(
    store: &dyn Store,
    spec: &RunSpec,
    mut collected: Collected,
    cancel: &checker::Cancel,
    stopped: bool,
    results: &mut RunResults,
) {
    crashes::review(spec, &mut collected, stopped);
    let mut causes = Causes::default();
    collected.symptoms.iter().for_each(|doubt| causes.rank(&doubt.sentence, Rank::TooLittle));
    collected.doubts.iter().chain(&collected.symptoms).for_each(|doubt| results.doubt(doubt.clone()));
    let mut possible = 0;
    let mut of_steps = Vec::new();
    for (number, (parts, outcome)) in (1..).zip(&collected.phases) {
        let mut service = Service::default();
        let mut faults = Vec::new();
        let mut not_begun = 0;
        for (at, part) in parts.iter().enumerate() {
            let sent = outcome.sent.get(at).copied().flatten();
            let mut workload = WorkloadResult {
                name: part.name.into(),
                phase: number,
                history: part.history.clone(),
                rate_per_s: part.rate.per_s(),
                not_begun: sent.map_or(0, |sent| sent.due - sent.invoked),
                verdict: Conclusion::Unknown,
                ..WorkloadResult::default()
            };
            match History::load(&spec.out.join(&part.history)) {
                Ok(history) => {
                    let seen = history.as_clients_saw_it();
                    report::measure(&seen, &mut workload);
                    if spec.scenario.is_some() {
                        // Response times count from a schedule, which the requests of steps and tests lack.
                        workload.response = report::Percentiles::default();
                    }
                    // Long operations are limited by the number of processes, so due operations that could not start
                    // are no outage.
                    service.add(&seen, if part.lasts { sent.map_or(0, per_s) } else { workload.rate_per_s });
                    not_begun += if part.lasts { 0 } else { workload.not_begun };
                    if at == 0 {
                        faults = report::faults(&history, number);

                        effect::add_reach(&mut faults, &outcome.faults, &seen, &collected.nodes);
                    }
                    if !stopped {
                        causes.examine(
                            seen.operations(),
                            &faults,
                            Deadline::of(spec.deadline, &seen, &history),
                        );
                    }
                    if !stopped
                        && judge_history(&history, store, spec, &collected, cancel, &mut workload, results)
                    {
                        online(part, &mut workload, results);
                        spec.availability
                            .into_iter()
                            .for_each(|least| successes::check(least, &mut workload));
                        store.review(spec, &history, &faults, &mut workload, results);
                    }
                }
                Err(error) => results.doubt(Doubt::new(
                    DoubtKind::HarnessError,
                    format!("{}: its history cannot be read: {error}", workload.name),
                )),
            }
            doubts_of(part, sent, &collected, &mut workload, results);
            let broken = workload.verdict == Conclusion::Anomaly;
            results.workloads.push(workload);
            results.weigh();
            if broken {
                write_early(&spec.out, results, &faults);
            }
        }
        service.impacts(&mut faults);
        for gap in &outcome.gaps {
            match gap.kind {
                GapKind::FaultFailed if spec.is_rough() && !is_left_active(gap, &faults) => {
                    results.notes.push(gap.sentence.clone());
                }
                _ => {
                    let mut doubt = doubt_of(number, gap);
                    if is_left_active(gap, &faults) {
                        doubt.kind = DoubtKind::NotHealed;
                        causes.rank(&doubt.sentence, Rank::NotUndone);
                    }
                    results.doubt(doubt);
                }
            }
        }
        if let Some(played) = &outcome.played {
            of_steps.push(steps::judge(played, &faults, &spec.out, results));
        }
        results.faults.extend(faults);
        results.availability = results.availability.plus(service.availability(not_begun));
        possible += service.possible(not_begun);
        results.notes.extend_from_slice(&outcome.slow_recoveries);
        results.notes.extend(outcome.waited_in_vain.map(|waited| {
            format!(
                "the run waited {} s for the store to catch up; --final-reads changes that wait",
                waited.as_secs()
            )
        }));
    }
    if !stopped && !collected.phases.is_empty() {
        effect::report(
            spec,
            &collected,
            of_steps.iter().all(|check| check.verdict == Conclusion::Valid),
            results,
        );
        // Without a load after them, steps may keep the store from serving for all their time.
        if !spec.ends_with_steps() {
            let doubts = report::too_little(results, possible, spec.duty());
            doubts.into_iter().for_each(|doubt| results.doubt(doubt));
        }
    }
    for check in collected.checks.into_iter().chain(of_steps) {
        for reason in check.reasons.iter().filter(|_| [crashes::CHECK, steps::CHECK].contains(&&*check.name))
        {
            causes.rank(&format!("{}: {reason}", check.name), Rank::Process);
        }
        results.checks.push(check);
    }
    if results.workloads.is_empty() {
        results.doubt(Doubt::new(DoubtKind::NoStore, "no operation was done"));
    }
    results.weigh();
    // The first reason becomes the verdict's sentence: an anomaly, or else what kept the checks from deciding.
    let (of_checks, at) = (verdict_reasons(results), results.reasons.len());
    let at = if results.verdict == Conclusion::Anomaly { 0 } else { at };
    results.reasons.splice(at..at, of_checks);
    causes.lead(results);
    overload::explain(results, collected.speed.map_or(0, |speed| speed.runnable_threads));
    spec.ready_store.into_iter().for_each(|store| known::recognise(store, &spec.out, results));
}

/// Checks a history. Returns false if it is not worth it.
fn judge_history(
    history: &History,
    store: &dyn Store,
    spec: &RunSpec,
    collected: &Collected,
    cancel: &checker::Cancel,
    workload: &mut WorkloadResult,
    results: &mut Results,
) -> bool {
    if let Some(found) = old_data::find(history) {
        results.doubt(Doubt::new(DoubtKind::NoStore, format!("{}: {found}", workload.name)));
        return false;
    }
    let missing =
        writes::missing(history, spec.needs_few_operations()).filter(|_| spec.has_built_in_checks());
    let is_judged = missing.is_none() || !collected.is_foreign;
    if is_judged {
        let options =
            checker::Options { time_limit: CHECK_LIMIT, cancel: cancel.clone(), ..Default::default() };
        judge_guarded(history, &options, store.further_levels(&workload.name), spec, workload, results);
    }
    if let Some(missing) = missing {
        let sentence =
            format!("{}: {missing}{}", workload.name, if is_judged { "" } else { "; nothing was judged" });
        results.doubt(Doubt::new(DoubtKind::HardlyAnyWrite, sentence));
    }
    is_judged
}

/// Whether the gap is about a fault that took effect, and then could not be undone.
fn is_left_active(gap: &Gap, faults: &[FaultResult]) -> bool {
    faults.iter().any(|fault| Some(fault.number) == gap.fault && !fault.proof.is_null())
}

fn doubt_of(phase: usize, gap: &Gap) -> Doubt {
    let kind = match gap.kind {
        GapKind::FaultFailed => DoubtKind::FaultWithoutEffect,
        GapKind::NotHealed => DoubtKind::NotHealed,
        GapKind::NotServed => DoubtKind::HardlyServed,
        GapKind::Unread(_) | GapKind::NotSettled => DoubtKind::NotSettled,
        _ => DoubtKind::HarnessError,
    };
    Doubt::new(kind, format!("phase {phase}: {}", gap.sentence))
}

/// Operations per second that were really sent.
fn per_s(sent: Sent) -> u64 {
    (sent.invoked as f64 / sent.took.as_secs_f64().max(1.0)) as u64
}

/// Writes preliminary results, so that the evidence survives a check that crashes this process.
pub(super) fn write_early(out: &Path, results: &RunResults, faults: &[FaultResult]) {
    let mut early = results.clone();
    early.faults.extend_from_slice(faults);
    early.reasons.splice(0..0, verdict_reasons(results));
    let sentence = "this was written before all checks had ended: the harness has not come to its end since";
    early.doubt(Doubt::new(DoubtKind::HarnessError, sentence));
    if let Err(error) = early.write_all(out) {
        tracing::warn!(%error, "the early report is not written");
    }
}

fn online(part: &Part, workload: &mut WorkloadResult, results: &mut Results) {
    match part.online.as_ref().map(OnlineOutcome::check) {
        Some(Ok(check)) => {
            // The online check cannot improve the verdict of the complete check.
            workload.verdict = workload.verdict.max(check.verdict);
            workload.checks.push(check);
        }
        Some(Err(why)) => {
            results.notes.push(format!("{}: checked after the load and not beside it: {why}", workload.name));
        }
        None => {}
    }
}

fn doubts_of(
    part: &Part,
    sent: Option<Sent>,
    collected: &Collected,
    workload: &mut WorkloadResult,
    results: &mut Results,
) {
    if sent.is_none() {
        let sentence = format!("{}: the load did not come to its end", workload.name);
        results.doubt(Doubt::new(DoubtKind::HarnessError, sentence));
    }
    let malformed = part.tally.malformed();
    if collected.lacks_answers {
        workload.verdict = workload.verdict.max(Conclusion::Unknown);
    } else if malformed > 0 {
        let sentence =
            format!("{}: {malformed} answers break the contract of the store's API", workload.name);
        results.doubt(Doubt::new(DoubtKind::MalformedAnswers, sentence));
    }
}

/// One sentence for each check whose verdict is not `valid`, the anomalies first.
pub(super) fn verdict_reasons(results: &Results) -> Vec<String> {
    let of_workloads = results.workloads.iter().flat_map(|workload| {
        workload.checks.iter().map(|check| (format!("{}: {}", workload.name, check.name), check))
    });
    let of_run = results.checks.iter().map(|check| (check.name.clone(), check));
    let (mut found, mut reasons) = (Vec::new(), Vec::new());
    for (name, check) in of_workloads.chain(of_run) {
        found.extend(
            check.anomalies.iter().map(|anomaly| format!("{name} ({}): {}", anomaly.kind, anomaly.sentence)),
        );
        reasons.extend(check.reasons.iter().map(|reason| format!("{name}: {reason}")));
    }
    [found, reasons].concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::{Anomaly, Check};

    #[test]
    fn reasons_name_the_check_and_the_anomaly() {
        let anomaly = Anomaly { kind: "crash".into(), sentence: "n2 ended".into(), ..Anomaly::default() };
        let check = Check { name: "members".into(), anomalies: vec![anomaly], ..Check::default() };
        let results = Results { checks: vec![check], ..Results::default() };
        assert_eq!(verdict_reasons(&results), ["members (crash): n2 ended"]);
    }
}
