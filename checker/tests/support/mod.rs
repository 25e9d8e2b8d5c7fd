//! Builders of histories for the programs `judges` and `sweeps`. Both declare it as public, since neither uses every item.

pub mod random_histories;
pub mod requests;
pub mod script;
pub mod synthetic;
