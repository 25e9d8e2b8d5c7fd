//! Reports: live progress, text, `results.json` with its schema, `junit.xml`, `summary.md`, and one self-contained
//! `report.html`.
//!
//! All reports are made from [`Results`] and the stored histories, so they can be rebuilt from a run's folder. Reports
//! are written even if the run fails.

mod baseline;
mod bench;
mod chart;
pub(crate) mod figures;
mod folder;
mod html;
mod inert;
mod junit;
mod losses;
mod page;
mod priority;
mod progress;
mod proof;
mod results;
mod schema;
mod screen;
mod series;
mod spread;
mod status_line;
mod summary;
mod text;
mod time;

pub use crate::judge::{
    Anomaly, Availability, Check, Conclusion, Counts, Doubt, DoubtKind, Fact, FaultResult, Impact,
    NodeResult, Percentiles, RESULTS_VERSION as VERSION, Results, Run, WorkloadResult, measure,
};
pub(crate) use crate::judge::{UNTESTED, set_impacts};
pub(crate) use crate::words::cut;
pub use baseline::{
    CHECK as BASELINE, FaultService, Tolerance, compare, compare_all, differs, service_by_fault,
};
pub use bench::{BenchMetrics, Dashboard, Search, bench_html, bench_text, curve_html};
pub(crate) use bench::{
    JudgedBench, judged_curve_html, judged_html, judged_screen, judged_summary, judged_text,
};
pub(crate) use chart::{Axis, HEIGHT, Line};
pub use folder::{PAGE, tell_ci, write_all};
pub use html::html;
pub(crate) use inert::line as inert_line;
pub use junit::{FILE as JUNIT, junit};
pub(crate) use page::{Across, Head, badge, document, log_excerpt, mark, message_text, shown_line, story};
pub(crate) use priority::Priority;
pub(crate) use progress::describe as describe_fault;
pub use progress::{Progress, Tally, Watched};
pub use results::{FILE as RESULTS, read, write};
pub use schema::schema;
pub(crate) use screen::{Screen, screen, untested_by_run};
pub(crate) use status_line::StatusLine;
pub use summary::{FILE as SUMMARY, summary};
pub(crate) use summary::{escape as escape_markdown, fenced, percent};
pub(crate) use text::paint;
pub use text::{text, workload_text};
pub(crate) use time::parse as parse_time;
pub use time::{file_stamp, rfc3339, rfc3339_ms};
