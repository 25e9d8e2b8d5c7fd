//! Judges a history in which the store was restored from backups.
//!
//! The usual checks judge each *timeline*: the operations up to a restore or up to the end, without those that earlier restores have
//! undone. A narrower range of cuts only adds demands. So a bisection finds the cut that explains all keys together, or two
//! operations that rule out every cut.

mod story;
#[cfg(test)]
mod tests;
mod torn;

use super::context::{Context, ResultBuilder, not_observed};
use crate::history::accesses::writes;
use crate::history::lint::Problem;
use crate::history::restores::{Cuts, Restore, Restores};
use crate::history::{Moment, Operation};
use crate::isolation::levels::STRONGEST;
use crate::options::Options;
use crate::render::moment;
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Progress, Verdict, Why};
use crate::witness::{add_writes, wrong_answer};
use crate::workloads::{Spec, can_be_restored};

/// The time that a run gives a lagging node.
const LAG_MAX_MS: u64 = 10_000;
/// The ages that a backup may have if the store's reads lag too.
const LAGS_MS: [u64; 4] = [0, 100, 1000, LAG_MAX_MS];

type Checked = Result<Vec<CheckResult>, Vec<Problem>>;

#[derive(Clone, Copy)]
struct Timelines<'a> {
    context: Context<'a>,
    restores: &'a Restores,
    /// Checks a history without restores.
    usual: &'a dyn Fn(Context<'_>) -> Checked,
}

/// The results of the usual checks, and the verdict on the backups themselves.
struct Judged {
    results: Vec<CheckResult>,
    backups: Verdict,
    /// Each restore has kept the writes that were acknowledged up to the first of its cuts.
    cuts: Vec<Cuts>,
}

