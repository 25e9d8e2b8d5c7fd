//! Cells: short situations from the product of what a store does, and of what may happen to it there. No cell knows a store or a bug.
//!
//! ```text
//! episode -> one of its events -> a disturbance there -> an exposure      under one group of settings and one workload
//! ```

mod alone;
mod disturbance;
mod episode;
mod exposure;
mod fill;
mod first;
mod learn;
mod ledger;
mod map;
mod priority;
mod settings;
mod situation;
#[cfg(test)]
mod tests;
mod turns;
mod watched;

pub(super) use fill::Order;
pub(super) use map::{CellMap, StoredTour};
pub(super) use turns::Cells;
