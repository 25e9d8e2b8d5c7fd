//! The `assay` program. If it is called by the name of a server, it runs as that server, so a single program is enough
//! for a run.

use std::env;
use std::path::Path;
use std::process::ExitCode;

fn main() -> ExitCode {
    server::nss::use_builtin_services();
    if is_server_name(env::args_os().next().as_deref().map(Path::new)) {
        server::cli::main(env::args_os())
    } else {
        workloads::cli::main(env::args_os())
    }
}

/// Whether this is the name of a server: `assay-server`, or `etcd` for tools that start it by that name.
fn is_server_name(program: Option<&Path>) -> bool {
    let name = program.and_then(Path::file_name);
    name.is_some_and(|name| name == cluster::SERVER_ARGV0 || name == "etcd")
}
