//! `sendfile`, `splice` and `copy_file_range`: the kernel moves bytes from one descriptor to another.

use super::files::Write;
use super::state::{Call, Machine, Step};
use super::streams::CHUNK;
use crate::kernel::descriptor::Descriptor;
use crate::kernel::sys;
use nix::libc;
use std::io::{self, Seek, SeekFrom};
use std::os::unix::fs::FileExt;

/// One end of a copy.
struct Side {
    file: Descriptor,
    /// The address of the offset; 0 for the position of the descriptor.
    offset: u64,
}

impl Side {
    fn given_offset(&self, call: &Call) -> io::Result<Option<u64>> {
        if self.offset == 0 {
            Ok(None)
        } else {
            call.memory().read_words(self.offset).map(|[offset]| Some(offset))
        }
    }

    fn position(&self, call: &Call) -> io::Result<u64> {
        self.given_offset(call)?.map_or_else(|| (&self.file.file).stream_position(), Ok)
    }

    fn set_position(&self, call: &Call, position: u64) -> io::Result<()> {
        if self.offset == 0 {
            (&self.file.file).seek(SeekFrom::Start(position)).map(drop)
        } else {
            call.memory().write_words(self.offset, [position])
        }
    }

    /// Number of bytes that it can give now.
    fn available(&self, call: &Call) -> io::Result<u64> {
        if self.file.is(libc::S_IFREG) {
            Ok((self.file.stat.st_size as u64).saturating_sub(self.position(call)?))
        } else {
            Ok(sys::unread_bytes(&self.file.file).map_or(CHUNK, |bytes| bytes as u64))
        }
    }
}

impl Machine {
    pub(crate) fn copy(&mut self, call: &mut Call) -> io::Result<Step> {
        let is_sendfile = call.number == libc::SYS_sendfile;
        let [from, from_offset, to, to_offset, length, flags] = match call.args {
            [to, from, offset, length, ..] if is_sendfile => [from, offset, to, 0, length, 0],
            args => args,
        };
        let from = Side { file: self.descriptor(call.pid, from)?, offset: from_offset };
        let to = Side { file: self.descriptor(call.pid, to)?, offset: to_offset };
        if length == 0 || !from.file.is_readable()? || !to.file.is_writable()? {
            return Ok(Step::Pass);
        }
        if call.number == libc::SYS_splice {
            return self.splice(call, from, to, length, flags as u32 & libc::SPLICE_F_NONBLOCK == 0);
        }
        if to.file.is(libc::S_IFREG) {
            return self.copy_to_file(call, &from, &to, length);
        }
        if !is_sendfile || !from.file.is(libc::S_IFREG) {
            return Ok(Step::Pass);
        }
        match self.before_send(call, &to.file) {
            Ok(None) => {}
            _ if call.progress > 0 => return Ok(Step::Return(call.progress)),
            step => return step.map(|step| step.unwrap_or(Step::Pass)),
        }
        if to.file.is(libc::S_IFCHR) || !to.file.blocks()? {
            Ok(Step::Pass)
        } else {
            self.send_file(call, &from, to.file, length)
        }
    }

    fn copy_to_file(&mut self, call: &Call, from: &Side, to: &Side, length: u64) -> io::Result<Step> {
        let write =
            Write { offset: to.given_offset(call)?, length: length.min(from.available(call)?), flags: 0 };
        self.write_file(call, &to.file, &write)
    }

    /// The kernel would not end the call before the last byte.
    fn send_file(&mut self, call: &mut Call, from: &Side, to: Descriptor, length: u64) -> io::Result<Step> {
        loop {
            let position = from.position(call)?;
            let mut bytes = vec![0; (length - call.progress as u64).min(CHUNK) as usize];
            let count = from.file.file.read_at(&mut bytes, position)?;
            match to.write_some(&bytes[..count]) {
                Ok(written @ 1..) => {
                    from.set_position(call, position + written as u64)?;
                    call.progress += written as i64;
                }
                Ok(_) if count > 0 => return self.block_midway(call, to, libc::POLLOUT),
                // The kernel reports the error, with SIGPIPE.
                Err(_) if call.progress == 0 => return Ok(Step::Pass),
                Ok(_) | Err(_) => return Ok(Step::Return(call.progress)),
            }
        }
    }

    /// It may move fewer bytes than it was asked for, so it waits only until both sides are ready.
    fn splice(
        &mut self,
        call: &Call,
        from: Side,
        to: Side,
        length: u64,
        waits_for_pipes: bool,
    ) -> io::Result<Step> {
        if !from.file.is(libc::S_IFIFO) && !to.file.is(libc::S_IFIFO) {
            return Ok(Step::Pass);
        }
        if let Some(step) = self.before_receive(call, &from.file)?.or(self.before_send(call, &to.file)?) {
            return Ok(step);
        }
        for (side, events) in [(&from, libc::POLLIN), (&to, libc::POLLOUT)] {
            if side.file.is_ready(events)? {
                continue;
            }
            if !side.file.blocks()? || side.file.is(libc::S_IFIFO) && !waits_for_pipes {
                return sys::fail(libc::EAGAIN);
            }
            return self.block(call, Descriptor::new(side.file.file.try_clone()?)?, events);
        }
        if to.file.is(libc::S_IFREG) {
            return self.copy_to_file(call, &from, &to, length);
        }
        to.file.without_waiting(|| self.execute(call)).map(|_| Step::Pass)
    }
}
