//! etcd's flags for the connections of clients.

use clap::Args;
use std::time::Duration;

/// Keep-alive, number of concurrent calls, and web pages.
#[derive(Clone, Debug, Args)]
pub struct ConnectionFlags {
    /// Ping a client after this time without data, such as 2h or 30s.
    #[arg(
        long,
        env = "ETCD_GRPC_KEEPALIVE_INTERVAL",
        value_name = "DURATION",
        default_value = "2h",
        value_parser = crate::duration::parse
    )]
    pub grpc_keepalive_interval: Duration,

    /// Close the connection of a client that does not answer a ping within this time.
    #[arg(
        long,
        env = "ETCD_GRPC_KEEPALIVE_TIMEOUT",
        value_name = "DURATION",
        default_value = "20s",
        value_parser = crate::duration::parse
    )]
    pub grpc_keepalive_timeout: Duration,

    /// Maximum number of concurrent calls on one client connection; clients queue further ones.
    #[arg(long, env = "ETCD_MAX_CONCURRENT_STREAMS", value_name = "STREAMS", default_value_t = u32::MAX)]
    pub max_concurrent_streams: u32,

    /// Origins of web pages that may call this member, such as `https://app.example`, or * for all. Default: none.
    #[arg(long, env = "ETCD_CORS", value_name = "ORIGINS", value_delimiter = ',')]
    pub cors: Vec<String>,

    /// The only hosts that unencrypted HTTP requests may name, or * for all. Default: all, but on a loopback address only
    /// IP addresses, localhost, this machine's name and the hosts of the client URLs.
    #[arg(long, env = "ETCD_HOST_WHITELIST", value_name = "HOSTS", value_delimiter = ',')]
    pub host_whitelist: Vec<String>,
}
