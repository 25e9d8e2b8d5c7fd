//! Reads and writes. The kernel executes them as soon as they cannot block.

use super::files::Write;
use super::state::{Call, Machine, On, Step};
use crate::kernel::descriptor::Descriptor;
use crate::kernel::sys::fail;
use nix::libc;
use socket2::Type;
use std::io::{self, Read};
use std::mem::offset_of;

/// Bytes that the supervisor copies at once.
pub(crate) const CHUNK: u64 = 1 << 16;

/// The address and the length of each buffer of a call.
pub(crate) fn buffers(call: &Call) -> io::Result<Vec<[u64; 2]>> {
    let [_, mut address, mut count, ..] = call.args;
    match call.number {
        libc::SYS_readv | libc::SYS_preadv2 | libc::SYS_writev | libc::SYS_pwritev | libc::SYS_pwritev2 => {}
        libc::SYS_sendmsg | libc::SYS_recvmsg => {
            [_, _, address, count] = call.memory().read_words(address)?
        }
        _ => return Ok(vec![[address, count]]),
    }
    let count = (count as u32).min(libc::UIO_MAXIOV as u32);
    (0..count).map(|index| call.memory().read_words(address.wrapping_add(16 * u64::from(index)))).collect()
}

pub(crate) fn length(buffers: &[[u64; 2]]) -> u64 {
    buffers.iter().fold(0, |sum, [_, length]| sum.saturating_add(*length))
}

fn is_stream(file: &Descriptor) -> bool {
    file.is(libc::S_IFIFO) || file.socket().r#type().is_ok_and(|kind| kind == Type::STREAM)
}

impl Call {
    /// The offset in the file, for calls that take one.
    fn offset(&self) -> Option<u64> {
        match self.number {
            libc::SYS_pwrite64 | libc::SYS_pwritev => Some(self.args[3]),
            libc::SYS_preadv2 | libc::SYS_pwritev2 => Some(self.args[3]).filter(|offset| *offset != u64::MAX),
            _ => None,
        }
    }

    fn file_flags(&self) -> i32 {
        if matches!(self.number, libc::SYS_preadv2 | libc::SYS_pwritev2) { self.int(5) } else { 0 }
    }

    fn may_wait(&self) -> bool {
        self.message_flags() & libc::MSG_DONTWAIT == 0 && self.file_flags() & libc::RWF_NOWAIT == 0
    }
}

impl Machine {
    pub(crate) fn receive(&mut self, call: &mut Call) -> io::Result<Step> {
        let file = self.first_descriptor(call)?;
        if file.is_random() {
            let [address, length] =
                buffers(call)?.into_iter().find(|[_, length]| *length > 0).unwrap_or_default();
            return self.fill_random(call, address, length);
        }
        if file.is(libc::S_IFREG) || call.offset().is_some() {
            return Ok(Step::Pass);
        }
        if self.is_mailbox(&file) {
            return self.read_mailbox(call, file);
        }
        let is_empty = matches!(call.number, libc::SYS_read | libc::SYS_readv | libc::SYS_preadv2)
            && length(&buffers(call)?) == 0;
        if is_empty {
            return Ok(Step::Pass);
        }
        if call.progress > 0
            && self.tcp(&file).is_some_and(|socket| socket.error.is_some())
            && file.is_drained()?
        {
            return Ok(Step::Return(call.progress));
        }
        if let Some(step) = self.before_receive(call, &file)? {
            return Ok(step);
        }
        let is_tcp = self.tcp(&file).is_some();
        if call.message_flags() & libc::MSG_OOB != 0 && is_tcp {
            // No urgent data can arrive.
            return fail(libc::EINVAL);
        }
        if call.may_wait() && file.blocks()? && file.is_readable()? {
            if call.message_flags() & (libc::MSG_WAITALL | libc::MSG_PEEK) == libc::MSG_WAITALL
                && is_stream(&file)
            {
                hide_sender(call, is_tcp)?;
                return self.transfer(call, file, libc::POLLIN);
            }
            if !file.is_ready(libc::POLLIN)? {
                return self.block(call, file, libc::POLLIN);
            }
        }
        if is_tcp && sender_length(call)? != 0 {
            self.execute(call)?;
            hide_sender(call, is_tcp)?;
        }
        Ok(Step::Pass)
    }

    pub(crate) fn send(&mut self, call: &mut Call) -> io::Result<Step> {
        let file = self.first_descriptor(call)?;
        if file.is(libc::S_IFREG) {
            let write =
                Write { offset: call.offset(), length: length(&buffers(call)?), flags: call.file_flags() };
            return self.write_file(call, &file, &write);
        }
        if file.is(libc::S_IFCHR) || call.offset().is_some() {
            return Ok(Step::Pass);
        }
        if self.is_mailbox(&file) {
            return fail(libc::EINVAL);
        }
        if self.takes_datagram(call, &file)? {
            return Ok(Step::Return(length(&buffers(call)?) as i64));
        }
        let is_tcp = self.tcp(&file).is_some();
        if !is_tcp && file.is_netlink() {
            self.show_interface(call)?;
        }
        if call.message_flags() & (libc::MSG_OOB | libc::MSG_FASTOPEN) != 0 && is_tcp {
            return self.refuse(call, "MSG_OOB and MSG_FASTOPEN", libc::EOPNOTSUPP);
        }
        if call.progress > 0 && self.tcp(&file).is_some_and(|socket| socket.error.is_some()) {
            return Ok(Step::Return(call.progress));
        }
        if let Some(step) = self.before_send(call, &file)? {
            return Ok(step);
        }
        if call.may_wait() && file.blocks()? && file.is_writable()? {
            // A writable pipe or socket has room for a page. Only the caller can pass its descriptors.
            let has_control =
                call.number == libc::SYS_sendmsg && call.memory().read_words::<6>(call.args[1])?[5] > 0;
            if length(&buffers(call)?) > libc::PIPE_BUF as u64 && is_stream(&file) && !has_control {
                return self.transfer(call, file, libc::POLLOUT);
            }
            if !file.is_ready(libc::POLLOUT)? {
                return self.block(call, file, libc::POLLOUT);
            }
        }
        if is_tcp && call.number == libc::SYS_sendto && call.args[4] != 0 {
            // TCP ignores the address, and a Unix socket would refuse it.
            let [descriptor, bytes, length, flags, ..] = call.args;
            return Ok(Step::Return(self.substitute(
                call,
                call.number,
                &[descriptor, bytes, length, flags, 0, 0],
            )? as i64));
        }
        Ok(Step::Pass)
    }

