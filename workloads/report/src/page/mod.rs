//! The HTML page of a run. It is self-contained, so it can be archived, sent and read offline.
//!
//! The verdict and its evidence are plain HTML, readable without scripts, without colour and on paper. A script adds
//! the interactive parts: the operations of every process, zooming, and the log lines of the visible time span. Its
//! data is embedded as JSON. The limits in [`budget`] keep the page below 10 MB for any run; the page says what was
//! left out. The pages of searches and benches use the same [`frame`] and [`figure`].

mod budget;
mod carried;
mod cause;
mod data;
mod entries;
mod evidence;
mod excerpt;
mod figure;
mod focus;
mod frame;
mod layout;
mod logs;
mod operations;
mod roles;
mod sequence;
mod stack;
mod story;
mod tables;
mod trace;
mod traffic;

pub(crate) use budget::without_middle;
pub use excerpt::log_excerpt;
pub use figure::Across;
pub use frame::{Head, badge, document, mark};
pub(super) use layout::page;
pub use logs::shown as shown_line;
pub use story::story;
pub use traffic::message_text;
