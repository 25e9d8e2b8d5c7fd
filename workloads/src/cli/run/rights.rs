//! The rights of the run's own pods. They are chosen from the flags, because the store is opened on pods that already run.

use super::{Profile, RunArgs};
use crate::cli::{ClusterArg, Failure};

impl RunArgs {
    pub(super) fn choose_rights_of_pods(&mut self) -> Result<(), Failure> {
        if self.cluster != ClusterArg::Kubernetes || self.profile == Some(Profile::Regression) {
            return Ok(());
        }
        let file = self.of_program.read_system_file()?.map(|(file, _)| file);
        let names = match (self.fault_names(), &file) {
            (Some(names), _) => names.to_owned(),
            (None, Some(file)) => file.default_faults().unwrap_or_default(),
            // The default faults of etcd include partitions.
            (None, None) => return Ok(()),
        };
        self.remote = self.remote.for_faults(&names, self.of_program.latency.word().is_some(), file.as_ref());
        Ok(())
    }
}
