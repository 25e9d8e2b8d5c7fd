//! Reads and changes the mappings of a compose file.

use serde_json::Value;

/// The keys and values of a mapping; none if it is absent.
pub(super) fn entries(mapping: &Value) -> impl Iterator<Item = (&String, &Value)> {
    mapping.as_object().into_iter().flatten()
}

pub(super) fn remove(mapping: &mut Value, keys: &[&str]) {
    if let Some(mapping) = mapping.as_object_mut() {
        mapping.retain(|key, _| !keys.contains(&key.as_str()));
    }
}
