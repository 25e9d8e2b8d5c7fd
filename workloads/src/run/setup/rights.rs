//! The rights of the run's own pods. They are chosen from the request, because the store is opened on pods that already run.

use crate::failure::Failure;
use crate::request::{Cluster, Profile, Request};
use program::SystemFile;

impl Request {
    /// The default faults of a search and of etcd include partitions.
    pub(crate) fn choose_rights_of_pods(&mut self, is_search: bool) -> Result<(), Failure> {
        if self.hosts.cluster != Cluster::Kubernetes {
            return Ok(());
        }
        let file = self.store.read_system_file()?.map(|(file, _)| file);
        let usual = if file.is_none() || is_search { "partition" } else { "none" };
        let of_file = file.as_ref().and_then(SystemFile::default_faults);
        let named = self.fault_names().filter(|_| self.series.profile != Some(Profile::Regression));
        let names = named.or(of_file.as_deref()).unwrap_or(usual);
        self.hosts.remote =
            self.hosts.remote.for_faults(names, self.network.other_latency().is_some(), file.as_ref());
        Ok(())
    }
}
