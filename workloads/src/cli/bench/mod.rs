//! `assay bench`: measures latency and throughput.

mod suite;
#[cfg(test)]
mod tests;
mod versus;

use crate::bench;
use crate::bench::Session;
use crate::bench::request::BenchArgs;
use external::WorkloadName;
use load::Workload;
use run::failure::Failure;
use run::output::{colour, log, print, print_json, print_notes};
use run::request::Format;
use std::io::Write;

const NOT_OPTIMISED: &str = "this build is not optimised, so the generator and Assay's server are several times slower \
                             than they can be; use `cargo run --release -- bench`";

fn warn_if_not_optimised() {
    if cfg!(debug_assertions) {
        let _ = writeln!(secrets::stderr(), "assay: {NOT_OPTIMISED}");
    }
}

pub(super) fn bench(args: &BenchArgs, program: &str) -> Result<u8, Failure> {
    let args = &args.with_kind_of_second()?.with_url_as_store()?.with_workload_of_file()?.in_effect()?;
    print_notes(&args.notes);
    if args.workload_name() == "list" {
        let lines = Workload::NAMES.map(|(name, what)| format!("{name:<20}{what}\n"));
        let own = WorkloadName::ALL.map(WorkloadName::name).join(", ");
        print(&format!("{}\nonly for programs and adapters: {own}\n", lines.concat()))?;
        return Ok(0);
    }
    log();
    if let Some(suite) = args.suite {
        warn_if_not_optimised();
        return suite::run(suite, args);
    }
    // It may start this program again, in namespaces.
    let session = Session::new(args, program)?;
    if let Some(order) = &session.order {
        return session.follow(order).map_err(|failure| {
            if order.is_second { args.blame_second(failure) } else { args.http.blame(failure) }
        });
    }
    warn_if_not_optimised();
    match (&args.vs, &args.slo) {
        (Some(other), _) => session.versus(other),
        (None, Some(slo)) => session.objective(slo),
        (None, None) => {
            let judged = session
                .measure(&session.first, &session.dir, None)
                .map_err(|failure| args.http.blame(failure))?;
            match args.run.output.format {
                Format::Text if args.run.output.verbose => {
                    print(&bench::judged_text(&judged, &session.dir, colour()))?
                }
                Format::Text => print(&bench::judged_screen(&judged, &session.dir, colour()))?,
                Format::Json => print_json(&judged)?,
            }
            Ok(judged.verdict.exit_code())
        }
    }
}
