//! `assay bench --suite`.

use crate::bench::request::{BenchArgs, Suite};
use crate::bench::stop_on_signals;
use crate::bench::suites::{etcd, large};
use cluster::task::WaitFor;
use cluster::{Kind, System};
use external::Placement;
use run::failure::{Failure, UNKNOWN};
use run::out;
use run::output::print;
use run::request::Format;
use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

pub(super) fn run(suite: Suite, args: &BenchArgs) -> Result<u8, Failure> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let stop = Arc::new(AtomicBool::new(false));
    let interrupt = runtime.wait_for(stop_on_signals(&stop))?;
    let systems = [args.system_named("--suite", "assay")?, args.system_named("--suite:", "etcd")?];
    let start = |system: &System, nodes, dir: &Path| {
        let setup =
            args.cluster_of(system.clone(), nodes, Placement::ThisMachine(Kind::Local), Vec::new())?;
        runtime.wait_for(setup.start(dir, &interrupt))
    };
    let dir = out::make(args.run.output.out.as_deref(), "suite")?;
    let run = match suite {
        Suite::Etcd => etcd::run,
        Suite::Large => large::run,
    };
    let measured = run(&runtime, &systems, &start, &dir, &stop)?;
    match args.run.output.format {
        Format::Json => run::output::print_json_text(&measured.json)?,
        Format::Text => print(&measured.text)?,
    }
    for reason in &measured.invalid {
        let _ = writeln!(secrets::stderr(), "INVALID: {reason}");
    }
    Ok(if measured.invalid.is_empty() { 0 } else { UNKNOWN })
}
