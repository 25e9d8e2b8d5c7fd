//! Runs in containers: the host's part, and the hidden subcommands.

use cluster::System;
use cluster::task::WaitFor;
use remote::compose;
use run::failure::Failure;
use run::request::Request;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// Runs the same command in a container on the nodes' network, and returns its exit status.
pub(super) fn front(request: &Request, system: System, nodes: usize, program: &str) -> Result<u8, Failure> {
    run::output::log();
    let store = request.output.out.as_deref().unwrap_or(Path::new(run::out::RESULTS));
    let built = std::env::current_exe().and_then(|program| program.metadata()?.modified());
    let front = compose::Front {
        arguments: request.command().into_iter().map(Into::into).collect(),
        program: program.into(),
        system,
        nodes,
        store: PathBuf::from(store),
        built: built.ok().map(report::rfc3339),
    };
    let status = runtime()?.wait_for(front.run())?;
    // The file for the CI job's summary is not visible in the harness's container.
    let summaries = [store.join(report::SUMMARY), store.join("latest").join(report::SUMMARY)];
    if let Some(summary) = summaries.iter().find_map(|path| fs::read_to_string(path).ok()) {
        run::output::tell_ci(&summary);
    }
    Ok(status)
}

/// The command with which the user started this program. In a container, it is that of the process on the host.
pub(super) fn program(own: &str) -> String {
    let fronts = compose::inside().then(|| std::env::var(compose::PROGRAM).ok()).flatten();
    fronts.unwrap_or_else(|| own.into())
}

/// Removes the leftovers of a harness in a container, and gives its results to the host's user. Errors are printed, and
/// do not change the verdict.
pub(super) fn leave() {
    let left = runtime().map_err(|error| error.to_string());
    let left = left.and_then(|runtime| runtime.wait_for(compose::leave()).map_err(|error| error.to_string()));
    if let Err(error) = left {
        let _ = writeln!(secrets::stderr(), "assay: something may be left: {error}");
    }
}

/// `assay machine`.
pub(super) fn machine() -> Result<u8, Failure> {
    runtime()?.wait_for(compose::machine())?;
    Ok(0)
}

/// `assay compose-watchdog`.
pub(super) fn watch(compose: &str, project: &str) -> Result<u8, Failure> {
    runtime()?.wait_for(compose::watch(compose, project))?;
    Ok(0)
}

/// `assay compose-disk`.
pub(super) fn serve_disk() -> Result<u8, Failure> {
    runtime()?.wait_for(compose::serve_disk())?;
    Ok(0)
}

fn runtime() -> io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}
