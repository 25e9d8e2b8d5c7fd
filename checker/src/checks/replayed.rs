//! Checks linearizability in the order of revisions, and that serializable reads return the store's state at their
//! revision.

use std::time::Duration;

use super::context::{Context, REPORTED_MAX, ResultBuilder, call_of, conclude, exchange};
use crate::history::OpId;
use crate::render::{self, answer};
use crate::revision::{
    self, Contradiction, InitialStore, MisplacedCompaction, Outcome, Replay, Step, may_put,
};
use crate::spec::kv::{Refused, Reply};
use crate::spec::kv_types::{KeyValue, Request, Response};
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Progress, Verdict, Why};
use crate::witness::{circumstances, witness};

/// Maximum number of older revisions that are compared with a wrong response, to tell how stale it is.
const STALE_LOOK: i64 = 2_000;
const DECIDED_BY: &str = "order of revisions";

pub(super) enum Decided {
    Yes(Vec<CheckResult>),
    /// Linearizability was not decided; an exact search may still do so.
    No(ResultBuilder, Vec<CheckResult>),
}

struct Judged<'a> {
    context: Context<'a>,
    /// The requests of operations that certainly failed.
    failed: &'a [(OpId, Request)],
}

/// Replays the operations in the order of revisions. If an exact search could take over, only part of the time is used
/// here. `in_order` tells whether the revisions agree with real time.
pub(super) fn check(
    context: Context<'_>,
    steps: &[Step<'_>],
    failed: &[(OpId, Request)],
    search_can: bool,
    in_order: bool,
    mut builder: ResultBuilder,
) -> Decided {
    let judged = Judged { context, failed };
    let part = context.budget.part(Duration::MAX);
    let budget = if search_can { &part } else { context.budget };
    let beginning =
        InitialStore { revision: context.history.base_revision(), shared: context.options.shared_store };
    let stale = steps.iter().filter(|step| step.stale_allowed).count();
    builder.count("operations", steps.len() - stale);
    let mut serializable = ResultBuilder::new("serializable");
    serializable.count("operations", stale);

    let mut outcome = revision::replay(steps, beginning, budget);
    let mut stale_verdict = Verdict::Valid;
    let mut strict = Vec::new();
    if let Outcome::Wrong(Contradiction::Answer { step, given }, replay) = &outcome
        && steps[*step].stale_allowed
    {
        stale_verdict = Verdict::of(vec![judged.wrong_answer(&steps[*step], given, replay)]);
        strict = steps.iter().filter(|step| !step.stale_allowed).cloned().collect();
        outcome = revision::replay(&strict, beginning, budget);
    }
    let judged_steps = if strict.is_empty() { steps } else { &strict };
    let verdict = match outcome {
        Outcome::Fits(replay) => {
            builder.count("unknown resolved", replay.resolved as usize);
            builder.count("choices taken back", replay.taken_back as usize);
            let mut misplaced = revision::compactions(judged_steps);
            // If real time contradicts the revisions, compactions have no well-defined place.
            misplaced.retain(|misplaced| in_order || misplaced.reads_below);
            conclude(&misplaced, |misplaced| judged.misplaced(misplaced))
        }
        Outcome::Wrong(Contradiction::Answer { step, given }, replay) => {
            Verdict::of(vec![judged.wrong_answer(&judged_steps[step], &given, &replay)])
        }
        Outcome::Wrong(Contradiction::Unexplained { revision, shown_by }, replay) => {
            Verdict::of(vec![judged.unexplained(steps, revision, shown_by, &replay)])
        }
        Outcome::Undecided(stop, done) => {
            let reached = Progress { part: String::new(), done, of: steps.len() as u64 };
            let why = budget.why(stop, reached);
            let unsure = stale_verdict.merge(Verdict::unknown(why.clone()));
            let stale_result = (stale > 0).then(|| serializable.end(DECIDED_BY, unsure));
            if search_can {
                return Decided::No(builder, stale_result.into_iter().collect());
            }
            let verdict = Verdict::unknown(why);
            return Decided::Yes(
                [builder.end(DECIDED_BY, verdict)].into_iter().chain(stale_result).collect(),
            );
        }
    };
    if stale > 0 && stale_verdict.is_valid() && !verdict.is_valid() {
        // The replay ended early, so some serializable reads were not compared.
        let what = "the store's state after the first wrong answer".to_owned();
        stale_verdict = Verdict::unknown(Why::NotObserved { what });
    }
    let mut results = vec![builder.end(DECIDED_BY, verdict)];
    results.extend((stale > 0).then(|| serializable.end(DECIDED_BY, stale_verdict)));
    Decided::Yes(results)
}

impl Judged<'_> {
    fn wrong_answer(&self, step: &Step<'_>, given: &Result<Reply, Refused>, replay: &Replay) -> Anomaly {
        let history = self.context.history;
        let operation = self.context.operation(step.id);
        let expected = match given {
            Ok(reply) if reply.rev != step.rev => {
                format!("`{}` at revision {}", render::response(&reply.response), reply.rev)
            }
            Ok(reply) => format!("`{}`", render::response(&reply.response)),
            Err(refused) => refused.to_string(),
        };
        let mut because = Vec::new();
        let mut ids = Vec::new();
        let given_pairs = given.as_ref().map(|reply| pairs(&reply.response)).unwrap_or_default();
        let seen = revision::seen(step);
        self.writers(&given_pairs, &seen, replay, &mut ids, &mut because);
        let stale = self.stale_since(step, replay);
        let mut kind = AnomalyKind::WrongAnswer;
        if let Some(revision) = stale {
            kind = AnomalyKind::StaleRead;
            because.push(format!("the answer is the store's state of revision {revision}"));
        }
        let finding = if stale.is_some() { "stale answer" } else { "wrong answer" };
        let sentence = format!(
            "{finding}: {} {}; in the order of revisions the answer is {expected}",
            exchange(operation),
            circumstances(history, operation)
        );
        Anomaly { kind, sentence, witness: witness(history, &ids, &[step.id], because) }
    }

    /// Adds the writers of all pairs that differ between the response and the store.
    fn writers(
        &self,
        given: &[&KeyValue],
        seen: &[(i64, revision::ObservedWrite<'_>)],
        replay: &Replay,
        ids: &mut Vec<OpId>,
        because: &mut Vec<String>,
    ) {
        for pair in given {
            let same =
                seen.iter().any(|(revision, seen)| *revision == pair.mod_revision && seen.key == pair.key);
            if same || because.len() >= REPORTED_MAX {
                continue;
            }
            if let Some(writer) = replay.writers.get(&pair.mod_revision) {
                ids.push(*writer);
                because.push(format!(
                    "{}={} is of revision {}, {writer}",
                    pair.key, pair.value, pair.mod_revision
                ));
            }
        }
        for (revision, seen) in seen {
            let held = given.iter().any(|pair| *revision == pair.mod_revision && seen.key == pair.key);
            if held || because.len() >= 2 * REPORTED_MAX {
                continue;
            }
            let value = seen.value.as_deref().unwrap_or("?");
            match replay.writers.get(revision) {
                Some(writer) => {
                    ids.push(*writer);
                    because.push(format!(
                        "the answer has {}={value} of revision {revision}, which {writer} made",
                        seen.key
                    ));
                }
                None => because.push(format!("the answer has {}={value} of revision {revision}", seen.key)),
            }
        }
    }

    /// Returns the newest older revision at which the response would have been correct.
    fn stale_since(&self, step: &Step<'_>, replay: &Replay) -> Option<i64> {
        let Request::Range(range) = &*step.request else { return None };
        if range.revision > 0 {
            return None;
        }
        let least = (step.rev - STALE_LOOK).max(1);
        (least..step.rev).rev().find(|revision| {
            let response = replay.store.range_then(range, *revision);
            step.fits(&Reply { response, rev: *revision })
        })
    }

    fn unexplained(&self, steps: &[Step<'_>], revision: i64, shown_by: OpId, replay: &Replay) -> Anomaly {
        let history = self.context.history;
        let shower = self.context.operation(shown_by);
        let seen: Vec<revision::ObservedWrite<'_>> = steps
            .iter()
            .flat_map(revision::seen)
            .filter(|(made, seen)| *made == revision && seen.value.is_some())
            .map(|(_, seen)| seen)
            .collect();
        let puts = |request: &Request| {
            let mut pairs = Vec::new();
            may_put(request, &mut pairs);
            seen.iter().any(|seen| {
                pairs.iter().any(|(key, value)| *key == seen.key && Some(*value) == seen.value.as_deref())
            })
        };
        let shown =
            format!("{} shows revision {revision} {}", call_of(shower), circumstances(history, shower));
        let (kind, sentence, ids) = if let Some((failed, _)) =
            self.failed.iter().find(|(_, request)| puts(request))
        {
            let operation = self.context.operation(*failed);
            let text = format!(
                "a failed operation took effect: {shown}, and only {}, which {}, can have made it",
                call_of(operation),
                answer(operation)
            );
            (AnomalyKind::FailedOpObserved, text, vec![*failed, shown_by])
        } else if let Some(again) = steps.iter().find(|step| puts(&step.request)).map(|step| step.id) {
            let operation = self.context.operation(again);
            let text = format!(
                "write applied twice: {shown}, which holds what {} put, and that made another \
                 revision or had not begun",
                call_of(operation)
            );
            (AnomalyKind::AppliedTwice, text, vec![again, shown_by])
        } else {
            let text =
                format!("unexplained revision: {shown}, and no operation of this history can have made it");
            (AnomalyKind::UnexplainedRevision, text, vec![shown_by])
        };
        let because = match replay.writers.get(&(revision - 1)) {
            Some(before) => vec![format!("revision {} was made by {before}", revision - 1)],
            None => Vec::new(),
        };
        let around: Vec<OpId> = replay.writers.get(&(revision - 1)).copied().into_iter().collect();
        Anomaly { kind, sentence, witness: witness(history, &around, &ids, because) }
    }

    fn misplaced(&self, misplaced: &MisplacedCompaction) -> Anomaly {
        let MisplacedCompaction { compaction, revision, before, after, reads_below } = *misplaced;
        let history = self.context.history;
        let compacted = self.context.operation(compaction);
        let ids: Vec<OpId> = [before, after, Some(compaction)].into_iter().flatten().collect();
        let when = circumstances(history, compacted);
        let (kind, sentence) = match before.filter(|_| reads_below) {
            Some(reader) => {
                let reader = self.context.operation(reader);
                let text = format!(
                    "read below a compaction: {} although the \
                     compaction at {revision} had been acknowledged before it began",
                    exchange(reader)
                );
                (AnomalyKind::ReadBelowCompaction, text)
            }
            None => {
                let text = format!("inconsistent compaction: {} fits nowhere {when}", call_of(compacted));
                (AnomalyKind::NotLinearizable, text)
            }
        };
        let mut because = Vec::new();
        because.extend(before.map(|before| format!("{before} must come before {compaction}")));
        because.extend(after.map(|after| format!("{after} must come after {compaction}")));
        Anomaly { kind, sentence, witness: witness(history, &ids, &[compaction], because) }
    }
}

fn pairs(response: &Response) -> Vec<&KeyValue> {
    match response {
        Response::Range { kvs, .. } => kvs.iter().collect(),
        Response::Put { prev } => prev.iter().collect(),
        Response::Delete { prevs, .. } => prevs.iter().collect(),
        Response::Txn { responses, .. } => responses.iter().flat_map(pairs).collect(),
        Response::Compact {} => Vec::new(),
    }
}
