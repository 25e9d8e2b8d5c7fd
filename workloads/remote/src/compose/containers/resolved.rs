//! Remembers how compose has resolved the user's files. So a run starts the files that it has surveyed, even if the user edits them, and
//! the runs of a search ask compose only once for each set of variables.

use super::super::host::parent;
use parking_lot::Mutex;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::path::PathBuf;

static OF_THIS_RUN: Mutex<BTreeMap<u64, Value>> = Mutex::new(BTreeMap::new());

/// A hash that is the same in all processes of this program.
pub(super) fn key(settings: &impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(settings)
}

pub(super) fn recall(key: u64) -> Option<Value> {
    // A file that is still being written is no valid JSON.
    let of_other_run = || serde_json::from_slice(&fs::read(shared_file(key)?).ok()?).ok();
    OF_THIS_RUN.lock().get(&key).cloned().or_else(of_other_run)
}

pub(super) fn remember(key: u64, merged: &Value) {
    OF_THIS_RUN.lock().insert(key, merged.clone());
    if let Some(file) = shared_file(key) {
        // After an error, the next run asks compose again.
        let _ = fs::write(file, merged.to_string());
    }
}

fn shared_file(key: u64) -> Option<PathBuf> {
    Some(parent::shared_folder()?.join(format!("config-{key:x}.json")))
}
