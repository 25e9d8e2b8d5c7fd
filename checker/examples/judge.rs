//! Checks histories from files: `cargo run -p assay-checker --example judge -- FILE...`

use checker::history::import::file;
use checker::{Options, check, render};
use std::env;
use std::path::Path;
use std::process::ExitCode;

fn main() -> ExitCode {
    let mut status = ExitCode::SUCCESS;
    for path in env::args().skip(1) {
        match file::read(Path::new(&path)) {
            Ok((form, history)) => {
                println!(
                    "{path}: {form}, {} operations, {}",
                    history.operations().len(),
                    history.origin().workload_reason()
                );
                print!("{}", render::report(&check(&history, &Options::default())));
            }
            Err(error) => {
                eprintln!("{error}");
                status = ExitCode::FAILURE;
            }
        }
    }
    status
}
