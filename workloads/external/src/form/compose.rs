//! Services of the user's compose files.

use super::parts::{Form, Ground, Inputs, Parts, foreign_lack, setting};
use crate::RunError;
use crate::nodes::containers::{self, Services};
use async_trait::async_trait;
use cluster::Lack;
use cluster::task::erased;
use cluster::testbed::{Layout, Need};
use remote::compose::{Containers, Setup};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

#[derive(Debug)]
pub(crate) struct Compose {
    pub(crate) files: Vec<PathBuf>,
    /// The services with an adapter, and further ones that faults hit.
    pub(crate) served: Vec<String>,
    pub(crate) targets: Vec<String>,
    pub(crate) adapter: PathBuf,
    /// The data folder in the containers of `served`, if the user has named it.
    pub(crate) data: Option<String>,
    /// Why one of these cannot have a disk.
    pub(crate) no_disk: Option<String>,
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
            Need::Disks | Need::SlowDisks | Need::DataFiles => {
                Containers::lack(need).or_else(|| Lack::always(self.no_disk.as_deref()?))
            }
            _ if need.is_of_hosts() => Containers::lack(need),
            _ => Lack::always(
                "a compose file tells too little about the store, such as its leader; write a system file with `image`",
            ),
        })
    }

    fn start_limit(&self) -> Duration {
        containers::START_LIMIT
    }

    fn inputs(&self) -> Inputs {
        Inputs { files: self.files.clone(), ..Inputs::default() }
    }

    async fn create(&self, ground: &Ground<'_>, background: &mut JoinSet<()>) -> Result<Parts, RunError> {
        let made = of_compose(self, ground.folder, ground.needs_volumes());
        let (containers, layout) = made.await.map_err(setting)?;
        let layout = ground.name_nodes(layout, true);
        let members = layout.nodes[..ground.members].to_vec();
        let services = Arc::new(Services { containers: Arc::clone(&containers), members });
        let database = Arc::clone(&services);
        let adapter = self.adapter.clone();
        let adapters =
            ground.adapters(&layout, false, Arc::new(move |node| services.adapter(&adapter, node)));
        let follower =
            Arc::clone(&database).follow_addresses(adapters.clone(), Arc::clone(ground.connections));
        background.spawn(erased(follower));
        Ok(Parts { containers: Some(containers), ..Parts::new(layout, database, adapters) })
    }
}

/// Starts all services of the files.
async fn of_compose(
    compose: &Compose,
    folder: &Path,
    disks: bool,
) -> Result<(Arc<Containers>, Layout), String> {
    let services = [&compose.served[..], &compose.targets].concat();
    let mut setup = Setup::new(compose.files.clone(), services, folder.to_owned());
    setup.disks = if disks { compose.served.clone() } else { Vec::new() };
    setup.data.clone_from(&compose.data);
    containers::create(setup).await
}
