//! Ends a TCP connection within a segment, as if its client had died there.

use etherparse::{IpHeaders, Ipv4Header, PacketBuilder, TcpHeader};
use rand::{Rng, RngExt};

const TIME_TO_LIVE: u8 = 64;

/// An IPv4 packet with bytes of a client.
pub(super) struct Segment<'a> {
    ip: Ipv4Header,
    tcp: TcpHeader,
    payload: &'a [u8],
}

/// The last packets of a connection.
pub(super) struct Cut {
    /// The start of the segment, with FIN.
    pub(super) to_server: Vec<u8>,
    /// A reset, so that the client gets no answer.
    pub(super) to_client: Vec<u8>,
}

impl<'a> Segment<'a> {
    /// `None` for a packet without payload.
    pub(super) fn parse(packet: &'a [u8]) -> Option<Segment<'a>> {
        let (ip, rest) = Ipv4Header::from_slice(packet).ok()?;
        let (tcp, payload) = TcpHeader::from_slice(rest).ok()?;
        (!payload.is_empty()).then_some(Segment { ip, tcp, payload })
    }

    /// Cuts before the segment, within it, or after it. The ends often lie between a header and its body, or after a whole request.
    pub(super) fn cut(self, rng: &mut impl Rng) -> Option<Cut> {
        let length = self.payload.len();
        let kept = [0, rng.random_range(0..length), length][rng.random_range(0..3)];
        self.cut_at(kept)
    }

    fn cut_at(self, kept: usize) -> Option<Cut> {
        let Segment { ip, mut tcp, payload } = self;
        let mut cut = Cut { to_server: Vec::new(), to_client: Vec::new() };
        // A reset counts only with the number that its receiver expects next. Source: RFC 5961, section 3.2.
        let reset = PacketBuilder::ipv4(ip.destination, ip.source, TIME_TO_LIVE)
            .tcp(tcp.destination_port, tcp.source_port, tcp.acknowledgment_number, 0)
            .rst();
        reset.write(&mut cut.to_client, &[]).ok()?;
        tcp.fin = true;
        let last = PacketBuilder::ip(IpHeaders::Ipv4(ip, Default::default())).tcp_header(tcp);
        last.write(&mut cut.to_server, &payload[..kept]).ok()?;
        Some(cut)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn packet(payload: &[u8]) -> Vec<u8> {
        let mut packet = Vec::new();
        let builder = PacketBuilder::ipv4([10, 0, 0, 1], [10, 0, 0, 2], 9).tcp(4000, 80, 100, 512).ack(777);
        builder.write(&mut packet, payload).unwrap();
        packet
    }

    #[test]
    fn server_gets_a_prefix_and_the_client_a_reset() {
        assert!(Segment::parse(&packet(b"")).is_none());
        let cut = Segment::parse(&packet(b"PUT /key")).unwrap().cut_at(5).unwrap();
        let Segment { ip, tcp, payload } = Segment::parse(&cut.to_server).unwrap();
        assert_eq!((payload, tcp.fin, tcp.sequence_number), (&b"PUT /"[..], true, 100));
        assert_eq!(usize::from(ip.total_len), cut.to_server.len());
        assert_eq!(tcp.checksum, tcp.calc_checksum_ipv4(&ip, payload).unwrap());
        let (ip, rest) = Ipv4Header::from_slice(&cut.to_client).unwrap();
        let (tcp, _) = TcpHeader::from_slice(rest).unwrap();
        assert_eq!((ip.destination, tcp.destination_port), ([10, 0, 0, 1], 4000));
        assert_eq!((tcp.rst, tcp.sequence_number), (true, 777));
    }
}
