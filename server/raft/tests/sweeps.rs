//! Thousands of random clusters. `cargo long-tests` runs this program.

pub mod disk;
mod random;
mod test_rng;
