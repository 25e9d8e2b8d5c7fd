//! The errors of TCP that a Unix socket lacks, or reports in another way.

use super::net::Abort;
use super::state::{Call, Machine, Step};
use crate::kernel::descriptor::{Descriptor, has_hung_up};
use crate::kernel::sys::{self, fail};
use nix::libc;
use std::io;

impl Machine {
    /// Returns the time at which the network next has work.
    pub(crate) fn advance_network(&mut self) -> io::Result<i64> {
        let next = self.network.advance(self.clock.now())?;
        self.abort_sockets();
        Ok(next)
    }

    pub(crate) fn abort_sockets(&mut self) {
        for Abort { owner, errno, peer } in std::mem::take(&mut self.network.aborts) {
            // A listener stands for its connections until they are accepted.
            let Some(socket) =
                self.network.ports.sockets.get_mut(&owner).filter(|socket| socket.connection.is_some())
            else {
                continue;
            };
            socket.error = Some(errno);
            socket.is_aborted = true;
            let (pid, descriptor) = socket.user;
            // A peer that closes with an unread byte gives the socket POLLERR.
            if !has_hung_up(&peer)
                && let Some(file) = self.find_socket(pid, descriptor, owner)
            {
                let _ = file.write_some(&[0]);
            }
        }
    }

    pub(crate) fn take_error(&mut self, file: &Descriptor) -> io::Result<Option<i32>> {
        let error = self.tcp(file).and_then(|socket| socket.error.take());
        if error.is_some() {
            file.socket().take_error()?;
        }
        Ok(error)
    }

    /// The end of a read that the kernel must not execute. Bytes that arrived before a reset can still be read.
    pub(crate) fn before_receive(&mut self, call: &Call, file: &Descriptor) -> io::Result<Option<Step>> {
        let Some(socket) = self.tcp(file) else { return Ok(None) };
        match socket.error {
            _ if socket.connection.is_none() || socket.connected > Some(0) => fail(libc::ENOTCONN),
            Some(_) if sys::unread_bytes(&file.file)? > 0 => Ok(None),
            // The stream had ended before the reset.
            Some(libc::EPIPE) => Ok(Some(Step::Return(0))),
            Some(errno) => self.take_error(file).and_then(|_| fail(errno)),
            None => {
                if call.number != libc::SYS_splice {
                    socket.user = (call.pid, call.args[0]);
                }
                Ok(None)
            }
        }
    }

    /// The same for a write.
    pub(crate) fn before_send(&mut self, call: &Call, file: &Descriptor) -> io::Result<Option<Step>> {
        let Some(socket) = self.tcp(file) else { return Ok(None) };
        if socket.connection.is_none() {
            if call.message_flags() & libc::MSG_NOSIGNAL == 0 {
                sys::kill(call.pid, Some(call.tid), libc::SIGPIPE);
                self.note_signal(call.pid, Some(call.tid));
            }
            return fail(libc::EPIPE);
        }
        match self.take_error(file)? {
            // The kernel gives that error itself, with SIGPIPE.
            None | Some(libc::EPIPE) => Ok(None),
            Some(errno) => fail(errno),
        }
    }
}
