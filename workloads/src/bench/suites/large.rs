//! The suite `large`: a single member of each system with a million keys. It is filled, backed up under load,
//! and restarted.

use super::Measured;
use super::measure::{Start, closed, cluster_of, end, footprint, measure, stopped, usage};
use cluster::task::WaitFor;
use cluster::{NodeIndex, System};
use etcd_cluster::Cluster;
use load::{Arrivals, Bench, Client, Distribution, Load, Machine, Quantiles, Shape, Size, Workload};
use run::failure::Failure;
use run::stores::bench;
use serde::Serialize;
use std::fmt::Write as _;
use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;

const KEYS: u64 = 1 << 20;
const KEY_BYTES: usize = 24;
/// Sizes of the values. With the first, keys and values are 1 GiB.
const VALUE_BYTES: [usize; 2] = [1000, 16];
/// Number of clients that fill the store. Assay's server writes and removes several state images meanwhile.
const CLIENTS: usize = 64;
/// Puts per second during the backup.
const BACKUP_RATE: f64 = 1000.0;
/// Pause before latencies are measured. A virtual machine may stall while it returns the memory of an ended process.
const SETTLE: Duration = Duration::from_secs(10);
/// Time limit of filling the store, and of the backup.
const STEP_LIMIT: Duration = Duration::from_secs(1800);

/// The results of one system with one size of values.
#[derive(Debug, Serialize)]
struct Figures {
    system: String,
    value_bytes: usize,
    puts_per_s: f64,
    filling: Quantiles,
    memory_mib: f64,
    data_mib: f64,
    restart_s: f64,
    restarted_memory_mib: f64,
    backup_s: f64,
    during_backup: Quantiles,
}

pub(crate) fn run(
    runtime: &Runtime,
    systems: &[System; 2],
    start: Start<'_>,
    dir: &Path,
    stop: &AtomicBool,
) -> Result<Measured, Failure> {
    let mut all = Vec::new();
    for value_bytes in VALUE_BYTES {
        for system in systems {
            let _ = writeln!(secrets::stderr(), "{system}: {KEYS} keys with values of {value_bytes} B");
            let started = start(system, 1, &dir.join(format!("{system}-{value_bytes}")))?;
            let figures = figures(runtime, cluster_of(&started), system, value_bytes, stop);
            end(runtime, started)?;
            all.push(figures?);
        }
    }
    // Only now, because freeing gigabytes keeps some disks busy, which would count against the next system.
    for Figures { system, value_bytes, .. } in &all {
        std::fs::remove_dir_all(dir.join(format!("{system}-{value_bytes}/nodes/n1.data")))?;
    }
    let json = format!("{:#}\n", serde_json::json!({"machine": Machine::here(), "figures": all}));
    std::fs::write(dir.join("suite.json"), &json)?;
    let text = all.chunks(2).map(|pair| table(&pair[0], &pair[1])).collect();
    Ok(Measured { text, json, invalid: Vec::new() })
}

fn figures(
    runtime: &Runtime,
    cluster: &Cluster,
    system: &System,
    value_bytes: usize,
    stop: &AtomicBool,
) -> Result<Figures, Failure> {
    let mut bench = closed(bench::endpoints(cluster)?, "put", CLIENTS, Client::Raw)?;
    bench.plan.warmup = Duration::ZERO;
    bench.plan.duration = STEP_LIMIT;
    bench.plan.load = Load::Closed { clients: CLIENTS, operations_max: Some(KEYS) };
    bench.plan.workload = Arc::new(Workload {
        keys: Distribution::Sequential,
        key_count: KEYS,
        key_bytes: KEY_BYTES,
        values: Size::Constant(value_bytes),
        ..(*bench.plan.workload).clone()
    });
    std::thread::sleep(SETTLE);
    let filled = measure(&bench, stop)?;
    stopped(stop)?;
    if filled.all.ok < KEYS {
        return Err(Failure::Unknown(format!("{system} stored {} of {KEYS} keys", filled.all.ok)));
    }
    let footprint = footprint(runtime, cluster, 1, system)?;
    let (restarted_memory_mib, _) = usage(runtime, cluster);
    bench.plan.load =
        Load::Open { shape: Shape::Constant { per_s: BACKUP_RATE }, arrivals: Arrivals::Uniform };
    std::thread::sleep(SETTLE);
    let (backup_s, during_backup) = backup(runtime, cluster, &bench, stop)?;
    Ok(Figures {
        system: system.to_string(),
        value_bytes,
        puts_per_s: filled.per_s,
        filling: filled.all.response,
        memory_mib: footprint.memory_mib,
        data_mib: footprint.data_mib,
        restart_s: footprint.restart_s,
        restarted_memory_mib,
        backup_s,
        during_backup,
    })
}

/// Reads a backup beside the load of `bench`. Returns its duration in s, and the response times of the load.
fn backup(
    runtime: &Runtime,
    cluster: &Cluster,
    bench: &Bench,
    stop: &AtomicBool,
) -> Result<(f64, Quantiles), Failure> {
    let ended = AtomicBool::new(false);
    let failed = |why: &str| Failure::Unknown(format!("the backup failed: {why}"));
    let read = async {
        let begun = Instant::now();
        let mut chunks = cluster.snapshot(NodeIndex(0)).await.map_err(|status| failed(status.message()))?;
        while chunks.message().await.map_err(|status| failed(status.message()))?.is_some() {
            stopped(stop)?;
        }
        Ok::<f64, Failure>(begun.elapsed().as_secs_f64())
    };
    std::thread::scope(|scope| {
        let load = scope.spawn(|| measure(bench, &ended));
        let seconds = runtime.wait_for(read);
        ended.store(true, Relaxed);
        let load = load.join().expect("the load does not panic")?;
        if load.all.failed > 0 {
            return Err(Failure::Unknown(format!("{} puts failed during the backup", load.all.failed)));
        }
        Ok((seconds?, load.all.response))
    })
}

fn table(ours: &Figures, theirs: &Figures) -> String {
    let data_mib = (KEYS * (KEY_BYTES + ours.value_bytes) as u64 / (1 << 20)) as f64;
    let mut out = format!(
        "\n{KEYS} keys with values of {} B, {data_mib} MiB:\n\n| | assay | etcd | ratio | aim |\n|---|--:|--:|--:|---|\n",
        ours.value_bytes
    );
    let mut row = |name: &str, aim: &str, of: fn(&Figures) -> f64| {
        let (ours, theirs) = (of(ours), of(theirs));
        let _ = writeln!(out, "| {name} | {ours:.1} | {theirs:.1} | {:.2} | {aim} |", ours / theirs);
    };
    // Small values are mostly overhead.
    let memory = if ours.value_bytes == VALUE_BYTES[0] {
        format!("at most {:.0}", 1.2 * data_mib)
    } else {
        String::new()
    };
    row("puts per s while filling", "", |one| one.puts_per_s);
    row("their p99, ms", "", |one| one.filling.p99_ms);
    row("the slowest, ms", "at most 50", |one| one.filling.max_ms);
    row("resident memory, MiB", &memory, |one| one.memory_mib);
    row("disk, MiB", "", |one| one.data_mib);
    row("restart, s", "", |one| one.restart_s);
    row("resident memory after it, MiB", &memory, |one| one.restarted_memory_mib);
    row("backup, s", "", |one| one.backup_s);
    row("p99 of puts during it, ms", "", |one| one.during_backup.p99_ms);
    row("the slowest, ms", "at most 50", |one| one.during_backup.max_ms);
    out
}
