//! Clocks for workloads: real time, or the virtual time of a simulation.

use std::future::{Future, poll_fn};
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::task::Poll;
use std::time::Duration;
use tokio::time::Instant;

/// Start of the real clock.
static ORIGIN: OnceLock<Instant> = OnceLock::new();
/// Initial value of a clock, so that earlier times can be represented.
const BEGINNING: Duration = Duration::from_secs(1_000);

/// The virtual time of a simulation.
pub trait VirtualTime: Send + Sync {
    /// Time since the start of the simulation.
    fn now(&self) -> Duration;

    /// Requests that the current task is polled again at this time.
    fn wake_at(&self, at: Duration);
}

/// A monotonic clock. It starts well above 0.
#[derive(Clone)]
pub enum Clock {
    /// Real time.
    Machine,
    /// Virtual time.
    Virtual(Arc<dyn VirtualTime>),
}

impl Clock {
    /// Current time.
    pub fn now(&self) -> Duration {
        BEGINNING
            + match self {
                Clock::Machine => ORIGIN.get_or_init(Instant::now).elapsed(),
                Clock::Virtual(time) => time.now(),
            }
    }

    /// Waits until the given time.
    pub(crate) async fn sleep_until(&self, at: Duration) {
        let at = at.saturating_sub(BEGINNING);
        match self {
            Clock::Machine => {
                let origin = *ORIGIN.get_or_init(Instant::now);
                tokio::time::sleep_until(origin + at).await;
            }
            Clock::Virtual(time) => {
                time.wake_at(at);
                poll_fn(|_| if time.now() >= at { Poll::Ready(()) } else { Poll::Pending }).await;
            }
        }
    }

    /// Waits for the given duration.
    pub async fn sleep(&self, time: Duration) {
        self.sleep_until(self.now() + time).await;
    }

    /// Returns the output of a future, or `None` if it does not complete before the given time.
    pub async fn timeout_at<F: Future>(&self, at: Duration, future: F) -> Option<F::Output> {
        let (mut future, mut over) = (pin!(future), pin!(self.sleep_until(at)));
        poll_fn(|context| match future.as_mut().poll(context) {
            Poll::Ready(output) => Poll::Ready(Some(output)),
            Poll::Pending => over.as_mut().poll(context).map(|()| None),
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::AtomicU64;
    use std::sync::atomic::Ordering::Relaxed;
    use std::task::{Context, Waker};

    #[derive(Default)]
    struct Seconds(AtomicU64);

    impl VirtualTime for Seconds {
        fn now(&self) -> Duration {
            Duration::from_secs(self.0.load(Relaxed))
        }

        fn wake_at(&self, _: Duration) {}
    }

    #[test]
    fn a_future_is_waited_for_until_its_time_is_over() {
        let time = Arc::new(Seconds::default());
        let clock = Clock::Virtual(time.clone());
        let mut context = Context::from_waker(Waker::noop());
        let never = clock.timeout_at(clock.now() + Duration::from_secs(3), std::future::pending::<()>());
        let mut never = pin!(never);
        assert!(never.as_mut().poll(&mut context).is_pending());
        time.0.store(3, Relaxed);
        assert_eq!(never.as_mut().poll(&mut context), Poll::Ready(None));
        let mut at_once = pin!(clock.timeout_at(Duration::ZERO, std::future::ready(7)));
        assert_eq!(at_once.as_mut().poll(&mut context), Poll::Ready(Some(7)));
    }
}
