//! Reports of benchmarks.

pub(crate) mod comparison;
pub(crate) mod comparison_page;
mod curve;
mod dashboard;
mod judged;
mod metrics;
mod page;
mod screen;
mod text;
pub(crate) mod trend;

pub(crate) use curve::{Search, judged_curve_html};
pub(crate) use dashboard::Dashboard;
pub(crate) use judged::JudgedBench;
pub(crate) use metrics::BenchMetrics;
pub(crate) use page::judged_html;
pub(crate) use screen::{judged_screen, judged_summary};
pub(crate) use text::judged_text;
