//! Reads and writes. The kernel executes them as soon as they cannot block.

use super::descriptor::Descriptor;
use super::state::{Call, Machine, On, Step};
use super::sys::fail;
use nix::libc;
use socket2::Type;
use std::io::{self, Read};

/// Bytes that the supervisor copies at once.
const CHUNK: u64 = 1 << 16;

/// The address and the length of each buffer of a call.
pub fn buffers(call: &Call) -> io::Result<Vec<[u64; 2]>> {
    let [_, mut address, mut count, ..] = call.args;
    match call.number {
        libc::SYS_readv | libc::SYS_writev | libc::SYS_pwritev => {}
        libc::SYS_sendmsg | libc::SYS_recvmsg => {
            [_, _, address, count] = call.memory().read_words(address)?
        }
        _ => return Ok(vec![[address, count]]),
    }
    let count = (count as u32).min(libc::UIO_MAXIOV as u32);
    (0..count).map(|index| call.memory().read_words(address.wrapping_add(16 * u64::from(index)))).collect()
}

pub fn length(buffers: &[[u64; 2]]) -> u64 {
    buffers.iter().fold(0, |sum, [_, length]| sum.saturating_add(*length))
}

fn flags(call: &Call) -> i32 {
    match call.number {
        libc::SYS_sendto | libc::SYS_recvfrom => call.int(3),
        libc::SYS_sendmsg | libc::SYS_recvmsg => call.int(2),
        _ => 0,
    }
}

fn is_stream(file: &Descriptor) -> bool {
    file.is(libc::S_IFIFO) || file.socket().r#type().is_ok_and(|kind| kind == Type::STREAM)
}

impl Machine {
    pub fn receive(&mut self, call: &mut Call) -> io::Result<Step> {
        let file = self.descriptor(call.pid, call.args[0])?;
        if file.is_random() {
            let [address, length] =
                buffers(call)?.into_iter().find(|[_, length]| *length > 0).unwrap_or_default();
            return self.fill_random(call, address, length);
        }
        if file.is(libc::S_IFREG) || flags(call) & libc::MSG_DONTWAIT != 0 || !file.blocks()? {
            return Ok(Step::Pass);
        }
        if flags(call) & (libc::MSG_WAITALL | libc::MSG_PEEK) == libc::MSG_WAITALL && is_stream(&file) {
            return self.transfer(call, file, libc::POLLIN);
        }
        let is_empty = call.number == libc::SYS_read && call.args[2] == 0;
        if is_empty || file.is_ready(libc::POLLIN)? {
            Ok(Step::Pass)
        } else {
            self.block(call, file, libc::POLLIN)
        }
    }

    pub fn send(&mut self, call: &mut Call) -> io::Result<Step> {
        let file = self.descriptor(call.pid, call.args[0])?;
        if file.is(libc::S_IFREG) {
            return self.write_file(call, file);
        }
        if self.takes_datagram(call, &file)? {
            return Ok(Step::Return(length(&buffers(call)?) as i64));
        }
        if file.is(libc::S_IFCHR) || flags(call) & libc::MSG_DONTWAIT != 0 || !file.blocks()? {
            return Ok(Step::Pass);
        }
        // A writable pipe or socket has room for a page. Only the caller can pass its descriptors.
        let has_control =
            call.number == libc::SYS_sendmsg && call.memory().read_words::<6>(call.args[1])?[5] > 0;
        if length(&buffers(call)?) > libc::PIPE_BUF as u64 && is_stream(&file) && !has_control {
            return self.transfer(call, file, libc::POLLOUT);
        }
        if file.is_ready(libc::POLLOUT)? { Ok(Step::Pass) } else { self.block(call, file, libc::POLLOUT) }
    }

    /// Moves the bytes of a call that the kernel would not end before the last one.
    fn transfer(&mut self, call: &mut Call, file: Descriptor, events: i16) -> io::Result<Step> {
        let mut start = 0_u64;
        for [address, length] in buffers(call)? {
            while let Some(done) = (call.progress as u64).checked_sub(start).filter(|done| *done < length) {
                if !file.is_ready(events)? {
                    let step = self.block(call, file, events);
                    let is_cut_short = call.progress > 0 && !matches!(step, Ok(Step::Wait(_)));
                    return if is_cut_short { Ok(Step::Return(call.progress)) } else { step };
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

    /// Lets a blocking call wait for a descriptor that is not ready, within the timeout of its socket.
    pub fn block(&mut self, call: &Call, file: Descriptor, events: i16) -> io::Result<Step> {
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
