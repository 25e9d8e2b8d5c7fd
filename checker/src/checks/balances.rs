//! Compares the balances of a bank with its transfers. Totals alone miss a transfer that is lost, doubled or misdirected.
//!
//! A *current* read shows the initial balances, all transfers that had finished, and some of the open ones. An old read may
//! also lack finished ones. Unless a final read names the initial balances, the candidates follow from the read with the
//! fewest open transfers, and every other read removes those that do not explain it.

use super::context::Context;
use super::selection;
use super::sums::Range;
use crate::budget::Stop;
use crate::decode::bank::{Bank, Read, Transfer};
use crate::history::OpId;
use crate::linearizability::Call;

/// Maximum number of open transfers whose selections are tried. With more, each balance is compared with its bounds, and
/// only the final state gets a search.
const SELECTED_MAX: usize = 14;
/// The same for the read from which the initial balances follow.
const CANDIDATES_SELECTED_MAX: usize = 8;
/// Number of acknowledged transfers, the latest ones, that are tried as the cause of a wrong read.
const CULPRITS_MAX: usize = 2000;

/// A read that the transfers do not explain.
pub(super) struct Unexplained<'a> {
    pub(super) read: &'a Call<Read>,
    /// The read from which the initial balances follow.
    pub(super) first: Option<OpId>,
    /// An account whose balance is out of its bounds, and these bounds.
    pub(super) account: Option<(usize, Range)>,
    /// The initial balances that the earlier reads allow.
    starts: Vec<Vec<Range>>,
    window: ReadTime,
}

/// How a transfer may have gone wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mishap {
    Doubled,
    Lost,
}

pub(super) enum Found<'a> {
    /// The initial balances that explain all reads.
    Starts(Vec<Vec<Range>>),
    Unexplained(Unexplained<'a>),
}

/// The sums of some amounts up to each position of the history.
#[derive(Clone, Default)]
struct PrefixSums(Vec<(u64, Range)>);

impl PrefixSums {
    /// Adds an amount at a position that is not before the last one. Losses and gains have a sum each.
    fn add(&mut self, position: u64, amount: i128) {
        let (losses, gains) = self.before(u64::MAX);
        self.0.push((position, (losses + amount.min(0), gains + amount.max(0))));
    }

    fn before(&self, position: u64) -> Range {
        self.0[..self.0.partition_point(|(at, _)| *at < position)].last().map_or((0, 0), |(_, sums)| *sums)
    }
}

pub(super) struct Ledger<'a> {
    bank: &'a Bank,
    /// In the order of their invocations.
    acknowledged: Vec<&'a Call<Transfer>>,
    unanswered: Vec<&'a Call<Transfer>>,
    /// The sorted ends of the acknowledged transfers.
    ends: Vec<u64>,
    /// For each account, the transfers that have begun, and those that have finished.
    begun: Vec<PrefixSums>,
    finished: Vec<PrefixSums>,
}

/// The time of a read.
#[derive(Clone, Copy)]
struct ReadTime {
    /// The read shows the transfers that ended before this position.
    from: u64,
    /// It may show those that began before this one.
    until: u64,
}

pub(super) fn changes(transfer: &Transfer) -> impl Iterator<Item = (usize, i128)> {
    let amount = if transfer.from == transfer.to { 0 } else { i128::from(transfer.amount) };
    [(transfer.from, -amount), (transfer.to, amount)]
        .into_iter()
        .filter_map(|(account, by)| Some((account?, by)))
}

