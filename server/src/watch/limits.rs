//! Limits on what waits for slow watchers.

/// Sizes above which a watch falls behind and reads history, or a response is divided. Tests and simulations use small
/// ones, so that short runs reach them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Bytes of events held for all streams together. Above it, streams that already have queued events must read
    /// further ones from history.
    pub retained_bytes: usize,
    /// The part of it that may wait in the hub's own inbox.
    pub inbox_bytes: usize,
    /// Number of queued items of a stream, in addition to a few for each of its watches.
    pub queued_items: usize,
    /// Bytes of queued events of a stream.
    pub queued_bytes: usize,
    /// Bytes up to which events of several revisions are merged into one response.
    pub merged_bytes: usize,
    /// Bytes of history that are read at once, under a lock that delays others.
    pub history_bytes: usize,
    /// Bytes from which a response is divided for a watch that allows fragments, if the limit of messages is larger.
    pub fragment_bytes: usize,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            retained_bytes: 256 << 20,
            inbox_bytes: 64 << 20,
            queued_items: 1024,
            queued_bytes: 4 << 20,
            merged_bytes: 512 << 10,
            history_bytes: 512 << 10,
            fragment_bytes: usize::MAX,
        }
    }
}
