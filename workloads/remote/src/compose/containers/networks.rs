//! Derives the networks of a run. Each is a bridge of the run's own, on which the nodes keep their addresses after a restart.

use super::super::host::{Subnet, exhausted, free};
use super::mapping::{entries, remove};
use cluster::ClusterError;
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// A subnet of the files that was taken, and the one that replaces it.
#[derive(Clone, Debug)]
pub(super) struct Move {
    old: Subnet,
    /// The first three numbers of the addresses in the files.
    prefix: String,
    new: Subnet,
}

impl Move {
    pub(super) fn note(&self) -> String {
        let Move { old, new, .. } = self;
        format!(
            "the subnet {old} is in use, so the run has {new}; addresses are changed in the compose files and in mounted texts, but not in images"
        )
    }

    /// Changes the addresses in all texts.
    pub(super) fn apply(&self, settings: &mut Value) {
        let moved = self.apply_to_text(&settings.to_string());
        *settings = serde_json::from_str(&moved).expect("only digits in texts have changed");
    }

    pub(super) fn apply_to_text(&self, text: &str) -> String {
        let text = text.replace(&self.old.to_string(), &self.new.to_string());
        let old = format!("{}.", self.prefix);
        let mut moved = String::new();
        for (at, part) in text.split(&old).enumerate() {
            if at > 0 {
                let is_inside_number = moved.ends_with(|letter: char| letter.is_ascii_digit());
                moved += &if is_inside_number { old.clone() } else { format!("{}.", self.new.prefix()) };
            }
            moved += part;
        }
        moved
    }
}

/// Makes the derived networks of a project lead nowhere else.
pub(super) fn close(project: &mut Value) -> Result<(), ClusterError> {
    let text = project.to_string();
    for (_, network) in project["networks"].as_object_mut().into_iter().flatten() {
        network["internal"] = true.into();
        for pool in network["ipam"]["config"].as_array_mut().into_iter().flatten() {
            let (first, bits) = bounds(pool)?;
            let own = unused(pool, &text)?.next().ok_or_else(|| full(pool))?;
            let usual_gateway = addresses(first, bits).next().unwrap_or(own);
            close_pool(pool, usual_gateway, own);
        }
    }
    Ok(())
}

/// Replaces the networks of a project, and fixes the addresses of the services `nodes`. The subnets avoid the `used` ones, and
/// `choice` selects among the rest.
pub(super) fn derive(
    project: &mut Value,
    nodes: &[&str],
    mut used: Vec<Subnet>,
    choice: u64,
) -> Result<Vec<Move>, ClusterError> {
    let joined = entries(&project["services"]).flat_map(|(_, service)| entries(&service["networks"]));
    let keys: BTreeSet<String> = joined.map(|(key, _)| key.clone()).collect();
    let wanted: Vec<Subnet> = keys.iter().filter_map(|key| wanted_subnet(project, key)).collect();
    let mut networks = Map::new();
    let mut moves = Vec::new();
    for key in keys {
        let old = &project["networks"][&key];
        let spare = free(&[&used[..], &wanted].concat(), choice).next();
        let spare = spare.ok_or_else(|| exhausted(&used))?;
        let mut subnet = spare;
        let mut moved = None;
        let mut pool = json!({});
        match wanted_subnet(project, &key) {
            Some(own) if used.iter().any(|used| used.overlaps(own)) => {
                moved = Some(Move { old: own, prefix: common_prefix(project, &key, own)?, new: spare });
            }
            Some(own) => (subnet, pool) = (own, given_pool(old, false).cloned().unwrap_or(pool)),
            None => {}
        }
        used.push(subnet);
        pool["subnet"] = subnet.to_string().into();
        let mut pools = vec![pool];
        if old["enable_ipv6"] == true {
            let is_fixed = fixed(project, &key, "ipv6_address").next().is_some();
            // A unique local prefix (RFC 4193) that differs whenever the IPv4 subnet does.
            let bits = subnet.first().to_bits();
            let own = json!({ "subnet": format!("fda5:5a00:{:x}:{:x}::/64", bits >> 16, bits & 0xffff) });
            let given = if is_fixed { given_pool(old, true) } else { None };
            pools.push(given.cloned().unwrap_or(own));
        }
        let mut network = kept_settings(old);
        network["ipam"] = json!({ "config": pools });
        if let Some(moved) = moved {
            moved.apply(project);
            moves.push(moved);
        }
        fix_addresses(project, nodes, &key, &network)?;
        networks.insert(key, network);
    }
    project["networks"] = networks.into();
    Ok(moves)
}

/// The IPv4 subnets of a derived project.
pub(super) fn subnets(project: &Value) -> Vec<Subnet> {
    entries(&project["networks"]).filter_map(|(key, _)| wanted_subnet(project, key)).collect()
}

