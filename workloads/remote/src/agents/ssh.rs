//! Hosts that the user reaches with `ssh`.

use super::access::first_blocked;
use super::protocol::{PROBE_PORT, Request};
use super::{Agent, Host, Leftover, Powers, RemoteError, Seat, Shell, Site};
use async_trait::async_trait;
use checker::render::shell_word;
use cluster::ClusterError;
use futures_util::future::try_join_all;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

#[derive(Debug)]
pub struct SshHosts {
    seats: Vec<Seat>,
    powers: Powers,
    config: Option<PathBuf>,
    allows_open_ports: bool,
    /// See [`Site::admit`].
    guests: OnceLock<Option<Vec<String>>>,
}

impl SshHosts {
    /// Logs in to each `HOST` or `HOST=ADDRESS`, copies this program if needed, and finds out what an agent can do there.
    ///
    /// # Errors
    /// For the first host that is of no use.
    pub async fn survey(
        hosts: &[String],
        config: Option<&Path>,
        allows_open_ports: bool,
    ) -> Result<SshHosts, RemoteError> {
        let found = try_join_all(hosts.iter().map(|host| survey(host.trim(), config))).await?;
        let hosts: Vec<Arc<Host>> = found.iter().map(|(_, host)| Arc::clone(host)).collect();
        let mut seats = Vec::<Seat>::new();
        let mut all = Powers { matches_payload: true, queues_packets: true, ..Powers::default() };
        for (seat, host) in found {
            let powers = host.agent().powers().clone();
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
            // Probes on a port of the store cannot prove these faults.
            let takes_probes = (all.matches_payload || all.queues_packets)
                && !host.listen(&[PROBE_PORT]).await.is_empty()
                && first_blocked(&hosts, &host, PROBE_PORT).await?.is_none();
            host.listen(&[]).await;
            all.matches_payload &= takes_probes && powers.matches_payload;
            all.queues_packets &= takes_probes && powers.queues_packets && seat.address.is_ipv4();
            seats.push(seat);
        }
        try_join_all(hosts.iter().map(|host| async { host.agent().end().await })).await?;
        Ok(SshHosts {
            seats,
            powers: all,
            config: config.map(Path::to_owned),
            allows_open_ports,
            guests: OnceLock::new(),
        })
    }

    /// Lists what earlier runs have left on a host, and removes it if asked. Copied programs stay while a run uses the host.
    ///
    /// # Errors
    /// If no agent can be started there.
    pub async fn sweep(
        host: &str,
        config: Option<&Path>,
        removes: bool,
    ) -> Result<Vec<Leftover>, RemoteError> {
        let shell = Shell::ssh(host.split('=').next().unwrap_or(host).trim(), config)?;
        let earlier = shell.caches().await?;
        let agent = Agent::start(&shell, &shell.install_assay().await?).await?;
        let mut found = agent.sweep(removes).await?;
        let is_busy: bool = agent.call(&Request::IsBusy).await?;
        agent.end().await?;
        if is_busy {
            tracing::warn!("{}: the copied programs stay, since a run uses the host", shell.name());
            return Ok(found);
        }
        for cache in shell.caches().await? {
            let is_earlier = earlier.contains(&cache);
            let command = format!("rm -rf {}", shell_word(&cache));
            let mut failure = None;
            // A copy that was made only for this sweep always goes.
            if removes || !is_earlier {
                failure = shell.run(&command, &[], b"").await.err().map(|error| error.cause);
            }
            if is_earlier || failure.is_some() {
                found.push(Leftover {
                    place: shell.name().to_owned(),
                    what: format!("copied programs in {cache}"),
                    command,
                    failure,
                });
            }
        }
        Ok(found)
    }
}

async fn survey(host: &str, config: Option<&Path>) -> Result<(Seat, Arc<Host>), RemoteError> {
    let (name, given) = host.split_once('=').map_or((host, None), |(name, address)| (name, Some(address)));
    let shell = Shell::ssh(name, config)?;
    let unreadable = |text| shell.error(format!("{text:?} is no IP address"), "write HOST=ADDRESS");
    let given = given.map(|text| text.parse::<IpAddr>().map_err(|_| unreadable(text))).transpose()?;
    let program = shell.install_assay().await?;
    let agent = Agent::start(&shell, &program).await?;
    // A login may arrive at a loopback address, through a forwarded port.
    let own = &agent.facts.addresses;
    let of_login = agent.connection.map(|(_, server)| server.ip()).filter(|address| own.contains(address));
    let address = given.or(of_login).or(own.first().copied()).filter(|address| own.contains(address));
    let address = address.ok_or_else(|| {
        shell.error(format!("its addresses are {own:?}"), "name one of them as in --hosts HOST=ADDRESS")
    })?;
    Ok((Seat { shell, program, address }, Arc::new(Host::new(agent, address))))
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

    fn needs_fence(&self) -> bool {
        !self.allows_open_ports
    }

    fn admit(&self, hosts: Option<Vec<String>>) {
        self.guests.get_or_init(|| hosts);
    }

    async fn guests(&self) -> Result<Option<Vec<IpAddr>>, ClusterError> {
        let Some(names) = self.guests.get_or_init(|| Some(Vec::new())) else { return Ok(None) };
        let surveys = BTreeSet::from_iter(names).into_iter().map(|name| survey(name, self.config.as_deref()));
        let found = try_join_all(Vec::from_iter(surveys)).await?;
        Ok(Some(found.iter().flat_map(|(_, host)| host.agent().facts.addresses.clone()).collect()))
    }

    async fn reserve(&self, nodes: usize) -> Result<Vec<Seat>, ClusterError> {
        let cause = format!("{nodes} nodes need as many hosts, not {}", self.seats.len());
        let seats = self.seats.get(..nodes).ok_or_else(|| RemoteError::new("--hosts", cause, "name more"))?;
        Ok(seats.to_vec())
    }
}
