//! `timerfd` and `signalfd`. A real one follows real time, or is ready only for the process that has the signal. So the program
//! gets a Unix socket, which holds one datagram while it must be readable, and the supervisor answers its reads.

use super::state::{Call, Machine, Mailbox, Step};
use super::streams::buffers;
use crate::kernel::descriptor::{Descriptor, address_of, is_bound};
use crate::kernel::sys::{Inode, fail};
use nix::libc;
use std::io;
use std::mem::MaybeUninit;

/// Closed ones are looked for whenever their number reaches a multiple of this.
const SWEEP_EVERY: usize = 32;

impl Machine {
    /// The flags of `timerfd` and `signalfd` have the values of those of sockets. Returns the descriptor and the inode.
    pub(crate) fn create_mailbox(
        &mut self,
        call: &Call,
        flags: i32,
        mailbox: Mailbox,
    ) -> io::Result<(u64, Inode)> {
        if flags & !(libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC) != 0 {
            return fail(libc::EINVAL);
        }
        let args = [libc::AF_UNIX as u64, (libc::SOCK_DGRAM | flags) as u64, 0];
        let descriptor = self.substitute(call, libc::SYS_socket, &args)?;
        let copy = self.descriptor(call.pid, descriptor)?;
        copy.socket().bind(&address_of(copy.stat.st_ino))?;
        self.mailboxes.insert(copy.stat.st_ino, mailbox);
        if self.mailboxes.len().is_multiple_of(SWEEP_EVERY) {
            self.mailboxes.retain(|inode, _| is_bound(*inode));
            self.timers
                .retain(|timer| timer.mailbox().is_none_or(|inode| self.mailboxes.contains_key(&inode)));
        }
        Ok((descriptor, copy.stat.st_ino))
    }

    pub(crate) fn is_mailbox(&self, file: &Descriptor) -> bool {
        file.is(libc::S_IFSOCK) && self.mailboxes.contains_key(&file.stat.st_ino)
    }

    /// Makes it readable, unless it is closed.
    pub(crate) fn ring(&self, mailbox: Inode) {
        let _ = self.bell.send_to_with_flags(&[0], &address_of(mailbox), libc::MSG_DONTWAIT);
    }

    pub(crate) fn read_mailbox(&mut self, call: &Call, file: Descriptor) -> io::Result<Step> {
        if !matches!(call.number, libc::SYS_read | libc::SYS_readv | libc::SYS_preadv2) {
            return fail(libc::ENOTSOCK);
        }
        let [address, room] = buffers(call)?.first().copied().unwrap_or_default();
        let record = match self.mailboxes[&file.stat.st_ino] {
            Mailbox::Timer if room >= 8 => {
                self.take_expirations(&file).map(|count| count.to_ne_bytes().to_vec())
            }
            Mailbox::Signals(set) if room >= size_of::<libc::signalfd_siginfo>() as u64 => {
                self.take_signal(call, &file, set, address)?
            }
            Mailbox::Timer | Mailbox::Signals(_) => return fail(libc::EINVAL),
        };
        match record {
            Some(record) => call.memory().write(address, &record).map(|()| Step::Return(record.len() as i64)),
            None if file.blocks()? => self.block(call, file, libc::POLLIN),
            None => fail(libc::EAGAIN),
        }
    }
}

pub(crate) fn silence(mailbox: &Descriptor) {
    while mailbox.socket().recv_with_flags(&mut [MaybeUninit::uninit()], libc::MSG_DONTWAIT).is_ok() {}
}
