//! UDP has no timers, so it stays the kernel's. The supervisor takes over only the datagrams on a link with a rule.

use super::addresses::read_address;
use super::state::{Call, Datagram, Machine};
use super::streams::{buffers, length};
use crate::kernel::descriptor::Descriptor;
use crate::kernel::sys::fail;
use crate::kernel::time::NEVER;
use nix::libc;
use std::io;

/// The largest packet of IPv4, less the headers of IP and UDP.
const PAYLOAD_MAX: u64 = 65_507;

impl Machine {
    /// Whether the call sends a datagram that is lost or comes later.
    pub(crate) fn takes_datagram(&mut self, call: &Call, file: &Descriptor) -> io::Result<bool> {
        let Some(socket) = self.inet(file).filter(|socket| !socket.is_tcp) else { return Ok(false) };
        let address = match call.number {
            libc::SYS_sendto => [call.args[4], call.args[5]],
            libc::SYS_sendmsg => call.memory().read_words(call.args[1])?,
            _ => [0, 0],
        };
        let Some(to) = read_address(call, socket, address).ok().or(socket.remote) else { return Ok(false) };
        let (route, [_, to]) = self.route(file, to)?;
        if !self.network.links.has_rule(route) {
            return Ok(false);
        }
        let payload = read_payload(call)?;
        if let Some(arrival) = self.network.links.send_datagram(route, payload.len(), self.clock.now()) {
            let datagram =
                Datagram { pid: call.pid, descriptor: call.args[0], inode: file.stat.st_ino, to, payload };
            self.datagrams.entry(arrival).or_default().push(datagram);
        }
        Ok(true)
    }

    /// Returns the time of the next arrival.
    pub(crate) fn deliver_datagrams(&mut self) -> i64 {
        while let Some(first) = self.datagrams.first_entry() {
            if *first.key() > self.clock.now() {
                return *first.key();
            }
            for datagram in first.remove() {
                // UDP promises no delivery.
                let _ = self.deliver(&datagram);
            }
        }
        NEVER
    }

    fn deliver(&mut self, datagram: &Datagram) -> io::Result<usize> {
        let Datagram { pid, descriptor, inode, to, payload } = datagram;
        let sender = self.descriptor(*pid, *descriptor).ok().filter(|file| file.stat.st_ino == *inode);
        let socket = &self.network.ports.sockets[inode];
        match sender {
            Some(file) => file.socket().send_to_with_flags(
                payload,
                &socket.in_own_family(*to).into(),
                libc::MSG_DONTWAIT,
            ),
            // The sender has closed its socket.
            None => std::net::UdpSocket::bind((socket.host, socket.local.port()))?.send_to(payload, to),
        }
    }
}

fn read_payload(call: &Call) -> io::Result<Vec<u8>> {
    let buffers = buffers(call)?;
    if length(&buffers) > PAYLOAD_MAX {
        return fail(libc::EMSGSIZE);
    }
    let mut payload = Vec::new();
    for [address, length] in buffers {
        let start = payload.len();
        payload.resize(start + length as usize, 0);
        call.memory().read_into(address, &mut payload[start..])?;
    }
    Ok(payload)
}
