//! Tests the checks against other judges: brute force, stateright's tester, published verdicts, and histories that were
//! made illegal on purpose.
//!
//! `ASSAY_ROUNDS=50 cargo test --release -p assay-checker --test judges` generates fifty times as many random
//! histories, `ASSAY_SEED=N` starts with another seed than 0, and `ASSAY_HISTORIES=FOLDER` adds published histories.
mod anomalies;
mod brute_force;
mod budgets;
/// The store histories of the benchmark.
#[path = "../../benches/linearizability/stores.rs"]
mod busy_stores;
mod changed_histories;
mod compared_answers;
mod damage;
mod engines;
mod examples;
mod extremes;
mod final_evidence;
mod guessed_orders;
mod imported_calls;
mod imported_conditions;
mod imported_edn;
mod imported_etcd_reports;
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
mod objects;
mod online;
mod online_lists;
mod online_sets;
mod published;
mod published_transactions;
mod quorum_levels;
mod random_histories;
mod recorded;
mod refusals;
mod register_transactions;
mod renamed_enums;
mod revisions;
mod script;
mod simulated_store;
#[path = "../../../tests/skip.rs"]
mod skip;
mod soundness;
mod stores;
mod synthetic;
mod transactions;
mod try_lock;
mod user_models;
mod witnesses;
mod workload_guarantees;

use skip::skip;
