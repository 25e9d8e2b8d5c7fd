//! The pauses between questions that may each start a process.

use std::time::Duration;
use tokio::time::{Instant, sleep};

const PAUSE_MAX: Duration = Duration::from_secs(1);
/// A pause is this fraction of the time so far, so an answer is late by at most that fraction.
const SHARE: u32 = 3;

#[derive(Debug)]
pub struct Backoff {
    begun: Instant,
    least: Duration,
}

impl Backoff {
    pub fn new(least: Duration) -> Backoff {
        Backoff { begun: Instant::now(), least }
    }

    /// Begins with the pauses of a wait of this length, since earlier questions would mostly be in vain.
    #[must_use]
    pub(crate) fn expecting(self, wait: Duration) -> Backoff {
        Backoff { least: self.least.max((wait / SHARE).min(PAUSE_MAX)), ..self }
    }

    pub async fn pause(&self) {
        sleep((self.begun.elapsed() / SHARE).min(PAUSE_MAX).max(self.least)).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn expected_wait_takes_three_pauses() {
        let backoff = Backoff::new(Duration::from_millis(100)).expecting(Duration::from_millis(1500));
        for _ in 0..3 {
            backoff.pause().await;
        }
        assert_eq!(backoff.begun.elapsed(), Duration::from_millis(1500));
    }

    #[tokio::test(start_paused = true)]
    async fn pauses_grow_up_to_a_second() {
        let backoff = Backoff::new(Duration::from_millis(100));
        let mut pauses = Vec::new();
        while backoff.begun.elapsed() < Duration::from_secs(10) {
            let before = Instant::now();
            backoff.pause().await;
            pauses.push(before.elapsed().as_millis());
        }
        assert!(pauses.is_sorted() && pauses.len() < 20, "{pauses:?}");
        assert_eq!([pauses[0], pauses[pauses.len() - 1]], [100, 1000]);
    }
}
