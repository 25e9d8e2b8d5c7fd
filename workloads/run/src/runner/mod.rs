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

pub mod assertions;
mod branches;
mod checks;
pub mod collected;
mod fingerprint;
pub mod identity;
pub mod kept;
mod known_findings;
mod marks;
mod observed;
mod online;
mod own_findings;
mod phase;
mod run;
pub mod spec;
mod speed_probe;
mod started;
mod steps;
mod stop;
pub mod store;
mod verdict;
mod wind_up;

pub use assertions::CHECK as ASSERTIONS;
pub use branches::{Branches, IMAGE, PlayedBranch};
pub use checks::{conclude, draw, report_as_run};
pub use identity::may_be_secret;
pub use kept::Kept;
pub use known_findings::anomaly_of;
pub use observed::amend;
pub use own_findings::{OwnFindings, varied};
pub use run::RunError;
pub(crate) use run::{plan_file, write_results};
pub use run::{plans, run_and_keep};
pub use spec::{Recorded, RunSpec};
pub use started::{Evidence, Started};
pub(crate) use steps::Steps;
pub use steps::{DISK_CALLS, SCENARIO};
pub use stop::Stop;
pub use store::{Api, PreparedStore, weight};
pub use verdict::judge_folder;
pub(crate) use wind_up::{WAITED, WIND_UP};
