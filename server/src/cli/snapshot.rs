//! `assay-server snapshot`: saves a snapshot, shows its status, and creates a cluster from it.

use super::{restore, setting};
use crate::backup::{self, BackupError, HashCheck, Revisions};
use crate::disk::private;
use crate::proto::etcdserverpb::auth_client::AuthClient;
use crate::proto::etcdserverpb::maintenance_client::MaintenanceClient;
use crate::proto::etcdserverpb::{AuthenticateRequest, SnapshotRequest};
use clap::{Parser, Subcommand};
use std::env;
use std::error::Error;
use std::ffi::OsString;
use std::io::{self, Write as _};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{self, ExitCode};
use tonic::transport::Endpoint;

const USER_VARIABLE: &str = "ETCDCTL_USER";

/// Saves, checks and restores snapshots.
#[derive(Debug, Parser)]
#[command(name = "assay-server snapshot", disable_version_flag = true)]
#[command(after_help = "Examples:\n  assay-server snapshot save backup.db")]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Save a snapshot of a member's data to a file, like `etcdctl snapshot save`.
    #[command(after_help = "Examples:\n  assay-server snapshot save backup.db")]
    Save {
        /// The file to create; it must not exist yet.
        file: PathBuf,
        /// A client URL of a member.
        #[arg(long, env = "ETCDCTL_ENDPOINTS", default_value = "http://127.0.0.1:2379")]
        endpoints: String,
        /// NAME:PASSWORD of a user with the role root.
        #[arg(long, env = USER_VARIABLE, hide_env_values = true)]
        user: Option<String>,
    },
    /// Check a snapshot of this server or of etcd, and print its hash, revision, number of rows and size in bytes, like
    /// `etcdutl snapshot status`.
    #[command(after_help = "Examples:\n  assay-server snapshot status backup.db")]
    Status {
        /// The file.
        file: PathBuf,
        /// Output format: `simple`, `table`, `fields` or `json`.
        #[arg(long, short = 'w', default_value = "simple")]
        write_out: String,
    },
    /// Create a member's data directory from a snapshot of this server or of etcd, or from the data directory of a
    /// stopped etcd member.
    ///
    /// A snapshot creates a new cluster: restore all its members from the same file, with the same --initial-cluster.
    /// An etcd data directory keeps its cluster: each member converts its own directory and needs no flags. The
    /// original data is not changed.
    #[command(after_help = "Examples:\n  assay-server snapshot restore backup.db --data-dir restored.etcd")]
    Restore {
        /// The snapshot, or etcd's data directory.
        file: PathBuf,
        /// Name of the member.
        #[arg(long, default_value = "default")]
        name: String,
        /// Target directory: a new or empty one, or etcd's data directory. Default: NAME.etcd; for an etcd data
        /// directory that directory itself, next to etcd's `member`.
        #[arg(long)]
        data_dir: Option<PathBuf>,
        /// Members of the new cluster: NAME=URL,NAME=URL. Default for an etcd data directory: its members.
        #[arg(long)]
        initial_cluster: Option<String>,
        /// Distinguishes clusters that have the same members: use another token than the old cluster's.
        #[arg(long, default_value = "etcd-cluster")]
        initial_cluster_token: String,
        /// URLs at which peers reach the member.
        #[arg(long)]
        initial_advertise_peer_urls: Option<String>,
        /// Accept a copy of `member/snap/db` from an etcd data directory, which has no hash at its end.
        #[arg(long)]
        skip_hash_check: bool,
        /// Increase the revision by this number, so that clients never see a revision twice.
        #[arg(long, default_value_t = 0, requires = "mark_compacted")]
        bump_revision: u64,
        /// Mark all older revisions as compacted, so that watches start anew. Needs --bump-revision.
        #[arg(long, requires = "bump_revision")]
        mark_compacted: bool,
    },
}

/// Runs the tool; `args` begins with its name. The exit code is 2 for invalid flags and 1 for other errors.
pub(super) fn main(args: &[OsString]) -> ExitCode {
    let arguments = match Arguments::try_parse_from(args) {
        Ok(arguments) => arguments,
        Err(error) => {
            let _ = error.print();
            return ExitCode::from(if error.use_stderr() { 2 } else { 0 });
        }
    };
    match run(arguments.command) {
        Ok(output) => {
            let _ = writeln!(io::stdout(), "{output}");
            ExitCode::SUCCESS
        }
        Err(error) => {
            let _ = writeln!(io::stderr(), "error: {error}");
            ExitCode::FAILURE
        }
    }
}

fn run(command: Command) -> Result<String, Box<dyn Error>> {
    match command {
        Command::Save { file, endpoints, user } => {
            if let Some(user) = user.as_deref().filter(|user| is_argument(user)) {
                // Every user of the machine can read the arguments of a process, but not its environment.
                let mut again = process::Command::new(env::current_exe()?);
                again.arg0(env::args_os().next().unwrap_or_default()).env(USER_VARIABLE, user);
                again.args(["snapshot", "save", "--endpoints", &endpoints, "--"]).arg(&file);
                return Err(again.exec().into());
            }
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
            runtime.block_on(save(&file, &endpoints, user.as_deref()))?;
            Ok(format!("Snapshot saved at {}", file.display()))
        }
        Command::Status { file, write_out } => status(&file, &write_out),
        Command::Restore {
            file,
            name,
            data_dir,
            initial_cluster,
            initial_cluster_token,
            initial_advertise_peer_urls,
            skip_hash_check,
            bump_revision,
            mark_compacted,
        } => {
            let flags = super::Flags {
                name,
                data_dir,
                initial_cluster,
                initial_cluster_token,
                initial_advertise_peer_urls,
                ..setting::defaults()
            };
            let check = if skip_hash_check { HashCheck::Skipped } else { HashCheck::Needed };
            let revisions = Revisions { bump: bump_revision, compact: mark_compacted };
            restore::restore(&file, check, revisions, flags)
        }
    }
}

