//! `assay serve`: shows the stored runs in a web page.

use crate::viewer;
use cluster::task::WaitFor;
use run::failure::Failure;
use run::out::RESULTS;
use run::runner::Stop;
use std::io::Write;
use std::net::SocketAddr;
use std::path::PathBuf;

/// Arguments of `assay serve`.
#[derive(Debug, clap::Args)]
pub(super) struct ServeArgs {
    /// Folder with the runs.
    #[arg(default_value = RESULTS)]
    store: PathBuf,
    /// Address on which to listen. If other machines can reach it, they can read everything in the store.
    #[arg(long, value_name = "IP:PORT", default_value = "127.0.0.1:8080")]
    listen: SocketAddr,
}

pub(super) fn serve(args: &ServeArgs) -> Result<u8, Failure> {
    run::output::log();
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.wait_for(async {
        let served = viewer::serve(&args.store, args.listen).await.map_err(Failure::Usage)?;
        let stop = Stop::default();
        stop.on_signals(|_| {})?;
        run::output::print(&format!("runs in {}: http://{}/\n", args.store.display(), served.address))?;
        if !served.address.ip().is_loopback() {
            let _ = writeln!(
                secrets::stderr(),
                "assay: every client that can connect to {} can read these runs",
                served.address
            );
        }
        served.run(async move { stop.stopped().await }).await?;
        Ok(0)
    })
}
