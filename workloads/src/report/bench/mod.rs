//! Reports of benchmarks.

mod curve;
mod dashboard;
mod judged;
mod metrics;
mod page;
mod screen;
mod text;

pub(crate) use curve::judged_curve_html;
pub use curve::{Search, curve_html};
pub use dashboard::Dashboard;
pub(crate) use judged::JudgedBench;
pub use metrics::BenchMetrics;
pub use page::bench_html;
pub(crate) use page::judged_html;
pub(crate) use screen::{judged_screen, judged_summary};
pub use text::bench_text;
pub(crate) use text::judged_text;