impl<'a> Ledger<'a> {
    pub(super) fn new(bank: &'a Bank) -> Ledger<'a> {
        let (acknowledged, unanswered): (Vec<_>, Vec<_>) =
            bank.transfers.iter().flatten().partition(|transfer| transfer.returned.is_some());
        let sums = |position: fn(&Call<Transfer>) -> Option<u64>| {
            let mut transfers: Vec<(u64, &Transfer)> = bank
                .transfers
                .iter()
                .flatten()
                .filter_map(|call| Some((position(call)?, &call.op)))
                .collect();
            transfers.sort_by_key(|(at, _)| *at);
            let mut sums = vec![PrefixSums::default(); bank.accounts.len()];
            for (at, transfer) in transfers {
                changes(transfer).for_each(|(account, amount)| sums[account].add(at, amount));
            }
            sums
        };
        let mut ends: Vec<u64> = acknowledged.iter().filter_map(|transfer| transfer.returned).collect();
        ends.sort();
        let begun = sums(|call| Some(call.invoked));
        let finished = sums(|call| call.returned);
        Ledger { bank, acknowledged, unanswered, ends, begun, finished }
    }

    pub(super) fn changes_a_balance(&self) -> bool {
        self.finished.iter().map(|sums| sums.before(u64::MAX)).any(|(losses, gains)| losses + gains != 0)
    }

    /// Returns the number of current reads that have too many open transfers to try their selections.
    pub(super) fn bounded_reads(&self) -> usize {
        let earlier = self.bank.reads.iter().filter(|read| !self.shows_final_state(read));
        earlier.filter(|read| self.count_open(window(read, true)) > SELECTED_MAX).count()
    }

    fn shows_final_state(&self, read: &Call<Read>) -> bool {
        read.op.initial.is_some() || self.bank.reads.last().is_some_and(|last| last.id == read.id)
    }

    /// Returns whether one of the `starts` and a selection of the open transfers give a current read, however many are open.
    fn has_selection(
        &self,
        context: Context<'_>,
        starts: &[Vec<Range>],
        read: &Call<Read>,
    ) -> Result<bool, Stop> {
        let window = window(read, true);
        let open = self.open(window, usize::MAX).expect("there is no limit");
        for start in starts {
            let wanted = |(account, (least, most)): (usize, &Range)| {
                let (losses, gains) = self.finished[account].before(window.from);
                let rest = i128::from(read.op.balances[account]) - losses - gains;
                (rest - most, rest - least)
            };
            let wanted: Vec<Range> = start.iter().enumerate().map(wanted).collect();
            if selection::exists(&open, &wanted, context.budget)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the first acknowledged transfer that left an account in debt even if every deposit so far had arrived, with that account and
    /// its highest possible balance. Keeps the `starts` under which there is none.
    pub(super) fn overdraft(
        &self,
        starts: &mut Vec<Vec<Range>>,
    ) -> Option<(&'a Call<Transfer>, usize, i128)> {
        self.acknowledged.iter().find_map(|transfer| {
            let (account, _) = changes(&transfer.op).find(|(_, amount)| *amount < 0)?;
            let after = transfer.returned? + 1;
            let change = self.begun[account].before(after).1 + self.finished[account].before(after).0;
            let most = starts.iter().map(|start| start[account].1 + change).max()?;
            starts.retain(|start| start[account].1 + change >= 0);
            starts.is_empty().then_some((*transfer, account, most))
        })
    }

    /// Returns the first refused transfer whose account held enough all the time, with the least balance. Keeps the `starts` under which
    /// there is none.
    pub(super) fn untrue_refusal(
        &self,
        starts: &mut Vec<Vec<Range>>,
        is_current: bool,
    ) -> Option<(&'a Call<Transfer>, i128)> {
        self.bank.refused.iter().find_map(|refused| {
            let account = refused.op.from?;
            let change = self.change(window(refused, is_current))[account].0;
            let least = starts.iter().map(|start| start[account].0 + change).min()?;
            starts.retain(|start| start[account].0 + change < refused.op.amount.into());
            starts.is_empty().then_some((refused, least))
        })
    }

    /// Compares the reads with the transfers, up to the first contradiction.
    pub(super) fn follow(
        &self,
        context: Context<'_>,
        is_current: impl Fn(&Call<Read>) -> bool,
    ) -> Result<Found<'a>, Stop> {
        let reads = &self.bank.reads;
        let window = |read: &Call<Read>| window(read, is_current(read));
        let initial = reads.iter().find_map(|read| read.op.initial).map(i128::from);
        let first =
            reads.iter().min_by_key(|read| self.count_open(window(read))).filter(|_| initial.is_none());
        let mut starts = match first {
            Some(first) => self.starts(&first.op, window(first)),
            None => Vec::from_iter(initial.map(|initial| vec![(initial, initial); self.bank.accounts.len()])),
        };
        for read in reads {
            context.budget.go_on()?;
            let change = self.change(window(read));
            let open = self.open(window(read), SELECTED_MAX);
            let (kept, rejected): (Vec<_>, Vec<_>) =
                starts.into_iter().partition(|start| explains(start, &change, open.as_deref(), &read.op));
            if kept.is_empty() {
                let bounds = |account: usize| {
                    let least = rejected.iter().map(|start| start[account].0).min().unwrap_or(0);
                    let most = rejected.iter().map(|start| start[account].1).max().unwrap_or(0);
                    (account, (least + change[account].0, most + change[account].1))
                };
                let is_outside = |(account, (least, most)): &(usize, Range)| {
                    !(*least..=*most).contains(&read.op.balances[*account].into())
                };
                let account = (0..change.len()).map(bounds).find(is_outside);
                return Ok(Found::Unexplained(Unexplained {
                    read,
                    first: first.map(|first| first.id),
                    account,
                    starts: rejected,
                    window: window(read),
                }));
            }
            let needs_search = open.is_none() && is_current(read) && self.shows_final_state(read);
            if needs_search && !self.has_selection(context, &kept, read)? {
                let first = first.map(|first| first.id);
                return Ok(Found::Unexplained(Unexplained {
                    read,
                    first,
                    account: None,
                    starts: kept,
                    window: window(read),
                }));
            }
            starts = kept;
        }
        Ok(Found::Starts(starts))
    }

    /// Returns the transfer whose repetition or loss would explain a read, if there is exactly one. Large amounts differ, so they
    /// identify their transfer.
    pub(super) fn culprit(&self, wrong: &Unexplained<'_>) -> Option<(&'a Call<Transfer>, Mishap)> {
        let Unexplained { read, starts, window, .. } = wrong;
        let open = self.open(*window, SELECTED_MAX)?;
        let change = self.change(*window);
        let fits = |(transfer, mishap): &(&Call<Transfer>, Mishap)| {
            let is_open = transfer.returned.is_none_or(|end| end >= window.from);
            // An open transfer may be missing anyway. To take effect twice, it must leave the selection.
            let times = match (mishap, is_open) {
                (Mishap::Lost, true) => return false,
                (Mishap::Lost, false) => -1,
                (Mishap::Doubled, _) => 1,
            };
            let mut change = change.clone();
            for (account, amount) in changes(&transfer.op) {
                let (least, most) = &mut change[account];
                *least += times * amount + if is_open { amount.max(0) } else { 0 };
                *most += times * amount + if is_open { amount.min(0) } else { 0 };
            }
            let mut others = open.clone();
            others.retain(|other| !std::ptr::eq(*other, &transfer.op));
            starts.iter().any(|start| explains(start, &change, Some(&others), &read.op))
        };
        let acknowledged = begun(&self.acknowledged, *window).iter().rev().take(CULPRITS_MAX);
        let suspects = acknowledged.chain(begun(&self.unanswered, *window));
        let mut fitting = suspects
            .flat_map(|transfer| [(*transfer, Mishap::Doubled), (*transfer, Mishap::Lost)])
            .filter(fits);
        let first = fitting.next()?;
        fitting.next().is_none().then_some(first)
    }

    /// Returns the initial balances that explain a read.
    fn starts(&self, read: &Read, window: ReadTime) -> Vec<Vec<Range>> {
        let less = |change: &[Range]| -> Vec<Range> {
            let balances = read.balances.iter().map(|balance| i128::from(*balance));
            balances.zip(change).map(|(balance, (least, most))| (balance - most, balance - least)).collect()
        };
        let mut change = self.change(window);
        let Some(open) = self.open(window, CANDIDATES_SELECTED_MAX) else { return vec![less(&change)] };
        let mut starts = Vec::new();
        settle(&mut change, &open, &|_| true, &mut |change| {
            starts.push(less(change));
            false
        });
        starts.sort();
        starts.dedup();
        starts
    }

    /// Returns for each account how the transfers may have changed it.
    fn change(&self, window: ReadTime) -> Vec<Range> {
        let range = |(begun, finished): (&PrefixSums, &PrefixSums)| {
            let begun = begun.before(window.until);
            let finished = finished.before(window.from);
            (begun.0 + finished.1, begun.1 + finished.0)
        };
        self.begun.iter().zip(&self.finished).map(range).collect()
    }

    fn count_open(&self, window: ReadTime) -> usize {
        let finished = self.ends.partition_point(|end| *end < window.from);
        begun(&self.acknowledged, window).len() + begun(&self.unanswered, window).len() - finished
    }

    /// Returns the transfers that a read may show or not; `None` if there are more than `most`.
    fn open(&self, window: ReadTime, most: usize) -> Option<Vec<&'a Transfer>> {
        let count = Some(self.count_open(window)).filter(|count| *count <= most)?;
        let acknowledged = begun(&self.acknowledged, window).iter().rev();
        let unfinished = acknowledged.filter(|transfer| transfer.returned >= Some(window.from));
        Some(
            begun(&self.unanswered, window)
                .iter()
                .chain(unfinished)
                .take(count)
                .map(|call| &call.op)
                .collect(),
        )
    }
}

fn window<Op>(read: &Call<Op>, is_current: bool) -> ReadTime {
    ReadTime {
        from: if is_current { read.invoked } else { 0 },
        until: read.returned.map_or(u64::MAX, |at| at + 1),
    }
}

fn begun<'a, 'b>(transfers: &'b [&'a Call<Transfer>], window: ReadTime) -> &'b [&'a Call<Transfer>] {
    &transfers[..transfers.partition_point(|transfer| transfer.invoked < window.until)]
}

