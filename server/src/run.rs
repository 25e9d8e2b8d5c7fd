//! Runs a complete server in this process.

use crate::api::tokens::{self, Tokens};
use crate::api::{self, Encryption};
use crate::backend::Backend;
use crate::cluster::{Origin, Roster};
use crate::compactor::{Compactor, Mode};
use crate::config::{AuthToken, Config, InitialCluster};
use crate::disk::{Birth, DataDir, Identity, Lock, OpenError, Opened, RealFiles};
use crate::error::ApiError;
use crate::join::{JoinError, join};
use crate::metrics::Metrics;
use crate::node::{Node, Options, Running, StartError, Tuning, corruption, startup};
use crate::open_files::{self, LimitTooLow, Shares};
use crate::proto::etcdserverpb::CompactionRequest;
use crate::proto::internal::command::Request;
use crate::tls::{PeerTls, Tls, TlsError};
use listen::{ClientPort, Schemes};
use raft::types::Role;
use std::future::Future;
use std::sync::Arc;
use std::{fmt, io};
use tokio::sync::watch;
use tokio::task::JoinSet;

mod etcd_data;
mod listen;
mod notify;
#[cfg(test)]
mod tests;
mod transport;

/// Maximum size of a command beside its request: three numbers of at most eleven bytes each.
const COMMAND_HEAD_BYTES_MAX: usize = 33;

/// Why a server stopped.
#[derive(Debug)]
pub enum RunError {
    /// The data directory cannot be used.
    Data(OpenError),
    /// The server cannot listen on an address.
    Listen {
        /// The flag that contains the URL.
        flag: &'static str,
        url: String,
        /// The operating system's error.
        source: io::Error,
    },
    /// The limit of open files leaves no room for clients.
    OpenFiles(LimitTooLow),
    /// The member cannot join the specified cluster.
    Join(JoinError),
    /// Certificates cannot be used.
    Tls {
        /// The flag that names the certificate.
        flag: &'static str,
        /// The file and its error.
        source: TlsError,
    },
    /// The keys for tokens cannot be used.
    Keys {
        /// The file and its error.
        why: String,
    },
    /// This member's data differs from the other members' data.
    Corrupt(String),
    /// The member could not be started.
    Start(StartError),
    /// The member had to stop because of an error.
    Failed(String),
}

impl fmt::Display for RunError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Data(error) => error.fmt(f),
            Self::Listen { flag, url, source } if source.kind() == io::ErrorKind::AddrInUse => {
                write!(f, "--{flag}: {url} is in use by another process. Stop that, or choose another port.")
            }
            Self::Listen { flag, url, source } => write!(f, "--{flag}: cannot listen at {url}: {source}"),
            Self::OpenFiles(error) => error.fmt(f),
            Self::Join(error) => error.fmt(f),
            Self::Tls { flag, source } => write!(f, "--{flag}: {source}"),
            Self::Keys { why } => write!(f, "--auth-token: {why}"),
            Self::Corrupt(why) => write!(
                f,
                "{why}. Do not use this member's data: remove the member, delete its data directory, and add it \
                 as a new one"
            ),
            Self::Start(error) => write!(f, "cannot start: {error}"),
            Self::Failed(why) => write!(f, "the member had to stop: {why}"),
        }
    }
}

impl std::error::Error for RunError {}

