//! Keeps the secrets of a run out of its output, its files and its command line.
//!
//! A process collects the secrets that it meets, since any part of it may print. Text reaches people only through [`stdout`],
//! [`stderr`] and [`write()`], which overwrite those secrets with asterisks. Logs and histories are masked as they grow, and
//! [`seal`] covers the files that other programs have written. A stored command has a reference to a variable in the place of
//! each secret: see [`conceal`].

mod command;
mod escapes;
mod files;
mod forms;
mod json;
mod known;
mod learn;
pub mod recognise;
mod reference;
pub mod split;
mod terminal;

pub use command::{conceal, conceal_text, hand_over};
pub use files::{mask_json, mask_text, seal, seal_at_exit, seal_pending, skip_at_exit, write};
pub use forms::{CHARS_MIN, Forms};
pub use known::{is_setting, masked};
pub use learn::{EXPORT, learn_environment, learn_exports, learn_files, learn_setting, learn_variable};
pub use reference::{Missing, Part, parts, restore, restore_handed_over, value_of};
pub use terminal::{control, inert_line, print_json, stderr, stdout, without_commands};
