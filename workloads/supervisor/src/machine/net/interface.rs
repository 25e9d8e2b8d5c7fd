//! The interface `eth0`. All hosts share one network namespace, so it gets the address of the host whose thread looks at it.
//!
//! Sources: netlink(7), rtnetlink(7) and netdevice(7).

use crate::Host;
use crate::kernel::sys::{self, fail};
use nix::libc;
use socket2::{Domain, Socket, Type};
use std::io::{self, Read};
use std::net::UdpSocket;
use std::time::Duration;
use std::{fs, thread};

const NAME: &str = "eth0";
/// The other end, if `eth0` is one of a pair.
const PEER: &str = "veth0";
/// The loopback is the first interface of every namespace.
const LOOPBACK_INDEX: u32 = 1;

pub(crate) struct Interface {
    control: UdpSocket,
    /// `None` if the kernel cannot make such an interface.
    shown: Option<Host>,
}

/// An attribute of a netlink message.
fn attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    let mut bytes = [&(4 + value.len() as u16).to_ne_bytes()[..], &kind.to_ne_bytes(), value].concat();
    bytes.resize(bytes.len().next_multiple_of(4), 0);
    bytes
}

/// Has the kernel create a link or a route.
fn create(kind: u16, body: &[Vec<u8>]) -> io::Result<()> {
    const HEAD_BYTES: usize = size_of::<libc::nlmsghdr>();
    let body = body.concat();
    let length = (HEAD_BYTES + body.len()) as u32;
    let flags = (libc::NLM_F_REQUEST | libc::NLM_F_ACK | libc::NLM_F_CREATE) as u16;
    let mut socket = Socket::new(Domain::from(libc::AF_NETLINK), Type::DGRAM, None)?;
    socket.send(
        &[&length.to_ne_bytes()[..], &kind.to_ne_bytes(), &flags.to_ne_bytes(), &[0; 8], &body].concat(),
    )?;
    let mut answer = [0; HEAD_BYTES + 4];
    socket.read_exact(&mut answer)?;
    match i32::from_ne_bytes(*answer.last_chunk().expect("it is long enough")) {
        0 => Ok(()),
        error => fail(-error),
    }
}

fn create_link(kind: &str) -> io::Result<()> {
    let info = attribute(libc::IFLA_LINKINFO, &attribute(libc::IFLA_INFO_KIND, kind.as_bytes()));
    // The head `ifinfomsg` needs no value.
    create(
        libc::RTM_NEWLINK,
        &[vec![0; 16], attribute(libc::IFLA_IFNAME, format!("{NAME}\0").as_bytes()), info],
    )
}

/// Makes all addresses local that share their first `octets` with `host`.
fn make_local(host: Host, octets: u8) -> io::Result<()> {
    // The head `rtmsg`.
    let head = [
        libc::AF_INET as u8,
        8 * octets,
        0,
        0,
        libc::RT_TABLE_LOCAL,
        libc::RTPROT_BOOT,
        libc::RT_SCOPE_HOST,
        libc::RTN_LOCAL,
    ];
    let mut network = host.octets();
    network[usize::from(octets)..].fill(0);
    let network = attribute(libc::RTA_DST, &network);
    let device = attribute(libc::RTA_OIF, &LOOPBACK_INDEX.to_ne_bytes());
    match create(libc::RTM_NEWROUTE, &[[&head[..], &[0; 4]].concat(), network, device]) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        outcome => outcome,
    }
}

fn socket_address(address: [u8; 4]) -> Vec<u8> {
    [libc::AF_INET.to_ne_bytes(), address].concat()
}

impl Interface {
    /// Starts the loopback, and makes all addresses in the class A network of `host` local.
    pub(crate) fn new(host: Host) -> io::Result<Interface> {
        let mut interface = Interface { control: UdpSocket::bind((Host::UNSPECIFIED, 0))?, shown: None };
        interface.raise("lo")?;
        make_local(host, 1)?;
        if interface.add_link().is_ok() {
            interface.assign(host)?;
        }
        Ok(interface)
    }

    fn request(&self, request: u64, name: &str, value: &[u8]) -> io::Result<Vec<u8>> {
        sys::interface_request(&self.control, request, name, value)
    }

    fn raise(&self, name: &str) -> io::Result<()> {
        self.request(libc::SIOCSIFFLAGS, name, &libc::IFF_UP.to_ne_bytes()).map(drop)
    }

    fn add_link(&self) -> io::Result<()> {
        // An address of IPv6 would appear after a real delay. The kernel may lack the setting, together with IPv6.
        let _ = fs::write("/proc/sys/net/ipv6/conf/default/disable_ipv6", "1");
        if create_link("dummy").is_err() {
            create_link("veth")?;
            // Its own address would be random.
            self.request(libc::SIOCSIFHWADDR, PEER, &[libc::ARPHRD_ETHER as u8, 0, 2])?;
            self.raise(PEER)?;
        }
        self.raise(NAME)?;
        for _ in 0..2000 {
            if self.request(libc::SIOCGIFFLAGS, NAME, &[])?[0] & libc::IFF_RUNNING as u8 != 0 {
                return Ok(());
            }
            thread::sleep(Duration::from_millis(1));
        }
        fail(libc::ETIMEDOUT)
    }

    fn assign(&mut self, host: Host) -> io::Result<()> {
        self.shown = Some(host);
        let hardware = [[libc::ARPHRD_ETHER as u8, 0, 2, 0], host.octets()];
        self.request(libc::SIOCSIFHWADDR, NAME, hardware.as_flattened())?;
        self.request(libc::SIOCSIFADDR, NAME, &socket_address(host.octets()))?;
        // The subnet's route would hide a local route with a shorter prefix, and other hosts could not bind their addresses.
        make_local(host, 3)?;
        self.request(libc::SIOCSIFNETMASK, NAME, &socket_address([255, 255, 255, 0])).map(drop)
    }

    /// Returns false if there is no `eth0`.
    pub(crate) fn show(&mut self, host: Host) -> io::Result<bool> {
        if self.shown.is_some_and(|shown| shown != host) {
            self.assign(host).map_err(sys::fatal("setting the address of eth0"))?;
        }
        Ok(self.shown.is_some())
    }
}
