//! `assay bench --suite`.

use super::{
    args::{BenchArgs, Suite},
    session::stop_on_signals,
};
use crate::{
    bench::Target,
    cli::{Failure, Format, UNKNOWN, out, print},
    cluster::System,
    suites::{etcd, generator, large},
};
use std::{
    io::Write as _,
    sync::{Arc, atomic::AtomicBool},
};

pub(super) fn run(suite: Suite, args: &BenchArgs) -> Result<u8, Failure> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let stop = Arc::new(AtomicBool::new(false));
    runtime.block_on(stop_on_signals(&stop))?;
    let measured = match suite {
        Suite::Generator => generator::run(args.etcd_client.as_deref(), &stop),
        Suite::Etcd | Suite::Large => {
            let systems = [
                System::Assay { program: std::env::current_exe()?, plant: None },
                match Target::parse("--suite: --system", "etcd", args.etcd_bin.as_deref(), 1)? {
                    Target::Start { system, .. } => system,
                    Target::Running(_) | Target::Distant(_) | Target::Protocol(_) => {
                        return Err(Failure::Usage("--suite starts etcd itself".into()));
                    }
                },
            ];
            let dir = out::make(args.out.as_deref(), "suite")?;
            let run = if suite == Suite::Large { large::run } else { etcd::run };
            run(&runtime, &systems, &dir, &stop)
        }
    }?;
    print(if args.format == Format::Json { &measured.json } else { &measured.text })?;
    for reason in &measured.invalid {
        let _ = writeln!(std::io::stderr(), "INVALID: {reason}");
    }
    Ok(if measured.invalid.is_empty() { 0 } else { UNKNOWN })
}
