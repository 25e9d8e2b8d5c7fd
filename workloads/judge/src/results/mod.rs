//! The result of a run: the judge's output, and the input of every report.

mod accepted;
mod availability;
mod doubt;
mod entry;
mod fact;
mod latency;
mod measure;
mod place;
mod run;
mod signature;
mod versions;
mod weigh;

pub(crate) use accepted::MEMBERS;
pub(crate) use availability::Service;
pub use availability::{Availability, Impact, load_span, set_impacts};
pub use doubt::{Doubt, DoubtKind};
pub use entry::{Acceptance, NO_TICKET, Proposal};
pub use fact::{Fact, UNTESTED};
pub use latency::Percentiles;
pub(crate) use measure::faults as recorded_faults;
pub use measure::{count_outcome, measure};
pub use run::{
    Anomaly, Check, Conclusion, Counts, ERASING, FaultResult, LACKING_ON, NodeResult, Results, Run,
    VERSION as RESULTS_VERSION, WorkloadResult,
};
pub use signature::{ONLINE, Signature, fault_label, has_effect_of};
pub use versions::{VersionChange, Versions};