/// Runs a server until `shutdown` completes or an error stops it.
///
/// # Errors
/// See [`RunError`].
pub async fn run(config: Config, shutdown: impl Future<Output = ()>) -> Result<(), RunError> {
    #[cfg(feature = "plant")]
    crate::plant::choose_for_process(config.plant);
    etcd_data::check_converted(&config.data_dir).map_err(RunError::Data)?;
    let files_max = open_files::raise_limit();
    // The ports are opened first: if two servers are started by mistake, the second fails before it changes any data.
    let peers = listen::peers(&config.listen_peer)?;
    let clients = listen::clients(&config.listen_client, &config.listen_metrics)?;
    let shares = Shares::of(files_max, peers.len() + clients.len()).map_err(RunError::OpenFiles)?;
    let tokens = Arc::new(tokens(&config)?);
    let metrics = Arc::new(Metrics::default());
    let _lock = Lock::acquire(&config.data_dir).map_err(RunError::Data)?;
    let peer_tls = transport::peers(&config)?;
    let (identity, opened) = open(&config, peer_tls.clone(), &metrics)?;
    let options = options(&config, identity, &opened, peer_tls)?;
    if options.contacts.members.is_empty() && !opened.restarted {
        tracing::info!(node = %options.id, cluster = options.cluster_id, "a first member of a new cluster");
    }
    let commit = opened.hard_state.commit;
    let tuning = Tuning {
        advertised_urls: config.cluster.advertised_urls(),
        lease_checkpoints: config.lease_checkpoints,
        peer_connections_max: shares.peers,
        ..Tuning::of(&options)
    };
    let running = Running::start(tuning, options, opened, peers, metrics.clone()).map_err(RunError::Start)?;
    let (node, mut failure) = (running.node(), running.failure());

    let serve = async {
        let mut shutdown = std::pin::pin!(shutdown);
        // The server can also be stopped before it is ready.
        tokio::select! {
            fit = startup::wait_until_ready(&node, commit, config.initial_corrupt_check) => {
                fit.map_err(RunError::Corrupt)?;
            }
            () = &mut shutdown => return Ok(()),
        }
        let tls = transport::clients(&config)?;
        let periodic_tasks = start_periodic_tasks(&config, &node);
        serve_clients(
            &config,
            node.clone(),
            clients,
            SharedServices { metrics, tokens, tls, shares },
            shutdown,
        )
        .await?;
        drop(periodic_tasks);
        Ok(())
    };
    let outcome = tokio::select! {
        result = serve => result,
        failed = failure.wait_for(Option::is_some) => {
            let why = failed.ok().and_then(|why| why.clone()).unwrap_or_default();
            Err(RunError::Failed(why))
        }
    };
    if outcome.is_ok() {
        node.resign().await;
    }
    // This joins threads, so it must not run on an async thread.
    let _ = tokio::task::spawn_blocking(move || running.stop()).await;
    tracing::info!("stopped");
    outcome
}

fn open(
    config: &Config,
    peer_tls: Option<Arc<PeerTls>>,
    metrics: &Arc<Metrics>,
) -> Result<(Identity, Opened<RealFiles>), RunError> {
    let files = RealFiles { fsync: config.fsync, metrics: metrics.clone() };
    let dir = DataDir::new(files, &config.data_dir);
    let cluster = &config.cluster;
    let configured = Identity { cluster: cluster.roster.cluster_id(), node: cluster.id };
    let found = dir.identity().map_err(RunError::Data)?.map(|(identity, _)| identity);
    let (identity, birth) = match found {
        // The data directory identifies the cluster; the flags only describe it for the first start. As in etcd.
        Some(found) => (found, initial_data(cluster)),
        None if cluster.may_create => (configured, initial_data(cluster)),
        None => join(config, peer_tls).map_err(RunError::Join)?,
    };
    let opened = dir.open(identity, birth).map_err(RunError::Data)?;
    Ok((identity, opened))
}

/// The initial data of a member of a new cluster.
fn initial_data(cluster: &InitialCluster) -> Birth {
    let origin = Origin { birth: cluster.roster.clone(), contacts: Roster::default() };
    Birth { membership: cluster.roster.membership(), roster: origin.encode() }
}

fn options(
    config: &Config,
    identity: Identity,
    opened: &Opened<RealFiles>,
    peer_tls: Option<Arc<PeerTls>>,
) -> Result<Options, RunError> {
    let origin = Origin::decode(opened.roster.clone()).map_err(|error| {
        RunError::Data(OpenError::Damaged {
            file: config.data_dir.join("identity"),
            offset: 0,
            why: format!("its list of members makes no sense: {error}"),
        })
    })?;
    Ok(Options {
        id: identity.node,
        cluster_id: identity.cluster,
        roster: origin.birth,
        contacts: origin.contacts,
        heartbeat: config.heartbeat,
        election: config.election,
        election_head_start: config.election_head_start,
        snapshot_count: config.snapshot_count,
        catch_up_entries: config.catch_up_entries,
        // The API has already checked the request's size like etcd; the log's overhead is added to the limit.
        max_request_bytes: config.max_request_bytes + COMMAND_HEAD_BYTES_MAX,
        request_timeout: config.request_timeout(),
        peer_tls,
        trace: config.trace.clone(),
        seed: seed(),
        #[cfg(feature = "plant")]
        plant: config.plant,
    })
}

/// A seed that is unique for each start.
fn seed() -> u64 {
    use std::hash::{BuildHasher, RandomState};
    // The hash keys are random once per process and then incremented.
    RandomState::new().hash_one((std::process::id(), std::time::SystemTime::now()))
}

