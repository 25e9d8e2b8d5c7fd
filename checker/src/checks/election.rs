//! Elections: each term has one leader for all observers, terms never go back, a leader must have campaigned, and a
//! campaign wins at most one term.
//!
//! A term is the revision at which the leader's record was created. `campaign` and `observe` return the term and the
//! leader that they read with linearizable requests, or null if there is none. Each campaign has its own candidate. A
//! campaign that returns another leader or none has lost, which needs another candidate. A term has no gaps.

use std::collections::BTreeMap;

use super::context::{Context, ResultBuilder, not_observed, unknown_function, wrong_value};
use crate::answers::Leader;
use crate::history::OpId;
use crate::history::lint::Problem;
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Verdict};

pub(super) fn check(context: Context<'_>) -> Result<CheckResult, Vec<Problem>> {
    let mut builder = ResultBuilder::new("election");
    let mut seen: BTreeMap<String, Vec<(OpId, Leader)>> = BTreeMap::new();
    let mut vacant: BTreeMap<String, Vec<OpId>> = BTreeMap::new();
    let mut campaigns: BTreeMap<String, BTreeMap<i64, Campaign>> = BTreeMap::new();
    for operation in context.history.operations() {
        let wrong = |why: String| wrong_value(operation, why);
        if !matches!(operation.f.as_str(), "campaign" | "observe" | "resign") {
            return Err(unknown_function(operation));
        }
        let election = operation.key.clone().ok_or_else(|| wrong("the election has no name".to_owned()))?;
        let answer = operation.answer();
        let leader: Option<Option<Leader>> =
            answer.map(|answer| answer.parse()).transpose().map_err(|e| wrong(e.to_string()))?;
        if operation.f == "campaign" {
            let candidate = operation.value.as_i64();
            let candidate = candidate.ok_or_else(|| wrong("a candidate is a whole number".to_owned()))?;
            let lost = operation.is_fail()
                || leader.is_some_and(|leader| leader.is_none_or(|leader| leader.leader != candidate));
            let campaign = Campaign { id: operation.id, lost };
            campaigns.entry(election.clone()).or_default().insert(candidate, campaign);
        }
        if leader == Some(None) && operation.f != "resign" {
            vacant.entry(election.clone()).or_default().push(operation.id);
        }
        let leader = leader.flatten();
        seen.entry(election).or_default().extend(leader.map(|leader| (operation.id, leader)));
    }
    builder.count("observations", seen.values().map(Vec::len).sum());
    if seen.values().all(Vec::is_empty) {
        return Ok(builder.end("terms", not_observed("a single leader")));
    }
    let mut anomalies = Vec::new();
    let mut terms = 0;
    for (election, seen) in &seen {
        let none = BTreeMap::new();
        let campaigns = campaigns.get(election).unwrap_or(&none);
        let vacant = vacant.get(election).map_or(&[][..], Vec::as_slice);
        terms += judge(context, election, (seen, vacant), campaigns, &mut anomalies);
    }
    builder.count("terms", terms);
    Ok(builder.end("terms", Verdict::of(anomalies)))
}

#[derive(Clone, Copy)]
struct Campaign {
    id: OpId,
    /// Whether it certainly had no effect.
    lost: bool,
}

