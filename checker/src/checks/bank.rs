//! Transfers between accounts: every read of all accounts must find the same total, and the balances that the transfers
//! leave. Only a bank with debt may have a negative balance.

use std::collections::BTreeSet;

use super::balances::{Found, Ledger, Mishap, Unexplained};
use super::context::{Context, REPORTED_MAX, ResultBuilder, not_observed};
use super::{agreement, bank_order};
use crate::budget::Stop;
use crate::decode::bank::{Bank, Read, Transfer, banks};
use crate::gap::Gap;
use crate::history::OpId;
use crate::history::lint::Problem;
use crate::isolation::levels::STRONGEST;
use crate::linearizability::Call;
use crate::render::invocation;
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Progress, Verdict};
use crate::witness::witness;
use crate::workloads::BANK_WITH_DEBT;

/// The level that allows old reads.
pub(super) const SERIALIZABLE: &str = "serializable";
const TRANSFERS_SHOWN: usize = 10;

pub(super) fn check(context: Context<'_>) -> Result<CheckResult, Vec<Problem>> {
    let mut builder = ResultBuilder::new("bank");
    let banks = banks(context.history)?;
    let reads = banks.iter().map(|bank| bank.reads.len()).sum();
    builder.count("reads", reads);
    if reads == 0 {
        return Ok(builder.end("totals", not_observed("a single read of all accounts")));
    }
    let mut verdict = Verdict::of(wrong_totals(context, &banks));
    let mut uncompared = 0;
    let mut bounded = 0;
    let mut unordered = 0;
    for bank in banks.iter().filter(|bank| !bank.reads.is_empty()) {
        if !is_comparable(bank) {
            uncompared += bank.transfers.len();
        } else if verdict.anomalies().len() < REPORTED_MAX && has_one_total(bank) {
            let ledger = Ledger::new(bank);
            bounded += ledger.bounded_reads();
            verdict = verdict.merge(
                compare(context, bank, &ledger, banks.len(), &mut unordered).unwrap_or_else(|stop| {
                    Verdict::unknown(
                        context.budget.why(stop, Progress { of: reads as u64, ..Progress::default() }),
                    )
                }),
            );
        }
    }
    if !banks.iter().any(|bank| is_strict(context, bank)) {
        verdict = verdict.merge(agreement::of_final_reads(context, Clone::clone));
    }
    verdict = verdict.merge(absence(context));
    builder.gap(Gap::TRANSFERS, uncompared);
    builder.gap(Gap::BOUNDED_READS, bounded);
    builder.gap(Gap::UNORDERED_READS, unordered);
    Ok(builder.end("totals and transfers", verdict))
}

/// A bank may be absent before it is opened, and so may an old state of it. But it must exist at the end.
fn absence(context: Context<'_>) -> Verdict {
    let history = context.history;
    let mut keys = BTreeSet::new();
    let answered =
        history.operations().iter().rev().filter(|read| read.f == "read" && read.is_answered_read());
    let mut last = answered.filter(|read| keys.insert(&read.key) || history.is_final(read));
    last.find(|read| !read.is_ok()).map_or(Verdict::Valid, |read| {
        not_observed(format!("whether transfers were kept: at the end, {} finds no bank", read.id))
    })
}

fn allows_debt(context: Context<'_>) -> bool {
    context.history.header().scenario == BANK_WITH_DEBT
}

fn total(read: &Call<Read>) -> i128 {
    read.op.balances.iter().map(|balance| i128::from(*balance)).sum()
}

fn has_one_total(bank: &Bank) -> bool {
    bank.reads.array_windows().all(|[one, next]| total(one) == total(next))
}

fn wrong_totals(context: Context<'_>, banks: &[Bank]) -> Vec<Anomaly> {
    let reads = || banks.iter().flat_map(|bank| bank.reads.iter().map(move |read| (bank, read)));
    let changed = reads().filter(|(bank, read)| total(read) != total(&bank.reads[0])).map(|(bank, read)| {
        let first = &bank.reads[0];
        let sentence = format!(
            "wrong total: it was {} when {} read it, but {} read {}",
            total(first),
            first.id,
            context.mention(read.id),
            total(read)
        );
        context.anomaly(AnomalyKind::WrongTotal, sentence, &[first.id, read.id])
    });
    let allows_debt = allows_debt(context);
    let overdrawn = reads().filter(|_| !allows_debt).filter_map(|(bank, read)| {
        let (account, balance) = read.op.balances.iter().enumerate().find(|(_, balance)| **balance < 0)?;
        let sentence = format!(
            "overdrawn account: {} read {balance} in account {}; if the bank allows that, use `assay check --spec {BANK_WITH_DEBT}`",
            context.mention(read.id),
            bank.name(account)
        );
        Some(context.anomaly(AnomalyKind::NegativeBalance, sentence, &[read.id]))
    });
    changed.take(REPORTED_MAX).chain(overdrawn.take(REPORTED_MAX)).collect()
}

