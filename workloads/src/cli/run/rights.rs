//! The rights of the run's own pods. They are chosen from the flags, because the store is opened on pods that already run.

use super::{Profile, RunArgs};
use crate::cli::{ClusterArg, Failure};
use program::SystemFile;

impl RunArgs {
    /// The default faults of a search and of etcd include partitions.
    pub(super) fn choose_rights_of_pods(&mut self, is_search: bool) -> Result<(), Failure> {
        if self.cluster != ClusterArg::Kubernetes {
            return Ok(());
        }
        let file = self.of_program.read_system_file()?.map(|(file, _)| file);
        let usual = if file.is_none() || is_search { "partition" } else { "none" };
        let of_file = file.as_ref().and_then(SystemFile::default_faults);
        let named = self.fault_names().filter(|_| self.profile != Some(Profile::Regression));
        let names = named.or(of_file.as_deref()).unwrap_or(usual);
        self.remote = self.remote.for_faults(names, self.of_program.latency.word().is_some(), file.as_ref());
        Ok(())
    }
}