    /// `sendmmsg` and `recvmmsg` may handle fewer messages than they are given. Here they handle one.
    pub(crate) fn first_message(&mut self, call: &mut Call) -> io::Result<Step> {
        let [descriptor, messages, count, flags, ..] = call.args;
        if count as u32 == 0 {
            return Ok(Step::Pass);
        }
        let is_send = call.number == libc::SYS_sendmmsg;
        let number = if is_send { libc::SYS_sendmsg } else { libc::SYS_recvmsg };
        let args = [descriptor, messages, flags & !(libc::MSG_WAITFORONE as u64), 0, 0, 0];
        let mut single = call.with(number, args);
        let step = if is_send { self.send(&mut single) } else { self.receive(&mut single) };
        call.progress = single.progress;
        let bytes = match step? {
            Step::Wait(wait) => return Ok(Step::Wait(wait)),
            Step::Return(bytes) => bytes,
            // The kernel has not seen the call yet, unless it was told to hide the sender.
            Step::Pass if single.is_executed.get() => call.memory().registers()?.rax as i64,
            Step::Pass if self.has_signal(call, None)? => return Ok(Step::Pass),
            Step::Pass => self.substitute(call, number, &args)? as i64,
        };
        let length = messages + offset_of!(libc::mmsghdr, msg_len) as u64;
        call.memory().write(length, &(bytes as u32).to_ne_bytes()).map(|()| Step::Return(1))
    }

    /// Moves the bytes of a call that the kernel would not end before the last one.
    fn transfer(&mut self, call: &mut Call, file: Descriptor, events: i16) -> io::Result<Step> {
        let mut start = 0_u64;
        for [address, length] in buffers(call)? {
            while let Some(done) = (call.progress as u64).checked_sub(start).filter(|done| *done < length) {
                if !file.is_ready(events)? {
                    return self.block_midway(call, file, events);
                }
                if events == libc::POLLIN
                    && self.tcp(&file).is_some_and(|socket| socket.error.is_some())
                    && file.is_drained()?
                {
                    return Ok(Step::Return(call.progress));
                }
                let mut bytes = vec![0; (length - done).min(CHUNK) as usize];
                let moved = if events == libc::POLLOUT {
                    call.memory().read_into(address + done, &mut bytes).and_then(|()| file.write_some(&bytes))
                } else {
                    let read = (&file.file).read(&mut bytes);
                    read.and_then(|count| {
                        call.memory().write(address + done, &bytes[..count]).map(|()| count)
                    })
                };
                match moved {
                    Ok(count @ 1..) => call.progress += count as i64,
                    // The kernel reports the end or the error, with SIGPIPE.
                    Ok(_) | Err(_) if call.progress == 0 => return Ok(Step::Pass),
                    Ok(_) | Err(_) => return Ok(Step::Return(call.progress)),
                }
            }
            start += length;
        }
        Ok(Step::Return(call.progress))
    }

    /// Like [`Machine::block`], but a signal or a timeout ends the call with the bytes that it has moved.
    pub(crate) fn block_midway(&mut self, call: &Call, file: Descriptor, events: i16) -> io::Result<Step> {
        let step = self.block(call, file, events);
        let is_cut_short = call.progress > 0 && !matches!(step, Ok(Step::Wait(_)));
        if is_cut_short { Ok(Step::Return(call.progress)) } else { step }
    }

    /// Lets a blocking call wait for a descriptor that is not ready, within the timeout of its socket.
    pub(crate) fn block(&mut self, call: &Call, file: Descriptor, events: i16) -> io::Result<Step> {
        let timeout = match events {
            _ if !file.is(libc::S_IFSOCK) => None,
            libc::POLLIN => file.socket().read_timeout()?,
            _ => file.socket().write_timeout()?,
        };
        let timeout = timeout.filter(|time| time.as_secs() < u32::MAX.into());
        match call.deadline(timeout.map(|time| time.as_nanos() as i64)) {
            deadline if deadline <= self.clock.now() => fail(libc::EAGAIN),
            // The kernel interrupts or restarts the call, as the signal's handler asks.
            _ if self.has_signal(call, None)? => Ok(Step::Pass),
            deadline => Step::wait(deadline, On::Descriptors(vec![(file.file, events)])),
        }
    }
}

/// The address at which a call gets the length of the sender's address; 0 if it does not ask for that.
fn sender_length(call: &Call) -> io::Result<u64> {
    Ok(match call.number {
        libc::SYS_recvfrom if call.args[4] != 0 => call.args[5],
        libc::SYS_recvmsg if call.memory().read_words(call.args[1])? != [0] => {
            call.args[1] + offset_of!(libc::msghdr, msg_namelen) as u64
        }
        _ => 0,
    })
}

/// TCP names no sender, and a Unix socket would name the supervisor.
fn hide_sender(call: &Call, is_tcp: bool) -> io::Result<()> {
    if is_tcp { call.memory().write(sender_length(call)?, &[0; 4]) } else { Ok(()) }
}