fn final_reads(bank: &Bank) -> impl Iterator<Item = (&Read, i64)> {
    bank.reads.iter().filter_map(|read| Some((&read.op, read.op.initial?)))
}

/// Returns whether transfers and reads call the accounts by the same names. Runs also transfer between further accounts.
fn is_comparable(bank: &Bank) -> bool {
    let is_run = final_reads(bank).next().is_some();
    let is_shown = |call: &Call<Transfer>| is_run || call.op.from.is_some() && call.op.to.is_some();
    bank.transfers.iter().all(|transfer| transfer.as_ref().is_some_and(is_shown))
}

fn is_strict(context: Context<'_>, bank: &Bank) -> bool {
    // A store that tells revisions promises linearizable reads.
    let has_revisions = bank.reads.first().is_some_and(|read| context.operation(read.id).rev().is_some());
    context.options.model.map_or(has_revisions, |level| level == STRONGEST)
}

/// `banks` is their number in the history. Adds the reads for which no single order was searched to `unordered`.
fn compare(
    context: Context<'_>,
    bank: &Bank,
    ledger: &Ledger<'_>,
    banks: usize,
    unordered: &mut usize,
) -> Result<Verdict, Stop> {
    let has_final_reads = final_reads(bank).next().is_some();
    let is_strict = is_strict(context, bank);
    // The initial balances that explain the reads, and overdraw no account.
    let follow = |are_all_current: bool| {
        Ok(match ledger.follow(context, |read| are_all_current || read.op.initial.is_some())? {
            Found::Unexplained(wrong) => Err(explain(context, bank, ledger, &wrong)),
            Found::Starts(starts) if allows_debt(context) => Ok(starts),
            Found::Starts(mut starts) => match ledger.overdraft(&mut starts) {
                Some((transfer, account, most)) => Err(overdraft(context, bank, transfer, account, most)),
                None => Ok(starts),
            },
        })
    };
    let allows_old = context.options.model == Some(SERIALIZABLE);
    let (mut anomaly, mut starts) = match follow(!allows_old)? {
        Ok(starts) => (None, starts),
        Err(wrong) if is_strict || allows_old => return Ok(Verdict::of(vec![wrong])),
        Err(old) => match follow(false)? {
            Ok(starts) => ((!has_final_reads).then_some(old), starts),
            Err(wrong) => return Ok(Verdict::of(vec![wrong])),
        },
    };
    if anomaly.is_none() {
        anomaly = ledger
            .untrue_refusal(&mut starts, !allows_old)
            .map(|(transfer, least)| untrue_refusal(context, transfer, least));
    }
    // Without a level, only the bank of a run is known to allow old reads.
    let may_be_strict = is_strict || context.options.model.is_none() && !has_final_reads;
    if anomaly.is_none() && may_be_strict {
        match bank_order::check(context, bank, &starts, allows_debt(context), banks) {
            Some(verdict @ Verdict::Unknown(_)) => return Ok(verdict),
            Some(verdict) => anomaly = verdict.anomalies().first().cloned(),
            None => *unordered += bank.reads.len(),
        }
    } else if anomaly.is_none() {
        *unordered += bank.reads.len();
    }
    if let Some(anomaly) = anomaly {
        return Ok(if is_strict || allows_old || has_final_reads {
            Verdict::of(vec![anomaly])
        } else if let Ok(mut starts) = follow(false)?
            && let Some((transfer, least)) = ledger.untrue_refusal(&mut starts, false)
        {
            Verdict::of(vec![untrue_refusal(context, transfer, least)])
        } else {
            not_observed(format!(
                "whether answers may be old, as --level {SERIALIZABLE} allows. With --level {STRONGEST}, {}",
                anomaly.sentence
            ))
        });
    }
    if has_final_reads {
        Ok(evidence_of_run(bank, ledger))
    } else {
        evidence(context, bank, ledger, allows_old)
    }
}

