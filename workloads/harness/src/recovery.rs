//! After healing: every node must serve, and the store must take a write.
//!
//! These writes are in the history and come before the final reads, so a node that misses them is found out. The load may
//! have ended before the store took any write again.

use crate::clients::is_service;
use crate::ending::{is_permanent, text};
use crate::{Clients, Completion, Gap, GapKind, Load};
use checker::history::event::OpError;
use futures_util::future::try_join_all;
use std::io;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// Number of operations of the load that follow a failed write. A replica may serve only reads, and a conditional write may
/// need what they find.
const OTHER_TRIES: usize = 2;

/// A node that took no write although it had to, or served nothing.
struct Refusal {
    has_served: bool,
    /// Whether the store was still serving earlier requests when the wait ended.
    has_backlog: bool,
    /// That of its last write.
    error: OpError,
}

impl<L: Load> Clients<L> {
    /// Gives each node `limit`, and returns the missing evidence. A second call sends nothing.
    pub(crate) async fn recover(&self, limit: Duration) -> io::Result<&[Gap]> {
        Ok(self.recovery.get_or_try_init(|| self.write_to_all(limit)).await?)
    }

    async fn write_to_all(&self, limit: Duration) -> io::Result<Vec<Gap>> {
        if self.settings.rate_per_s == 0 {
            return Ok(Vec::new());
        }
        let nodes = &self.settings.nodes;
        let is_written = AtomicBool::new(false);
        let refusals =
            try_join_all((0..nodes.len()).map(|node| self.write(node, &is_written, limit))).await?;
        let mut gaps: Vec<Gap> = Vec::new();
        for (node, refusal) in nodes.iter().zip(refusals) {
            let Some(Refusal { has_served, has_backlog, error }) = refusal else { continue };
            let mut why = text(&error);
            if has_backlog {
                why += "; the store was still serving earlier requests, so lower --rate";
            }
            let gap = if !has_served {
                Gap::new(
                    GapKind::Unread(node.clone()),
                    format!("{node} served no request after healing: {why}"),
                )
            } else if !is_written.load(Relaxed) {
                if gaps.iter().any(|gap| gap.kind == GapKind::NotSettled) {
                    continue;
                }
                Gap::new(GapKind::NotSettled, format!("no write succeeded after healing; {node}: {why}"))
            } else if self.writers.all_take_writes() {
                let sentence =
                    format!("{node} took no write after healing, although all nodes did before: {why}");
                Gap::new(GapKind::NotSettled, sentence)
            } else {
                continue;
            };
            gaps.push(gap.outage_if(!is_permanent(&error) && !has_backlog));
        }
        Ok(gaps)
    }

    /// Writes to a node until it takes the write. In a store where only some nodes do, it is enough that this node serves
    /// and another one has taken a write.
    async fn write(
        &self,
        node: usize,
        is_written: &AtomicBool,
        limit: Duration,
    ) -> io::Result<Option<Refusal>> {
        // The limit begins with the first failure, since one lost answer can take all of it.
        let mut patience = None;
        let mut served_late = self.load.served_late();
        let mut process = self.late_process(node);
        let mut has_served = false;
        while let Some(write) = self.load.last_write() {
            let completion = self.call(&mut process, &write).await?;
            has_served |= is_service(&completion);
            let (Completion::Fail(error) | Completion::Info(error)) = completion else {
                is_written.store(true, Relaxed);
                break;
            };
            let waits = &self.settings.waits;
            let patience = patience.get_or_insert_with(|| waits.service(limit));
            let served_before = std::mem::replace(&mut served_late, self.load.served_late());
            if served_late > served_before {
                patience.note_progress();
            }
            for _ in 0..OTHER_TRIES {
                if patience.is_over(waits.for_service) {
                    break;
                }
                has_served |= is_service(&self.call(&mut process, &self.load.next()).await?);
            }
            if has_served && is_written.load(Relaxed) && !self.writers.all_take_writes() {
                break;
            }
            if is_permanent(&error) || patience.is_over(waits.for_service) || !self.pause().await {
                return Ok(Some(Refusal { has_served, has_backlog: patience.is_progressing(), error }));
            }
        }
        Ok(None)
    }
}
