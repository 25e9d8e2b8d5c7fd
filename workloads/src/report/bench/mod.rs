//! Reports of benchmarks.

mod curve;
mod dashboard;
mod judged;
mod metrics;
mod page;
mod screen;
mod text;

pub use curve::{Search, curve_html};
pub use dashboard::Dashboard;
pub use metrics::BenchMetrics;
pub use page::bench_html;
pub(crate) use screen::judged_screen;
pub use text::bench_text;
pub(crate) use {
    curve::judged_curve_html,
    judged::{JudgedBench, OBJECTIVE},
    page::judged_html,
    text::judged_text,
};
