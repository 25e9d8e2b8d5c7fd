//! The example of `assay init --model`. The nightly part `languages` also runs those in Go and Rust.

use crate::{folder::Folder, program::without_python};

#[test]
fn example_model_accepts_its_store_and_finds_the_bug() {
    if without_python() {
        return;
    }
    let folder = Folder::new();
    let run = "run --system-file store.toml --cluster local --faults none --seed 1 --time-limit 2s";
    folder.run("init --model").exits(0);
    folder.run(run).exits(0);
    folder.run(&format!("{run} --env BUG=yes")).exits(1);
    assert!(folder.read("model.py").lines().count() <= 30);
}
