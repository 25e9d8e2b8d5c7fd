//! The result of a run: the judge's output, and the input of every report.

mod availability;
mod doubt;
mod fact;
mod latency;
mod measure;
mod run;
mod weigh;

pub(crate) use availability::Service;
pub use availability::{Availability, Impact};
pub use availability::{load_span, set_impacts};
pub use doubt::{Doubt, DoubtKind};
pub use fact::Fact;
pub use fact::UNTESTED;
pub use latency::Percentiles;
pub use measure::count_outcome;
pub(crate) use measure::faults as recorded_faults;
pub use measure::measure;
pub use run::{
    Anomaly, Check, Conclusion, Counts, FaultResult, NodeResult, Results, Run, VERSION as RESULTS_VERSION,
    WorkloadResult,
};
pub use run::{ERASING, LACKING_ON};
