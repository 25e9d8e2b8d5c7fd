//! Writes the initial keys of a load.

use super::adapter::Adapters;
use super::drive::{Plan, drive_part};
use super::interval::Interval;
use super::mix::Action;
use super::part::Part;
use super::source::Sweep;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

const CLIENTS: usize = 256;
/// The preload gives up after this time without a written key.
const IDLE_MAX: Duration = Duration::from_secs(10);
/// Delay before failed writes are repeated.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct PreloadError(String);

/// Writes every initial key of a part, and repeats the writes that fail.
pub(super) fn preload(
    plan: &Plan,
    adapters: Option<&Adapters>,
    mut part: Part,
    stop: &AtomicBool,
) -> Result<(), PreloadError> {
    if let Some(adapters) = adapters {
        adapters.wait_for_service(plan, stop).map_err(PreloadError)?;
    }
    // Every thread needs a client.
    let clients = adapters.map_or(CLIENTS.max(plan.workers * part.of), Adapters::sweep_clients);
    let mut count = plan.workload.key_count;
    let mut sweep = Arc::<Sweep>::default();
    let mut written = 0;
    let mut last_written = Instant::now();
    let mut error = None;
    loop {
        let mut pass = plan.sweep(Action::Put, count, clients);
        pass.trace = adapters.and(pass.trace);
        pass.sweep = Some(Arc::clone(&sweep));
        let gives_up = AtomicBool::new(false);
        let take = &mut |interval: Interval| {
            written += interval.ok();
            if interval.ok() > 0 {
                last_written = Instant::now();
            }
            error = interval.error.or(error.take());
            gives_up
                .store(last_written.elapsed() >= IDLE_MAX || stop.load(Ordering::Relaxed), Ordering::Relaxed);
        };
        match adapters {
            Some(adapters) => adapters.drive(&pass, &gives_up, take),
            None => {
                drive_part(&pass, part, Box::new(Instant::now), &Arc::default(), &pass.end(), &gives_up, take)
            }
        }
        if let Some(refusal) = pass.refusal() {
            return Err(PreloadError(refusal));
        }
        // The load that follows ends at once, with partial results.
        if stop.load(Ordering::Relaxed) {
            return Ok(());
        }
        if gives_up.into_inner() {
            let why = error.unwrap_or_else(|| "no answers".to_owned());
            return Err(PreloadError(format!(
                "after {written} keys, the store took none for {} s: {why}",
                IDLE_MAX.as_secs()
            )));
        }
        let keys = std::mem::take(&mut *sweep.failed.lock());
        if keys.is_empty() {
            return Ok(());
        }
        // The failed keys are those of this part alone.
        part = Part::WHOLE;
        count = keys.len() as u64;
        sweep = Arc::new(Sweep { keys, ..Sweep::default() });
        thread::sleep(RETRY_PAUSE);
    }
}
