//! Work on several machines: parts of a load, and searches over seeds.
//!
//! A worker is the hidden subcommand `assay worker`. It takes orders on its standard input and reports on its standard
//! output, so any command that carries these two can start one: a child process, `ssh`, or `kubectl attach`. The process
//! that the user has started is the coordinator.
//!
//! | | coordinator | worker |
//! |---|---|---|
//! | streams | `site`, `link`, `crew` | `serve` |
//! | loads | `team`, `merge`, `clock`, `history` | `generate` |
//! | searches | `search`, `rounds`, `soak` | `command` |

mod clock;
mod command;
mod crew;
mod files;
mod generate;
mod history;
pub(crate) mod ledger;
mod link;
mod merge;
mod protocol;
mod rounds;
mod search;
mod serve;
mod site;
mod soak;
mod team;

pub(crate) use crew::Crew;
pub(crate) use protocol::StoreAccess;
pub(crate) use rounds::rounds;
pub(crate) use search::{Ending, search};
pub(crate) use serve::serve;
pub(crate) use site::{Site, request_of_worker};
pub(crate) use soak::soak;
pub(crate) use team::Team;
