//! Stopping a run by Ctrl-C, SIGTERM, or the end of its terminal.

use cluster::task::erased;
use harness::Flag;
use tokio::signal::unix::{SignalKind, signal};

/// Stop flag of a run. All clones share the same flag.
#[derive(Clone, Debug, Default)]
pub struct Stop(Flag);

impl Stop {
    pub fn of(flag: &Flag) -> Stop {
        Stop(flag.clone())
    }

    pub(super) fn flag(&self) -> &Flag {
        &self.0
    }

    /// Sets the flag.
    pub fn stop(&self) {
        self.0.cancel();
    }

    /// Whether the flag is set.
    pub fn is_stopped(&self) -> bool {
        self.0.is_cancelled()
    }

    /// Waits until the flag is set.
    pub async fn stopped(&self) {
        self.0.cancelled().await;
    }

    /// From now on, Ctrl-C, SIGTERM and SIGHUP set the flag instead of ending this process. `notice` is called with the number
    /// of each signal, because the cleanup (healing, stopping processes) takes a while, and further signals do not
    /// shorten it.
    ///
    /// # Errors
    /// If the signal handlers cannot be installed.
    pub fn on_signals(&self, notice: impl Fn(u32) + Send + 'static) -> std::io::Result<()> {
        let mut interrupt = signal(SignalKind::interrupt())?;
        let mut terminate = signal(SignalKind::terminate())?;
        // `nohup` ignores this signal, so that a run outlives its terminal.
        let mut hangup = if ignores_hangup() { None } else { Some(signal(SignalKind::hangup())?) };
        let stop = self.clone();
        tokio::spawn(erased(async move {
            for times in 1.. {
                tokio::select! {
                    _ = interrupt.recv() => {}
                    _ = terminate.recv() => {}
                    Some(()) = async { hangup.as_mut()?.recv().await } => {}
                }
                notice(times);
                stop.stop();
            }
        }));
        Ok(())
    }
}

fn ignores_hangup() -> bool {
    const HANGUP: u64 = 1;
    let ignored = cluster::linux::proc::status("self", "SigIgn");
    ignored.and_then(|mask| u64::from_str_radix(&mask, 16).ok()).is_some_and(|mask| mask & HANGUP != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn stopped_returns_for_early_and_late_waiters() {
        let stop = Stop::default();
        assert!(!stop.is_stopped());
        let waiting = tokio::spawn({
            let stop = stop.clone();
            async move { stop.stopped().await }
        });
        stop.stop();
        stop.stop();
        waiting.await.unwrap();
        stop.stopped().await;
        assert!(stop.is_stopped());
    }
}
