//! The rights of the run's own pods. They are chosen from the request, because the store is opened on pods that already run.

use super::faults::fault_names;
use crate::failure::Failure;
use crate::request::{Cluster, Profile, Request};
use external::SystemFile;

/// The faults of a store that names none include partitions.
pub fn choose_rights_of_pods(request: &mut Request) -> Result<(), Failure> {
    if request.hosts.cluster != Cluster::Kubernetes {
        return Ok(());
    }
    let file = request.store.read_system_file()?.map(|(file, _)| file);
    let of_file = file.as_ref().and_then(SystemFile::default_faults);
    let named = fault_names(request).filter(|_| request.series.profile != Some(Profile::Regression));
    let names = named.or(of_file.as_deref()).unwrap_or("partition");
    request.hosts.remote =
        request.hosts.remote.for_faults(names, request.network.other_latency().is_some(), file.as_ref());
    Ok(())
}
