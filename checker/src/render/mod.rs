//! Output for people: operations as single lines, verdicts as text, and witnesses as pictures.
mod describe;
mod svg;
mod text;
mod visible;

pub use describe::{answer, invocation, line, moment, request, response, who};
pub use svg::svg;
pub use text::{anomaly, report};
pub use visible::visible;
