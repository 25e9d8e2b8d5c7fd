//! A queue whose consumer takes all items at once: those that arrive while it works form its next turn.

use parking_lot::{Condvar, Mutex, MutexGuard};
use std::time::Instant;

/// Whether an item wakes the consumer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wake {
    Now,
    UnlessExpected,
    /// Wakes it once [`Patience::group`] such items are queued.
    InGroup,
}

/// Says which items a waiting consumer leaves in the queue.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Patience {
    /// An urgent item is certain to arrive soon.
    pub(super) expects_urgent: bool,
    /// How many items with [`Wake::InGroup`] wake the consumer. Above 1, wait with a deadline: fewer may come.
    pub(super) group: usize,
}

/// A bounded queue with one consumer.
#[derive(Debug)]
pub(super) struct Queue<T> {
    state: Mutex<Contents<T>>,
    wake: Condvar,
}

#[derive(Debug)]
struct Contents<T> {
    items: Vec<T>,
    weight: usize,
    /// Whether an urgent item is queued.
    urgent: bool,
    /// Whether an item is queued that can wait only while the consumer is expected.
    patient: bool,
    /// The number of queued items with [`Wake::InGroup`].
    grouped: usize,
    /// The consumer's patience, while it waits.
    patience: Patience,
}

impl<T> Contents<T> {
    fn new(items: Vec<T>) -> Contents<T> {
        Contents {
            items,
            weight: 0,
            urgent: false,
            patient: false,
            grouped: 0,
            patience: Patience::default(),
        }
    }

    fn is_due(&self, patience: Patience) -> bool {
        self.urgent || !patience.expects_urgent && self.patient || self.grouped >= patience.group.max(1)
    }

    fn move_to(&mut self, items: &mut Vec<T>) {
        let empty = Contents::new(std::mem::take(items));
        *items = std::mem::replace(self, empty).items;
    }
}

impl<T> Queue<T> {
    pub(super) fn new() -> Queue<T> {
        Queue { state: Mutex::new(Contents::new(Vec::new())), wake: Condvar::new() }
    }

    /// Queues an urgent item regardless of the queue's weight.
    pub(super) fn push(&self, item: T) {
        let mut state = self.state.lock();
        state.items.push(item);
        state.urgent = true;
        drop(state);
        self.wake.notify_one();
    }

    /// Queues an item, unless the queue's weight would exceed `max`.
    pub(super) fn offer(&self, item: T, weight: usize, max: usize, wake: Wake) -> Result<(), T> {
        let mut state = self.state.lock();
        if state.weight + weight > max {
            return Err(item);
        }
        state.weight += weight;
        state.items.push(item);
        state.urgent |= wake == Wake::Now;
        state.patient |= wake == Wake::UnlessExpected;
        state.grouped += usize::from(wake == Wake::InGroup);
        let wakes = state.is_due(state.patience);
        drop(state);
        if wakes {
            self.wake.notify_one();
        }
        Ok(())
    }

    /// Moves all items to the empty `items`. Waits for an item, until `deadline` if there is one.
    pub(super) fn take(&self, items: &mut Vec<T>, deadline: Option<Instant>, patience: Patience) {
        let mut state = self.state.lock();
        self.wait_for_item(&mut state, deadline, patience);
        state.move_to(items);
    }

    /// Like [`take`](Self::take), without waiting.
    pub(super) fn take_now(&self, items: &mut Vec<T>) {
        self.state.lock().move_to(items);
    }

    /// Whether [`take`](Self::take) would return at once.
    pub(super) fn is_due(&self, patience: Patience) -> bool {
        self.state.lock().is_due(patience)
    }

    /// Waits for an item, until `deadline` if there is one.
    pub(super) fn wait(&self, deadline: Option<Instant>) {
        self.wait_for_item(&mut self.state.lock(), deadline, Patience::default());
    }

    pub(super) fn is_empty(&self) -> bool {
        self.state.lock().items.is_empty()
    }

    fn wait_for_item(
        &self,
        state: &mut MutexGuard<'_, Contents<T>>,
        deadline: Option<Instant>,
        patience: Patience,
    ) {
        state.patience = patience;
        while !state.is_due(patience) {
            match deadline {
                None => self.wake.wait(state),
                Some(deadline) => {
                    if self.wake.wait_until(state, deadline).timed_out() {
                        break;
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::thread;
    use std::time::Duration;

    const MAX: usize = 10;
    const EXPECTING: Patience = Patience { expects_urgent: true, group: 0 };

    fn taken(queue: &Queue<u32>, deadline: Option<Instant>, patience: Patience) -> Vec<u32> {
        let mut items = Vec::new();
        queue.take(&mut items, deadline, patience);
        items
    }

    #[test]
    fn patient_items_wait_for_urgent_ones_or_the_deadline() {
        let queue = Queue::new();
        queue.offer(1, 1, MAX, Wake::UnlessExpected).unwrap();
        assert_eq!(taken(&queue, None, Patience::default()), [1], "nobody is expected: it is taken at once");
        queue.offer(2, 1, MAX, Wake::UnlessExpected).unwrap();
        let soon = Instant::now() + Duration::from_millis(20);
        assert_eq!(taken(&queue, Some(soon), EXPECTING), [2]);
        assert!(Instant::now() >= soon, "it waited");
        queue.offer(3, 1, MAX, Wake::UnlessExpected).unwrap();
        queue.push(4);
        assert_eq!(taken(&queue, None, EXPECTING), [3, 4]);
        assert_eq!(queue.offer(5, MAX + 1, MAX, Wake::Now), Err(5), "it never fits");
        queue.offer(5, MAX, MAX, Wake::InGroup).unwrap();
        assert!(queue.is_due(EXPECTING) && !queue.is_due(Patience { group: 2, ..EXPECTING }));
        assert_eq!(queue.offer(6, 1, MAX, Wake::UnlessExpected), Err(6), "it is full");
        assert_eq!(taken(&queue, Some(soon), EXPECTING), [5]);
    }

    #[test]
    fn urgent_item_wakes_the_consumer() {
        let queue = Arc::new(Queue::new());
        let taker = thread::spawn({
            let queue = Arc::clone(&queue);
            move || taken(&queue, None, EXPECTING)
        });
        while !queue.state.lock().patience.expects_urgent {
            thread::yield_now();
        }
        queue.offer(1, 1, MAX, Wake::UnlessExpected).unwrap();
        queue.offer(2, 1, MAX, Wake::Now).unwrap();
        assert_eq!(taker.join().unwrap(), [1, 2]);
    }
}
