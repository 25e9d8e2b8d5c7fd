//! Reads and writes at which the supervisor does not stop a thread. A stop costs more than ten such calls.

use std::fs::File;
use std::io::{self, Read, Write};

/// The sixth argument of such a call, which `read` and `write` ignore. "Untrappd" in ASCII.
pub(crate) const MARK: u64 = 0x556e_7472_6170_7064;

/// A pipe in non-blocking mode. A call that waited would hold up all threads. It also works without a supervisor.
#[derive(Clone, Copy, Debug)]
pub struct Untrapped<'a>(pub &'a File);

#[cfg(target_arch = "x86_64")]
#[expect(unsafe_code, reason = "the C library would leave the mark in its register for later calls")]
impl Untrapped<'_> {
    /// # Safety
    /// The buffer must be valid for the call.
    unsafe fn call(self, number: i64, buffer: *const u8, length: usize) -> io::Result<usize> {
        let result: i64;
        // SAFETY: the caller's. The kernel changes rax, rcx and r11. Source: syscall(2).
        unsafe {
            std::arch::asm!(
                "syscall",
                "xor r9d, r9d",
                inout("rax") number => result,
                in("rdi") std::os::fd::AsRawFd::as_raw_fd(self.0),
                in("rsi") buffer,
                in("rdx") length,
                inout("r9") MARK => _,
                out("rcx") _,
                out("r11") _,
                options(nostack),
            );
        }
        usize::try_from(result).map_err(|_| io::Error::from_raw_os_error(-result as i32))
    }

    fn read_some(self, buffer: &mut [u8]) -> io::Result<usize> {
        // SAFETY: it writes only to the buffer.
        unsafe { self.call(nix::libc::SYS_read, buffer.as_mut_ptr(), buffer.len()) }
    }

    fn write_some(self, bytes: &[u8]) -> io::Result<usize> {
        // SAFETY: it only reads the bytes.
        unsafe { self.call(nix::libc::SYS_write, bytes.as_ptr(), bytes.len()) }
    }
}

#[cfg(not(target_arch = "x86_64"))]
impl Untrapped<'_> {
    fn read_some(mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer)
    }

    fn write_some(mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }
}

impl Read for Untrapped<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.read_some(buffer)
    }
}

impl Write for Untrapped<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_some(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
