//! Carries out a benchmark: starts its store, generates its load, and judges the figures.

mod job;
mod measure;
mod objective;
mod session;
mod setup;
mod workers;

pub(crate) use session::{Session, stop_on_signals};
pub(crate) use setup::Setup;
