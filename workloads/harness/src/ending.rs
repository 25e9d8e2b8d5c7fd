//! After healing: every node must read back everything that was written, and the store must take a write.

use crate::{Clients, Completion, Gap, GapKind, Load, clients::is_service, open_loop::REFUSED_PAUSE};
use checker::history::event::OpError;
use futures_util::future::join_all;
use std::{
    io,
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    time::Duration,
};
use tokio::time::{Instant, sleep};

/// Kinds of errors that a node would repeat.
const PERMANENT: [&str; 3] = ["not_supported", "malformed", "malformed_request"];

impl<L: Load> Clients<L> {
    /// Each node gets `limit` for every answer that it owes.
    pub(crate) async fn end(&self, limit: Duration) -> io::Result<Vec<Gap>> {
        let open = L::conclude(self, limit).await?;
        let mut gaps: Vec<Gap> = open.into_iter().map(|why| Gap::new(GapKind::NotSettled, why)).collect();
        let (reads, nodes) = (self.load.final_reads(), &self.settings.nodes);
        let read = join_all((0..nodes.len()).map(|node| self.read_all(node, &reads, limit))).await;
        let mut silent: Vec<Option<String>> = read.into_iter().collect::<io::Result<_>>()?;
        // Not recorded, since the checks would miss it in the final reads.
        let is_written = AtomicBool::new(false);
        let answering: Vec<usize> = (0..nodes.len()).filter(|node| silent[*node].is_none()).collect();
        let written =
            join_all(answering.iter().map(|node| self.write(*node, !reads.is_empty(), &is_written, limit)));
        let mut refusal = None;
        for (&node, failure) in answering.iter().zip(written.await) {
            let Some((has_served, error)) = failure else { continue };
            if has_served {
                refusal.get_or_insert(format!("{}: {}", nodes[node], text(&error)));
            } else {
                silent[node] = Some(format!("served no request after healing: {}", text(&error)));
            }
        }
        for (node, why) in nodes.iter().zip(silent) {
            gaps.extend(why.map(|why| Gap::new(GapKind::Unread(node.clone()), format!("{node} {why}"))));
        }
        if let Some(refusal) = refusal.filter(|_| !is_written.load(Relaxed)) {
            gaps.push(Gap::new(GapKind::NotSettled, format!("no write succeeded after healing; {refusal}")));
        }
        Ok(gaps)
    }

    /// Sends all reads to a node. A failed one is repeated as a new operation. Returns why the node did not answer.
    async fn read_all(&self, node: usize, reads: &[L::Op], limit: Duration) -> io::Result<Option<String>> {
        let mut process = self.late_process(node);
        for read in reads {
            let begun = Instant::now();
            while let Completion::Fail(error) | Completion::Info(error) =
                self.call(&mut process, read).await?
            {
                if !self.tries_again(&error, begun, limit).await {
                    return Ok(Some(format!("did not answer the final reads: {}", text(&error))));
                }
            }
        }
        Ok(None)
    }

    /// Writes to a node until it has served, and some node has taken a write. Otherwise returns whether it has served, and
    /// its last error.
    async fn write(
        &self,
        node: usize,
        mut has_served: bool,
        is_written: &AtomicBool,
        limit: Duration,
    ) -> Option<(bool, OpError)> {
        let begun = Instant::now();
        loop {
            let write = self.load.last_write()?;
            let completion = self.load.execute(&write, &mut self.late_process(node).client).await;
            has_served |= is_service(&completion);
            let (Completion::Fail(error) | Completion::Info(error)) = completion else {
                is_written.store(true, Relaxed);
                return None;
            };
            if has_served && is_written.load(Relaxed) {
                return None;
            }
            if !self.tries_again(&error, begun, limit).await {
                return Some((has_served, error));
            }
        }
    }

    /// Pauses and returns true, unless another try is of no use.
    async fn tries_again(&self, error: &OpError, begun: Instant, limit: Duration) -> bool {
        begun.elapsed() < limit
            && !PERMANENT.contains(&&*error.kind)
            && self.settings.stop.run_until_cancelled(sleep(REFUSED_PAUSE)).await.is_some()
    }
}

fn text(error: &OpError) -> String {
    const CHARS_MAX: usize = 240;
    let detail: String = error.text.chars().take(CHARS_MAX).collect();
    format!("{}: {}", error.kind, detail.replace(char::is_control, " "))
        .trim_end_matches([':', ' '])
        .to_owned()
}
