//! The text of a plan.

use super::{Plan, Shell};
use crate::time::SECOND;
use server::watch::Limits;
use std::fmt;

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Plan { seed, nodes, workload, clients, rate, .. } = self;
        write!(f, "seed {seed}: {nodes} members, {workload} with {clients} clients at {rate} op/s ")?;
        writeln!(f, "for {} s, then healing", self.safety_us / SECOND)?;
        writeln!(f, "  clients wait {} ms for an answer", self.deadline_us / 1000)?;
        let Plan {
            delay_us, loss_percent, duplicate_percent, late_percent, flush_us, snapshot_count, ..
        } = self;
        let Plan { entries_kept, log_window_bytes, segment_bytes, chunk_bytes, scrub, parked_max, .. } = self;
        writeln!(
            f,
            "  messages take {delay_us} us, {loss_percent}% lost, {duplicate_percent}% twice, {late_percent}% late; \
             flushes take {flush_us} us; image every {snapshot_count} entries, {entries_kept} kept; \
             log window of {log_window_bytes} bytes, segments of {segment_bytes}, image chunks of {chunk_bytes}; \
             {scrub} versions freed at once; at most {parked_max} requests wait for a leader; crashes {}",
            if self.torn { "tear writes" } else { "lose what was not flushed" }
        )?;
        let raft::Config { election_ticks, heartbeat_ticks, pre_vote, check_quorum, .. } = self.core;
        writeln!(
            f,
            "  elections after {election_ticks} ticks, heartbeats every {heartbeat_ticks}, ticks {}; pre-vote {}, \
             check of the quorum {}; at most {} bytes and {} appends under way",
            if self.simultaneous_ticks { "in step" } else { "as they come" },
            if pre_vote { "on" } else { "off" },
            if check_quorum { "on" } else { "off" },
            self.core.max_append_bytes,
            self.core.max_inflight,
        )?;
        writeln!(
            f,
            "  an image pauses {} ticks in 60 chunks; at most {} bytes are uncommitted, and {} leases expire at once; progress every {} \
             ms; members notice that a peer is down: {}",
            self.image_ticks,
            self.core.max_uncommitted_bytes,
            self.expire_max,
            self.progress_us / 1000,
            self.notices_disconnects,
        )?;
        writeln!(
            f,
            "  watchers stall for {} ms; an isolated leader appends {} entries; members probe reads: {}, read their \
             images back: {}; faults interrupt membership changes: {}, and installations of images: {}",
            self.stall_us / 1000,
            self.isolated_entries,
            self.probes_reads,
            self.rereads_images,
            self.interrupts_changes,
            self.interrupts_installs,
        )?;
        let shell = self.shell();
        writeln!(
            f,
            "  members give a request up after {} ms, and apply {} entries at once after {} us, with at most {} waiting; \
             a head start of elections: {}; large images delay the next: {}; sockets hold {} bytes, and windows {}",
            shell.request_us / 1000,
            shell.batch_entries,
            shell.apply_us,
            shell.unapplied_max,
            shell.has_head_start,
            shell.weighs_images,
            shell.socket_bytes,
            shell.window_bytes,
        )?;
        let Shell { uses_gateway, backs_up, compares, reads_pages, audits_steps, quota_bytes, .. } = shell;
        writeln!(
            f,
            "  calls as JSON: {uses_gateway}; backups: {backs_up}; members compare their data: {compares}; pages are \
             read: {reads_pages}; each step is audited: {audits_steps}; a quota to fill: {quota_bytes} bytes; \
             calm: {}",
            self.is_calm()
        )?;
        if shell.moves_members {
            writeln!(f, "  members move to other peer URLs")?;
        }
        if self.watches != Limits::default() {
            let Limits { retained_bytes, inbox_bytes, queued_items, queued_bytes, .. } = self.watches;
            let Limits { merged_bytes, history_bytes, fragment_bytes, .. } = self.watches;
            writeln!(
                f,
                "  for watches at most {retained_bytes} bytes are held, {inbox_bytes} of them undistributed; a stream \
                 queues {queued_items} items or {queued_bytes} bytes, merges up to {merged_bytes}, and reads \
                 {history_bytes} of history at once; fragments have at most {fragment_bytes} bytes",
            )?;
        }
        for (number, fault) in (1..).zip(&self.faults) {
            writeln!(f, "  fault {number:>2}: {fault}")?;
        }
        Ok(())
    }
}
