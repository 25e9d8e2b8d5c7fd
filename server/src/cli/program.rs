//! The main program: reads the flags, and runs the server or a tool.

use super::setting::{self, Known, Setting, SettingsError};
use super::{Flags, config_file, etcd_flags, restore, snapshot};
use crate::config::{Config, ConfigError};
use crate::run::{RunError, run};
use crate::telemetry::{self, LogFormat, LogOutput};
use std::ffi::{OsStr, OsString};
use std::io::{self, Write};
use std::path::Path;
use std::process::ExitCode;
use tokio::signal::unix::{SignalKind, signal};

/// Runs the program; `args` begins with its name. The exit code is 2 for invalid flags and 1 for runtime errors.
pub fn main(args: impl IntoIterator<Item = OsString>) -> ExitCode {
    let args: Vec<OsString> = args.into_iter().collect();
    let command = args.get(1).and_then(|arg| arg.to_str()).unwrap_or_default();
    if command == "snapshot" {
        return snapshot::main(&args[1..].iter().map(setting::two_dashes).collect::<Vec<_>>());
    }
    if let Some(why) = etcd_flags::refused_command(command) {
        return usage(&[why]);
    }
    let CommandLine { flags, replaced, without_effect, unknown } = match read(&args) {
        Ok(command_line) => command_line,
        Err(code) => return code,
    };
    if flags.version {
        let _ = writeln!(io::stdout(), "{}", version());
        return ExitCode::SUCCESS;
    }
    let config = match Config::from_flags(&flags) {
        Ok(config) => config,
        Err(errors) => return refuse(&errors),
    };
    if let Err(error) = telemetry::start(&config.log) {
        return usage(&[format!("--log-outputs: {error}")]);
    }
    if !replaced.is_empty() {
        tracing::warn!(names = replaced.join(" "), "ignored settings that the configuration file replaces");
    }
    for flag in without_effect {
        tracing::warn!(flag, "this flag has no effect here");
    }
    if flags.max_request_bytes > config.max_request_bytes as u64 {
        tracing::warn!(
            bytes = config.max_request_bytes,
            "lowered --max-request-bytes to this server's maximum"
        );
    }
    if !unknown.is_empty() {
        tracing::warn!(names = unknown.join(" "), "ignored settings that no flag has the name of");
    }
    // People who read the log on the terminal see the error below it.
    let shows_errors =
        config.log.format == LogFormat::Console && config.log.outputs.contains(&LogOutput::Stderr);
    match serve(config) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            if !shows_errors {
                tracing::error!(%error, "the server has ended");
            }
            let _ = writeln!(io::stderr(), "error: {error}");
            // A removal is intended, and starting the member again would not help.
            let is_removed =
                matches!(error.downcast_ref(), Some(RunError::Failed(why)) if why == crate::node::REMOVED);
            if is_removed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
        }
    }
}

/// The parsed flags, and the settings that the log should mention.
struct CommandLine {
    flags: Flags,
    /// Flags and variables that were given beside a configuration file.
    replaced: Vec<String>,
    without_effect: Vec<String>,
    unknown: Vec<String>,
}

/// Reads the command line and the variables, or the configuration file that one of them names.
fn read(args: &[OsString]) -> Result<CommandLine, ExitCode> {
    let known = Known::new();
    let (program, args) =
        args.split_first().map_or((OsStr::new(""), args), |(first, rest)| (first.as_os_str(), rest));
    let (from_args, rest) = setting::of_args(&known, args);
    let (from_variables, mut unknown) = setting::of_variables(&known, std::env::vars_os());
    let (mut settings, mut replaced) = (Vec::new(), Vec::new());
    if Path::new(program).file_name() == Some(OsStr::new("etcd")) {
        // Programs that read etcd's log expect this format.
        settings.push(Setting::new("log-format", "--log-format", "json"));
    }
    let is_file = |setting: &&Setting| setting.name == "config-file" && !setting.value.is_empty();
    if let Some(file) = from_args.iter().rev().chain(&from_variables).find(is_file) {
        // As in etcd, a configuration file replaces all other settings.
        let file = config_file::read(&known, Path::new(&file.value));
        let file = file.map_err(|error| usage(&[format!("--config-file: {error}")]))?;
        settings.extend(file.settings);
        let others =
            from_args.into_iter().chain(from_variables).filter(|setting| setting.name != "config-file");
        replaced = others.map(|setting| setting.shown).collect();
        unknown = file.unknown;
    } else {
        settings.extend(from_variables);
        settings.extend(from_args);
    }
    let translated = etcd_flags::translate(settings).map_err(|errors| usage(&errors))?;
    let flags = setting::parse(&known, &translated.settings, rest).map_err(|error| match error {
        SettingsError::Values(errors) => usage(&errors),
        SettingsError::Parser(error) => {
            // A closed pipe is not an error.
            let _ = error.print();
            ExitCode::from(if error.use_stderr() { 2 } else { 0 })
        }
    })?;
    Ok(CommandLine { flags, replaced, without_effect: translated.without_effect, unknown })
}

fn version() -> String {
    format!(
        "etcd Version: {}\nassay-server Version: {}\nPlanted bugs: {}",
        crate::api::ETCD_VERSION,
        env!("CARGO_PKG_VERSION"),
        if cfg!(feature = "plant") { "can be chosen with --plant" } else { "not in this build" },
    )
}

fn refuse(errors: &[ConfigError]) -> ExitCode {
    usage(&errors.iter().map(ConfigError::to_string).collect::<Vec<_>>())
}

fn usage(errors: &[String]) -> ExitCode {
    let mut stderr = io::stderr().lock();
    for error in errors {
        let _ = writeln!(stderr, "error: {error}");
    }
    let _ = writeln!(stderr, "\nFor more information, try '--help'.");
    ExitCode::from(2)
}

fn serve(config: Config) -> Result<(), Box<dyn std::error::Error>> {
    restore::take_restored_backup(&config.data_dir)?;
    // Half of the cores serve clients. Replication, applying and the peers have their own threads, and passing a
    // request between threads costs more than executing it.
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let workers = (cores / 2).max(1);
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(workers).enable_all().build()?;
    let served = runtime.block_on(async {
        let mut terminate = signal(SignalKind::terminate())?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        let shutdown = async move {
            let name = tokio::select! {
                _ = terminate.recv() => "SIGTERM",
                _ = interrupt.recv() => "SIGINT",
            };
            tracing::info!(signal = name, "stopping");
        };
        Ok(run(config, shutdown).await?)
    });
    // Tasks that still wait for other members are no longer needed.
    runtime.shutdown_background();
    served
}
