//! Finds the servers that take a node's requests.

use super::connection::{Connection, Login, Role};
use super::named::NamedCommand;
use super::resp::{Reply, unexpected};
use super::slots::SlotMap;
use crate::encryption::Encryption;
use crate::error::{Error, ErrorKind};
use crate::settings::{Address, Settings};
use std::str::FromStr;
use std::time::Duration;
use tokio::time::timeout;

/// Time for one of several candidates. A paused server accepts connections, and stays silent.
const CANDIDATE_LIMIT: Duration = Duration::from_millis(900);

/// The checked settings.
pub(super) struct Topology {
    pub(super) settings: Settings,
    /// Replicas that must confirm each command.
    pub(super) wait: u16,
    pub(super) waits_for_log: bool,
    pub(super) commands: Vec<NamedCommand>,
    pub(super) sentinels: Vec<Address>,
    /// The port of the sentinel beside each node.
    sentinel_port: Option<u16>,
    database: u32,
    encryption: Option<Encryption>,
}

pub(super) enum Route {
    Primary(Box<Connection>),
    Cluster(SlotMap),
}

impl Topology {
    pub(super) fn new(settings: Settings) -> Result<Topology, Error> {
        let sentinels = settings.variable("SENTINELS").unwrap_or_default().split_whitespace();
        let commands = settings.requests.iter().map(|request| NamedCommand::new(request, &settings));
        Ok(Topology {
            wait: number(&settings, "WAIT")?.unwrap_or(0),
            waits_for_log: settings.flag("WAITAOF")?,
            commands: commands.collect::<Result<_, _>>()?,
            sentinels: sentinels
                .map(str::parse)
                .collect::<Result<_, Error>>()
                .map_err(|why| why.at("SENTINELS"))?,
            sentinel_port: number(&settings, "SENTINEL_PORT")?,
            database: number(&settings, "DATABASE")?.unwrap_or(0),
            encryption: Encryption::of(&settings)?,
            settings,
        })
    }

    pub(super) async fn open(&self, address: &Address) -> Result<Connection, Error> {
        let login = Login { user: self.settings.login(), password: self.settings.password() };
        let mut connection = Connection::open(address, self.encryption.as_ref(), login).await?;
        if self.database != 0 && connection.role != Role::Sentinel {
            connection.ask(&["SELECT", &self.database.to_string()]).await.map_err(|error| {
                if error.text.starts_with("ERR") {
                    Error::setting(format!("{address} has no DATABASE {}: {error}", self.database))
                } else {
                    error.before_request()
                }
            })?;
        }
        Ok(connection)
    }

    /// The containers of a compose file may announce an address such as 127.0.0.1, which here is that of another server.
    pub(super) async fn open_announced(&self, address: &Address) -> Result<Connection, Error> {
        if self.settings.variable("HOSTS").is_some() && !self.settings.nodes.contains(address) {
            return Err(Error::unavailable(format!(
                "the store announces {address}, which is none of its nodes; let it announce their names or addresses"
            )));
        }
        self.open(address).await
    }

    pub(super) async fn open_sentinel(&self, address: &Address) -> Result<Connection, Error> {
        let Some(password) = self.settings.variable("SENTINEL_PASSWORD") else {
            return self.open(address).await;
        };
        Connection::open(address, self.encryption.as_ref(), Login { user: None, password: Some(password) })
            .await
    }

    pub(super) async fn route(&self, node: usize) -> Result<Route, Error> {
        let own = &self.settings.nodes[node];
        if let Some(port) = self.sentinel_port {
            return self.follow(self.open_sentinel(&Address { port, ..own.clone() }).await?).await;
        }
        if !self.sentinels.is_empty() {
            let ask = async |address| self.follow(self.open_sentinel(address).await?).await;
            let mut failure = unexpected();
            for address in in_turn(&self.sentinels, node) {
                match limited(address, ask(address)).await {
                    Err(error) if error.kind != ErrorKind::Setting => failure = error,
                    outcome => return outcome,
                }
            }
            return Err(failure);
        }
        let has_sentinel_login =
            self.settings.is_guest && self.settings.variable("SENTINEL_PASSWORD").is_some();
        let mut connection =
            if has_sentinel_login { self.open_sentinel(own).await? } else { self.open(own).await? };
        match connection.role {
            Role::Primary => Ok(Route::Primary(Box::new(connection))),
            Role::Replica => self.find_primary(node).await,
            Role::Sentinel => self.follow(connection).await,
            Role::ClusterNode => {
                SlotMap::read(&connection.ask(&["CLUSTER", "SLOTS"]).await?, own, &self.settings)
                    .map(Route::Cluster)
            }
        }
    }

    /// Looks only among the nodes. The primary of a replica that the user has named may be a store that must not be touched.
    async fn find_primary(&self, replica: usize) -> Result<Route, Error> {
        let nodes = &self.settings.nodes;
        for (_, address) in nodes.iter().enumerate().filter(|(node, _)| *node != replica) {
            if let Ok(connection) = limited(address, self.open(address)).await
                && connection.role == Role::Primary
            {
                return Ok(Route::Primary(Box::new(connection)));
            }
        }
        Err(Error::unavailable(format!(
            "{} is a replica, and no other node answers as a primary",
            nodes[replica]
        )))
    }

    /// Source: the guidelines for clients of Sentinel.
    async fn follow(&self, mut sentinel: Connection) -> Result<Route, Error> {
        let name = self.service(&mut sentinel).await?;
        let reply = sentinel.ask(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", &name]).await?;
        let port = u16::try_from(reply.at(1)?.integer()?).map_err(|_| unexpected())?;
        let address = self.settings.announced(reply.at(0)?.text()?, port);
        let connection = self.open_announced(&address).await?;
        if connection.role != Role::Primary {
            return Err(Error::unavailable(format!("the sentinel names {address}, which is no primary")));
        }
        Ok(Route::Primary(Box::new(connection)))
    }

    /// The name under which a sentinel knows the primary: that of its only one, or else `SERVICE`.
    pub(super) async fn service(&self, sentinel: &mut Connection) -> Result<String, Error> {
        let reply = sentinel.ask(&["SENTINEL", "MASTERS"]).await?;
        let names: Vec<&str> =
            reply.list()?.iter().filter_map(|primary: &Reply<'_>| primary.field("name")).collect();
        match (&names[..], self.settings.variable("SERVICE")) {
            ([], _) => Err(Error::unavailable("the sentinel monitors no primary")),
            ([only], _) => Ok((*only).to_owned()),
            (_, Some(name)) if names.contains(&name) => Ok(name.to_owned()),
            _ => Err(Error::setting(format!(
                "the sentinel monitors {}; choose one with --env SERVICE=NAME",
                names.join(", ")
            ))),
        }
    }
}

/// All addresses, beginning with that of a node.
fn in_turn(addresses: &[Address], node: usize) -> Vec<&Address> {
    let (before, from) = addresses.split_at(node % addresses.len());
    from.iter().chain(before).collect()
}

async fn limited<T>(address: &Address, attempt: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    timeout(CANDIDATE_LIMIT, attempt)
        .await
        .unwrap_or_else(|_| Err(Error::unavailable("no answer").at(address)))
}

fn number<T: FromStr>(settings: &Settings, name: &str) -> Result<Option<T>, Error> {
    let parse =
        |text: &str| text.parse().map_err(|_| Error::setting(format!("{name}={text}: write a whole number")));
    settings.variable(name).map(parse).transpose()
}
