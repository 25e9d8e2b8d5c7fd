//! Decides when a member writes the next image of its state.

use raft::types::{Entry, LogIndex, Payload};

/// An image is due after `snapshot_count` entries, if their commands have at least half the size of the last image. So a
/// large state is not written again and again for a few entries.
#[derive(Debug)]
pub(crate) struct ImagePolicy {
    snapshot_count: u64,
    /// Last entry of the newest image.
    last: LogIndex,
    /// Size in bytes of the commands applied since then.
    bytes_since: u64,
    /// Size in bytes of the last image written.
    image_bytes: u64,
}

impl ImagePolicy {
    /// Creates the policy of a member whose newest image ends at `last`.
    pub(crate) fn new(snapshot_count: u64, last: LogIndex) -> ImagePolicy {
        ImagePolicy { snapshot_count, last, bytes_since: 0, image_bytes: 0 }
    }

    /// Counts applied commands.
    pub(crate) fn count(&mut self, command_bytes: usize) {
        self.bytes_since += command_bytes as u64;
    }

    /// Whether an image is due after the entry `applied`.
    pub(crate) fn is_due(&self, applied: LogIndex) -> bool {
        applied.0 >= self.last.0 + self.snapshot_count && self.bytes_since >= self.image_bytes / 2
    }

    /// Records that an image up to `index` was begun or installed.
    pub(crate) fn restart(&mut self, index: LogIndex) {
        self.last = index;
        self.bytes_since = 0;
    }

    /// Records the size of an image written.
    pub(crate) fn set_image_bytes(&mut self, bytes: u64) {
        self.image_bytes = bytes;
    }
}

/// Returns the size in bytes of the commands in these entries.
pub(crate) fn command_bytes(entries: &[Entry]) -> usize {
    let bytes = |entry: &Entry| match &entry.payload {
        Payload::Command(command) => command.len(),
        Payload::Empty | Payload::Membership { .. } => 0,
    };
    entries.iter().map(bytes).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_image_is_not_written_again_for_a_few_entries() {
        let mut policy = ImagePolicy::new(10, LogIndex(5));
        assert!(!policy.is_due(LogIndex(14)));
        assert!(policy.is_due(LogIndex(15)));
        policy.restart(LogIndex(15));
        policy.set_image_bytes(1000);
        assert!(!policy.is_due(LogIndex(100)), "the commands are small");
        policy.count(500);
        assert!(policy.is_due(LogIndex(100)));
        assert!(!policy.is_due(LogIndex(24)), "there are few of them");
    }
}
