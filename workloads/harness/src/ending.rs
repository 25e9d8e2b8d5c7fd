//! The final reads: every node must read back everything that was written.

use crate::open_loop::REFUSED_PAUSE;
use crate::{Clients, Completion, Gap, GapKind, Load};
use checker::history::event::OpError;
use futures_util::future::try_join_all;
use std::collections::VecDeque;
use std::io;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Kinds of errors that a node would repeat.
const PERMANENT: [&str; 3] = ["not_supported", "malformed", "malformed_request"];
/// Number of reads that a node gets at a time at first and after failures, if the load allows as many.
const BATCH_MIN: usize = 4;
/// A node that has answered a batch within this time gets a larger one. A slow node would miss its deadlines.
const BATCH_QUICK: Duration = Duration::from_millis(500);
/// Batches with a failed read may take this many times the limit for one answer, in all.
const FAILING_TIMES: u32 = 3;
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
            .outage_if(!self.has_served && !has_backlog && !is_permanent(&self.error))
    }
}

impl<L: Load> Clients<L> {
    /// Each node gets `limit` for every answer that it owes.
    pub(crate) async fn end(&self, limit: Duration) -> io::Result<Vec<Gap>> {
        if self.settings.rate_per_s == 0 {
            let sentence = "the rate is 0, so no request was sent; a verdict needs --rate 1 or more";
            return Ok(vec![Gap::new(GapKind::NotServed, sentence)]);
        }
        let unrecovered = self.recover(limit).await?;
        let open = L::conclude(self, limit).await?;
        let mut gaps: Vec<Gap> = open.into_iter().map(|why| Gap::new(GapKind::NotSettled, why)).collect();
        let (reads, nodes) = (self.load.final_reads(), &self.settings.nodes);
        let read = |(node, name): (usize, &String)| {
            // A silent node has had its time.
            let is_silent =
                unrecovered.iter().any(|gap| gap.is_outage && gap.kind == GapKind::Unread(name.clone()));
            self.read_all(node, &reads, if is_silent { Duration::ZERO } else { limit })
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
    /// no loss of theirs.
    async fn read_all(&self, node: usize, reads: &[L::Op], limit: Duration) -> io::Result<Option<Unread>> {
        let mut waiting: VecDeque<(&L::Op, Option<OpError>)> =
            reads.iter().map(|read| (read, None)).collect();
        let (mut processes, mut size) = (Vec::new(), BATCH_MIN);
        let (mut progress, mut failing) = (Instant::now(), Duration::ZERO);
        let mut patience = self.settings.waits.service(limit);
        while !waiting.is_empty() {
            size = size.min(L::FINAL_READS_AT_ONCE).min(waiting.len()).max(1);
            processes.resize_with(processes.len().max(size), || self.late_process(node));
            let begun = Instant::now();
            let batch = waiting.drain(..size).map(|(read, _)| read).collect::<Vec<_>>();
            let renewed: Vec<L::Op> = batch.iter().map(|read| self.load.renew(read)).collect();
            let calls = renewed.iter().zip(&mut processes).map(|(read, process)| self.call(process, read));
            let mut answered = 0;
            for (read, completion) in batch.iter().zip(try_join_all(calls).await?) {
                match completion {
                    Completion::Ok(..) => (answered, progress) = (answered + 1, Instant::now()),
                    Completion::Fail(error) if L::answers_read(read, &error) => {
                        (answered, progress) = (answered + 1, Instant::now())
                    }
                    Completion::Fail(error) | Completion::Info(error) => {
                        waiting.push_back((read, Some(error)))
                    }
                }
            }
            if answered == size {
                size *= if begun.elapsed() < BATCH_QUICK { 4 } else { 1 };
                continue;
            }
            // One lost answer can take the whole limit.
            if failing.is_zero() {
                progress = Instant::now();
            }
            (size, failing) = (answered.max(BATCH_MIN), failing + begun.elapsed() + REFUSED_PAUSE);
            let is_hopeless = answered == 0
                && (waiting.iter().all(|(_, error)| error.as_ref().is_some_and(is_permanent))
                    || !self.pause().await);
            let is_overdue = progress.elapsed() >= limit && answered == 0 || failing >= limit * FAILING_TIMES;
            // Only a node that answers no read at all is said not to recover.
            if is_hopeless || is_overdue && (waiting.len() < reads.len() || !patience.allows_retry()) {
                break;
            }
        }
        let Some(error) = waiting.iter().rev().find_map(|(_, error)| error.clone()) else { return Ok(None) };
        waiting.make_contiguous().sort_by_key(|(_, error)| error.is_none());
        let keys = waiting.iter().filter_map(|(read, _)| L::invocation(read).key).collect();
        Ok(Some(Unread { has_served: waiting.len() < reads.len(), keys, error }))
    }

    /// Pauses before another try and returns true, unless the run is stopped.
    pub(crate) async fn pause(&self) -> bool {
        self.settings.stop.run_until_cancelled(sleep(REFUSED_PAUSE)).await.is_some()
    }
}

pub(crate) fn is_permanent(error: &OpError) -> bool {
    PERMANENT.contains(&&*error.kind)
}

pub(crate) fn text(error: &OpError) -> String {
    const CHARS_MAX: usize = 240;
    let detail: String = error.text.chars().take(CHARS_MAX).collect();
    format!("{}: {}", error.kind, detail.replace(char::is_control, " "))
        .trim_end_matches([':', ' '])
        .to_owned()
}
