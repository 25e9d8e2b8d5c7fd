//! Services of the user's compose files.

use super::parts::{Form, Ground, Inputs, Parts, foreign_lack};
use crate::RunError;
use crate::nodes::containers::{self, Services};
use async_trait::async_trait;
use cluster::Lack;
use cluster::testbed::Need;
use remote::compose::{Containers, Files, Setup};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

#[derive(Debug)]
pub(crate) struct Compose {
    pub(crate) files: Files,
    /// The services with an adapter, and further ones that faults hit.
    pub(crate) served: Vec<String>,
    pub(crate) targets: Vec<String>,
    pub(crate) adapter: PathBuf,
    /// The data folder in the containers of `served`, if the user has named it.
    pub(crate) data: Option<String>,
    /// Why one of these cannot have a disk.
    pub(crate) no_disk: Option<String>,
    /// Time limit for a container to be healthy, and for an adapter to answer `init`.
    pub(crate) start_limit: Duration,
    pub(crate) has_fixed_addresses: bool,
}

#[async_trait]
impl Form for Compose {
    fn hosts_name(&self) -> String {
        "docker".to_owned()
    }

    fn process_name(&self, node: &str) -> String {
        format!("the service {node}")
    }

    fn lack(&self, need: Need) -> Option<Lack> {
        foreign_lack(need).or_else(|| match need {
            Need::Disks | Need::SlowDisks | Need::DataFiles | Need::Syscalls => {
                Containers::lack(need).or_else(|| Lack::always(self.no_disk.as_deref()?))
            }
            Need::TimeOfDay => {
                Lack::always("a jump needs the server's time as its proof; write a system file with [compose] and `clock`")
            }
            _ if need.is_of_hosts() => Containers::lack(need),
            _ => Lack::always(
                "a compose file tells too little about the store, such as its leader; write a system file with [compose]",
            ),
        })
    }

    fn start_limit(&self) -> Duration {
        self.start_limit
    }

    fn inputs(&self) -> Inputs {
        Inputs::of_compose(&self.files)
    }

    fn compose_files(&self) -> Option<Files> {
        Some(self.files.clone())
    }

    fn has_movable_containers(&self) -> bool {
        !self.has_fixed_addresses
    }

    async fn create(&self, ground: &Ground<'_>, _: &mut JoinSet<()>) -> Result<Parts, RunError> {
        let services = [&self.served[..], &self.targets].concat();
        let mut setup = Setup::new(self.files.clone(), services, ground.folder.to_owned());
        setup.disks = if ground.needs_volumes() { self.served.clone() } else { Vec::new() };
        setup.data.clone_from(&self.data);
        let (containers, layout) = containers::create(setup).await?;
        let layout = ground.name_nodes(layout, true);
        let members = layout.nodes[..ground.members].to_vec();
        let services = Arc::new(Services {
            containers: Arc::clone(&containers),
            members,
            start_limit: self.start_limit,
        });
        let database = Arc::clone(&services);
        let adapter = self.adapter.clone();
        let adapters =
            ground.adapters(&layout, false, Arc::new(move |node| services.adapter(&adapter, node)));
        Ok(Parts { containers: Some(containers), ..Parts::new(layout, database, adapters) })
    }
}
