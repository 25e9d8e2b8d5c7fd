//! The final reads: every node must read back everything that was written.

use crate::completion::is_refusal;
use crate::{Clients, Completion, Gap, GapKind, Load, Settings, Wait};
use checker::history::event::OpError;
use futures_util::future::try_join_all;
use std::collections::VecDeque;
use std::io;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::time::Instant;

/// Kinds of errors that a node would repeat.
const PERMANENT: [&str; 3] = ["not_supported", "malformed", "malformed_request"];
/// Number of reads that a node gets at a time at first and after failures, if the load allows as many.
const BATCH_MIN: usize = 4;
/// A node that has answered a batch within this time gets a larger one. A slow node would miss its deadlines.
const BATCH_QUICK: Duration = Duration::from_millis(500);
const KEYS_SHOWN: usize = 5;

/// Why a node has not answered all final reads.
struct Unread {
    /// Whether it has answered any.
    has_served: bool,
    /// The keys of the missing reads, those that failed first.
    keys: Vec<String>,
    error: OpError,
}

impl Unread {
    fn gap(&self, node: &str, has_backlog: bool) -> Gap {
        let shown = self.keys[..self.keys.len().min(KEYS_SHOWN)].join(", ");
        let keys = match self.keys.len() {
            0 => String::new(),
            1 => format!(" of key {shown}"),
            2..=KEYS_SHOWN => format!(" of the keys {shown}"),
            all => format!(" of the keys {shown} and {} more", all - KEYS_SHOWN),
        };
        let sentence = format!("{node} did not answer the final reads{keys}: {}", text(&self.error));
        Gap::new(GapKind::Unread(node.to_owned()), sentence)
            .outage_if(!self.has_served && !has_backlog && !is_permanent(&self.error), Some(node))
    }
}

impl<L: Load> Clients<L> {
    /// Each node gets `limit` for every answer that it owes.
    pub(crate) async fn end(&self, limit: Duration) -> io::Result<Vec<Gap>> {
        if self.settings.rate_per_s == 0 {
            let sentence = "the rate is 0, so no request was sent; a verdict needs --rate 1 or more";
            return Ok(vec![Gap::new(GapKind::NotServed, sentence)]);
        }
        let unrecovered = self.audit(limit).await?;
        let open = L::conclude(self, limit).await?;
        let mut gaps: Vec<Gap> = open.into_iter().map(|why| Gap::new(GapKind::NotSettled, why)).collect();
        let (reads, nodes) = (self.load.final_reads(), &self.settings.nodes);
        let is_read = &AtomicBool::new(false);
        let read = |(node, name): (usize, &String)| {
            // A silent node has had its time.
            let is_silent =
                unrecovered.iter().any(|gap| gap.is_outage && gap.kind == GapKind::Unread(name.clone()));
            self.read_all(node, &reads, is_read, if is_silent { Duration::ZERO } else { limit })
        };
        let served_late = self.load.served_late();
        let unread = try_join_all(nodes.iter().enumerate().map(read)).await?;
        let has_backlog = self.load.served_late() > served_late;
        gaps.extend(
            nodes
                .iter()
                .zip(&unread)
                .filter_map(|(node, unread)| Some(unread.as_ref()?.gap(node, has_backlog))),
        );
        let is_told = |gap: &Gap| {
            matches!(gap.kind, GapKind::Unread(_)) && gaps.iter().any(|told| told.kind == gap.kind)
        };
        let untold: Vec<Gap> = unrecovered.iter().filter(|gap| !is_told(gap)).cloned().collect();
        gaps.extend(untold);
        Ok(gaps)
    }

    /// Sends all reads to a node, in batches. A failed one is repeated as a new operation after all others, so that it hides
    /// no loss of theirs. `is_read` tells whether some node has answered them all.
    async fn read_all(
        &self,
        node: usize,
        reads: &[L::Op],
        is_read: &AtomicBool,
        limit: Duration,
    ) -> io::Result<Option<Unread>> {
        let Settings { nodes, waits, stop, .. } = &self.settings;
        let mut waiting: VecDeque<(&L::Op, Option<OpError>)> =
            reads.iter().map(|read| (read, None)).collect();
        let (mut processes, mut size) = (Vec::new(), BATCH_MIN);
        // The limit begins with a failure, since one lost answer can take all of it.
        let mut wait: Option<Wait> = None;
        while !waiting.is_empty() {
            size = size.min(L::FINAL_READS_AT_ONCE).min(waiting.len()).max(1);
            processes.resize_with(processes.len().max(size), || self.late_process(node));
            let begun = Instant::now();
            let batch = waiting.drain(..size).map(|(read, _)| read).collect::<Vec<_>>();
            let renewed: Vec<L::Op> = batch.iter().map(|read| self.load.renew(read)).collect();
            let calls = renewed.iter().zip(&mut processes).map(|(read, process)| self.call(process, read));
            let completions = try_join_all(calls).await?;
            if self.has_sole_server() && is_read.load(Relaxed) && completions.iter().all(is_refusal) {
                return Ok(None);
            }
            let mut answered = 0;
            for (read, completion) in batch.iter().zip(completions) {
                match completion {
                    Completion::Ok(..) => answered += 1,
                    Completion::Fail(error) if L::answers_read(read, &error) => answered += 1,
                    Completion::Fail(error) | Completion::Info(error) => {
                        waiting.push_back((read, Some(error)))
                    }
                }
            }
            let is_quick = begun.elapsed() < BATCH_QUICK;
            if answered == size {
                size *= if is_quick { 4 } else { 1 };
                wait = None;
                continue;
            }
            size = answered.max(BATCH_MIN);
            // The reads may only have conflicted with each other. After a pause they would do so again, and use up the limit.
            if answered > 0 && is_quick {
                wait = None;
                continue;
            }
            let wait = wait.get_or_insert_with(|| waits.service(limit, stop));
            if answered > 0 {
                wait.note_progress();
            }
            // Only a node that answers no read at all is said not to recover.
            let would_accuse = waits.for_service && waiting.len() == reads.len();
            let lack = format!("{} has not answered {} final reads", nodes[node], waiting.len());
            if waiting.iter().all(|(_, error)| error.as_ref().is_some_and(is_permanent))
                || !wait.goes_on(&lack, would_accuse).await
            {
                break;
            }
        }
        is_read.fetch_or(waiting.is_empty(), Relaxed);
        let Some(error) = waiting.iter().rev().find_map(|(_, error)| error.clone()) else { return Ok(None) };
        waiting.make_contiguous().sort_by_key(|(_, error)| error.is_none());
        let keys = waiting.iter().filter_map(|(read, _)| L::invocation(read).key).collect();
        Ok(Some(Unread { has_served: waiting.len() < reads.len(), keys, error }))
    }
}

/// Whether a node would repeat the error.
pub fn is_permanent(error: &OpError) -> bool {
    PERMANENT.contains(&&*error.kind)
}

/// The error as a short part of a sentence.
pub fn text(error: &OpError) -> String {
    const CHARS_MAX: usize = 240;
    let detail: String = error.text.chars().take(CHARS_MAX).collect();
    format!("{}: {}", error.kind, detail.replace(char::is_control, " "))
        .trim_end_matches([':', ' '])
        .to_owned()
}
