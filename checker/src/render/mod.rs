//! Output for people: operations as single lines, verdicts as text, and witnesses as pictures.
mod abridge;
mod canvas;
mod cycle;
mod describe;
mod edge;
mod lanes;
mod svg;
mod text;
mod visible;

pub use crate::terminal::{shell_word, without_colours};
pub(crate) use abridge::excerpt;
pub(crate) use describe::{LISTED_MAX, listed, listed_briefly, plain};
pub use describe::{answer, invocation, line, moment, request, response, who};
pub(crate) use edge::{Dependency, Edge};
pub(crate) use svg::is_cycle;
pub use svg::svg;
pub use text::{UNDER_FAULT, anomaly, report};
pub use visible::visible;
