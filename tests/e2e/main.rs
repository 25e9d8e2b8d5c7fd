//! Whole-system tests: layering, the manual, real clients, real clusters, planted bugs.

mod backups;
mod ci_templates;
mod commands;
mod errors;
mod etcdctl;
mod follow;
mod gate;
mod held;
mod json_lines;
mod layering;
mod manual;
mod messages;
mod nightly;
mod pair;
mod random;
mod semantics;
#[path = "../skip.rs"]
mod skip;
mod style;
mod transcript;

use skip::skip;