/// Checks one election and returns its number of terms. The operations in `vacant` saw no leader.
fn judge(
    context: Context<'_>,
    election: &str,
    (seen, vacant): (&[(OpId, Leader)], &[OpId]),
    campaigns: &BTreeMap<i64, Campaign>,
    anomalies: &mut Vec<Anomaly>,
) -> usize {
    let by = |id| context.cite(id);
    let mut report = |kind, sentence, ids: &[OpId]| context.report(anomalies, kind, sentence, ids);
    let mut leaders: BTreeMap<i64, (OpId, i64)> = BTreeMap::new();
    for (id, Leader { term, leader }) in seen {
        if *term < 1 {
            let sentence = format!("{} saw term {term} of {election}, which is no revision", by(*id));
            report(AnomalyKind::WrongAnswer, sentence, &[*id]);
        }
        let (first, known) = *leaders.entry(*term).or_insert((*id, *leader));
        if known != *leader {
            let sentence = format!(
                "two leaders: of term {term} of {election} it is {known} for {} and {leader} for {}",
                by(first),
                by(*id)
            );
            report(AnomalyKind::TwoLeaders, sentence, &[first, *id]);
        }
    }
    let mut terms: BTreeMap<i64, (OpId, i64)> = BTreeMap::new();
    for (id, Leader { term, leader }) in seen {
        let returned = context.operation(*id).returned().map_or(u64::MAX, |returned| returned.i);
        let campaign =
            campaigns.get(leader).filter(|campaign| context.operation(campaign.id).invoked.i < returned);
        match campaign {
            None => {
                let sentence = format!("leader without a campaign: {} saw {leader} lead {election}", by(*id));
                report(AnomalyKind::PhantomValue, sentence, &[*id]);
            }
            Some(Campaign { id: campaign, lost: true }) => {
                let sentence = format!(
                    "a failed candidate led: {} saw {leader} lead {election}, whose campaign {} had no effect",
                    by(*id),
                    by(*campaign)
                );
                report(AnomalyKind::FailedOpObserved, sentence, &[*campaign, *id]);
            }
            Some(Campaign { id: campaign, lost: false }) => {
                let (first, known) = *terms.entry(*leader).or_insert((*id, *term));
                if known != *term {
                    let sentence = format!(
                        "a campaign won two terms: that of {leader} for {election}, {}, won {known}, as seen by {}, \
                         and {term}, as seen by {}",
                        by(*campaign),
                        by(first),
                        by(*id)
                    );
                    report(AnomalyKind::AppliedTwice, sentence, &[*campaign, first, *id]);
                }
            }
        }
    }
    let began = |id: OpId| context.operation(id).invoked.i;
    let returned = |id: OpId| context.operation(id).returned().map_or(u64::MAX, |returned| returned.i);
    // For each term, the last operation to begin that it was not over for: its campaign, or one that saw it.
    let mut latest: BTreeMap<i64, (u64, OpId)> = BTreeMap::new();
    for (id, Leader { term, leader }) in seen {
        for id in std::iter::once(*id).chain(campaigns.get(leader).map(|campaign| campaign.id)) {
            let known = latest.entry(*term).or_insert((0, id));
            *known = (began(id), id).max(*known);
        }
    }
    // After each return, the newest term that had been seen.
    let mut newest: Vec<(u64, (i64, OpId))> =
        seen.iter().map(|(id, seen)| (returned(*id), (seen.term, *id))).collect();
    newest.sort();
    (1..newest.len()).for_each(|at| newest[at].1 = newest[at].1.max(newest[at - 1].1));
    let newest_before =
        |at: u64| newest[..newest.partition_point(|(returned, _)| *returned < at)].last().map(|last| last.1);
    for (term, (at, id)) in &latest {
        if let Some((newer, other)) = newest_before(*at).filter(|(newer, _)| newer > term) {
            let sentence = format!(
                "term went back: {} has term {term} of {election} after {} had seen {newer}",
                by(*id),
                by(other)
            );
            report(AnomalyKind::StaleRead, sentence, &[other, *id]);
        }
    }
    for id in vacant {
        if let Some((term, before)) = newest_before(began(*id))
            && let (at, after) = latest[&term]
            && returned(*id) < at
        {
            let sentence = format!(
                "{} saw no leader of {election}, but {before} before it and {after} after it saw term {term}",
                by(*id)
            );
            report(AnomalyKind::StaleRead, sentence, &[before, *id, after]);
        }
    }
    let first = campaigns.values().filter(|campaign| !campaign.lost).map(|campaign| began(campaign.id)).min();
    for Campaign { id, .. } in
        campaigns.values().filter(|campaign| campaign.lost && context.operation(campaign.id).is_ok())
    {
        if first.is_none_or(|first| returned(*id) < first) {
            let sentence =
                format!("{} lost the election {election}, but no other candidate can have led", by(*id));
            report(AnomalyKind::WrongAnswer, sentence, &[*id]);
        }
    }
    leaders.len()
}
