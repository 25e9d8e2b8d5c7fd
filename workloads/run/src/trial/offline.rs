//! A run whose processes can connect to nothing. Unlike a network namespace, this works on every machine.

use super::{Trial, run};
use crate::failure::Failure;
use crate::request::Request;
use nix::errno::Errno;
use nix::libc;
use std::path::Path;
use std::time::Duration;
use std::{io, panic, thread};

/// Like [`run`], whose result it returns.
///
/// # Errors
/// If the kernel has no seccomp.
pub(crate) fn run_offline(
    request: Request,
    out: &Path,
    limit: Duration,
) -> Result<Result<Trial, Failure>, Failure> {
    // A filter holds for its thread, and for the processes that this thread starts.
    let work = || refuse_connections().map(|()| run(request, out, limit));
    let ended =
        thread::scope(|scope| scope.spawn(work).join().unwrap_or_else(|cause| panic::resume_unwind(cause)));
    ended.map_err(|error| {
        Failure::Usage(format!(
            "a run without a network needs seccomp: {error}; name the faults with --faults"
        ))
    })
}

#[expect(unsafe_code, reason = "nix has no wrapper for seccomp")]
fn refuse_connections() -> io::Result<()> {
    let rule = |code: u32, k, jf| libc::sock_filter { code: code as u16, jt: 0, jf, k };
    let mut rules = [
        // The number of the call is the first field of `seccomp_data`.
        rule(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, 0),
        rule(libc::BPF_JMP | libc::BPF_JEQ, libc::SYS_connect as u32, 1),
        rule(libc::BPF_RET, libc::SECCOMP_RET_ERRNO | libc::ECONNREFUSED as u32, 0),
        rule(libc::BPF_RET, libc::SECCOMP_RET_ALLOW, 0),
    ];
    let program = libc::sock_fprog { len: rules.len() as u16, filter: rules.as_mut_ptr() };
    nix::sys::prctl::set_no_new_privs()?;
    let mode = libc::c_ulong::from(libc::SECCOMP_MODE_FILTER);
    // SAFETY: the rules outlive the call, in which the kernel copies them.
    Errno::result(unsafe { libc::prctl(libc::PR_SET_SECCOMP, mode, &raw const program) })?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{TcpListener, TcpStream};

    #[test]
    fn only_the_filtered_thread_cannot_connect() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let filtered =
            thread::spawn(move || refuse_connections().map(|()| TcpStream::connect(address).is_ok()));
        assert!(!filtered.join().unwrap().unwrap());
        assert!(TcpStream::connect(address).is_ok());
    }
}
