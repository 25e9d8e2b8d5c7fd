//! The servers of a system file.

use super::parts::{Form, Ground, Inputs, Parts, foreign_lack, setting};
use crate::nodes::backups::ScriptedBackups;
use crate::nodes::containers;
use crate::nodes::scripted::Scripted;
use crate::nodes::scripts::Scripts;
use crate::system_file::{code, named_files};
use crate::{Placement, RunError, SystemFile};
use async_trait::async_trait;
use cluster::testbed::{Layout, Need};
use cluster::{Kind, Lack};
use remote::compose::Containers;
use remote::{Order, Site};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

#[derive(Debug)]
pub(crate) struct System {
    pub(crate) file: Arc<SystemFile>,
    pub(crate) placement: Placement,
}

#[async_trait]
impl Form for System {
    fn hosts_name(&self) -> String {
        if self.file.running.is_some() { "endpoints".to_owned() } else { self.placement.name() }
    }

    fn process_name(&self, node: &str) -> String {
        format!("{node}'s server")
    }

    fn lack(&self, need: Need) -> Option<Lack> {
        let System { file, placement } = self;
        // No key of the file would help with the clocks of other machines.
        if let (Need::TimeOfDay | Need::Drift, Some(site)) = (need, placement.site()) {
            return site.lack(need);
        }
        foreign_lack(need).or_else(|| file.lack(need)).or_else(|| match (need, placement) {
            (
                Need::Disks | Need::SlowDisks | Need::DataFiles | Need::Syscalls,
                Placement::ThisMachine(Kind::Compose),
            ) => Containers::lack(need).or_else(|| Lack::always(file.no_disk()?)),
            (_, Placement::ThisMachine(Kind::Compose)) => Containers::lack(need),
            (Need::Upgrade, _)
                if file.upgrade.as_ref().is_some_and(|upgrade| upgrade.environment.is_empty()) =>
            {
                Lack::always("[upgrade] has only an `image`, and these nodes are no containers")
            }
            (_, Placement::Remote(site)) => site.lack(need),
            (Need::Links, Placement::ThisMachine(Kind::Local)) => {
                Lack::of_namespaces("a partition needs network namespaces")
            }
            (_, Placement::ThisMachine(kind)) => Lack::of_hosts(need, *kind),
        })
    }

    fn start_limit(&self) -> Duration {
        self.file.start_limit()
    }

    fn inputs(&self) -> Inputs {
        let file = &self.file;
        if let Some(files) = file.compose_files() {
            let mut inputs = Inputs::of_compose(&files);
            inputs.files.extend(file.built_in.is_empty().then(|| file.path.clone()));
            return inputs;
        }
        let own = file.built_in.is_empty().then(|| file.path.clone());
        let configuration = file.server.iter().flat_map(|server| server.config.paths.clone());
        Inputs {
            files: own.into_iter().chain(configuration).chain(code::find(file)).collect(),
            settings: file
                .environment
                .clone()
                .into_iter()
                .filter(|(name, _)| file.is_in_force(name))
                .collect(),
            images: Vec::new(),
        }
    }

    fn fault_time(&self) -> Option<Duration> {
        self.file.default_fault_time()
    }

    fn system_file(&self) -> Option<(&SystemFile, &Placement)> {
        Some((&self.file, &self.placement))
    }

    fn for_run(&self, folder: &Path) -> Result<Option<Arc<dyn Form>>, RunError> {
        let mut file = SystemFile::clone(&self.file);
        if !file.built_in.is_empty() {
            let files = folder.join("files");
            file.unpack(&files).map_err(|error| setting(format!("{}: {error}", files.display())))?;
        }
        if let Some(endpoints) = &mut file.running {
            endpoints.draw_namespace();
        }
        Ok(Some(Arc::new(System { file: Arc::new(file), placement: self.placement.clone() })))
    }

    async fn create(&self, ground: &Ground<'_>, _: &mut JoinSet<()>) -> Result<Parts, RunError> {
        let Ground { ids, members, spares, folder, .. } = *ground;
        let placement = &self.placement;
        let mut file = SystemFile::clone(&self.file);
        file.spares = spares;
        if spares > 0
            && let Some(table) = &mut file.compose
        {
            table.enlist_spares();
        }
        let file = &Arc::new(file);
        let mut containers = None;
        let mut sdk_files = None;
        let layout = match placement {
            Placement::ThisMachine(Kind::Compose) => {
                let equipment = containers::Equipment {
                    disks: ground.needs_volumes(),
                    clocks: ground.needs(Need::TimeOfDay),
                    first_address: ground.first_address(),
                };
                let (made, layout) = containers::of_system(file, (ids, members), folder, equipment).await?;
                containers = Some(made);
                layout
            }
            Placement::ThisMachine(kind) => {
                sdk_files = Some(Arc::clone(ground.sdk_files));
                let ports: Vec<_> = file.roles(members).map(|role| role.port).collect();
                cluster::lay_out(*kind, &ports, folder, ground.needs_disks()).await.map_err(setting)?
            }
            Placement::Remote(site) => {
                lay_out_on(&**site, file, members, folder, ground.needs_disks()).await?
            }
        };
        let layout = ground.name_nodes(layout, containers.is_some());
        let mut scripts = Scripts::new(Arc::clone(file), placement.clone(), &layout).map_err(setting)?;
        scripts.workloads = ground.workloads.iter().map(|workload| workload.name().to_owned()).collect();
        scripts.limit_rights(folder).await;
        let scripts = Arc::new(scripts);
        let backups = ScriptedBackups {
            scripts: Arc::clone(&scripts),
            has_containers: containers.is_some(),
            file: folder.join("store.backup"),
            admission: Arc::clone(&ground.connections.admission),
        };
        let database = Arc::new(Scripted::new(Arc::clone(&scripts), containers.clone(), sdk_files, backups));
        let of_adapters = Arc::clone(&scripts);
        let command = Arc::new(move |node| of_adapters.adapter(node).command());
        let adapters = ground.adapters(&layout, placement.site().is_some(), command);
        Ok(Parts { layout, database, adapters, scripts: Some(scripts), containers })
    }
}

async fn lay_out_on(
    site: &dyn Site,
    file: &SystemFile,
    members: usize,
    folder: &Path,
    disks: bool,
) -> Result<Layout, RunError> {
    let nodes = file.roles(members).map(|role| (role.name, Vec::from_iter(role.port))).collect();
    let files =
        named_files::find(file).map_err(|error| setting(format!("{}: {error}", file.path.display())))?;
    let users = file.roles(members).map(|role| role.user.map(str::to_owned)).collect();
    let order = Order { nodes, users, disks, files, ..Order::default() };
    remote::lay_out(site, &order, folder).await.map_err(setting)
}
