//! Runs: a store, load and faults on it, and a verdict.
//!
//! ```text
//! start the store
//! each phase:  the loop of the crate `harness`
//! stop the store -> check every history -> results and report
//! ```
//!
//! Every failure on the way, including a panic, becomes a doubt in the results. The verdict is then at best `unknown`,
//! and everything recorded so far is kept and reported.

mod assertions;
mod bypass;
mod cause;
mod collected;
mod compat;
mod crashes;
mod dead_requests;
mod early_timeout;
mod effect;
mod etcd;
mod identity;
mod judge;
mod kept;
mod known;
mod old_data;
mod online;
mod overload;
mod phase;
mod protocol;
mod refused_write;
mod run;
mod sign;
mod spec;
mod started;
mod steps;
mod stop;
mod store;
mod successes;
mod verdict;
mod writes;
mod yardstick;

pub(crate) use assertions::CHECK as ASSERTIONS;
#[expect(deprecated, reason = "released names")]
pub use compat::Config;
#[expect(deprecated, reason = "released names")]
pub use compat::ProgramRun;
#[expect(deprecated, reason = "released names")]
pub use compat::run;
#[expect(deprecated, reason = "released names")]
pub use compat::run_program;
pub(crate) use etcd::{Deployment, EtcdStore};
pub use etcd::{Member, Target, remove_keys, settle};
pub(crate) use identity::may_be_secret;
pub(crate) use judge::draw;
pub use judge::{conclude, judge};
pub(crate) use kept::Kept;
pub(crate) use phase::OUTWAITING;
pub(crate) use protocol::ProtocolStore;
pub use run::RunError;
pub(crate) use run::{plan_file, plans, run_and_keep, run_store, write_results};
pub(crate) use sign::has_signs;
pub(crate) use spec::{Recorded, RunSpec};
pub(crate) use started::{Evidence, Started};
pub(crate) use steps::{DISK_CALLS, SCENARIO, SITUATIONS, Steps, TRAIL};
pub use stop::Stop;
pub(crate) use store::{Api, Store, weight};