pub(super) fn check(
    context: Context<'_>,
    restores: &Restores,
    usual: &dyn Fn(Context<'_>) -> Checked,
) -> Checked {
    let mut builder = ResultBuilder::new("backups");
    let history = context.history;
    let workload = &history.header().scenario;
    if !can_be_restored(workload) {
        let what = format!(
            "the store was restored; only registers, sets and transactions can be judged then, not {workload}"
        );
        return Ok(vec![builder.end("nothing", Verdict::unknown(Why::EngineCannot { what }))]);
    }
    let timelines = Timelines { context, restores, usual };
    let is_strict = context.options.model.map_or(history.spec() != Spec::GSet, |level| level == STRONGEST);
    let Judged { mut results, mut backups, cuts } =
        if is_strict { timelines.judge_strictly()? } else { timelines.judge_with_lag()? };

    let acknowledged: Vec<&Operation> =
        history.operations().iter().filter(|one| one.is_ok() && !writes(one).is_empty()).collect();
    let is_demanded =
        |write: &&Operation| cuts.iter().any(|cuts| write.returned().is_some_and(|at| at.i <= *cuts.start()));
    if let Some(at) = restores.incomplete {
        let what =
            format!("the state of the store after the restore at {}, which did not complete", moment(at.t));
        backups = backups.merge(not_observed(what));
    } else if backups.is_valid() && results.iter().all(is_clean) && !acknowledged.iter().any(is_demanded) {
        backups =
            not_observed("whether a backup keeps writes: an empty one would pass; write before the backup");
    }
    let is_undone = |write: &&&Operation| restores.complete.iter().any(|one| one.undoes(&one.cuts(), write));
    builder.count("restores", restores.complete.len());
    builder.count("writes undone", acknowledged.iter().filter(is_undone).count());
    results.push(builder.end("cuts", backups));
    Ok(results)
}

impl Timelines<'_> {
    /// The store is linearizable, so each backup must hold the state of one instant while it was taken.
    fn judge_strictly(&self) -> Result<Judged, Vec<Problem>> {
        let cuts: Vec<Cuts> = self.restores.complete.iter().map(Restore::cuts).collect();
        let mut judged = self.judge_each(cuts, true)?;
        if first_anomaly(&judged.results).is_none() {
            for restore in 0..judged.cuts.len() {
                judged.backups = judged.backups.merge(torn::check(self, &judged.cuts, restore)?);
                if !judged.backups.is_valid() {
                    break;
                }
            }
        }
        Ok(judged)
    }

    /// The level allows old reads, and a backup is a read. So its age never accuses the store, but can rule out `valid`.
    fn judge_with_lag(&self) -> Result<Judged, Vec<Problem>> {
        let any_age: Vec<Cuts> = self.restores.complete.iter().map(|one| 0..=one.backup.ends.i).collect();
        let mut accepted = None;
        for lag_ms in LAGS_MS {
            let cuts: Vec<Cuts> =
                self.restores.complete.iter().map(|one| self.cuts_with_lag(one, lag_ms)).collect();
            let judged = self.judge_each(cuts, false)?;
            if judged.results.iter().all(is_clean) {
                accepted = Some(judged);
                break;
            }
        }
        let is_too_old = accepted.is_none();
        let mut judged = accepted.map_or_else(|| self.judge_each(any_age, false), Ok)?;
        if !judged.results.iter().all(is_clean) {
            self.excuse_lagging_replicas(&mut judged);
            return Ok(judged);
        }
        if let Some(anomaly) = torn::split_transaction(self.context, self.restores) {
            judged.backups = Verdict::Anomaly(vec![anomaly]);
            return Ok(judged);
        }
        let options = &Options { model: Some(STRONGEST), ..self.context.options.clone() };
        let strict = Timelines { context: Context { options, ..self.context }, ..*self }.judge_strictly()?;
        let finding = first_anomaly(&strict.results).or(strict.backups.anomalies().first());
        let doubt = match finding {
            Some(Anomaly { kind: AnomalyKind::StaleBackup | AnomalyKind::TornBackup, sentence, .. }) => {
                format!(
                    "whether the backup is complete. This level allows old reads, but the store's reads were current, and with \
                 --level {STRONGEST} this is an anomaly: {sentence}"
                )
            }
            _ if is_too_old => format!(
                "whether the backup is complete: it lacks writes that were acknowledged more than {} s before it began. This level \
                 allows old reads; take the backup on a node that is up to date",
                LAG_MAX_MS / 1000
            ),
            _ => return Ok(judged),
        };
        judged.backups = judged.backups.merge(not_observed(doubt));
        Ok(judged)
    }

    /// A restore through a running server reaches the replicas like any write, so they may show the old data for a while.
    fn excuse_lagging_replicas(&self, judged: &mut Judged) {
        let history = self.context.history;
        let is_early = |anomaly: &Anomaly| {
            let follows_restore = |read: &Operation| {
                let mut ages =
                    self.restores.complete.iter().filter_map(|one| read.invoked.t.checked_sub(one.ends.t));
                !history.is_final(read) && ages.any(|age| age < LAG_MAX_MS * 1_000_000)
            };
            anomaly.kind == AnomalyKind::IncompleteRestore
                && wrong_answer(&anomaly.witness).is_some_and(follows_restore)
        };
        for result in &mut judged.results {
            if let all @ [first, ..] = result.verdict.anomalies()
                && history.header().nodes > 1
                && all.iter().all(is_early)
            {
                result.verdict = not_observed(format!(
                    "whether a replica only lags behind the restore; make its script wait for all nodes: {}",
                    first.sentence
                ));
            }
        }
    }

    fn cuts_with_lag(&self, Restore { backup, .. }: &Restore, lag_ms: u64) -> Cuts {
        let is_old =
            |at: &Moment| *at < backup.begins && at.t.saturating_add(lag_ms * 1_000_000) <= backup.begins.t;
        let returns = self.context.history.operations().iter().filter_map(Operation::returned);
        returns.filter(is_old).map(|at| at.i).max().unwrap_or(0)..=backup.ends.i
    }

    /// Returns the results of the first timeline with an anomaly, or else of the last, which has the final reads.
    fn judge_each(&self, cuts: Vec<Cuts>, demands_current: bool) -> Result<Judged, Vec<Problem>> {
        let mut backups = Verdict::Valid;
        let mut covered = 0;
        loop {
            let timeline = self.restores.timeline(self.context.history, &cuts[..covered]);
            let mut results = (self.usual)(Context { history: &timeline, ..self.context })?;
            if first_anomaly(&results).is_some() {
                let cause = self.cause(&cuts[..covered], demands_current)?;
                for anomalies in results.iter_mut().filter_map(|result| result.verdict.anomalies_mut()) {
                    add_writes(&timeline, anomalies, self.context.budget);
                    anomalies
                        .iter_mut()
                        .for_each(|anomaly| story::retell(self.context, self.restores, anomaly, cause));
                    if covered > 0 {
                        // It explains the cycles that the usual checks find, so it comes first.
                        anomalies.splice(..0, torn::split_transaction(self.context, self.restores));
                    }
                }
                return Ok(Judged { results, backups, cuts });
            }
            if covered == cuts.len() {
                return Ok(Judged { results, backups, cuts });
            }
            backups = backups.merge(unfinished(&results));
            covered += 1;
            if let Err(stop) = self.context.budget.go_on() {
                let progress =
                    Progress { part: "restores".to_owned(), done: covered as u64, of: cuts.len() as u64 };
                return Ok(Judged {
                    results,
                    backups: Verdict::unknown(self.context.budget.why(stop, progress)),
                    cuts,
                });
            }
        }
    }

    /// The mistake of a backup or a restore that would explain all anomalies of a timeline.
    fn cause(&self, cuts: &[Cuts], demands_current: bool) -> Result<Option<AnomalyKind>, Vec<Problem>> {
        let explains = |widen: fn(&Cuts) -> Cuts| {
            let wider: Vec<Cuts> = cuts.iter().map(widen).collect();
            self.check(&wider)
                .map(|results| first_anomaly(&results).is_none() && unfinished(&results).is_valid())
        };
        Ok(if cuts.is_empty() {
            None
        } else if explains(|cuts| *cuts.start()..=u64::MAX)? {
            Some(AnomalyKind::IncompleteRestore)
        } else if demands_current && explains(|cuts| 0..=*cuts.end())? {
            Some(AnomalyKind::StaleBackup)
        } else {
            None
        })
    }

    fn check(&self, cuts: &[Cuts]) -> Checked {
        let timeline = self.restores.timeline(self.context.history, cuts);
        (self.usual)(Context { history: &timeline, ..self.context })
    }
}

fn first_anomaly(results: &[CheckResult]) -> Option<&Anomaly> {
    results.iter().flat_map(|result| result.verdict.anomalies()).next()
}

fn is_clean(result: &CheckResult) -> bool {
    result.verdict.anomalies().is_empty() && !result.lacks_writes()
}

/// The reasons for which checks gave up. Missing evidence is none, since only the last timeline has final reads.
fn unfinished(results: &[CheckResult]) -> Verdict {
    let mut whys = results.iter().flat_map(|result| match &result.verdict {
        Verdict::Unknown(whys) => &whys[..],
        Verdict::Valid | Verdict::Anomaly(_) => &[],
    });
    let first = whys.find(|why| !matches!(why, Why::NotObserved { .. }));
    first.map_or(Verdict::Valid, |why| Verdict::unknown(why.clone()))
}
