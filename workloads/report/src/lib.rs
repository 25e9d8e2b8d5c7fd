//! Reports: live progress, text, `results.json` with its schema, `junit.xml`, `summary.md`, and one self-contained
//! `report.html`.
//!
//! All reports are made from [`Results`] and the stored histories, so they can be rebuilt from a run's folder. Reports
//! are written even if the run fails.

mod accepted;
mod baseline;
pub mod chart;
pub mod figures;
mod folder;
mod html;
pub mod inert;
mod junit;
mod losses;
pub mod page;
pub mod priority;
mod progress;
mod proof;
mod results;
#[cfg(test)]
mod schema;
pub mod screen;
mod series;
pub mod shell;
mod spread;
mod status_line;
mod summary;
mod text;
mod time;

pub use accepted::{entry_text, print_entry};
pub use baseline::{Tolerance, compare, compare_all, differs, service_by_fault};
pub use chart::{Axis, HEIGHT, Line};
pub use folder::{PAGE, tell_ci, write_all};
pub use html::html;
pub use inert::line as inert_line;
pub use junit::{FILE as JUNIT, junit};
pub use page::{Across, Head, badge, document, log_excerpt, mark, message_text, shown_line, story};
pub use priority::Priority;
pub use progress::describe as describe_fault;
pub use progress::{Progress, Tally};
pub use results::{FILE as RESULTS, read, write};
pub use screen::{Screen, screen, untested_by_run};
pub use status_line::StatusLine;
pub use summary::{FILE as SUMMARY, summary};
pub use summary::{escape as escape_markdown, fenced, percent};
pub use text::{opening, paint};
pub use text::{text, workload_text};
pub use time::parse as parse_time;
pub use time::{file_stamp, rfc3339, rfc3339_ms};
