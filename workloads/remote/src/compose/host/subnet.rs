//! Finds an unused subnet.

use super::docker::docker;
use cluster::ClusterError;
use procfs_core::FromRead;
use procfs_core::net::{RouteEntries, RouteEntry};
use std::net::Ipv4Addr;
use std::{fmt, fs};

/// The first two bytes of the ranges from which /24 subnets are taken. They are private (RFC 1918) and rarely used.
const RANGES: [[u8; 2]; 3] = [[10, 213], [172, 31], [192, 168]];

/// A subnet: an address and the length of its prefix in bits.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in super::super) struct Subnet {
    address: u32,
    bits: u32,
}

impl Subnet {
    /// Parses a subnet such as `10.213.7.0/24`; `None` if it is not IPv4.
    pub(in super::super) fn parse(text: &str) -> Option<Subnet> {
        let (address, bits) = text.trim().split_once('/')?;
        let address: Ipv4Addr = address.parse().ok()?;
        let bits: u32 = bits.parse().ok().filter(|&bits| bits <= 32)?;
        Some(Subnet { address: address.to_bits(), bits })
    }

    /// The first three numbers of a /24.
    pub(in super::super) fn prefix(self) -> String {
        let [a, b, c, _] = self.address.to_be_bytes();
        format!("{a}.{b}.{c}")
    }

    pub(in super::super) fn first(self) -> Ipv4Addr {
        self.address.into()
    }

    pub(in super::super) fn overlaps(self, other: Subnet) -> bool {
        let common = self.bits.min(other.bits);
        (self.address ^ other.address).leading_zeros() >= common
    }
}

impl fmt::Display for Subnet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.first(), self.bits)
    }
}

impl fmt::Debug for Subnet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

/// Returns the first three numbers of a /24 subnet that neither docker nor this machine uses.
///
/// # Errors
/// If docker does not answer, or all subnets are taken.
pub async fn free_subnet() -> Result<String, ClusterError> {
    let used = used().await?;
    free(&used, u64::from(std::process::id())).next().map(Subnet::prefix).ok_or_else(|| exhausted(&used))
}

/// Subnets in use by docker's networks and by this machine's routes.
pub(in super::super) async fn used() -> Result<Vec<Subnet>, ClusterError> {
    let list = || docker(["network", "ls", "--quiet"]);
    let format = "{{range .IPAM.Config}}{{.Subnet}} {{end}}";
    let subnets = loop {
        let networks = list().await?;
        match docker(
            ["network", "inspect", "--format", format].into_iter().chain(networks.split_whitespace()),
        )
        .await
        {
            // Another run has removed its network meanwhile.
            Err(_) if list().await? != networks => {}
            subnets => break subnets?,
        }
    };
    let mut used: Vec<Subnet> = subnets.split_whitespace().filter_map(Subnet::parse).collect();
    used.extend(routed(&fs::read_to_string("/proc/net/route").unwrap_or_default()));
    Ok(used)
}

pub(in super::super) fn exhausted(used: &[Subnet]) -> ClusterError {
    ClusterError::Docker {
        doing: "looking for a free subnet".to_owned(),
        message: format!("all are taken: {used:?}"),
        remedy: "remove unused docker networks (docker network prune)".to_owned(),
    }
}

/// Subnets that overlap none of the `used` ones. `choice` selects the first one, so that simultaneous runs rarely try
/// the same.
pub(in super::super) fn free(used: &[Subnet], choice: u64) -> impl Iterator<Item = Subnet> + use<> {
    let first = u8::try_from(choice % 256).expect("it is below 256");
    let all = RANGES.into_iter().flat_map(move |[a, b]| {
        (0..=255u8).map(move |n| {
            let address = Ipv4Addr::new(a, b, first.wrapping_add(n), 0);
            Subnet { address: address.to_bits(), bits: 24 }
        })
    });
    let used = used.to_vec();
    all.filter(move |subnet| !used.iter().any(|used| used.overlaps(*subnet)))
}

/// Whether this machine has a route to an address, other than the default route.
pub(in super::super) fn is_routed(address: Ipv4Addr) -> bool {
    let routes = routed(&fs::read_to_string("/proc/net/route").unwrap_or_default());
    routes.iter().any(|route| route.overlaps(Subnet { address: address.to_bits(), bits: 32 }))
}

/// Subnets to which this machine has routes, from the content of /proc/net/route. Default routes are ignored.
fn routed(table: &str) -> Vec<Subnet> {
    let routes = RouteEntries::from_read(table.as_bytes()).map(|routes| routes.0).unwrap_or_default();
    let subnet = |route: &RouteEntry| Subnet {
        address: route.destination.to_bits(),
        bits: route.mask.to_bits().count_ones(),
    };
    routes.iter().map(subnet).filter(|subnet| subnet.bits > 0).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subnets_in_use_are_passed_over() {
        let used: Vec<Subnet> = ["10.213.7.0/24", "10.213.8.128/25", "172.16.0.0/12"]
            .iter()
            .map(|text| Subnet::parse(text).unwrap())
            .collect();
        let all: Vec<String> = free(&used, 7).map(Subnet::prefix).collect();
        assert_eq!(all[0], "10.213.9");
        assert_eq!(all.len(), 254 + 256, "172.31 is taken as a whole");
        assert!(all.contains(&"192.168.0".to_owned()));
        assert_eq!(
            free(&[Subnet::parse("0.0.0.0/1").unwrap(), Subnet::parse("128.0.0.0/1").unwrap()], 0).count(),
            0
        );
        for text in ["", "10.0.0.0", "fd00::/8", "10.0.0.0/33"] {
            assert_eq!(Subnet::parse(text), None, "{text}");
        }
    }

    #[test]
    #[cfg(target_endian = "little")]
    fn routes_are_read_from_the_kernels_table() {
        let table = "Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\tMTU\tWindow\tIRTT\n\
            eth0\t00000000\t010200C0\t0003\t0\t0\t0\t00000000\t0\t0\t0\n\
            docker0\t000011AC\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0\n";
        assert_eq!(routed(table), [Subnet::parse("172.17.0.0/16").unwrap()]);
    }
}
