//! Compares the checks with other judges on random histories: brute force, stateright's tester, and the definitions of the
//! specs. `cargo long-tests` runs this program.
//!
//! `ASSAY_ROUNDS=50 cargo test --release -p assay-checker --test sweeps` generates 150 times as many histories, and
//! `ASSAY_SEED=N` starts with another seed than 0.

mod brute_force;
mod budgets;
/// The store histories of the benchmark.
#[path = "../../benches/linearizability/stores.rs"]
mod busy_stores;
mod changed_histories;
mod damage;
mod engines;
mod guessed_orders;
mod objects;
mod online;
mod online_lists;
mod online_sets;
mod revisions;
mod simulated_store;
#[path = "../support/mod.rs"]
pub mod support;
mod transactions;
mod user_models;
