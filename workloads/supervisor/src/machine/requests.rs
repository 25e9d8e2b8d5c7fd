//! Executes the requests of supervised programs.

use super::disk::Disk;
use super::state::{Armed, Call, Machine, Step, Thread};
use crate::kernel::sys::{fail, fatal};
use crate::kernel::time::MICROSECOND;
use crate::{DiskState, Request};
use nix::libc;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::io;
use std::time::Duration;

const REQUEST_BYTES_MAX: u64 = 16 << 20;

impl Machine {
    pub(crate) fn prctl(&mut self, call: &mut Call) -> io::Result<Step> {
        if call.int(0) == libc::PR_SET_PDEATHSIG {
            // The kernel would end the process at a moment of its own.
            let signal @ 0..=64 = call.int(1) else { return fail(libc::EINVAL) };
            self.process(call.pid)?.death_signal = signal;
            return Ok(Step::Return(0));
        }
        let [_, address, length, answer_address, room, _] = call.args;
        let mut request = vec![0; length.min(REQUEST_BYTES_MAX) as usize];
        call.memory().read_into(address, &mut request)?;
        let Ok(request) = serde_json::from_slice(&request) else { return fail(libc::EINVAL) };
        let answer = self.on_request(call, request)?.to_string();
        if answer.len() as u64 <= room {
            call.memory().write(answer_address, answer.as_bytes())?;
        }
        Ok(Step::Return(answer.len() as i64))
    }

    fn on_request(&mut self, call: &Call, request: Request) -> io::Result<Value> {
        match request {
            Request::Ping => {}
            Request::Join(host) => {
                self.hosts.entry(host).or_default();
                self.thread(call.tid)?.host = host;
            }
            Request::Serve { extra_uptime } => {
                self.process(call.pid)?.extra_uptime = Some(extra_uptime.as_nanos() as i64)
            }
            Request::Uptime { pid } => {
                return Ok(json!(self.process(pid)?.extra_uptime.map(|ns| Duration::from_nanos(ns as u64))));
            }
            Request::SetClock { host, offset_us } => {
                let clock = self.hosts.entry(host).or_default();
                let jump = offset_us * MICROSECOND - clock.offset;
                clock.offset += jump;
                // Deadlines that are a time of day have moved.
                for timer in
                    self.timers.iter_mut().filter(|timer| timer.follows == Some(host) && !timer.has_expired)
                {
                    timer.due -= jump;
                }
                self.threads.values_mut().filter(|thread| thread.host == host).for_each(Thread::wake);
            }
            Request::SetRate { host, fast_ppm } => {
                self.hosts.entry(host).or_default().set_rate(self.clock.now(), fast_ppm);
                self.threads.values_mut().filter(|thread| thread.host == host).for_each(Thread::wake);
            }
            Request::ClockState(host) => {
                return Ok(json!(self.hosts.entry(host).or_default().state(self.clock.now())));
            }
            Request::SetRules { layer, rules } => self.network.set_rules(layer, rules),
            Request::Counts { layer } => {
                let counts = &self.network.links.layers.entry(layer).or_default().counts;
                return Ok(counts.iter().map(|([from, to], counts)| json!([from, to, counts])).collect());
            }
            Request::Mount(host, root) => {
                let disk = Disk::new(&root, self.disk_model, ChaCha8Rng::from_rng(&mut self.schedule))?;
                self.disks.insert(host, disk);
            }
            Request::Sync(host) => {
                self.disks.get_mut(&host).map_or(Ok(()), Disk::sync_all).map_err(fatal("syncing a disk"))?
            }
            Request::CommitJournal(host) => {
                let committed = self.disks.get_mut(&host).map_or(Ok(()), Disk::commit_journal);
                committed.map_err(fatal("committing a journal"))?
            }
            Request::CountSyncs(host) => return Ok(json!(self.disks.get(&host).map(|disk| disk.syncs))),
            Request::SetDisk(host, state) => {
                let Some(disk) = self.disks.get_mut(&host) else { return fail(libc::ENODEV) };
                // ext4 turns read-only by aborting its journal, so a new mount finds only what was synced.
                let was_aborted = std::mem::replace(&mut disk.state, state) == DiskState::ReadOnly;
                if state == DiskState::Off || was_aborted {
                    disk.lose_power().map_err(fatal("taking back unsynced changes"))?;
                    self.outcome.power_losses += 1;
                }
            }
            Request::Arm(failpoint) => {
                self.failpoints.push(Armed { failpoint: Some(failpoint), ..Armed::default() });
                return Ok(json!(self.failpoints.len() - 1));
            }
            Request::Disarm(number) => self.disarm(number)?,
            Request::Seen(number) => {
                return Ok(json!(self.failpoints.get(number).map(|armed| armed.tally.seen())));
            }
            Request::Hits(number) => return Ok(json!(self.failpoints.get(number).map(|armed| &armed.hits))),
            Request::Release => self.is_released = true,
        }
        Ok(Value::Null)
    }
}
