//! Cargo builds a dependency, and everything above it, once for each set of features. The tests' dependencies turn on
//! features that `assay` does not need. This empty crate is a default member of the workspace and turns on the same ones,
//! so `cargo test --workspace` reuses the dependencies of `cargo build`. For the same reason it links the crates that tests
//! link and that `assay` needs only in macros: cargo builds those with other flags. `cargo run` does not build this crate, so
//! it shares only the dependencies that use no such macro. `tests/e2e/layering.rs` checks that none is missing.
//!
//! No crate depends on this one: `cargo install` and published programs are built without these features.
