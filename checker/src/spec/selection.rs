//! The options of a range request that filter and sort the found pairs.

use serde::{Deserialize, Serialize};

/// The filters and the sort order of a range request. By default all pairs are returned in key order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Selection {
    /// The field to sort by; `None` for key order.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sort: Option<SortTarget>,
    /// Whether the order is descending.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub descending: bool,
    /// Lowest revision of the latest write; 0 for no limit.
    #[serde(skip_serializing_if = "is_default")]
    pub min_mod_revision: i64,
    /// Highest revision of the latest write; 0 for no limit.
    #[serde(skip_serializing_if = "is_default")]
    pub max_mod_revision: i64,
    /// Lowest revision of the creation; 0 for no limit.
    #[serde(skip_serializing_if = "is_default")]
    pub min_create_revision: i64,
    /// Highest revision of the creation; 0 for no limit.
    #[serde(skip_serializing_if = "is_default")]
    pub max_create_revision: i64,
}

/// The field by which pairs are sorted. Pairs with equal fields are recorded in key order, since etcd does not specify
/// their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SortTarget {
    /// The key.
    Key,
    /// Number of puts since the creation.
    Version,
    /// Revision of the creation.
    Create,
    /// Revision of the latest write.
    Mod,
    /// The value.
    Value,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Selection {
    /// Returns whether all pairs are returned in key order.
    pub(crate) fn is_everything(&self) -> bool {
        *self == Selection::default()
    }

    /// Returns whether a pair may be left out because of its revisions.
    pub fn filters(&self) -> bool {
        let Selection {
            min_mod_revision, max_mod_revision, min_create_revision, max_create_revision, ..
        } = self;
        [min_mod_revision, max_mod_revision, min_create_revision, max_create_revision]
            .iter()
            .any(|limit| **limit != 0)
    }
}