/// Parts of the server that are shared by all client ports.
struct SharedServices {
    metrics: Arc<Metrics>,
    tokens: Arc<Tokens>,
    tls: Option<Arc<Tls>>,
    shares: Shares,
}

fn tokens(config: &Config) -> Result<Tokens, RunError> {
    match &config.auth_token {
        AuthToken::Simple => Ok(Tokens::simple(config.auth_token_ttl)),
        AuthToken::Jwt(files) => tokens::open(files).map_err(|why| RunError::Keys { why }),
    }
}

/// Starts the server's periodic tasks. They end when the returned value is dropped.
fn start_periodic_tasks(config: &Config, node: &Node) -> JoinSet<()> {
    let mut periodic_tasks = JoinSet::new();
    if let Some(mode) = config.compaction {
        periodic_tasks.spawn(compact(node.clone(), mode));
    }
    if let Some(every) = config.corrupt_check_every {
        periodic_tasks.spawn(corruption::compare_again_and_again(node.clone(), every));
    }
    periodic_tasks
}

/// Compacts automatically while this member leads.
async fn compact(node: Node, mode: Mode) {
    let mut compactor = Compactor::new(mode);
    let begun = tokio::time::Instant::now();
    let mut checks = tokio::time::interval(mode.look_every());
    loop {
        checks.tick().await;
        let revision = node.state().kv().revision();
        let leads = node.status().role == Role::Leader;
        let Some(revision) = compactor.look(begun.elapsed(), revision, leads) else { continue };
        let request = CompactionRequest { revision, physical: false };
        match node.propose(Request::Compaction(request)).await {
            Ok(_) => tracing::info!(revision, "compacted automatically"),
            // Another client has already compacted this revision.
            Err(ApiError::Compacted) => {}
            Err(error) => tracing::warn!(revision, ?error, "cannot compact"),
        }
    }
}

async fn serve_clients(
    config: &Config,
    node: Node,
    client_ports: Vec<ClientPort>,
    services: SharedServices,
    shutdown: impl Future<Output = ()>,
) -> Result<(), RunError> {
    let SharedServices { metrics, tokens, tls, shares } = services;
    let limits = api::Limits {
        max_request_bytes: config.max_request_bytes,
        max_txn_ops: config.max_txn_ops,
        lease_ttl_s_min: config.lease_ttl_s_min(),
        progress_interval: config.progress_interval,
        leaderless_max: 3 * config.election,
        strict_reconfig_check: config.strict_reconfig_check,
        quota_bytes: config.quota_bytes,
        bcrypt_cost: config.bcrypt_cost,
        connections: config.connections,
        slow_after: config.slow_after,
    };
    let (stop, stopping) = watch::channel(());
    let mut servers = JoinSet::new();
    let app = api::app_with(node.clone(), limits, metrics, tokens)
        .restricted(config.web_access.clone(), shares.clients);
    let monitoring = app.monitoring_only(shares.monitors);
    for ClientPort { listener, schemes, monitoring_only } in client_ports {
        let mut stopping = stopping.clone();
        let app = if monitoring_only { monitoring.clone() } else { app.clone() };
        let tls = match (schemes, tls.clone()) {
            (Schemes::Http, _) | (_, None) => Encryption::Never,
            (Schemes::Https, Some(tls)) => Encryption::Always(tls),
            (Schemes::Both, Some(tls)) => Encryption::Either(tls),
        };
        servers.spawn(async move {
            // An error means that the sender is gone, which also stops the server.
            let stop = async { stopping.changed().await.unwrap_or_default() };
            if let Err(error) = listener.serve_as(app, tls, stop).await {
                tracing::error!(%error, "a place where clients call is not served");
            }
        });
    }
    drop(stopping);
    let publish = tokio::spawn(publish(node, config.name.clone(), config.advertise_client_urls.clone()));
    shutdown.await;
    // Closes the connections once their in-flight requests are finished.
    drop(stop);
    publish.abort();
    while servers.join_next().await.is_some() {}
    Ok(())
}

/// Reports that the server is ready, once the cluster knows its name and client URLs.
async fn publish(node: Node, name: String, client_urls: Vec<String>) {
    if startup::publish(&node, name, client_urls).await {
        tracing::info!(node = %node.status().id, "ready to serve client requests");
        notify::ready();
    }
}
