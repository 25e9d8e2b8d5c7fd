//! The flag `--on`, and the hidden subcommand behind it.

use super::{Failure, remote::RemoteArgs};
use crate::workers::{self, On, Site};

/// Arguments that divide a command's work among workers.
#[derive(Clone, Debug, Default, PartialEq, clap::Args)]
pub(super) struct WorkerArgs {
    /// Divide the load or the seeds among workers: local:N processes, one on each host of ssh:A,B,C, or kubernetes:N pods.
    #[arg(long, value_name = "WORKERS")]
    pub(super) on: Option<On>,
}

impl WorkerArgs {
    /// `None` without `--on`.
    pub(super) fn site(&self, remote: &RemoteArgs) -> Result<Option<Site>, Failure> {
        let Some(on) = self.on.clone() else { return Ok(None) };
        Ok(Some(match (on, remote.context.clone().zip(remote.image.clone())) {
            (On::Local(count), _) => Site::Local { count },
            (On::Ssh(hosts), _) => Site::Ssh { hosts, config: remote.ssh_config.clone() },
            (On::Kubernetes(count), Some((context, image))) => Site::Kubernetes { count, context, image },
            (On::Kubernetes(_), None) => {
                let text = "--on kubernetes:N needs --context NAME, and an --image with `assay` on its PATH";
                return Err(Failure::Usage(text.into()));
            }
        }))
    }
}

/// `assay worker`.
pub(super) fn worker() -> Result<u8, Failure> {
    workers::serve().map(|()| 0)
}
