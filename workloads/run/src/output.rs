//! Output of the subcommands: results, logs, and summaries for CI.

use crate::failure::Failure;
use checker::render::visible;
use std::io::{self, IsTerminal, Write};
use tracing_subscriber::Layer as _;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

/// Enables logging to stderr: warnings, or the levels in `ASSAY_LOG` (`debug`, or `cluster=debug,warn`).
pub fn log() {
    let wanted = std::env::var("ASSAY_LOG").ok().and_then(|text| text.parse::<Targets>().ok());
    let filter = wanted.unwrap_or_else(|| Targets::new().with_default(LevelFilter::WARN));
    let lines = tracing_subscriber::fmt::layer().with_writer(secrets::stderr).with_filter(filter);
    // Fails only if an earlier run of this command has done it.
    let _ = tracing_subscriber::registry().with(lines).try_init();
}

/// Prints to stdout.
pub fn print(text: &str) -> Result<(), Failure> {
    printed(secrets::stdout().write_all(text.as_bytes()).and_then(|()| io::stdout().flush()))
}

/// Prints one JSON document.
pub fn print_json(value: &impl serde::Serialize) -> Result<(), Failure> {
    print_json_text(&serde_json::to_string_pretty(value).map_err(io::Error::from)?)
}

pub fn print_json_text(document: &str) -> Result<(), Failure> {
    printed(secrets::print_json(document))
}

/// A closed pipe, as after `head`, is no error.
fn printed(result: io::Result<()>) -> Result<(), Failure> {
    match result {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error.into()),
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Whether to use colours: stdout is a terminal, and `NO_COLOR` is not set (<https://no-color.org>).
pub fn colour() -> bool {
    io::stdout().is_terminal() && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
}

/// Adds a summary to the page of the CI job, if there is one.
pub fn tell_ci(summary: &str) {
    if let Err(error) = report::tell_ci(summary, |name| std::env::var(name).ok()) {
        let _ = writeln!(secrets::stderr(), "assay: the summary is not on the job's page: {error}");
    }
}

/// Shows notes before the start, when the user can still correct the command.
pub fn print_notes(notes: &[String]) {
    for note in notes {
        let _ = writeln!(secrets::stderr(), "note: {}", visible(note));
    }
}
