//! Takes the packets of blocked links out of a kernel queue, in place of a rule that drops them.
//!
//! So a probe is known to be lost at once, and needs no timeout. And the segments of a link that blocks only payload arrive as soon as it
//! opens. TCP would send the same bytes again, but only after a pause about as long as the fault. A cut link keeps these pauses: its
//! connections then resume one by one, as in a real network, and some bugs need that.
//!
//! No thread reads the queue. When it is full, the kernel drops further packets.

use super::rules::{HOLD_QUEUE, PROBE_PORT};
use crate::linux::subnet::node_at;
use crate::{Block, Link, Probe};
use etherparse::{IpNumber, Ipv4Header, TcpHeader};
use nfq::{Message, Queue, Verdict};
use std::collections::BTreeMap;
use std::net::SocketAddrV4;
use std::{fmt, io};

/// The longest headers of IPv4 and TCP, in bytes.
const HEADER_BYTES: u16 = 120;
/// Maximum number of segments that wait on one link. Their arrival makes TCP send the others again.
const KEPT_MAX: usize = 64;
/// Maximum number of packets without a verdict. It leaves room for probes beside the kept segments of all links.
const QUEUE_LENGTH: u32 = 1 << 16;

pub(super) struct Holder {
    queue: Queue,
    blocked: BTreeMap<Link, Block>,
    kept: BTreeMap<Link, Vec<Message>>,
    /// By the address of their senders.
    lost_probes: BTreeMap<SocketAddrV4, Probe>,
}

#[derive(Debug, PartialEq, Eq)]
enum Packet {
    /// Of a probe from this address, or of the answer to it.
    Probe(SocketAddrV4, Probe),
    /// With bytes of the store.
    Segment(Link),
}

impl Holder {
    pub(super) fn open() -> io::Result<Holder> {
        let mut queue = Queue::open()?;
        queue.bind(HOLD_QUEUE)?;
        queue.set_copy_range(HOLD_QUEUE, HEADER_BYTES)?;
        queue.set_queue_max_len(HOLD_QUEUE, QUEUE_LENGTH)?;
        queue.set_recv_gso(HOLD_QUEUE, true)?;
        queue.set_nonblocking(true);
        Ok(Holder { queue, blocked: BTreeMap::new(), kept: BTreeMap::new(), lost_probes: BTreeMap::new() })
    }

    /// The result of the latest probe from an address, if one of its packets was dropped since the last call.
    pub(super) fn take_loss(&mut self, sender: SocketAddrV4) -> Option<Probe> {
        self.read_queue();
        self.lost_probes.remove(&sender)
    }

    /// Delivers or drops the segments of the links that are no longer blocked.
    pub(super) fn release(&mut self, blocked: &BTreeMap<Link, Block>) {
        self.read_queue();
        let before = std::mem::replace(&mut self.blocked, blocked.clone());
        for (link, segments) in self.kept.iter_mut().filter(|(link, _)| !blocked.contains_key(link)) {
            let verdict =
                if before.get(link) == Some(&Block::Payload) { Verdict::Accept } else { Verdict::Drop };
            segments.drain(..).for_each(|segment| judge(&mut self.queue, segment, verdict));
        }
    }

    fn read_queue(&mut self) {
        while let Ok(message) = self.queue.recv() {
            match Packet::parse(message.get_payload(), message.get_original_len()) {
                Some(Packet::Probe(sender, probe)) => drop(self.lost_probes.insert(sender, probe)),
                Some(Packet::Segment(link)) => {
                    let kept = self.kept.entry(link).or_default();
                    if kept.len() < KEPT_MAX {
                        kept.push(message);
                        continue;
                    }
                }
                None => {}
            }
            judge(&mut self.queue, message, Verdict::Drop);
        }
    }
}

impl Drop for Holder {
    fn drop(&mut self) {
        // Servers have inherited the socket, so closing it would not free the queue.
        if let Err(error) = self.queue.unbind(HOLD_QUEUE) {
            tracing::debug!(%error, "the kernel did not confirm the end of a packet queue");
        }
    }
}

impl fmt::Debug for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Holder").finish_non_exhaustive()
    }
}

fn judge(queue: &mut Queue, mut message: Message, verdict: Verdict) {
    message.set_verdict(verdict);
    // An error means that the kernel has dropped the packet.
    let _ = queue.verdict(message);
}

impl Packet {
    /// `None` for a packet of no further use. The end of a connection is one: a host that has vanished sends none.
    fn parse(headers: &[u8], length: usize) -> Option<Packet> {
        let (ip, rest) =
            Ipv4Header::from_slice(headers).ok().filter(|(ip, _)| ip.protocol == IpNumber::TCP)?;
        let (tcp, _) = TcpHeader::from_slice(rest).ok()?;
        let from = SocketAddrV4::new(ip.source.into(), tcp.source_port);
        let to = SocketAddrV4::new(ip.destination.into(), tcp.destination_port);
        let has_payload = length > ip.header_len() + tcp.header_len();
        if tcp.fin || tcp.rst || !(tcp.syn || has_payload) {
            return None;
        }
        let loss = if tcp.syn { Probe::NotConnected } else { Probe::Lost };
        Some(match [from.port(), to.port()] {
            [_, PROBE_PORT] => Packet::Probe(from, loss),
            [PROBE_PORT, _] => Packet::Probe(to, loss),
            _ if tcp.syn => return None,
            _ => Packet::Segment(Link::new(node_at(*from.ip())?, node_at(*to.ip())?)),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NodeIndex;
    use etherparse::{PacketBuilder, PacketBuilderStep};

    fn parse(builder: PacketBuilderStep<TcpHeader>, payload: &[u8]) -> Option<Packet> {
        let mut packet = Vec::new();
        builder.write(&mut packet, payload).unwrap();
        Packet::parse(&packet[..packet.len() - payload.len()], packet.len())
    }

    #[test]
    fn probes_are_told_from_the_segments_of_the_store() {
        let tcp = |from, to| PacketBuilder::ipv4([10, 99, 0, 11], [10, 99, 0, 12], 9).tcp(from, to, 1, 512);
        let probe = |sender: &str, loss| Some(Packet::Probe(sender.parse().unwrap(), loss));
        let segment = Some(Packet::Segment(Link::new(NodeIndex(0), NodeIndex(1))));
        assert_eq!(parse(tcp(4000, 7).syn(), b""), probe("10.99.0.11:4000", Probe::NotConnected));
        assert_eq!(parse(tcp(7, 4000).syn().ack(1), b""), probe("10.99.0.12:4000", Probe::NotConnected));
        assert_eq!(parse(tcp(4000, 7).ack(1), b"1"), probe("10.99.0.11:4000", Probe::Lost));
        assert_eq!(parse(tcp(4000, 80).ack(1), b"1"), segment);
        assert_eq!(parse(tcp(4000, 80).syn(), b""), None);
        assert_eq!(parse(tcp(4000, 80).ack(1), b""), None);
        assert_eq!(parse(tcp(4000, 80).ack(1).fin(), b"1"), None);
    }
}