pub(super) fn has_fixed_addresses(project: &Value) -> bool {
    entries(&project["networks"]).any(|(key, _)| {
        wanted_subnet(project, key).is_some() || fixed(project, key, "ipv6_address").next().is_some()
    })
}

/// The first three numbers of the IPv4 addresses that would change if their subnet is in use.
pub(super) fn fixed_prefixes(project: &Value) -> Vec<String> {
    let prefix = |key: &str| common_prefix(project, key, wanted_subnet(project, key)?).ok();
    entries(&project["networks"]).filter_map(|(key, _)| prefix(key)).collect()
}

/// The settings of a network that tie it to nothing outside the project.
fn kept_settings(network: &Value) -> Value {
    let is_bridge = network["driver"].as_str().is_none_or(|driver| driver == "bridge");
    let is_kept = |key: &str| key == "internal" || key == "enable_ipv6" || key == "driver_opts" && is_bridge;
    let mut kept: Value =
        entries(network).filter(|(key, _)| is_kept(key)).map(|(key, value)| (key, value.clone())).collect();
    if let Some(options) = kept.get_mut("driver_opts") {
        remove(options, &["com.docker.network.bridge.name"]);
    }
    kept
}

fn given_pool(network: &Value, is_ipv6: bool) -> Option<&Value> {
    let mut pools = network["ipam"]["config"].as_array()?.iter();
    pools.find(|pool| pool["subnet"].as_str().is_some_and(|subnet| subnet.contains(':') == is_ipv6))
}

/// The addresses of one family that services have on a network.
fn fixed<'a>(project: &'a Value, network: &'a str, family: &'a str) -> impl Iterator<Item = &'a str> {
    entries(&project["services"])
        .filter_map(move |(_, service)| service["networks"][network][family].as_str())
}

/// The IPv4 subnet that the files name. For an external network they can only name addresses.
fn wanted_subnet(project: &Value, network: &str) -> Option<Subnet> {
    match given_pool(&project["networks"][network], false) {
        Some(pool) => Subnet::parse(pool["subnet"].as_str()?),
        None => Subnet::parse(&format!(
            "{}.0/24",
            fixed(project, network, "ipv4_address").next()?.rsplit_once('.')?.0
        )),
    }
}

fn common_prefix(project: &Value, network: &str, subnet: Subnet) -> Result<String, ClusterError> {
    let addresses = fixed(project, network, "ipv4_address");
    let mut prefixes: BTreeSet<&str> =
        addresses.filter_map(|address| Some(address.rsplit_once('.')?.0)).collect();
    let first = prefixes.pop_first().map_or_else(|| subnet.prefix(), str::to_owned);
    if prefixes.is_empty() {
        return Ok(first);
    }
    Err(ClusterError::Spec(format!(
        "the subnet {subnet} of the network `{network}` is in use, and its addresses do not fit into a /24; stop the containers that \
         use it, and remove their network"
    )))
}

fn fix_addresses(
    project: &mut Value,
    nodes: &[&str],
    key: &str,
    network: &Value,
) -> Result<(), ClusterError> {
    let text = format!("{project}{network}");
    for pool in network["ipam"]["config"].as_array().into_iter().flatten() {
        let family = if bounds(pool)?.0.is_ipv4() { "ipv4_address" } else { "ipv6_address" };
        let mut spare = unused(pool, &text)?;
        for node in nodes {
            if let Some(endpoint) = project["services"][node]["networks"].get_mut(key)
                && endpoint[family].is_null()
            {
                endpoint[family] = spare.next().ok_or_else(|| full(pool))?.to_string().into();
            }
        }
    }
    Ok(())
}

/// The first address of a pool, and the length of its prefix.
fn bounds(pool: &Value) -> Result<(IpAddr, u32), ClusterError> {
    let subnet = pool["subnet"].as_str().unwrap_or_default();
    let parts = subnet.split_once('/').and_then(|(first, bits)| first.parse().ok().zip(bits.parse().ok()));
    parts.ok_or_else(|| ClusterError::Spec(format!("{subnet} is no subnet; correct it")))
}

fn full(pool: &Value) -> ClusterError {
    let subnet = pool["subnet"].as_str().unwrap_or_default();
    ClusterError::Spec(format!("the subnet {subnet} is full; choose a larger one"))
}

/// The addresses of a pool that are no value in `text`, from the top. Docker gives the lowest free ones to other containers, so it
/// does not take that of a killed node.
fn unused(pool: &Value, text: &str) -> Result<impl Iterator<Item = IpAddr>, ClusterError> {
    let (first, bits) = bounds(pool)?;
    let above_gateway = addresses(first, bits).skip(1).rev();
    Ok(above_gateway.filter(move |address| !text.contains(&format!("\"{address}\""))))
}

