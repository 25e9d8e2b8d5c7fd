//! Parses a large file on one thread, while another builds the history from what was parsed.

use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::{thread, vec};

const BATCH_ITEMS: usize = 512;
const WAITING_MAX: usize = 4;

/// The producer's end of the channel. Sends items in batches.
pub(super) struct BatchSender<T, E> {
    batch: Vec<T>,
    channel: SyncSender<Result<Vec<T>, E>>,
}

impl<T, E> BatchSender<T, E> {
    /// Sends an item. Returns `false` when no further items are wanted.
    #[inline]
    pub(super) fn send(&mut self, item: T) -> bool {
        self.batch.push(item);
        self.batch.len() < BATCH_ITEMS || self.flush()
    }

    fn flush(&mut self) -> bool {
        let batch = std::mem::replace(&mut self.batch, Vec::with_capacity(BATCH_ITEMS));
        self.channel.send(Ok(batch)).is_ok()
    }
}

pub(super) struct BatchReceiver<T, E> {
    batch: vec::IntoIter<T>,
    channel: Receiver<Result<Vec<T>, E>>,
}

impl<T, E> BatchReceiver<T, E> {
    /// Returns the next item; `None` at the end. An error of the producer follows its items.
    #[inline]
    pub(super) fn next(&mut self) -> Result<Option<T>, E> {
        loop {
            if let Some(item) = self.batch.next() {
                return Ok(Some(item));
            }
            match self.channel.recv() {
                Ok(next) => self.batch = next?.into_iter(),
                Err(_) => return Ok(None),
            }
        }
    }
}

/// Calls `produce` on another thread, and `consume` on this one, which receives the items.
pub(super) fn ahead<T: Send, E: Send, R>(
    produce: impl FnOnce(&mut BatchSender<T, E>) -> Result<(), E> + Send,
    consume: impl FnOnce(&mut BatchReceiver<T, E>) -> R,
) -> R {
    let (channel, parsed) = sync_channel(WAITING_MAX);
    thread::scope(|scope| {
        scope.spawn(move || {
            let mut sender = BatchSender { batch: Vec::with_capacity(BATCH_ITEMS), channel };
            let end = produce(&mut sender);
            // An error means that the consumer has stopped.
            if sender.flush() {
                let _ = sender.channel.send(end.map(|()| Vec::new()));
            }
        });
        // Dropped before the other thread is joined, which would otherwise wait for a consumer that has stopped.
        let mut receiver = BatchReceiver { batch: Vec::new().into_iter(), channel: parsed };
        consume(&mut receiver)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count(items: &mut BatchReceiver<usize, &'static str>) -> Result<usize, &'static str> {
        let mut count = 0;
        while let Some(item) = items.next()? {
            assert_eq!(item, count);
            count += 1;
        }
        Ok(count)
    }

    #[test]
    fn all_items_arrive_in_order_and_an_error_after_them() {
        for items in [0, 1, BATCH_ITEMS, 10 * BATCH_ITEMS + 7] {
            for end in [Ok(()), Err("broken")] {
                let produce = |sender: &mut BatchSender<usize, _>| {
                    assert!((0..items).all(|item| sender.send(item)));
                    end
                };
                assert_eq!(ahead(produce, count), end.map(|()| items));
            }
        }
    }

    #[test]
    fn a_consumer_may_stop_early() {
        let endless = |sender: &mut BatchSender<usize, _>| {
            assert!(!(0..).all(|item| sender.send(item)), "nobody takes them all");
            Ok::<_, ()>(())
        };
        assert_eq!(ahead(endless, |items| items.next()), Ok(Some(0)));
    }
}
