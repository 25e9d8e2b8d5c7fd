//! Programs that import the variants of an enum by its old name still compile.

use checker::history::import::Broken::Io;
use checker::history::import::ElementError;
use checker::isolation::weak::Weak::Causal;
use checker::isolation::weak::WeakLevel;
use checker::watch::Act::Delete;
use checker::watch::Stopped::*;
use checker::watch::{Change, StopReason};

#[test]
fn variants_are_imported_through_old_names() {
    assert!(matches!(Io(std::io::ErrorKind::NotFound.into()), ElementError::Io(_)));
    assert_eq!(Causal, WeakLevel::Causal);
    assert_eq!(Delete { key: "k".into() }, Change::Delete { key: "k".into() });
    assert_eq!(Enough, StopReason::Enough);
}
