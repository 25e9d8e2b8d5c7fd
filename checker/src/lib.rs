//! Checks recorded histories of replicated key-value stores: did every response keep the store's guarantees?
//!
//! Meant for users too: it checks the histories of any harness.
//!
//! # Concept
//! A [`History`] lists the requests to a store with their responses, in the order in which they were recorded. Its
//! header names the workload, and that decides the guarantees: one of [`workloads::ALL`]. [`check`] tries to explain
//! all responses by a correct store. The result is a [`Verdict`]:
//!
//! - [`Valid`](Verdict::Valid): there is an explanation.
//! - [`Anomaly`](Verdict::Anomaly): there is none. A small set of operations proves it.
//! - [`Unknown`](Verdict::Unknown): undecided, with the reason, such as a time limit. This is never a weaker `Valid`.
//!
//! An operation ends in `ok` or in `fail`, if it certainly took effect or certainly did not. An operation that ends in
//! `info`, or not at all, may take effect at any later time. A client must record a timeout as `info`.
//!
//! # Example
//! A register loses a write:
//!
//! ```
//! use checker::{History, Options, check, history::Reader, render};
//! use std::{io::Cursor, path::Path};
//!
//! let text = r#"{"v":1,"seed":0,"scenario":"register","system":"mine","nodes":0,"clock":"monotonic_ns"}
//! {"i":0,"t":100,"type":"invoke","p":0,"f":"write","key":"k","value":1}
//! {"i":1,"t":200,"type":"ok","p":0,"f":"write","key":"k"}
//! {"i":2,"t":300,"type":"invoke","p":1,"f":"write","key":"k","value":2}
//! {"i":3,"t":400,"type":"ok","p":1,"f":"write","key":"k"}
//! {"i":4,"t":500,"type":"invoke","p":0,"f":"read","key":"k"}
//! {"i":5,"t":600,"type":"ok","p":0,"f":"read","key":"k","value":{"value":1}}
//! "#;
//! let history = History::read(Reader::new(Cursor::new(text), Path::new("example"))?)?;
//! // By default, a verdict needs thirty successful operations.
//! let report = check(&history, &Options { ok_min: 3, ..Options::default() });
//! assert_eq!(report.verdict.name(), "anomaly");
//! println!("{}", render::report(&report));
//! # Ok::<(), checker::history::file::ReadError>(())
//! ```
//!
//! # What to read next
//! - To write a history: [`history::recorder`], or the format in [`history::event`].
//! - To read a history of Jepsen, Porcupine or other tools: [`history::import`].
//! - To check an object of your own: implement [`spec::SequentialSpec`], and let [`linearizability`] search.
//! - To check transactions: [`isolation`] and its [`levels`](isolation::levels).
//! - To stop a run at its first anomaly: [`online`].
#![warn(missing_docs)]
mod anomaly_kind;
pub mod answers;
mod beside;
pub mod budget;
pub mod calls;
mod check;
mod checks;
pub mod decode;
pub mod gap;
pub mod history;
mod imported;
pub mod isolation;
pub mod linearizability;
pub mod online;
mod options;
pub mod outlook;
pub mod quorum_levels;
pub mod render;
pub mod revision;
pub mod session;
pub mod spec;
mod symptom;
mod terminal;
pub mod text_file;
pub mod user_model;
pub mod verdict;
pub mod watch;
pub mod witness;
pub mod workloads;

pub use check::check;
pub use check::misfit;
pub use history::History;
pub use options::{Cancel, Engine, Options};
pub use symptom::Symptom;
pub use verdict::{Anomaly, AnomalyKind, CheckReport, CheckResult, Verdict, Why, Witness};
