//! The agent's name, and the signs that it still works.

use cluster::linux::process::{Cleanup, mark_prefix};
use nix::sys::signal::{SigEvent, SigevNotify, Signal};
use nix::sys::timer::{Expiration, Timer, TimerSetTimeFlags};
use nix::time::ClockId;
use nix::unistd::getppid;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;
use std::{env, io, thread};

const PREFIX: &str = "ASSAY-";
/// Time after which the kernel kills an agent that is stopped. The harness has given it up by then.
const STOP_LIMIT: Duration = Duration::from_secs(10);

/// The number of the agent whose processes have marks with this prefix.
pub(super) fn number(mark_prefix: &str) -> u32 {
    crc32c::crc32c(mark_prefix.as_bytes())
}

pub(super) fn name() -> String {
    format!("{PREFIX}{:08x}", number(mark_prefix()))
}

/// Takes a name for as long as the socket lives. It belongs to the network namespace, like rules and ports. Source: unix(7).
pub(super) fn hold(name: &str) -> io::Result<UnixDatagram> {
    UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(name)?)
}

/// Whether this is the name of an agent, and that agent has ended.
pub(super) fn has_ended(name: &str) -> bool {
    let is_number = |digits: &str| digits.len() == 8 && u32::from_str_radix(digits, 16).is_ok();
    name.strip_prefix(PREFIX).is_some_and(is_number) && hold(name).is_ok()
}

/// Has the kernel kill this process if it is stopped, since its rules would stay for as long as it does.
///
/// `sudo` stops when its command does. The result lets it go on.
pub(super) fn die_if_stopped() -> io::Result<Option<Cleanup>> {
    thread::Builder::new().spawn(|| -> nix::Result<()> {
        let kill = SigEvent::new(SigevNotify::SigevSignal { signal: Signal::SIGKILL, si_value: 0 });
        let mut timer = Timer::new(ClockId::CLOCK_MONOTONIC, kill)?;
        loop {
            timer.set(Expiration::OneShot(STOP_LIMIT.into()), TimerSetTimeFlags::empty())?;
            thread::sleep(STOP_LIMIT / 10);
        }
    })?;
    Ok(env::var_os("SUDO_UID").map(|_| Cleanup::new(r#"kill -s CONT "$0""#, getppid().to_string())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_free_name_of_an_agent_has_ended() {
        assert!(has_ended(&format!("{PREFIX}{:08x}", !number(mark_prefix()))));
        let _held = hold(&name()).unwrap();
        assert!(![&name(), "ASSAY", "ASSAY-TRIAL", "DOCKER"].into_iter().any(has_ended));
    }
}