/// The addresses that the hosts of a subnet can have. Docker gives the first one to the gateway.
fn addresses(first: IpAddr, bits: u32) -> impl DoubleEndedIterator<Item = IpAddr> + ExactSizeIterator {
    let (base, width) = match first {
        IpAddr::V4(first) => (u128::from(first.to_bits()), Ipv4Addr::BITS),
        IpAddr::V6(first) => (first.to_bits(), Ipv6Addr::BITS),
    };
    let mask = u128::MAX.checked_shr(128 - width + bits).unwrap_or(0);
    // The last one is for broadcasts. Docker's allocator fails for large offsets in IPv6 subnets.
    (1..u16::try_from(mask).unwrap_or(u16::MAX)).map(u128::from).map(move |offset| match first {
        IpAddr::V4(_) => Ipv4Addr::from_bits((base & !mask | offset) as u32).into(),
        IpAddr::V6(_) => Ipv6Addr::from_bits(base & !mask | offset).into(),
    })
}

/// Hides this machine in a pool of addresses of an internal network, at the unused address `own`.
///
/// Docker forwards no packet of an internal network, but this machine still has an address in it, which adapters need. Before
/// Docker 25 that address is also the containers' default route, which leads to all services of this machine. So the route gets the
/// usual address of a gateway, at which nothing answers, and this machine gets one that no file names.
/// Source: moby, libnetwork/drivers/bridge/bridge.go, `DefaultGatewayV4AuxKey`.
fn close_pool(pool: &mut Value, usual_gateway: IpAddr, own: IpAddr) {
    let key = if own.is_ipv4() { "DefaultGatewayIPv4" } else { "DefaultGatewayIPv6" };
    let named = pool["gateway"].as_str().map(str::to_owned);
    pool["aux_addresses"][key] = named.unwrap_or_else(|| usual_gateway.to_string()).into();
    pool["gateway"] = own.to_string().into();
}

#[cfg(test)]
mod tests {
    use super::*;

    fn derived(text: &str, used: &str) -> Result<Value, ClusterError> {
        let mut project: Value = serde_yaml_ng::from_str(text).unwrap();
        derive(&mut project, &["db"], vec![Subnet::parse(used).unwrap()], 7).map(|_| project)
    }

    #[test]
    fn named_and_external_networks_become_the_runs_own() {
        let text = "{services: {db: {networks: {a: {}, b: {}}}}, networks: {a: {name: shop, internal: true}, b: {external: true}}}";
        let project = derived(text, "10.213.7.0/24").unwrap();
        let pool = |subnet: &str| json!({ "config": [{ "subnet": subnet }] });
        assert_eq!(project["networks"]["a"], json!({ "internal": true, "ipam": pool("10.213.8.0/24") }));
        assert_eq!(project["networks"]["b"], json!({ "ipam": pool("10.213.9.0/24") }));
        assert_eq!(project["services"]["db"]["networks"]["b"]["ipv4_address"], "10.213.9.254");
    }

    #[test]
    fn closed_network_has_no_route_to_this_machine() {
        let mut project =
            derived("{services: {db: {networks: {a: {}}}}, networks: {a: {}}}", "10.0.0.0/24").unwrap();
        close(&mut project).unwrap();
        let pool = json!({
            "subnet": "10.213.7.0/24", "gateway": "10.213.7.253", "aux_addresses": { "DefaultGatewayIPv4": "10.213.7.1" },
        });
        assert_eq!(project["networks"]["a"], json!({ "internal": true, "ipam": { "config": [pool] } }));
    }

    #[test]
    fn subnet_moves_with_its_addresses_only_if_it_is_taken() {
        let text = "{services: {db: {command: '10.5.1.3 110.5.1.3 10.5.0.0/16', networks: {a: {ipv4_address: 10.5.1.2}}}}, \
                    networks: {a: {ipam: {config: [{subnet: 10.5.0.0/16}]}}}}";
        assert_eq!(derived(text, "10.6.0.0/16").unwrap(), serde_yaml_ng::from_str::<Value>(text).unwrap());
        let moved = &derived(text, "10.5.0.0/16").unwrap()["services"]["db"];
        assert_eq!(moved["command"], "10.213.7.3 110.5.1.3 10.213.7.0/24");
        assert_eq!(moved["networks"]["a"]["ipv4_address"], "10.213.7.2");
    }

    #[test]
    fn addresses_are_taken_from_the_top() {
        let top = |first: &str, bits: u32| -> Vec<String> {
            let pool = json!({ "subnet": format!("{first}/{bits}") });
            unused(&pool, "").unwrap().take(2).map(|address| address.to_string()).collect()
        };
        assert_eq!(top("172.18.0.0", 16), ["172.18.255.254", "172.18.255.253"]);
        assert_eq!(top("10.0.0.5", 30), ["10.0.0.6"]);
        assert_eq!(top("fd00:1::", 64), ["fd00:1::fffe", "fd00:1::fffd"]);
        assert!(top("10.0.0.1", 32).is_empty() && top("fd00::1", 128).is_empty());
    }
}
