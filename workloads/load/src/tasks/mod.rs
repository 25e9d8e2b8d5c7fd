//! Load through an ordinary client: tonic's, with one task per call, all on one thread.
//!
//! For unary calls, this measures what an ordinary program would see, as a reference for the raw client. Streaming
//! calls, which the raw client does not support, are also driven here.
mod clients;
mod keep_alive;
mod pacer;
mod pool;
mod replay;
mod unary;

use super::drive::Plan;
use super::end::End;
use super::interval::Interval;
use super::mix::Kind;
use pacer::Pacer;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};

/// Drives a store according to `plan` from one thread, and passes on each interval.
pub(super) fn drive(
    plan: &Plan,
    due_events: &Arc<AtomicU64>,
    end: &End,
    stop: &AtomicBool,
    mut each: impl FnMut(Interval),
) {
    let failed = |error: String, each: &mut dyn FnMut(Interval)| {
        let mut interval = Interval::new(0, plan.workload.names().len());
        interval.error = Some(error);
        each(interval);
    };
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return failed(format!("no runtime for tonic: {error}"), &mut each),
    };
    let local = tokio::task::LocalSet::new();
    // Channels must be created inside their runtime.
    let driven = local.block_on(&runtime, async {
        match plan.workload.kind {
            Kind::Calls => {
                Pacer::new(plan, end, unary::Unary::new(plan, due_events)?).run(stop, &mut each).await
            }
            Kind::KeepAlive => {
                let renewals = keep_alive::KeepAlive::prepare(plan).await?;
                let granted = renewals.granted();
                Pacer::new(plan, end, renewals).run(stop, &mut each).await;
                keep_alive::revoke(granted).await;
            }
            Kind::Replay { events } => {
                Pacer::new(plan, end, replay::Replay::prepare(plan, events).await?)
                    .run(stop, &mut each)
                    .await;
            }
            Kind::Store => unreachable!("a store in this process is driven by `store_drive`"),
        }
        Ok(())
    });
    if let Err(error) = driven {
        failed(error, &mut each);
    }
}
