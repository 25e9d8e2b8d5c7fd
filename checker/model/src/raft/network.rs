//! The messages in the network.
//!
//! Without a window, the network contains every message ever sent, and the order has no meaning. With a window, it
//! contains the newest few messages of each link, in the order in which they were sent. Each message may be delivered
//! at any time and repeatedly; a message that leaves the window is lost.

#[derive(Debug, PartialEq, Eq)]
pub(super) enum SendResult<T> {
    /// It was already in the network and is not added again.
    Known,
    Added,
    /// It replaced the oldest message of its link.
    Replaced(T),
}

/// Adds a message to the network, in which the messages of a link are adjacent. `key` orders the links, and without a
/// window also the messages of a link.
pub(super) fn add_message<T: PartialEq, K: Ord>(
    network: &mut Vec<T>,
    message: T,
    window: u8,
    key: impl Fn(&T) -> K,
) -> SendResult<T> {
    if network.contains(&message) {
        return SendResult::Known;
    }
    let this = key(&message);
    let end = network.partition_point(|other| key(other) <= this);
    if window > 0 {
        let begin = network.partition_point(|other| key(other) < this);
        if end - begin >= usize::from(window) {
            network[begin..end].rotate_left(1);
            return SendResult::Replaced(std::mem::replace(&mut network[end - 1], message));
        }
    }
    network.insert(end, message);
    SendResult::Added
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_window_keeps_the_newest_of_each_link() {
        let mut network = Vec::new();
        let link = |message: &u32| message / 10;
        for message in [21, 11, 12, 13, 22, 12, 11] {
            add_message(&mut network, message, 2, link);
        }
        assert_eq!(network, [13, 11, 21, 22], "12 was sent again while it was there, and left before 13");
        let mut all = Vec::new();
        for message in [21, 13, 12, 13] {
            add_message(&mut all, message, 0, |message| *message);
        }
        assert_eq!(all, [12, 13, 21]);
    }
}
