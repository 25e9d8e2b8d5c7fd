//! The programs of a cluster with etcd's API.

use crate::failure::Failure;
use crate::request::implementation::{Implementation, implementation_of};
use crate::request::{Cluster, Request, Transactions};
use crate::stores::Deployment;
use cluster::{SERVER_ARGV0, System, etcd_dir};
use etcd::TxnRevisions;
use std::path::PathBuf;

/// The program that the nodes begin with, if they are upgraded.
pub fn system_before_upgrade(request: &Request) -> Result<Option<System>, Failure> {
    let Some(path) = &request.server.upgrade_from else { return Ok(None) };
    let usage = |text: String| Failure::Usage(format!("--upgrade-from: {text}"));
    let path = std::path::absolute(path)?;
    let old = match implementation_of(request) {
        Implementation::Assay => System::Assay { program: path, plant: None },
        Implementation::Etcd => System::Etcd { dir: etcd_dir(&path) },
    };
    old.version().map_err(|error| usage(error.to_string()))?;
    Ok(Some(old))
}

pub fn system_of(request: &Request) -> Result<System, Failure> {
    if let Some(plant) = &request.server.plant {
        known_plant(plant)?;
    }
    if request.hosts.cluster == Cluster::Compose {
        return system_in_image(request);
    }
    match (implementation_of(request), &request.server.etcd_bin) {
        (Implementation::Etcd, Some(path)) => {
            let system = System::Etcd { dir: etcd_dir(path) };
            // Checks the program before any files are created.
            system.version().map_err(|error| Failure::Usage(error.to_string()))?;
            Ok(system)
        }
        (Implementation::Etcd, None) => {
            Err(Failure::Usage("--store etcd needs --etcd-bin PATH, the folder that holds `etcd`".into()))
        }
        (Implementation::Assay, Some(_)) => {
            Err(Failure::Usage("--etcd-bin belongs to --store etcd; add that".into()))
        }
        (Implementation::Assay, None) => {
            Ok(System::Assay { program: std::env::current_exe()?, plant: request.server.plant.clone() })
        }
    }
}

/// The system, if its programs are in a container image.
fn system_in_image(request: &Request) -> Result<System, Failure> {
    match (implementation_of(request), &request.server.etcd_bin, &request.server.plant) {
        (_, Some(_), _) => Err(Failure::Usage(
            "--etcd-bin: --cluster compose takes etcd out of an image; leave out --etcd-bin, and name one in \
             ETCD_IMAGE, or make one with `.docker/build-images etcd DIR`"
                .into(),
        )),
        (Implementation::Etcd, None, _) => Ok(System::Etcd { dir: PathBuf::new() }),
        (Implementation::Assay, None, plant) => {
            Ok(System::Assay { program: SERVER_ARGV0.into(), plant: plant.clone() })
        }
    }
}

/// Leaves out transactions that are known to break etcd, if the store is or may be etcd, unless they are requested.
pub(crate) fn txn_revisions_of(
    request: &Request,
    deployment: &Deployment,
    left_out: &mut Vec<String>,
) -> TxnRevisions {
    let spared = !matches!(deployment, Deployment::Start { system: System::Assay { .. }, .. });
    match request.server.txn_revisions {
        Some(Transactions::Any) => TxnRevisions::Any,
        Some(Transactions::ReadOnly) => TxnRevisions::ReadOnly,
        None if spared => {
            left_out.push(
                "transactions that write and range at revisions, after which members of etcd are known to differ \
                 (etcd-io/etcd#18667); --txn-revisions any tests them"
                    .into(),
            );
            TxnRevisions::ReadOnly
        }
        None => TxnRevisions::Any,
    }
}

/// Checks that this program contains the planted bug.
#[cfg(feature = "plant")]
fn known_plant(name: &str) -> Result<(), Failure> {
    use store::plant::Plant;
    let known = || Plant::ALL.iter().map(|plant| plant.name()).collect::<Vec<_>>().join(", ");
    match name.parse::<Plant>() {
        Ok(_) => Ok(()),
        Err(_) => Err(Failure::Usage(format!("--plant: there is no bug `{name}`; known are {}", known()))),
    }
}

/// Always fails, because an ordinary build contains no planted bugs.
#[cfg(not(feature = "plant"))]
fn known_plant(_name: &str) -> Result<(), Failure> {
    let text = "--plant: this program carries no planted bugs; build it with `--features plant`";
    Err(Failure::Usage(text.into()))
}
