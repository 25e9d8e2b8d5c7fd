//! The families of rounds, and the share of a search that each gets. `docs/internals/search.md` has them as a table.

mod accounts;
mod topic;

pub(crate) use accounts::{Accounts, Balances};
pub(crate) use topic::Topic;
