//! Examples of histories with their right verdicts: made illegal on purpose, written by other tools, or published.
//!
//! `ASSAY_HISTORIES=FOLDER` adds the published histories. The program `sweeps` has the tests on many random histories.

mod anomalies;
mod compared_answers;
mod examples;
mod extremes;
mod final_evidence;
mod growth;
mod imported_calls;
mod imported_conditions;
mod imported_doubts;
mod imported_edn;
mod imported_etcd_reports;
mod imported_evidence;
mod imported_gaps;
mod imported_histories;
mod imported_jepsen_logs;
mod imported_logs;
mod imported_maelstrom;
mod imported_mappings;
mod imported_names;
mod imported_objects;
mod imported_recorders;
mod imported_verbatim;
mod imported_words;
mod losses;
mod malformed;
mod named_anomalies;
mod own_client;
mod published;
mod published_transactions;
mod quorum_levels;
mod receipts;
mod recorded;
mod refusals;
mod register_transactions;
#[path = "../../../tests/skip.rs"]
mod skip;
mod snapshots;
mod soundness;
mod stores;
#[path = "../support/mod.rs"]
pub mod support;
mod symptoms;
mod try_lock;
mod witnesses;
mod workload_guarantees;

use skip::skip;
