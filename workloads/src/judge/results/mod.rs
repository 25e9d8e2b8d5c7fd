//! The result of a run: the judge's output, and the input of every report.

mod availability;
mod doubt;
mod fact;
mod latency;
mod measure;
mod run;
mod weigh;

pub use availability::{Availability, Impact};
pub(crate) use availability::{Service, load_span, set_impacts};
pub use doubt::{Doubt, DoubtKind};
pub use fact::Fact;
pub(crate) use fact::UNTESTED;
pub use latency::Percentiles;
pub use measure::measure;
pub(crate) use measure::{count_outcome, faults as recorded_faults};
pub use run::{
    Anomaly, Check, Conclusion, Counts, FaultResult, NodeResult, Results, Run, VERSION as RESULTS_VERSION,
    WorkloadResult,
};
pub(crate) use run::{ERASING, LACKING_ON};
