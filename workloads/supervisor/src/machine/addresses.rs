//! Addresses of IPv4 and IPv6 in the memory of a program. Sources: ip(7) and ipv6(7).

use super::net::InetSocket;
use super::state::{Call, Step};
use crate::kernel::sys::fail;
use nix::libc;
use std::io;
use std::net::{IpAddr, SocketAddr};

/// An IPv6 address may lack its last field, the scope.
const V6_BYTES_MIN: usize = 24;

/// An address of IPv4 is returned in its plain form, also if it was mapped.
pub(crate) fn read_address(
    call: &Call,
    socket: &InetSocket,
    [address, length]: [u64; 2],
) -> io::Result<SocketAddr> {
    let least = if socket.is_v6 { V6_BYTES_MIN } else { size_of::<libc::sockaddr_in>() };
    if (length as u32 as usize) < least {
        return fail(libc::EINVAL);
    }
    let [family, _, high, low, v4 @ ..] = call.memory().read::<8>(address)?;
    let ip = match (i32::from(family), socket.is_v6) {
        (libc::AF_INET, false) => IpAddr::from(v4),
        (libc::AF_INET6, true) => IpAddr::from(call.memory().read::<16>(address + 8)?).to_canonical(),
        _ => return fail(libc::EAFNOSUPPORT),
    };
    Ok((ip, u16::from_be_bytes([high, low])).into())
}

/// Fills the buffer of the second argument. The third one points to its size, and gets that of the whole address.
pub(crate) fn write_address(call: &Call, socket: &InetSocket, address: SocketAddr) -> io::Result<Step> {
    let [high, low] = address.port().to_be_bytes();
    let bytes = match socket.in_own_family(address).ip() {
        IpAddr::V4(ip) => [&[libc::AF_INET as u8, 0, high, low], &ip.octets()[..], &[0; 8]].concat(),
        IpAddr::V6(ip) => {
            [&[libc::AF_INET6 as u8, 0, high, low, 0, 0, 0, 0], &ip.octets()[..], &[0; 4]].concat()
        }
    };
    if call.args[1] != 0 {
        let room = u32::from_ne_bytes(call.memory().read(call.args[2])?) as usize;
        call.memory().write(call.args[1], &bytes[..room.min(bytes.len())])?;
        call.memory().write(call.args[2], &(bytes.len() as u32).to_ne_bytes())?;
    }
    Ok(Step::Return(0))
}
