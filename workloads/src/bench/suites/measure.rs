//! The measurements of which the suites consist.

use cluster::System;
use cluster::task::WaitFor;
use etcd_cluster::Cluster;
use load::{Bench, BenchResults, Client, Endpoint, Load, Machine, Plan, Sampler, Workload};
use run::failure::Failure;
use run::runner::{Api, Evidence, Started};
use run::stores::bench;
use serde::Serialize;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{fs, io};

/// Duration of each measurement, and of its warm-up.
pub(super) const MEASURED: Duration = Duration::from_secs(4);
pub(super) const WARMUP: Duration = Duration::from_secs(1);
/// Time limit for a cluster to serve again after all its members were killed.
const RESTART_LIMIT: Duration = Duration::from_secs(60);

/// Starts this many members of a system, with their files in a folder.
pub(crate) type Start<'a> = &'a dyn Fn(&System, usize, &Path) -> Result<Started, Failure>;

pub(super) fn cluster_of(started: &Started) -> &Cluster {
    let Api::Etcd(Some(cluster)) = started.running.api() else {
        unreachable!("a suite starts its own clusters")
    };
    cluster
}

/// Ends a cluster. Fails if a member has crashed.
pub(super) fn end(runtime: &tokio::runtime::Runtime, started: Started) -> Result<(), Failure> {
    let reasons = runtime.wait_for(started.end(Evidence::default())).reasons;
    if reasons.is_empty() { Ok(()) } else { Err(Failure::Unknown(reasons.join("; "))) }
}

/// Resource usage of a cluster after its first writes.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Footprint {
    pub(super) nodes: usize,
    pub(super) system: String,
    pub(super) memory_mib: f64,
    pub(super) data_mib: f64,
    pub(super) restart_s: f64,
}

/// A benchmark of a workload with this number of clients, on a running cluster.
pub(super) fn closed(
    endpoints: Vec<Endpoint>,
    workload: &str,
    clients: usize,
    client: Client,
) -> Result<Bench, Failure> {
    let mut workload = Workload::named(workload).map_err(Failure::Unknown)?;
    workload.preload = false;
    let load = Load::Closed { clients, operations_max: None };
    let mut plan = Plan::new(endpoints, workload, load, WARMUP + MEASURED);
    // At most about thirty clients per connection, as in etcd's published benchmarks.
    plan.connections = (clients / 12).clamp(1, 32);
    Ok(Bench { plan: Plan { warmup: WARMUP, ..plan }, client, watched: Vec::new() })
}

pub(super) fn stopped(stop: &AtomicBool) -> Result<(), Failure> {
    if stop.load(Ordering::Relaxed) {
        Err(Failure::Unknown("interrupted before the suite had finished".into()))
    } else {
        Ok(())
    }
}

/// Measures the cluster after the first writes, kills all its members, and measures how long it takes to serve again.
pub(super) fn footprint(
    runtime: &tokio::runtime::Runtime,
    cluster: &Cluster,
    nodes: usize,
    system: &System,
) -> Result<Footprint, Failure> {
    let (memory_mib, data_mib) = usage(runtime, cluster);
    let unknown = |error: cluster::ClusterError| Failure::Unknown(error.to_string());
    let restart_s = runtime.wait_for(async {
        for index in cluster.testbed().indexes() {
            cluster.testbed().kill(index).await.map_err(unknown)?;
        }
        let start = Instant::now();
        for index in cluster.testbed().indexes() {
            cluster.testbed().start_node(index).await.map_err(unknown)?;
        }
        cluster.wait_ready(RESTART_LIMIT).await.map_err(unknown)?;
        Ok::<f64, Failure>(start.elapsed().as_secs_f64())
    })?;
    Ok(Footprint { nodes, system: system.to_string(), memory_mib, data_mib, restart_s })
}

/// Returns the resident memory and the disk usage of all members, in MiB.
pub(super) fn usage(runtime: &tokio::runtime::Runtime, cluster: &Cluster) -> (f64, f64) {
    let seen = Sampler::start(runtime.wait_for(bench::members(cluster, true))).stop();
    let last = || seen.values().filter_map(|usages| usages.last());
    (last().map(|usage| usage.memory_mib).sum(), last().map(|usage| usage.data_mib).sum())
}

/// Runs a benchmark without writing its files.
pub(super) fn measure(bench: &Bench, stop: &AtomicBool) -> Result<BenchResults, Failure> {
    let base = BenchResults { machine: Machine::here(), ..BenchResults::default() };
    let (results, _) =
        bench.run(None, base, stop, |_| {}).map_err(|error| Failure::Unknown(error.to_string()))?;
    Ok(results)
}

/// Returns the median time in ms to append the log record of a put to a file in `dir`, and to flush it.
pub(super) fn bare_flush_ms(dir: &Path) -> io::Result<f64> {
    const RECORD: [u8; 350] = [1; 350];
    let path = dir.join("flushes");
    let file = fs::File::create(&path)?;
    let mut times = Vec::new();
    let begun = Instant::now();
    while times.is_empty() || begun.elapsed() < WARMUP {
        let start = Instant::now();
        file.write_all_at(&RECORD, (times.len() * RECORD.len()) as u64)?;
        file.sync_data()?;
        times.push(start.elapsed());
    }
    fs::remove_file(path)?;
    times.sort();
    Ok(times[times.len() / 2].as_secs_f64() * 1e3)
}
