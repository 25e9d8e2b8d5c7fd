//! `signalfd`. Its signals stay pending in the kernel until the reader itself takes them with `sigtimedwait`.

use super::clock::ZEROS;
use super::mailboxes::silence;
use super::state::{Call, Machine, Mailbox, Step};
use crate::kernel::descriptor::Descriptor;
use crate::kernel::sys::fail;
use nix::libc::{self, signalfd_siginfo};
use std::io;
use std::mem::offset_of;

/// Offsets in the kernel's `siginfo_t`, whose fields after the code depend on the sender. Source: sigaction(2).
const SENDER: usize = 16;
const VALUE: usize = 24;
const SET_BYTES: u64 = 8;

impl Machine {
    pub(crate) fn signalfd(&mut self, call: &mut Call) -> io::Result<Step> {
        if call.args[2] != SET_BYTES {
            return fail(libc::EINVAL);
        }
        let [set] = call.memory().read_words(call.args[1])?;
        if call.int(0) != -1 {
            let file = self.descriptor(call.pid, call.args[0])?;
            let Some(Mailbox::Signals(old)) = self.mailboxes.get_mut(&file.stat.st_ino) else {
                return fail(libc::EINVAL);
            };
            *old = set;
            return Ok(Step::Return(call.int(0).into()));
        }
        let flags = if call.number == libc::SYS_signalfd4 { call.int(3) } else { 0 };
        let (descriptor, inode) = self.create_mailbox(call, flags, Mailbox::Signals(set))?;
        self.process(call.pid)?.signal_queues.push((descriptor, inode));
        Ok(Step::Return(descriptor as i64))
    }

    /// Makes each `signalfd` of a thread that polls readable if, and only if, the thread has one of its signals.
    pub(crate) fn update_signal_queues(&mut self, call: &Call) -> io::Result<()> {
        let mut queues = std::mem::take(&mut self.process(call.pid)?.signal_queues);
        let pending = if queues.is_empty() { 0 } else { call.memory().pending_signals() };
        queues.retain(|&(descriptor, inode)| {
            let Some(&Mailbox::Signals(set)) = self.mailboxes.get(&inode) else { return false };
            let Some(file) = self.find_socket(call.pid, descriptor, inode) else { return false };
            if pending & set == 0 {
                silence(&file);
            } else if file.is_ready(libc::POLLIN).is_ok_and(|is_ready| !is_ready) {
                self.ring(inode);
            }
            true
        });
        self.process(call.pid)?.signal_queues = queues;
        Ok(())
    }

    /// The record of the next signal of the set. The reader's buffer first holds the set, and then the kernel's record.
    pub(crate) fn take_signal(
        &mut self,
        call: &Call,
        file: &Descriptor,
        set: u64,
        buffer: u64,
    ) -> io::Result<Option<Vec<u8>>> {
        silence(file);
        if call.memory().pending_signals() & set == 0 {
            return Ok(None);
        }
        call.memory().write_words(buffer, [set])?;
        self.substitute(call, libc::SYS_rt_sigtimedwait, &[buffer, buffer, ZEROS, SET_BYTES])?;
        self.update_signal_queues(call)?;
        Ok(Some(record_of(&call.memory().read(buffer)?)))
    }
}

/// Source: signalfd(2).
fn record_of(info: &[u8; size_of::<libc::siginfo_t>()]) -> Vec<u8> {
    let int = |offset: usize| i32::from_ne_bytes(*info[offset..].first_chunk().expect("it is in the record"));
    let mut record = vec![0; size_of::<signalfd_siginfo>()];
    let mut copy =
        |to: usize, from: usize, bytes: usize| record[to..][..bytes].copy_from_slice(&info[from..][..bytes]);
    // Signal, error and code.
    copy(0, 0, 12);
    let code = int(offset_of!(libc::siginfo_t, si_code));
    if code == libc::SI_TIMER {
        copy(offset_of!(signalfd_siginfo, ssi_tid), SENDER, 4);
    } else {
        // Process and user.
        copy(offset_of!(signalfd_siginfo, ssi_pid), SENDER, 8);
    }
    if code < 0 {
        copy(offset_of!(signalfd_siginfo, ssi_int), VALUE, 4);
        copy(offset_of!(signalfd_siginfo, ssi_ptr), VALUE, 8);
    } else if code > 0 && int(0) == libc::SIGCHLD {
        copy(offset_of!(signalfd_siginfo, ssi_status), VALUE, 4);
    }
    record
}
