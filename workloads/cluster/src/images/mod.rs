//! Crash images: the data folders of all nodes at one instant, as a crash of the whole cluster would leave them.
//!
//! An image is a folder with `image.json`, and with `nodes/NAME` for each node.

mod camera;
mod exposure;
mod manifest;
mod restore;

pub use camera::{Camera, Shot};
pub use exposure::{Album, LOSSES};
pub use manifest::{count_entries, first_address};
pub use restore::{copy, restore};
