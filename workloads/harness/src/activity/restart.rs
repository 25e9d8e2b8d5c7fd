//! Compares the state of a quiet store before and after a restart.
//!
//! A difference accuses only after a control: the workload alone, and the same restart again. If the state changes there too, it has
//! something like a start time or a counter of requests. So the second restart is needed only after a difference.

use super::compare::{Awaited, Reading, STILL, first_change, is_restless};
use super::runner::{Control, Recovery, Runner};
use cluster::faults::{DiskTrouble, Fault, PowerLoss};
use evidence::activity::Occasion;
use std::time::Duration;
use tokio::time::{sleep, sleep_until};

const CHECK: &str = "changed-by-restart";
/// The time in which a request that was given up may still take effect, even after a newer write.
const SETTLING: Duration = Duration::from_secs(10);
/// The number of readings after which a state counts as changing by itself.
const READINGS_MAX: usize = 6;
/// The requests of the workload that each member gets in the control.
const CONTROL_REQUESTS: usize = 8;

/// Whether the fault ends servers, and starts them again on all data that they have promised to keep.
pub fn is_restart(fault: Fault) -> bool {
    matches!(
        fault,
        Fault::Kill(_) | Fault::Stop(_) | Fault::Power(PowerLoss::All) | Fault::Disk(DiskTrouble::PowerLoss)
    )
}

/// A comparison that waits for its restart.
pub(crate) struct Comparison {
    before: Reading,
    begun_s: f64,
    /// Set if the coming restart is the control.
    suspicion: Option<Suspicion>,
}

struct Suspicion {
    before: Reading,
    after: Reading,
    span_s: [f64; 2],
}

pub(crate) enum Progress {
    /// The caller must restart the nodes, and then call [`Runner::compare_after`].
    Restart(Box<Comparison>),
    Decided,
    /// With the reason.
    Undecided(String),
}

impl Runner {
    /// No request, activity or fault may be under way from now until the comparison has ended.
    pub(crate) async fn begin_comparison(&self, recovery: Recovery<'_>) -> Progress {
        self.read_before(recovery, None).await
    }

    /// Whether the control of the healthy store has allowed comparisons.
    pub(crate) fn can_compare(&self) -> bool {
        matches!(self.activities.control.get(), Some(Control::Agrees | Control::Differs(_)))
    }

    /// Sends requests of the workload, so that the servers have data and counts that a restart could change.
    pub(crate) async fn exercise(&self) {
        for _ in 0..CONTROL_REQUESTS {
            if !self.send("any").await {
                break;
            }
        }
        self.write().await;
    }

    /// Waits until no earlier request can take effect any more. It writes only if it must, since that may sync what an activity has not.
    async fn settle(&self) -> bool {
        let Some(orders) = &self.around.orders else { return false };
        let of_activity = self.seen.lock().unsettled;
        let (unknown, is_overtaken) = orders.latest_unknown().unzip();
        let of_adapter = if self.activities.performer.has_open_requests() { unknown } else { None };
        let latest = of_activity.max(of_adapter);
        if let Some(latest) = latest {
            self.around.stop.run_until_cancelled(sleep_until(latest + SETTLING)).await;
        }
        let is_settled = of_activity.is_none() && is_overtaken != Some(false) || self.write().await;
        if is_settled {
            self.seen.lock().unsettled = None;
        }
        is_settled
    }

    async fn read_before(&self, recovery: Recovery<'_>, suspicion: Option<Suspicion>) -> Progress {
        if let Some(Control::Unusable(why)) = self.activities.control.get() {
            return Progress::Undecided(why.clone());
        }
        if let Some(why) = self.seen.lock().why_incomparable.clone() {
            return Progress::Undecided(why);
        }
        let mut wait = self.around.waits.data(self.activities.patience, &self.around.stop);
        while let Some(lack) = recovery().await {
            if !wait.goes_on(&lack, false).await {
                return Progress::Undecided(format!("the store has not recovered: {lack}"));
            }
        }
        if !self.settle().await {
            return Progress::Undecided(
                "a request may still take effect, and the store serves no write".to_owned(),
            );
        }
        let mut before = match self.await_common_state().await {
            Awaited::Met(reading) => reading,
            Awaited::Lasting(reading) => {
                self.note_divergence(&reading);
                return Progress::Decided;
            }
            Awaited::Undecided(why) => return Progress::Undecided(why),
        };
        let mut why = String::new();
        for _ in 1..READINGS_MAX {
            sleep(STILL).await;
            let again = match self.read().await {
                Ok(again) => again,
                Err(failure) => return Progress::Undecided(failure.text),
            };
            let Some((_, change)) = first_change(&before, &again) else {
                return Progress::Restart(Box::new(Comparison { before, begun_s: self.now_s(), suspicion }));
            };
            why = is_restless(&change);
            before = again;
        }
        self.leave_out(CHECK, &why);
        Progress::Undecided(why)
    }

    /// A follower may have promised nothing about data that it still lacks.
    async fn await_common_state(&self) -> Awaited {
        if !self.must_agree() {
            return self.await_reading("`state` fails", &|_| true).await;
        }
        let awaited = self.await_agreement().await;
        // Some protocols notice a gap only at the next write.
        if matches!(awaited, Awaited::Lasting(_)) {
            if !self.write().await {
                return Awaited::Undecided("the nodes differ, and serve no write".to_owned());
            }
            return self.await_agreement().await;
        }
        awaited
    }

    /// `nodes` are the names of those that the fault has hit.
    pub(crate) async fn compare_after(
        &self,
        comparison: Box<Comparison>,
        (fault, nodes): (Fault, &[String]),
        recovery: Recovery<'_>,
    ) -> Progress {
        let Comparison { before, begun_s, suspicion } = *comparison;
        let span_s = [begun_s, self.now_s()];
        let is_same = |now: &Reading| first_change(&before, now).is_none();
        match (
            self.await_reading("the state differs from that before the restart", &is_same).await,
            suspicion,
        ) {
            (Awaited::Met(_), None) => {
                let seen = &mut *self.seen.lock();
                seen.exercised.restarts += 1;
                seen.kept_s = span_s[1];
            }
            (Awaited::Met(later), Some(Suspicion { mut before, after, span_s })) => {
                // A node that has caught up with the writes of the control was only lagging.
                before.retain(|node, lines| {
                    after
                        .get(node)
                        .zip(later.get(node))
                        .is_some_and(|(after, later)| lines.still_differs(after, later))
                });
                if let Some((node, change)) = first_change(&before, &after) {
                    let occasion = Occasion::Restart { fault: fault.to_string(), nodes: nodes.to_vec() };
                    self.note_difference(node, occasion, change, span_s);
                }
            }
            (Awaited::Lasting(after), None) => {
                self.exercise().await;
                return self.read_before(recovery, Some(Suspicion { before, after, span_s })).await;
            }
            (Awaited::Lasting(after), Some(_)) => {
                let line =
                    first_change(&before, &after).map(|(_, change)| change.example()).unwrap_or_default();
                let why =
                    format!("a restart changes `state` even without an activity, as in the line `{line}`");
                self.leave_out(CHECK, &why);
                self.seen.lock().why_incomparable = Some(why.clone());
                return Progress::Undecided(why);
            }
            (Awaited::Undecided(why), _) => return Progress::Undecided(why),
        }
        Progress::Decided
    }
}
