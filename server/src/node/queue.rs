//! A queue whose consumer takes all items at once: those that arrive while it works form its next turn.

use parking_lot::{Condvar, Mutex, MutexGuard};
use std::time::Instant;

/// Whether an item wakes the consumer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wake {
    Now,
    UnlessExpected,
    /// The item waits for another one, or for the consumer's deadline.
    Never,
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
    /// The consumer will soon wake up anyway, so items that are not urgent need not wake it.
    expected: bool,
}

impl<T> Contents<T> {
    fn is_due(&self, expected: bool) -> bool {
        self.urgent || !expected && self.patient
    }

    fn move_to(&mut self, items: &mut Vec<T>) {
        std::mem::swap(&mut self.items, items);
        (self.weight, self.urgent, self.expected) = (0, false, false);
        self.patient = false;
    }
}

impl<T> Queue<T> {
    pub(super) fn new() -> Queue<T> {
        Queue {
            state: Mutex::new(Contents {
                items: Vec::new(),
                weight: 0,
                urgent: false,
                patient: false,
                expected: false,
            }),
            wake: Condvar::new(),
        }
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
        let wakes = state.is_due(state.expected);
        drop(state);
        if wakes {
            self.wake.notify_one();
        }
        Ok(())
    }

    /// Moves all items to the empty `items`. Waits for an item, until `deadline` if there is one. With `expected`, an
    /// urgent item is certain to arrive soon, so items that can wait do not end the waiting.
    pub(super) fn take(&self, items: &mut Vec<T>, deadline: Option<Instant>, expected: bool) {
        let mut state = self.state.lock();
        self.wait_for_item(&mut state, deadline, expected);
        state.move_to(items);
    }

    /// Like [`take`](Self::take), without waiting.
    pub(super) fn take_now(&self, items: &mut Vec<T>) {
        self.state.lock().move_to(items);
    }

    /// Whether [`take`](Self::take) would return at once.
    pub(super) fn is_due(&self, expected: bool) -> bool {
        self.state.lock().is_due(expected)
    }

    /// Waits for an item, until `deadline` if there is one.
    pub(super) fn wait(&self, deadline: Option<Instant>) {
        self.wait_for_item(&mut self.state.lock(), deadline, false);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.state.lock().items.is_empty()
    }

    fn wait_for_item(
        &self,
        state: &mut MutexGuard<'_, Contents<T>>,
        deadline: Option<Instant>,
        expected: bool,
    ) {
        state.expected = expected;
        while !state.is_due(expected) {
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

    fn taken(queue: &Queue<u32>, deadline: Option<Instant>, expected: bool) -> Vec<u32> {
        let mut items = Vec::new();
        queue.take(&mut items, deadline, expected);
        items
    }

    #[test]
    fn patient_items_wait_for_urgent_ones_or_the_deadline() {
        let queue = Queue::new();
        queue.offer(1, 1, MAX, Wake::UnlessExpected).unwrap();
        assert_eq!(taken(&queue, None, false), [1], "nobody is expected: it is taken at once");
        queue.offer(2, 1, MAX, Wake::UnlessExpected).unwrap();
        let soon = Instant::now() + Duration::from_millis(20);
        assert_eq!(taken(&queue, Some(soon), true), [2]);
        assert!(Instant::now() >= soon, "it waited");
        queue.offer(3, 1, MAX, Wake::UnlessExpected).unwrap();
        queue.push(4);
        assert_eq!(taken(&queue, None, true), [3, 4]);
        queue.offer(5, MAX, MAX, Wake::Never).unwrap();
        assert!(!queue.is_due(false));
        assert_eq!(queue.offer(6, 1, MAX, Wake::UnlessExpected), Err(6), "it is full");
        assert_eq!(taken(&queue, Some(soon), true), [5]);
    }

    #[test]
    fn urgent_item_wakes_the_consumer() {
        let queue = Arc::new(Queue::new());
        let taker = thread::spawn({
            let queue = Arc::clone(&queue);
            move || taken(&queue, None, true)
        });
        while !queue.state.lock().expected {
            thread::yield_now();
        }
        queue.offer(1, 1, MAX, Wake::UnlessExpected).unwrap();
        queue.offer(2, 1, MAX, Wake::Now).unwrap();
        assert_eq!(taker.join().unwrap(), [1, 2]);
    }
}
