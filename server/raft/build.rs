//! Compiles the planted bugs into the `dev` builds of this repository, so that `cargo run` and `cargo test` share one build.
//! Cargo cannot tie a feature to a profile. Every crate with code behind the feature `plant` links to this file.
//!
//! `.cargo/config.toml` sets the variable. Release builds, and projects that depend on these crates, need the feature.

use std::env;

fn main() {
    println!("cargo::rerun-if-env-changed=ASSAY_PLANT_IN_DEV");
    let is = |name, expected| env::var(name).is_ok_and(|value| value == expected);
    if is("ASSAY_PLANT_IN_DEV", "1") && is("PROFILE", "debug") {
        println!("cargo::rustc-cfg=feature=\"plant\"");
    }
}
