//! Cargo builds a dependency, and everything above it, once for each set of features. The tests' dependencies turn on
//! features that `assay` does not need. This empty crate is a default member of the workspace and turns on the same ones,
//! so `cargo test --workspace` reuses the build of `cargo run`. `tests/e2e/layering.rs` checks that none is missing.
//!
//! No crate depends on this one: `cargo install` and published programs are built without these features.
