//! `assay clean`: removes what killed runs have left.

use checker::render::visible;
use cluster::task::WaitFor;
use remote::kubernetes::Kubectl;
use remote::{Leftover, SshHosts};
use remote::{compose, sweep_this_machine};
use run::failure::{Failure, UNKNOWN};
use run::output::print;
use std::fmt::Display;
use std::path::PathBuf;

#[derive(Debug, clap::Args)]
#[command(after_help = "Without --hosts and --context, it cleans this machine and its docker.")]
pub(super) struct CleanArgs {
    /// Clean these SSH hosts, separated by commas.
    #[arg(long, value_name = "HOSTS", value_delimiter = ',')]
    hosts: Vec<String>,
    /// Configuration file for `ssh` [default: your own].
    #[arg(long, value_name = "FILE", requires = "hosts")]
    ssh_config: Option<PathBuf>,
    /// Clean the Kubernetes cluster of this context of `kubectl`.
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
    /// Clean only the pods of StatefulSets in this namespace.
    #[arg(long, value_name = "NAME", requires = "context", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    namespace: Option<String>,
    /// List the leftovers, and remove nothing.
    #[arg(long)]
    dry_run: bool,
}

pub(super) fn clean(args: &CleanArgs) -> Result<u8, Failure> {
    let mut sweep = Sweep { removes: !args.dry_run, has_failed: false };
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.wait_for(sweep.visit(args))?;
    Ok(if sweep.has_failed { UNKNOWN } else { 0 })
}

struct Sweep {
    removes: bool,
    has_failed: bool,
}

impl Sweep {
    async fn visit(&mut self, args: &CleanArgs) -> Result<(), Failure> {
        let removes = self.removes;
        if args.hosts.is_empty() && args.context.is_none() {
            self.report("this machine", &sweep_this_machine(removes).await)?;
            self.report_outcome("docker", compose::sweep(removes).await)?;
        }
        for host in &args.hosts {
            // A run takes HOST=ADDRESS.
            let host = host.split('=').next().unwrap_or_default();
            self.report_outcome(host, SshHosts::sweep(host, args.ssh_config.as_deref(), removes).await)?;
        }
        let Some(context) = &args.context else { return Ok(()) };
        let kubectl = Kubectl::connect(context).await?;
        let pods = kubectl.sweep_pods(args.namespace.as_deref(), removes).await;
        self.report_outcome("StatefulSets", pods)?;
        if args.namespace.is_none() {
            let found = kubectl.sweep_namespaces(removes).await;
            for name in found.iter().flat_map(|(_, in_use)| in_use) {
                say(
                    "namespaces",
                    &format!("kept {name}, which is in use; pods end a minute after their run"),
                )?;
            }
            self.report_outcome("namespaces", found.map(|(abandoned, _)| abandoned))?;
        }
        Ok(())
    }

    /// A place that cannot be searched does not keep the others from being cleaned.
    fn report_outcome(
        &mut self,
        place: &str,
        found: Result<Vec<Leftover>, impl Display>,
    ) -> Result<(), Failure> {
        self.has_failed |= found.is_err();
        match found {
            Ok(all) => self.report(place, &all),
            Err(error) => say(place, &format!("could not look for leftovers: {error}")),
        }
    }

    fn report(&mut self, place: &str, all: &[Leftover]) -> Result<(), Failure> {
        if all.is_empty() {
            return say(place, "no leftovers");
        }
        for Leftover { what, command, failure, .. } in all {
            self.has_failed |= failure.is_some();
            let text = match failure {
                Some(why) => format!("could not remove {what}: {why}; remove it with `{command}`"),
                None if self.removes => format!("removed {what}"),
                None => format!("would remove {what}"),
            };
            say(place, &text)?;
        }
        Ok(())
    }
}

fn say(place: &str, text: &str) -> Result<(), Failure> {
    print(&format!("{}: {}\n", visible(place), visible(text)))
}
