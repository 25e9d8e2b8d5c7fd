//! Transfers between accounts.

use checker::Options;
use serde_json::{Value, json};

use crate::damage::draw::Draw;
use crate::damage::operation::{Op, Outcome, Request, by_key, integer, number, ok, request};
use crate::damage::orders::{linearizable, sums};
use crate::damage::reference::{Guarantee, Reference};

const ACCOUNTS: usize = 3;
const TOO_LOW: &str = "precondition_failed";

type Amounts = [i128; ACCOUNTS];

#[derive(Clone)]
pub(crate) struct Bank {
    level: Option<&'static str>,
    allows_debt: bool,
    initial: Amounts,
    accounts: [Value; ACCOUNTS],
}

impl Bank {
    fn name(&self, account: usize) -> String {
        self.accounts[account].as_str().map_or_else(|| self.accounts[account].to_string(), str::to_owned)
    }

    fn change(&self, transfer: &Request) -> Amounts {
        let amount = integer(&transfer.value["amount"]).expect("an amount");
        let is = |side: &str, account: usize| i128::from(transfer.value[side] == self.accounts[account]);
        std::array::from_fn(|account| amount * (is("to", account) - is("from", account)))
    }

    /// Returns the balances of a read. An account without a balance holds nothing.
    fn balances(&self, read: &Op) -> Option<Amounts> {
        let found = read.answer()?.as_object()?;
        let balance =
            |account| found.get(&self.name(account)).filter(|it| !it.is_null()).map_or(Some(0), integer);
        (0..ACCOUNTS).map(balance).collect::<Option<Vec<i128>>>()?.try_into().ok()
    }

    /// Returns the sums of the transfers that an operation may see.
    fn changes(&self, ops: &[Op], op: &Op) -> Vec<Amounts> {
        let add = |sum: &Amounts, change: &Amounts| std::array::from_fn(|at| sum[at] + change[at]);
        let transfers =
            ops.iter().filter(|transfer| transfer.request.f == "transfer" && transfer.may_affect(op));
        let (finished, open): (Vec<&Op>, Vec<&Op>) =
            transfers.partition(|transfer| !self.reads_may_lag() && transfer.precedes(op));
        let sum =
            finished.iter().fold([0; ACCOUNTS], |sum, transfer| add(&sum, &self.change(&transfer.request)));
        sums(sum, open.iter().map(|transfer| self.change(&transfer.request)), add)
    }

    /// Returns whether the account of a transfer may have held too little.
    fn is_overdraft(&self, ops: &[Op], transfer: &Op, start: &Amounts) -> bool {
        let own = self.change(&transfer.request);
        let overdraws =
            |change: &Amounts| (0..ACCOUNTS).any(|at| own[at] < 0 && start[at] + change[at] + own[at] < 0);
        self.changes(ops, transfer).iter().any(overdraws)
    }

    /// Returns whether the deposits that had begun when an operation succeeded cover the withdrawals that had succeeded by then.
    fn is_covered(&self, ops: &[Op], op: &Op, start: &Amounts) -> bool {
        if op.request.f != "transfer" || !op.is_ok() {
            return true;
        }
        let counts = |other: &Op, amount| {
            if amount > 0 { other.may_affect(op) } else { other.is_ok() && other.ended <= op.ended }
        };
        let balance = |account: usize| {
            let transfers = ops.iter().filter(|other| other.request.f == "transfer");
            let amounts = transfers.map(|other| (other, self.change(&other.request)[account]));
            start[account]
                + amounts
                    .filter(|(other, amount)| counts(other, *amount))
                    .map(|(_, amount)| amount)
                    .sum::<i128>()
        };
        (0..ACCOUNTS).all(|account| self.change(&op.request)[account] >= 0 || balance(account) >= 0)
    }

    /// Returns the initial balances that would explain a read.
    fn starts(&self, ops: &[Op], read: &Op) -> Vec<Amounts> {
        let Some(found) =
            self.balances(read).filter(|found| self.allows_debt || found.iter().all(|balance| *balance >= 0))
        else {
            return Vec::new();
        };
        self.changes(ops, read)
            .iter()
            .map(|change| std::array::from_fn(|at| found[at] - change[at]))
            .collect()
    }
}

