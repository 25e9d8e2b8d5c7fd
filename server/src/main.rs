//! The `assay-server` program.
use std::process::ExitCode;

fn main() -> ExitCode {
    server::nss::use_builtin_services();
    server::cli::main(std::env::args_os())
}
