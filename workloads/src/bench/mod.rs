//! Carries out a benchmark: starts its store, generates its load, and judges the figures.

pub(crate) mod comparison;
mod job;
mod measure;
mod objective;
mod order;
mod pairs;
pub(crate) mod report;
pub(crate) mod request;
mod session;
mod setup;
mod side;
pub(crate) mod suites;
pub(crate) mod trend;
mod workers;

pub(crate) use pairs::Pairs;
pub(crate) use report::{BenchMetrics, Dashboard, Search};
pub(crate) use report::{
    JudgedBench, judged_curve_html, judged_html, judged_screen, judged_summary, judged_text,
};
pub(crate) use session::{Session, stop_on_signals};
