//! Keeps the secrets of a run out of its output, its files and its command line.
//!
//! A process collects the secrets that it meets, since any part of it may print. Text reaches people only through [`stdout`],
//! [`stderr`] and [`write()`], which overwrite those secrets with asterisks. Logs and histories are judged first, and then masked
//! by [`seal`]. A stored command has a reference to a variable in the place of each secret: see [`conceal`].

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

pub use command::{conceal, hand_over};
pub use files::{seal, seal_at_exit, seal_pending, write};
pub use forms::{CHARS_MIN, Forms};
pub use known::masked;
pub use learn::{EXPORT, learn_environment, learn_exports, learn_files, learn_variable};
pub use reference::{Missing, Part, parts, restore, restore_handed_over, value_of};
pub use terminal::{control, inert_line, print_json, stderr, stdout, without_commands};