/// Whether the reads show that transfers were kept, if none names the initial balances.
fn evidence(
    context: Context<'_>,
    bank: &Bank,
    ledger: &Ledger<'_>,
    allows_old: bool,
) -> Result<Verdict, Stop> {
    let is_marked = |read: &Call<Read>| context.history.is_final(context.operation(read.id));
    let last = if bank.reads.iter().any(is_marked) { None } else { bank.reads.last() };
    let is_final = |read: &Call<Read>| last.map_or_else(|| is_marked(read), |last| last.id == read.id);
    if allows_old && let Found::Unexplained(wrong) = ledger.follow(context, is_final)? {
        return Ok(not_observed(format!(
            "whether transfers were kept: a final read may be old. If it is not, {}",
            explain(context, bank, ledger, &wrong).sentence
        )));
    }
    let last_answer = bank.reads.iter().filter_map(|read| read.returned).max();
    let acknowledged =
        || bank.transfers.iter().flatten().filter(|transfer| context.operation(transfer.id).is_ok());
    if acknowledged().filter(|transfer| Some(transfer.invoked) > last_answer).count() * 2
        > acknowledged().count()
    {
        return Ok(not_observed(
            "whether transfers were kept: no read follows most of them; read the balances at the end",
        ));
    }
    let is_constant = bank.reads.array_windows().all(|[one, next]| one.op.balances == next.op.balances);
    Ok(if is_constant && ledger.changes_a_balance() {
        not_observed(
            "whether transfers were kept: all reads show the same balances; read them before and after the transfers",
        )
    } else {
        Verdict::Valid
    })
}

fn evidence_of_run(bank: &Bank, ledger: &Ledger<'_>) -> Verdict {
    let is_initial = |(read, initial): (&Read, i64)| read.balances.iter().all(|balance| *balance == initial);
    let what = "whether transfers were kept: every account ends at its initial balance, and only unanswered transfers \
                explain that";
    if ledger.changes_a_balance() && final_reads(bank).all(is_initial) {
        not_observed(what)
    } else {
        Verdict::Valid
    }
}

fn explain(
    context: Context<'_>,
    bank: &Bank,
    ledger: &Ledger<'_>,
    wrong @ Unexplained { read, first, account, .. }: &Unexplained<'_>,
) -> Anomaly {
    let by = context.mention(read.id);
    let end = if read.op.initial.is_some() { " at the end" } else { "" };
    let since = first.map(|first| format!(", given what {first} read")).unwrap_or_default();
    let finding = match *account {
        Some((account, (least, most))) => format!(
            "the transfers of account {} leave {}{since}, but {by} read {}{end}",
            bank.name(account),
            if least == most { least.to_string() } else { format!("{least} to {most}") },
            read.op.balances[account],
        ),
        None => format!("no selection of the open transfers leaves the balances that {by} read{end}{since}"),
    };
    let sentence = format!("every acknowledged transfer takes effect once, so {finding}");
    if let Some((transfer, mishap)) = ledger.culprit(wrong) {
        let what = match mishap {
            Mishap::Doubled => "took effect twice",
            Mishap::Lost => "is missing",
        };
        let call = invocation(context.operation(transfer.id));
        let ids: Vec<OpId> = first.iter().copied().chain([transfer.id]).collect();
        return Anomaly {
            kind: AnomalyKind::WrongAnswer,
            sentence: format!("the balances fit if {} `{call}` {what}: {sentence}", transfer.id),
            witness: witness(context.history, &ids, &[read.id], Vec::new()),
        };
    }
    let account = account.map(|(account, _)| account);
    let concerns = |transfer: &&Call<Transfer>| {
        Some(transfer.invoked) <= read.returned
            && (account.is_none() || [transfer.op.from, transfer.op.to].contains(&account))
    };
    let latest = bank.transfers.iter().flatten().rev().filter(concerns).take(TRANSFERS_SHOWN);
    let ids: Vec<OpId> = latest.map(|transfer| transfer.id).chain(*first).collect();
    Anomaly {
        kind: AnomalyKind::WrongAnswer,
        sentence,
        witness: witness(context.history, &ids, &[read.id], Vec::new()),
    }
}

fn untrue_refusal(context: Context<'_>, transfer: &Call<Transfer>, least: i128) -> Anomaly {
    let sentence = format!(
        "untrue refusal: {} was refused `{}` while the account held at least {least}",
        context.mention(transfer.id),
        invocation(context.operation(transfer.id))
    );
    context.anomaly(AnomalyKind::WrongAnswer, sentence, &[transfer.id])
}

fn overdraft(
    context: Context<'_>,
    bank: &Bank,
    transfer: &Call<Transfer>,
    account: usize,
    most: i128,
) -> Anomaly {
    let sentence = format!(
        "overdrawn account: `{}` succeeded for {}, and left at most {most} in account {}; if the bank allows that, use \
         `assay check --spec {BANK_WITH_DEBT}`",
        invocation(context.operation(transfer.id)),
        context.mention(transfer.id),
        bank.name(account)
    );
    let concerns = |other: &&Call<Transfer>| {
        Some(other.invoked) <= transfer.returned && [other.op.from, other.op.to].contains(&Some(account))
    };
    let latest = bank.transfers.iter().flatten().rev().filter(concerns).take(TRANSFERS_SHOWN);
    let ids: Vec<OpId> = latest.map(|other| other.id).chain([bank.reads[0].id]).collect();
    Anomaly {
        kind: AnomalyKind::NegativeBalance,
        sentence,
        witness: witness(context.history, &ids, &[transfer.id], Vec::new()),
    }
}