impl Reference for Bank {
    /// The change of each balance.
    type State = Amounts;

    fn new(spec: &str, draw: &mut Draw) -> Bank {
        let strict = Some("strict-serializable");
        let level = draw.pick(&[None, Some("serializable"), strict, strict, strict]);
        let accounts = draw.pick(&[[json!(0), json!(1), json!(2)], [json!("a"), json!("ab"), json!("b")]]);
        let allows_debt = spec == "bank-with-debt";
        Bank {
            level,
            allows_debt,
            initial: [draw.pick(&[if allows_debt { 0 } else { 6 }, 10, 1 << 53]); ACCOUNTS],
            accounts,
        }
    }

    fn request(&self, _: &Amounts, draw: &mut Draw) -> Request {
        let from = draw.below(ACCOUNTS);
        let (from, to) =
            (&self.accounts[from], &self.accounts[(from + 1 + draw.below(ACCOUNTS - 1)) % ACCOUNTS]);
        if draw.chance(55) {
            request("transfer", json!({"from": from, "to": to, "amount": 1 + draw.below(5)}))
        } else {
            request("read", ())
        }
    }

    fn outcomes(&self, changes: &Amounts, request: &Request) -> Vec<(Outcome, Amounts)> {
        if request.f == "read" {
            let balance = |account| (self.name(account), number(self.initial[account] + changes[account]));
            return vec![(ok((0..ACCOUNTS).map(balance).collect::<Value>()), *changes)];
        }
        let change = self.change(request);
        let next: Amounts = std::array::from_fn(|account| changes[account] + change[account]);
        vec![if self.allows_debt
            || (0..ACCOUNTS).all(|at| change[at] >= 0 || self.initial[at] + next[at] >= 0)
        {
            (ok(()), next)
        } else {
            (Outcome::Fail(TOO_LOW), *changes)
        }]
    }

    fn first_requests(&self) -> Vec<Request> {
        self.final_requests()
    }

    fn final_requests(&self) -> Vec<Request> {
        vec![request("read", ())]
    }

    fn acknowledged(&self) -> &'static [&'static str] {
        &["transfer"]
    }

    fn refusals(&self, f: &str) -> &'static [&'static str] {
        if f == "transfer" { &[TOO_LOW] } else { &[] }
    }

    fn agrees(&self, op: &Op, right: &Outcome) -> bool {
        let right = Op { outcome: right.clone(), ..op.clone() };
        if op.request.f == "read" {
            self.balances(op) == self.balances(&right)
        } else {
            op.is_ok() == right.is_ok()
        }
    }

    fn reads_may_lag(&self) -> bool {
        self.level == Some("serializable")
    }

    fn options(&self, options: Options) -> Options {
        Options { model: self.level, ..options }
    }
}

impl Guarantee for Bank {
    fn allows(&self, ops: &[Op]) -> bool {
        by_key(ops).iter().all(|ops| {
            let reads = ops.iter().filter(|op| op.request.f == "read" && op.is_ok());
            let starts: Vec<Vec<Amounts>> = reads.map(|read| self.starts(ops, read)).collect();
            let Some(first) = starts.first() else { return true };
            let refused = || ops.iter().filter(|op| op.outcome == Outcome::Fail(TOO_LOW));
            let effective: Vec<Op> = ops
                .iter()
                .filter(|op| !self.allows_debt || op.outcome != Outcome::Fail(TOO_LOW))
                .cloned()
                .collect();
            first.iter().any(|start| {
                starts.iter().all(|others| others.contains(start))
                    && refused().all(|transfer| self.is_overdraft(ops, transfer, start))
                    && (self.allows_debt || ops.iter().all(|op| self.is_covered(ops, op, start)))
                    && (self.reads_may_lag()
                        || linearizable(&Bank { initial: *start, ..self.clone() }, &effective))
            })
        })
    }

    fn ends_without_a_write(&self, ops: &[Op]) -> bool {
        let strict = Bank { level: Some("strict-serializable"), ..self.clone() };
        // Only the first read precedes every transfer.
        let Some(start) = ops.first().and_then(|read| self.balances(read)) else { return false };
        ops.iter().any(|read| read.is_final && read.is_ok() && !strict.starts(ops, read).contains(&start))
    }
}
