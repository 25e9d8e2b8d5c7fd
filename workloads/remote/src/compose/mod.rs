//! Clusters of containers on a docker network, with our server or etcd.
//!
//! The file `docker-compose.yml` in the repository's root describes the setup. A node consists of two containers.
//! Compose creates a [machine], which holds the node's address, disk and firewall rules. The harness creates a server,
//! which shares the machine's network and disk. The harness itself runs in a container on the same network, so that
//! nothing outside connects to a node: after a docker network is removed, packets to its addresses would leave by the
//! default route. The harness kills, pauses and starts servers through docker's socket, and starts an agent in each
//! machine, which cuts links and sends probes.
//!
//! Every firewall rule is in a machine's own network namespace. It disappears with the machine, or as soon as the
//! harness is silent. The host is not changed, except by docker itself.
//!
//! [`Containers`] are those of a user's compose file, with any store. There the harness runs on the host.
mod container;
mod containers;
mod daemon;
mod engine;
mod fleet;
mod follower;
mod frames;
mod host;
mod images;
mod inside;
mod labels;
mod machine;
mod pause;
mod server;

pub use containers::{
    Containers, DISK_HELPER, Files, Likely, Outline, Replica, Setup, Survey, Variables, disk_helper_note,
    serve_disk,
};
pub(crate) use fleet::Fleet;
pub use fleet::NODES_MAX;
pub use host::parent::{end_sharing, share_with};
pub use host::sweep;
pub use host::{Front, WATCHDOG, free_subnet, join_rootless_daemon, watch};
pub use images::server_image;
pub use inside::{PROGRAM, inside, leave};
pub use machine::machine;
