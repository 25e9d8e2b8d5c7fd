//! A folder that can lose its unsynced changes. Programs work on the real files, and undo logs hold what is durable.

mod content;
mod names;
mod rewrite;
mod volume;

pub use content::{PAGE, WHOLE};
pub use names::{Change, Former};
pub use rewrite::Rewrite;
pub use volume::{Disk, Integrity};
