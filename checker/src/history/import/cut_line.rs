//! Marks the last line of a table or a log if it has no end. Its writer may have been killed in the middle of a value.

/// The name of the field that such a line gets.
pub(super) const MARK: &str = "line without an end";

/// Returns whether a line of a log, with its end, may have been cut off.
pub(super) fn may_be_cut(line: &[u8]) -> bool {
    !matches!(line.last(), None | Some(b'\n' | b'\r' | b'}' | b']' | b')'))
}

/// Removes the mark from the further fields of an event, and returns whether it was there.
pub(super) fn take_mark(others: &mut Vec<(String, String)>) -> bool {
    let count = others.len();
    others.retain(|(name, _)| name != MARK);
    others.len() < count
}
