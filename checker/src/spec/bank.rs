//! Accounts whose transfers and reads happen one at a time.

use super::SequentialSpec;

pub(crate) struct Accounts {
    pub(crate) names: Vec<String>,
    pub(crate) initial: Vec<i128>,
    pub(crate) allows_debt: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum BankOp {
    /// The balance of each account.
    Read(Vec<i128>),
    /// The accounts that it changes, each with the amount.
    Transfer { changes: Vec<(usize, i128)>, is_acknowledged: bool },
    /// The account held less than the amount.
    Refusal { account: usize, amount: i128 },
}

impl SequentialSpec for Accounts {
    type State = Vec<i128>;
    type Op = BankOp;

    fn init(&self) -> Vec<i128> {
        self.initial.clone()
    }

    fn step(&self, balances: &Vec<i128>, op: &BankOp) -> Option<Vec<i128>> {
        let (changes, is_acknowledged) = match op {
            BankOp::Read(found) => return (found == balances).then(|| balances.clone()),
            BankOp::Refusal { account, amount } => {
                return (balances[*account] < *amount).then(|| balances.clone());
            }
            BankOp::Transfer { changes, is_acknowledged } => (changes, is_acknowledged),
        };
        let mut next = balances.clone();
        for &(account, amount) in changes {
            next[account] += amount;
            if amount < 0 && next[account] < 0 && !self.allows_debt {
                return (!is_acknowledged).then(|| balances.clone());
            }
        }
        Some(next)
    }

    fn read_only(&self, op: &BankOp) -> bool {
        matches!(op, BankOp::Read(_) | BankOp::Refusal { .. })
    }

    fn touches<'a>(&self, _op: &'a BankOp, _parts: &mut Vec<&'a str>) -> bool {
        false
    }

    fn observes(&self, op: &BankOp, _write: &BankOp) -> bool {
        // A transfer may spend what another has brought.
        self.read_only(op) || !self.allows_debt
    }

    fn describe(&self, balances: &Vec<i128>) -> String {
        let each: Vec<String> =
            self.names.iter().zip(balances).map(|(name, balance)| format!("{name}: {balance}")).collect();
        format!("{{{}}}", each.join(", "))
    }
}
