//! Gives nodes addresses that they keep after a restart, as machines do.
//!
//! Docker accepts a fixed address only on a network whose subnet was given at its creation. So a network of the project
//! is created again, with the subnets that docker chose. Other networks, such as external ones, stay as they are.

use super::super::engine::{Engine, EngineError};
use super::super::labels::COMPOSE_PROJECT;
use super::blueprint::Blueprint;
use super::config::Config;
use serde_json::Value;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Number of attempts if other programs take a subnet in the moment in which it is free.
const ATTEMPTS: usize = 5;

/// Sets the addresses in the blueprints of the nodes. No container may use the project's networks.
pub(super) async fn pin(
    engine: &Engine,
    project: &str,
    config: &Config,
    nodes: &mut [&mut Blueprint],
) -> Result<(), EngineError> {
    let networks: BTreeSet<String> = nodes.iter().flat_map(|node| node.endpoints.keys().cloned()).collect();
    for name in networks {
        let mut network = engine.network(&name).await?;
        if network["Labels"][COMPOSE_PROJECT] != project || network["Driver"] != "bridge" {
            continue;
        }
        let mut endpoints: Vec<&mut Value> =
            nodes.iter_mut().filter_map(|node| node.endpoints.get_mut(&name)).collect();
        if subnets(&network).any(|(first, _)| endpoints.iter().any(|endpoint| lacks(endpoint, first))) {
            network = fix_subnets(engine, &name, network).await?;
        }
        for (first, bits) in subnets(&network) {
            let mut free =
                highest(first, bits).map(|address| address.to_string()).filter(|a| !config.mentions(a));
            for endpoint in endpoints.iter_mut().filter(|endpoint| lacks(endpoint, first)) {
                endpoint["IPAMConfig"][key(first)] = free.next().into();
            }
        }
    }
    Ok(())
}

/// The name of an endpoint's fixed address of this family.
fn key(family: IpAddr) -> &'static str {
    if family.is_ipv4() { "IPv4Address" } else { "IPv6Address" }
}

fn lacks(endpoint: &Value, family: IpAddr) -> bool {
    endpoint["IPAMConfig"][key(family)].as_str().is_none_or(str::is_empty)
}

/// The first address and the length of the prefix of each subnet.
fn subnets(network: &Value) -> impl Iterator<Item = (IpAddr, u32)> {
    network["IPAM"]["Config"].as_array().into_iter().flatten().filter_map(|pool| {
        let (first, bits) = pool["Subnet"].as_str()?.split_once('/')?;
        Some((first.parse().ok()?, bits.parse().ok()?))
    })
}

/// The addresses of a subnet from the top. Docker gives the lowest free ones to other containers, so it does not take
/// that of a killed node.
fn highest(first: IpAddr, bits: u32) -> impl Iterator<Item = IpAddr> {
    let (base, width) = match first {
        IpAddr::V4(first) => (u128::from(first.to_bits()), Ipv4Addr::BITS),
        IpAddr::V6(first) => (first.to_bits(), Ipv6Addr::BITS),
    };
    let mask = u128::MAX.checked_shr(128 - width + bits).unwrap_or(0);
    // The first two are those of the subnet and the gateway, the last one is for broadcasts. Docker's allocator fails
    // for large offsets in IPv6 subnets.
    (2..mask.min(0xffff)).rev().map(move |offset| match first {
        IpAddr::V4(_) => Ipv4Addr::from_bits((base & !mask | offset) as u32).into(),
        IpAddr::V6(_) => Ipv6Addr::from_bits(base & !mask | offset).into(),
    })
}

/// Creates a network again, with its present subnets as given ones. Returns its description.
async fn fix_subnets(engine: &Engine, name: &str, mut network: Value) -> Result<Value, EngineError> {
    for attempt in 1.. {
        engine.remove_network(name).await?;
        match engine.create_network(&network).await {
            Err(error) if error.is_overlap() && attempt < ATTEMPTS => {
                // A subnet that the files name was not free for a choice, so the IPv4 one was taken.
                if let Some(pools) = network["IPAM"]["Config"].as_array_mut() {
                    pools.retain(|pool| pool["Subnet"].as_str().is_some_and(|subnet| subnet.contains(':')));
                }
                engine.create_network(&network).await?;
                network = engine.network(name).await?;
            }
            created => return created.map(|()| network),
        }
    }
    unreachable!("the last attempt returns")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_taken_from_the_top() {
        let top = |first: &str, bits| -> Vec<String> {
            highest(first.parse().unwrap(), bits).take(2).map(|address| address.to_string()).collect()
        };
        assert_eq!(top("172.18.0.0", 16), ["172.18.255.254", "172.18.255.253"]);
        assert_eq!(top("10.0.0.5", 30), ["10.0.0.6"]);
        assert_eq!(top("fd00:1::", 64), ["fd00:1::fffe", "fd00:1::fffd"]);
        assert!(top("10.0.0.1", 32).is_empty() && top("fd00::1", 128).is_empty());
    }
}
