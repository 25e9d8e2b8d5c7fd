//! The requests and responses of watches, as recorded in a history.

use serde::{Deserialize, Serialize};

use crate::history::OpId;

/// One change of a write operation. All changes of an operation have the same revision.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    /// Puts a value.
    Put {
        /// The key.
        key: String,
        /// The value; unique in the history.
        value: i64,
    },
    /// Deletes a key.
    Delete {
        /// The key.
        key: String,
    },
}

impl Change {
    /// Returns the key.
    pub fn key(&self) -> &str {
        match self {
            Change::Put { key, .. } | Change::Delete { key } => key,
        }
    }
}

/// The request of a watch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchRequest {
    /// The key, or the first key of the range.
    pub key: String,
    /// The end of the range, exclusive; empty for a single key.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub end: String,
    /// The first revision to deliver; 0 for the next event.
    #[serde(default)]
    pub from: i64,
    /// Excludes puts.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_put: bool,
    /// Excludes deletions.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_delete: bool,
    /// Requests each key's state before the event.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub prev_kv: bool,
    /// Requests that large responses are split.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fragment: bool,
}

impl WatchRequest {
    /// Returns whether the watch requested this kind of event on a key.
    pub fn wants(&self, key: &str, kind: EventKind) -> bool {
        self.covers(key)
            && match kind {
                EventKind::Put => !self.no_put,
                EventKind::Delete => !self.no_delete,
            }
    }

    /// Returns whether the range contains a key.
    pub fn covers(&self, key: &str) -> bool {
        if self.end.is_empty() { key == self.key } else { *key >= *self.key && *key < *self.end }
    }
}

/// The kind of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EventKind {
    /// The key was put.
    Put,
    /// The key was deleted.
    Delete,
}

/// A key's state at some revision.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreviousState {
    /// Its value.
    pub value: i64,
    /// The revision at which it was created.
    #[serde(rename = "create")]
    pub create_revision: i64,
    /// The revision of its last write.
    #[serde(rename = "mod")]
    pub mod_revision: i64,
    /// Number of puts since its creation.
    pub version: i64,
}

/// One event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// Its kind.
    #[serde(rename = "type")]
    pub kind: EventKind,
    /// The key.
    pub key: String,
    /// The value; `None` for a deletion.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<i64>,
    /// The revision at which the key was created; 0 for a deletion.
    #[serde(rename = "create", default)]
    pub create_revision: i64,
    /// The revision of the event.
    #[serde(rename = "mod")]
    pub mod_revision: i64,
    /// Number of puts of the key since its creation; 0 for a deletion.
    #[serde(default)]
    pub version: i64,
    /// The key's state before the event, if the response contains it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prev: Option<PreviousState>,
}

/// One response. Without events it is a progress notification.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Response {
    /// The revision in its header.
    pub rev: i64,
    /// Its events.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub events: Vec<Event>,
    /// Whether the next response continues it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fragment: bool,
}

/// The reason why a watch ended.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StopReason {
    /// The watcher closed it.
    #[default]
    Enough,
    /// The stream broke, or the server ended it with this message.
    Broke(String),
    /// The server reported that required revisions were compacted, up to this one.
    Compacted(i64),
}

/// The responses that a watcher received.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchOutcome {
    /// The revision at which the watch was created.
    pub created: i64,
    /// The responses after the creation, in order.
    pub responses: Vec<Response>,
    /// The reason why there are no more.
    #[serde(default)]
    pub stopped: StopReason,
}

/// A recorded watch.
#[derive(Clone, Copy, Debug)]
pub struct Watch<'a> {
    /// Its operation.
    pub id: OpId,
    /// Its request.
    pub asked: &'a WatchRequest,
    /// Its responses.
    pub seen: &'a WatchOutcome,
}

impl<'a> Watch<'a> {
    /// Returns the events, in order.
    pub fn events(&self) -> impl Iterator<Item = &'a Event> + use<'a> {
        self.seen.responses.iter().flat_map(|response| &response.events)
    }

    /// Returns the first revision that it must deliver.
    pub fn first(&self) -> i64 {
        if self.asked.from > 0 { self.asked.from } else { self.seen.created + 1 }
    }

    /// Returns the last revision up to which it must have delivered everything: that of its last event or progress
    /// notification, whichever is higher.
    pub fn last(&self) -> i64 {
        let told = |response: &Response| match response.events.last() {
            // The next fragment may continue the revision.
            Some(event) => event.mod_revision - i64::from(response.fragment),
            None => response.rev,
        };
        self.seen.responses.iter().map(told).max().unwrap_or(0)
    }
}