/// Returns whether initial balances and a selection of the `open` transfers give a read. `change` has the bounds of all
/// selections.
fn explains(start: &[Range], change: &[Range], open: Option<&[&Transfer]>, read: &Read) -> bool {
    let fits = |account: usize, (least, most): Range| {
        (start[account].0 + least..=start[account].1 + most).contains(&read.balances[account].into())
    };
    (0..change.len()).all(|account| fits(account, change[account]))
        && open.is_none_or(|open| {
            settle(&mut change.to_vec(), open, &|(account, range)| fits(account, range), &mut |_| true)
        })
}

/// Decides for each open transfer whether it took effect, which narrows the bounds of its accounts. Tries all decisions
/// that leave bounds which `fit`, until `accept` returns true.
fn settle(
    change: &mut [Range],
    open: &[&Transfer],
    fit: &dyn Fn((usize, Range)) -> bool,
    accept: &mut dyn FnMut(&[Range]) -> bool,
) -> bool {
    let Some((transfer, others)) = open.split_first() else { return accept(change) };
    [true, false].into_iter().any(|took_effect| {
        let narrow = |change: &mut [Range], sign: i128| {
            for (account, amount) in changes(transfer) {
                let effect = if took_effect { amount } else { 0 };
                change[account].0 += sign * (effect - amount.min(0));
                change[account].1 += sign * (effect - amount.max(0));
            }
        };
        narrow(change, 1);
        let is_accepted = changes(transfer).all(|(account, _)| fit((account, change[account])))
            && settle(change, others, fit, accept);
        narrow(change, -1);
        is_accepted
    })
}
