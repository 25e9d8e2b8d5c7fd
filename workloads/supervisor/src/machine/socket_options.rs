//! `getsockopt` and `setsockopt` on TCP sockets. A real socket that is never connected checks the values, and knows the defaults.

use super::net::{InetSocket, Support, describe, support};
use super::state::{Call, Machine, Step};
use crate::kernel::descriptor::Descriptor;
use crate::kernel::sys::{self, fail};
use nix::libc;
use socket2::{Domain, Socket, Type};
use std::io;

/// No option of TCP has a longer value.
const VALUE_BYTES_MAX: u32 = 1024;
/// States in the first byte of `TCP_INFO`. Source: Linux, include/net/tcp_states.h.
const ESTABLISHED: u8 = 1;
const CLOSE_WAIT: u8 = 8;
const LISTEN: u8 = 10;

fn stand_in(socket: &InetSocket) -> io::Result<Socket> {
    let family = if socket.is_v6 { Domain::IPV6 } else { Domain::IPV4 };
    Socket::new(family, Type::STREAM, None).map_err(sys::fatal("creating a socket"))
}

/// Gives an accepted socket those options of its listener that a Unix socket does not inherit.
pub(crate) fn inherit(accepted: &Descriptor, socket: &InetSocket) -> io::Result<()> {
    let mut passed = socket.options.0.iter().filter(|(name, _)| support(**name) == Support::Passed);
    passed.try_for_each(|(name, value)| sys::set_option(&accepted.file, *name, value))
}

impl Machine {
    pub(crate) fn set_option(&mut self, call: &mut Call) -> io::Result<Step> {
        let file = self.descriptor(call.pid, call.args[0])?;
        let Some(socket) = self.inet(&file) else { return Ok(Step::Pass) };
        let name = [call.int(1), call.int(2)];
        let is_v6_only = name == [libc::IPPROTO_IPV6, libc::IPV6_V6ONLY];
        if !socket.is_tcp && !is_v6_only {
            return Ok(Step::Pass);
        }
        if call.int(4) < 0 || is_v6_only && socket.is_v6 && socket.is_bound() {
            return fail(libc::EINVAL);
        }
        if support(name) == Support::Refused {
            return self.refuse(call, &describe(name), libc::ENOPROTOOPT);
        }
        let mut value = vec![0; VALUE_BYTES_MAX.min(call.args[4] as u32) as usize];
        call.memory().read_into(call.args[3], &mut value)?;
        sys::set_option(&stand_in(socket)?, name, &value)?;
        socket.options.0.insert(name, value);
        let step =
            if !socket.is_tcp || support(name) == Support::Passed { Step::Pass } else { Step::Return(0) };
        socket.connection.into_iter().for_each(|id| self.network.review(id));
        Ok(step)
    }

    pub(crate) fn get_option(&mut self, call: &mut Call) -> io::Result<Step> {
        let file = self.descriptor(call.pid, call.args[0])?;
        let is_connected = self.is_connected(&file);
        let Some(socket) = self.tcp(&file) else { return Ok(Step::Pass) };
        let name = [call.int(1), call.int(2)];
        let Ok(room) = u32::try_from(i32::from_ne_bytes(call.memory().read(call.args[4])?)) else {
            return fail(libc::EINVAL);
        };
        let is_listening = socket.is_listening;
        let mut value = match name {
            [libc::SOL_SOCKET, libc::SO_ERROR] => self.take_error(&file)?.unwrap_or(0).to_ne_bytes().to_vec(),
            [libc::SOL_SOCKET, libc::SO_ACCEPTCONN] => i32::from(is_listening).to_ne_bytes().to_vec(),
            _ => {
                let real = stand_in(socket)?;
                socket.options.0.get(&name).map_or(Ok(()), |value| sys::set_option(&real, name, value))?;
                sys::option(&real, name, room.min(VALUE_BYTES_MAX))?
            }
        };
        value.truncate(room as usize);
        match (name, value.first_mut()) {
            ([libc::IPPROTO_TCP, libc::TCP_INFO], Some(state)) if is_connected => {
                *state = if file.is_ready(libc::POLLRDHUP)? { CLOSE_WAIT } else { ESTABLISHED };
            }
            ([libc::IPPROTO_TCP, libc::TCP_INFO], Some(state)) if is_listening => *state = LISTEN,
            _ => {}
        }
        call.memory().write(call.args[3], &value)?;
        call.memory().write(call.args[4], &(value.len() as u32).to_ne_bytes()).map(|()| Step::Return(0))
    }
}
