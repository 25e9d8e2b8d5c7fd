//! Parses a file on the caller's thread, while another builds the history from what was parsed.

use std::sync::mpsc::{Receiver, sync_channel};
use std::{thread, vec};

const BATCH_ITEMS: usize = 512;
const WAITING_MAX: usize = 4;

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

/// Calls `produce` until it returns `None` or an error, and hands its items to `consume`, which runs on another thread.
pub(super) fn pipeline<T: Send, E: Send, R: Send>(
    mut produce: impl FnMut() -> Result<Option<T>, E>,
    consume: impl FnOnce(&mut BatchReceiver<T, E>) -> R + Send,
) -> R {
    let (sender, channel) = sync_channel(WAITING_MAX);
    thread::scope(|scope| {
        let consumer = scope.spawn(|| consume(&mut BatchReceiver { batch: Vec::new().into_iter(), channel }));
        loop {
            let mut batch = Vec::with_capacity(BATCH_ITEMS);
            let filled = fill(&mut batch, &mut produce);
            let is_last = batch.len() < BATCH_ITEMS;
            // Sending fails if the consumer has stopped.
            if sender.send(Ok(batch)).is_err() || is_last {
                let _ = sender.send(filled.map(|()| Vec::new()));
                break;
            }
        }
        drop(sender);
        consumer.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

fn fill<T, E>(batch: &mut Vec<T>, produce: &mut impl FnMut() -> Result<Option<T>, E>) -> Result<(), E> {
    while batch.len() < BATCH_ITEMS
        && let Some(item) = produce()?
    {
        batch.push(item);
    }
    Ok(())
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
                let mut all = 0..items;
                let produce = || all.next().map_or(end.map(|()| None), |item| Ok(Some(item)));
                assert_eq!(pipeline(produce, count), end.map(|()| items));
            }
        }
    }

    #[test]
    fn a_consumer_may_stop_early() {
        let mut endless = 0..;
        assert_eq!(pipeline(|| Ok::<_, ()>(endless.next()), |items| items.next()), Ok(Some(0)));
    }
}
