//! Runs: a store, load and faults on it, and a verdict.
//!
//! ```text
//! start the store
//! each phase:  the loop of the crate `harness`
//! stop the store -> write the observations -> check every history -> the judge -> results and report
//! ```
//!
//! Every failure on the way, including a panic, is an observation too. The verdict is then at best `unknown`,
//! and everything recorded so far is kept and reported.

mod assertions;
mod checks;
mod collected;
mod etcd;
mod identity;
mod kept;
mod known_findings;
mod observed;
mod online;
mod phase;
mod protocol;
mod run;
mod signature;
mod spec;
mod speed_probe;
mod started;
mod steps;
mod stop;
mod store;
mod verdict;
mod wind_up;

pub(crate) use assertions::CHECK as ASSERTIONS;
pub(crate) use checks::{conclude, draw, report_as_run};
pub(crate) use etcd::{Deployment, EtcdStore, Member, QuotaGuard, remove_keys};
pub(crate) use identity::may_be_secret;
pub(crate) use kept::Kept;
pub(crate) use observed::amend;
pub(crate) use protocol::ProtocolStore;
pub(crate) use run::RunError;
pub(crate) use run::{plan_file, plans, run_and_keep, write_results};
pub(crate) use signature::matches_signature;
pub(crate) use spec::{Recorded, RunSpec};
pub(crate) use started::{Evidence, Started};
pub(crate) use steps::{DISK_CALLS, SCENARIO, Steps};
pub(crate) use stop::Stop;
pub(crate) use store::{Api, Store, weight};
pub(crate) use verdict::judge_folder;
pub(crate) use wind_up::WIND_UP;
