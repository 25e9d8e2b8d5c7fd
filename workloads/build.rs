//! Lists the pages of the manual for `assay manual TOPIC`, and compiles the planted bugs into `dev` builds as `server/raft/build.rs` does.

use std::path::Path;
use std::{env, fs, io};

/// A link to `docs`, so that a package of this crate has the pages.
const MANUAL: &str = "manual";

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-env-changed=ASSAY_PLANT_IN_DEV");
    let is = |name, expected| env::var(name).is_ok_and(|value| value == expected);
    if is("ASSAY_PLANT_IN_DEV", "1") && is("PROFILE", "debug") {
        println!("cargo::rustc-cfg=feature=\"plant\"");
    }

    println!("cargo::rerun-if-changed={MANUAL}");
    let mut pages = Vec::new();
    for entry in fs::read_dir(MANUAL)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if let Some(topic) = name.strip_suffix(".md").filter(|topic| *topic != "README") {
            let path = format!("/{MANUAL}/{name}");
            pages.push(format!("({topic:?}, include_str!(concat!(env!(\"CARGO_MANIFEST_DIR\"), {path:?})))"));
        }
    }
    pages.sort();
    let out = env::var_os("OUT_DIR").expect("cargo sets it");
    fs::write(Path::new(&out).join("pages.rs"), format!("&[{}]", pages.join(",\n")))
}
