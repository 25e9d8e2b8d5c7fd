//! How long a run waits before it says "lost" or "did not recover".
//!
//! Both are claims about all future time. So a wait begins again with each progress of the store, and a wait whose end would
//! accuse the store also outlasts the usual timers of stores. All other waits keep their short limit.

use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::time::Instant;

/// Outlasts a timer of a minute, such as one for redelivery, anti-entropy or reconnection.
const OUTWAIT: Duration = Duration::from_secs(70);
/// Progress extends a wait to at most this many times its limit.
const EXTENDED_TIMES: u32 = 3;

/// The waits of one phase. By default none outlasts its limit.
#[derive(Clone, Default)]
pub struct Waits {
    /// Whether missing data gets the long wait.
    pub for_data: bool,
    /// The same for a node that does not serve.
    pub for_service: bool,
    /// Called when a wait passes its short limit, with the long one.
    pub on_outwait: Option<Arc<dyn Fn(Duration) + Send + Sync>>,
    in_vain: Arc<OnceLock<Duration>>,
}

impl Waits {
    pub fn data(&self, limit: Duration) -> Patience {
        self.begin(limit, self.for_data)
    }

    pub(crate) fn service(&self, limit: Duration) -> Patience {
        self.begin(limit, self.for_service)
    }

    fn begin(&self, limit: Duration, outwaits: bool) -> Patience {
        // After one long wait, the store's timers have had their time.
        let long_limit = if outwaits && self.in_vain().is_none() { limit.max(OUTWAIT) } else { limit };
        let now = Instant::now();
        Patience { waits: self.clone(), limit, long_limit, begun: now, progress: now }
    }

    /// The length of the first wait that has ended in an accusation.
    pub(crate) fn in_vain(&self) -> Option<Duration> {
        self.in_vain.get().copied()
    }
}

/// One wait.
pub struct Patience {
    waits: Waits,
    limit: Duration,
    long_limit: Duration,
    begun: Instant,
    progress: Instant,
}

impl Patience {
    pub fn note_progress(&mut self) {
        self.progress = Instant::now();
    }

    pub fn long_limit(&self) -> Duration {
        self.long_limit
    }

    /// Whether the store has made progress within the short limit.
    pub(crate) fn is_progressing(&self) -> bool {
        self.progress > self.begun && self.progress.elapsed() < self.limit
    }

    fn has_passed(&self, limit: Duration) -> bool {
        self.progress.elapsed() >= limit || self.begun.elapsed() >= limit * EXTENDED_TIMES
    }

    /// Announces the long wait, once the short limit has passed.
    pub fn announce(&mut self) {
        if self.has_passed(self.limit)
            && let Some(on_outwait) = self.waits.on_outwait.take()
        {
            on_outwait(self.long_limit);
        }
    }

    /// `would_accuse` tells whether the store is to blame if the wait ends now.
    pub fn is_over(&mut self, would_accuse: bool) -> bool {
        if !would_accuse {
            return self.has_passed(self.limit);
        }
        let is_over = self.has_passed(self.long_limit);
        if is_over {
            self.waits.in_vain.get_or_init(|| self.begun.elapsed());
        } else {
            self.announce();
        }
        is_over
    }

    /// For a try that has its own time limit: whether it has used the short limit, and the long one allows another try.
    pub(crate) fn allows_retry(&mut self) -> bool {
        self.has_passed(self.limit) && !self.is_over(self.long_limit > self.limit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    async fn seconds(waits: &Waits, would_accuse: bool, progress_until: u64) -> u64 {
        let mut patience = waits.data(10 * SECOND);
        let mut waited = 0;
        while !patience.is_over(would_accuse) {
            tokio::time::advance(SECOND).await;
            waited += 1;
            if waited <= progress_until {
                patience.note_progress();
            }
        }
        waited
    }

    #[tokio::test(start_paused = true)]
    async fn only_an_accusation_outwaits_a_minute() {
        for (for_data, would_accuse, progress_until, expected) in [
            (true, false, 0, 10),
            (false, true, 0, 10),
            (true, true, 0, 70),
            (true, true, 50, 120),
            (true, true, u64::MAX, 210),
        ] {
            let announced = Arc::new(OnceLock::new());
            let limit = Arc::clone(&announced);
            let on_outwait = Arc::new(move |long| limit.set(long).expect("one announcement"));
            let waits = Waits { for_data, on_outwait: Some(on_outwait), ..Waits::default() };
            assert_eq!(seconds(&waits, would_accuse, progress_until).await, expected);
            assert_eq!(announced.get().is_some(), expected > 10);
            assert_eq!(waits.in_vain(), would_accuse.then_some(Duration::from_secs(expected)));
            assert_eq!(seconds(&waits, would_accuse, 0).await, 10, "a phase outwaits only once");
        }
    }
}
