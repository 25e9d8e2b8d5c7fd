//! What the steps of a scenario have reached and seen. `assay-harness` plays them.

mod played;
mod seen;
mod trail;

pub use played::{Image, Necessity, Played, SOME_SKIPPED};
pub use seen::{SeenEvent, SeenKind, SeenNode};
pub use trail::{Executed, Reach, SKIPPED, trail_line};
