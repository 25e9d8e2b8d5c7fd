//! Gives the container of a node a time of day of its own, with this machine's libfaketime.

use super::mounts;
use cluster::ClusterError;
use cluster::linux::clocks;
use serde_json::Value;
use std::fs;
use std::path::{self, Path};

/// The places in the container.
const LIBRARY: &str = "/assay-libfaketime.so";
const OFFSETS: &str = "/assay-clocks";
/// Unlike `LD_PRELOAD`, this file leaves the image's own variable alone, and musl's loader ignores it. Source: ld.so(8).
const PRELOAD: &str = "/etc/ld.so.preload";
/// Many entry points change their user in the first process. libfaketime 0.9.10 would end it then, since it could no longer open its
/// semaphore. If a file has that name already, the library does without one.
const FIRST_SEMAPHORE: &str = "/dev/shm/sem.faketime_sem_1";

/// Mounts the library and the offsets. `log` is the node's log, and `private` the folder of the project.
pub(super) fn mount(service: &mut Value, log: &Path, private: &Path) -> Result<(), ClusterError> {
    let file = path::absolute(clocks::offset_file(log)).map_err(ClusterError::io("looking for the logs"))?;
    clocks::set_offset(&file, 0)?;
    let preload = private.join("ld.so.preload");
    fs::write(&preload, format!("{LIBRARY}\n"))
        .map_err(ClusterError::io(format!("writing {}", preload.display())))?;
    // A mount of the file alone would not follow its replacement.
    let offsets = file.with_file_name("");
    for (source, target) in [
        (&clocks::required_library()?, LIBRARY),
        (&offsets, OFFSETS),
        (&preload, PRELOAD),
        (&preload, FIRST_SEMAPHORE),
    ] {
        mounts::bind_read_only(service, source, target);
    }
    set_variables(service, log);
    Ok(())
}

pub(super) fn set_variables(service: &mut Value, log: &Path) {
    let file = Path::new(OFFSETS).join(clocks::offset_file(log).file_name().unwrap_or_default());
    for (name, value) in clocks::variables(&file) {
        service["environment"][name] = value.to_string_lossy().into();
    }
}
