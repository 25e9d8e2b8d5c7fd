//! Hosts that the user reaches with `ssh`.

use super::{Agent, Powers, RemoteError, Seat, Shell, Site};
use crate::ClusterError;
use async_trait::async_trait;
use futures_util::future::try_join_all;
use std::{net::IpAddr, path::Path};

#[derive(Debug)]
pub struct SshHosts {
    seats: Vec<Seat>,
    powers: Powers,
}

impl SshHosts {
    /// Logs in to each `HOST` or `HOST=ADDRESS`, copies this program if needed, and finds out what an agent can do there.
    ///
    /// # Errors
    /// For the first host that is of no use.
    pub async fn survey(hosts: &[String], config: Option<&Path>) -> Result<SshHosts, RemoteError> {
        let found = try_join_all(hosts.iter().map(|host| survey(host.trim(), config))).await?;
        let (mut seats, mut all) = (Vec::<Seat>::new(), Powers::default());
        for (seat, powers) in found {
            let name = seat.shell.name();
            if let Some(twin) = seats.iter().find(|other| other.address == seat.address) {
                let cause = format!("it has the address {}, like {}", seat.address, twin.shell.name());
                return Err(seat
                    .shell
                    .error(cause, "each node needs its own; name it as in --hosts HOST=ADDRESS"));
            }
            let named = |lack: Option<String>| lack.map(|lack| format!("on {name}, {lack}"));
            all.no_links = all.no_links.or(named(powers.no_links));
            all.no_disks = all.no_disks.or(named(powers.no_disks));
            all.no_slow_disks = all.no_slow_disks.or(named(powers.no_slow_disks));
            seats.push(seat);
        }
        Ok(SshHosts { seats, powers: all })
    }
}

async fn survey(host: &str, config: Option<&Path>) -> Result<(Seat, Powers), RemoteError> {
    let (name, given) = host.split_once('=').map_or((host, None), |(name, address)| (name, Some(address)));
    let shell = Shell::ssh(name, config)?;
    let unreadable = |text| shell.error(format!("{text:?} is no IP address"), "write HOST=ADDRESS");
    let given = given.map(|text| text.parse::<IpAddr>().map_err(|_| unreadable(text))).transpose()?;
    let program = shell.install_assay().await?;
    let agent = Agent::start(&shell, &program).await?;
    agent.end().await?;
    // A login may arrive at a loopback address, through a forwarded port.
    let own = &agent.facts.addresses;
    let of_login = agent.connection.map(|(_, server)| server.ip()).filter(|address| own.contains(address));
    let address = given.or(of_login).or(own.first().copied()).filter(|address| own.contains(address));
    let address = address.ok_or_else(|| {
        shell.error(format!("its addresses are {own:?}"), "name one of them as in --hosts HOST=ADDRESS")
    })?;
    Ok((Seat { shell, program, address }, agent.powers().clone()))
}

#[async_trait]
impl Site for SshHosts {
    fn name(&self) -> &'static str {
        "ssh"
    }

    fn size(&self) -> Option<usize> {
        Some(self.seats.len())
    }

    fn powers(&self) -> &Powers {
        &self.powers
    }

    async fn reserve(&self, nodes: usize) -> Result<Vec<Seat>, ClusterError> {
        let cause = format!("{nodes} nodes need as many hosts, not {}", self.seats.len());
        let seats = self.seats.get(..nodes).ok_or_else(|| RemoteError::new("--hosts", cause, "name more"))?;
        Ok(seats.to_vec())
    }
}
