//! Compares the public Rust items with `tests/public-items.txt`, so that no item is promised by accident.
//! `UPDATE_GOLDENFILES=1` rewrites the list. `cargo semver-checks`, in `.ci/nightly`, compares the signatures.

mod library;

use std::collections::BTreeSet;
use std::{env, fs};

use crate::layering::{metadata, root};
use library::Library;

#[test]
fn public_items_are_those_of_the_list() {
    let packages = metadata().packages;
    let published = packages.iter().filter(|package| package.publish.is_none());
    let libraries = published.flat_map(|package| &package.targets).filter(|target| target.is_lib());
    let items: BTreeSet<String> = libraries
        .flat_map(|target| Library::read(target.src_path.as_std_path()).items(&target.name))
        .collect();
    let path = root().join("tests/public-items.txt");
    if env::var("UPDATE_GOLDENFILES").is_ok_and(|set| set == "1") {
        fs::write(&path, items.iter().map(|item| format!("{item}\n")).collect::<String>()).expect("writable");
    }
    let listed: BTreeSet<String> =
        fs::read_to_string(&path).expect("the list").lines().map(str::to_owned).collect();
    assert!(
        items == listed,
        "not in the list: {:#?}\nnot in the code: {:#?}\nKeep released items. Make a new one `pub(crate)` or `#[doc(hidden)]`; \
         if users need it, list it with UPDATE_GOLDENFILES=1.",
        items.difference(&listed).collect::<Vec<_>>(),
        listed.difference(&items).collect::<Vec<_>>()
    );
}

#[test]
fn only_reachable_and_documented_items_count() {
    let source = "
        mod private {
            pub struct Old { pub field: u8, secret: u8 }
            pub struct Unreachable;
        }
        mod methods {
            use crate::New;
            impl New { pub fn method() {} pub(crate) fn internal() {} #[doc(hidden)] pub fn hidden() {} }
        }
        mod all { pub enum Kind { One } }
        #[doc(hidden)] pub mod hidden { pub fn function() {} }
        pub mod open { pub use super::all::*; }
        pub use private::Old as New;";
    let file = tempfile::NamedTempFile::new().expect("a file");
    fs::write(&file, source).expect("writable");
    let want = ["a::New: field method", "a::open", "a::open::Kind: One"];
    assert_eq!(Library::read(file.path()).items("a"), want);
}