/// Whether the arguments of this process have the flag `--user` with this value.
fn is_argument(user: &str) -> bool {
    let flags: Vec<_> = env::args_os().take_while(|word| word != "--").collect();
    flags.windows(2).any(|pair| pair == ["--user", user] || pair[1] == *format!("--user={user}"))
}

async fn save(file: &Path, endpoint: &str, user: Option<&str>) -> Result<(), Box<dyn Error>> {
    let endpoint = endpoint.split(',').next().unwrap_or_default();
    let url = if endpoint.contains("://") { endpoint.to_string() } else { format!("http://{endpoint}") };
    // Unlike `connect`, this compiles no HTTP/2 client into this crate.
    let channel = Endpoint::from_shared(url)?.connect_lazy();
    let mut request = tonic::Request::new(SnapshotRequest {});
    if let Some((name, password)) = user.and_then(|user| user.split_once(':')) {
        let login = AuthenticateRequest { name: name.into(), password: password.into() };
        let token = AuthClient::new(channel.clone()).authenticate(login).await?.into_inner().token;
        request.metadata_mut().insert("token", token.parse()?);
    }
    let mut client = MaintenanceClient::new(channel);
    let mut blobs = client.snapshot(request).await?.into_inner();
    // The file has another name until it is complete.
    let part = file.with_extension("part");
    let created = private::options().write(true).create_new(true).open(&part);
    let mut out = created.map_err(|error| match error.kind() {
        io::ErrorKind::AlreadyExists => {
            format!("{}: is there already; if no other `save` is under way, remove it", part.display())
        }
        _ => format!("{}: {error}", part.display()),
    })?;
    while let Some(message) = blobs.message().await? {
        out.write_all(&message.blob)?;
    }
    out.sync_all()?;
    backup::status(&part, HashCheck::Needed).map_err(|error| with_file_name(&part, error))?;
    std::fs::hard_link(&part, file).map_err(|error| format!("{}: {error}", file.display()))?;
    std::fs::remove_file(&part)?;
    Ok(())
}

fn with_file_name(file: &Path, error: BackupError) -> String {
    format!("{}: {error}", file.display())
}

fn status(file: &Path, write_out: &str) -> Result<String, Box<dyn Error>> {
    let backup::Status { hash, revision, rows, bytes } =
        backup::status(file, HashCheck::IfThere).map_err(|error| with_file_name(file, error))?;
    match write_out {
        "simple" => Ok(format!("{hash:x}, {revision}, {rows}, {}", format_size(bytes))),
        "table" => Ok(table([
            ("HASH", format!("{hash:x}")),
            ("REVISION", revision.to_string()),
            ("TOTAL KEYS", rows.to_string()),
            ("TOTAL SIZE", format_size(bytes)),
        ])),
        "fields" => {
            Ok(format!("\"Hash\" : {hash}\n\"Revision\" : {revision}\n\"Keys\" : {rows}\n\"Size\" : {bytes}"))
        }
        "json" => {
            let status = serde_json::json!({
                "hash": hash, "revision": revision, "totalKey": rows, "totalSize": bytes,
            });
            Ok(status.to_string())
        }
        other => Err(format!("--write-out: {other:?} is none of simple, table, fields and json").into()),
    }
}

/// Formats a table with one row, like etcdutl.
fn table(columns: [(&str, String); 4]) -> String {
    let widths = columns.each_ref().map(|(name, value)| name.len().max(value.len()));
    let rule = |left: &str, between: &str, right: &str| {
        format!("{left}{}{right}", widths.map(|width| "─".repeat(width + 2)).join(between))
    };
    let [mut names, mut values] = ["│", "│"].map(str::to_owned);
    for ((name, value), width) in columns.iter().zip(widths) {
        names.push_str(&format!(" {name:^width$} │"));
        values.push_str(&format!(" {value:>width$} │"));
    }
    [rule("┌", "┬", "┐"), names, rule("├", "┼", "┤"), values, rule("└", "┴", "┘")].join("\n")
}

/// Formats a size like etcdctl.
fn format_size(bytes: u64) -> String {
    let mut size = bytes as f64;
    for unit in ["B", "kB", "MB", "GB"] {
        if size < 1000.0 {
            return if size < 10.0 && unit != "B" {
                format!("{size:.1} {unit}")
            } else {
                format!("{size:.0} {unit}")
            };
        }
        size /= 1000.0;
    }
    format!("{size:.1} TB")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_shown_as_etcdctl_shows_them() {
        for (bytes, want) in [(7, "7 B"), (20_480, "20 kB"), (1544, "1.5 kB"), (2_100_000, "2.1 MB")] {
            assert_eq!(format_size(bytes), want);
        }
    }

    #[test]
    fn tables_are_shown_as_etcdutl_shows_them() {
        let columns = [
            ("HASH", "72f5114b".to_owned()),
            ("REVISION", "35".to_owned()),
            ("TOTAL KEYS", "57".to_owned()),
            ("TOTAL SIZE", "37 kB".to_owned()),
        ];
        let want = "\
┌──────────┬──────────┬────────────┬────────────┐
│   HASH   │ REVISION │ TOTAL KEYS │ TOTAL SIZE │
├──────────┼──────────┼────────────┼────────────┤
│ 72f5114b │       35 │         57 │      37 kB │
└──────────┴──────────┴────────────┴────────────┘";
        assert_eq!(table(columns), want);
    }
}
