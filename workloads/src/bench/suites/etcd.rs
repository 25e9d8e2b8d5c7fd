//! The suite `etcd`: Assay's server and etcd side by side, with one and three members.

use super::Measured;
use super::measure::{Footprint, Start, bare_flush_ms, closed, cluster_of, end, footprint, measure, stopped};
use cluster::System;
use cluster::task::WaitFor;
use etcd_cluster::Cluster;
use load::{Bench, Client, Endpoint, Machine, Workload};
use run::failure::Failure;
use run::stores::bench;
use serde::Serialize;
use std::fmt::Write as _;
use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

/// Numbers of clients in the closed loops.
const CLIENTS: [usize; 4] = [1, 16, 100, 1000];
/// Number of keys with values of 256 bytes that are first written to every cluster. Memory, disk usage and restart time
/// are then compared with equal data.
const WRITTEN: u64 = 200_000;
/// Minimum number of clients per worker. With fewer clients, a single worker is never the bottleneck.
const CLIENTS_A_WORKER: usize = 16;
#[derive(Clone, Debug, Serialize)]
pub(super) struct Cell {
    nodes: usize,
    what: String,
    clients: usize,
    system: String,
    per_s: f64,
    p50_ms: f64,
    p99_ms: f64,
    server_cpu_us: f64,
    /// Share of the machine's CPU time used by programs other than servers and generator.
    others: f64,
    failed: u64,
    invalid: Vec<String>,
}

/// A benchmark with several threads, at most one per core, because one thread cannot saturate a fast store.
fn spread(endpoints: Vec<Endpoint>, workload: &str, clients: usize) -> Result<Bench, Failure> {
    let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    let mut bench = closed(endpoints, workload, clients, Client::Raw)?;
    bench.plan.workers = (clients / CLIENTS_A_WORKER).clamp(1, cores);
    Ok(bench)
}

/// Runs both systems at the same time, and measures them alternately, so that other load on the machine affects both
/// equally. The system that is not being measured only sends heartbeats.
pub(crate) fn run(
    runtime: &tokio::runtime::Runtime,
    systems: &[System; 2],
    start: Start<'_>,
    dir: &Path,
    stop: &AtomicBool,
) -> Result<Measured, Failure> {
    let mut cells = Vec::new();
    let mut footprints = Vec::new();
    let mut flushes_ms = Vec::new();
    for nodes in [1, 3] {
        let mut started = Vec::new();
        let outcome: Result<(), Failure> = (|| {
            for system in systems {
                started.push(start(system, nodes, &dir.join(format!("{system}-{nodes}")))?);
            }
            let clusters: Vec<&Cluster> = started.iter().map(cluster_of).collect();
            for (cluster, system) in clusters.iter().zip(systems) {
                let _ = writeln!(secrets::stderr(), "{system:>6} x{nodes}  {WRITTEN} keys, then a restart");
                write(cluster, stop)?;
                footprints.push(footprint(runtime, cluster, nodes, system)?);
            }
            flushes_ms.push((nodes, bare_flush_ms(dir)?));
            measure_all(runtime, &clusters, nodes, systems, stop, &mut cells)
        })();
        let ended: Vec<_> = started.into_iter().map(|started| end(runtime, started)).collect();
        outcome?;
        ended.into_iter().collect::<Result<(), _>>()?;
    }
    let json = serde_json::json!({"machine": Machine::here(), "cells": cells, "footprints": footprints, "flushes_ms": flushes_ms});
    let json = format!("{json:#}\n");
    std::fs::write(dir.join("suite.json"), &json)?;
    let invalid = cells.iter().flat_map(|cell| cell.invalid.clone()).collect();
    Ok(Measured { text: table(&cells, &footprints) + &aims(&cells, &flushes_ms), json, invalid })
}

fn measure_all(
    runtime: &tokio::runtime::Runtime,
    clusters: &[&Cluster],
    nodes: usize,
    systems: &[System; 2],
    stop: &AtomicBool,
    cells: &mut Vec<Cell>,
) -> Result<(), Failure> {
    let mut turn = 0;
    for what in ["put", "range", "range-serializable"] {
        for clients in CLIENTS {
            // The order alternates.
            let order = if turn % 2 == 0 { [0, 1] } else { [1, 0] };
            turn += 1;
            for at in order {
                let cell = cell(runtime, clusters[at], nodes, &systems[at], what, clients, stop)?;
                let _ = writeln!(
                    secrets::stderr(),
                    "{:>6} x{nodes}  {what:<20}{clients:>5} clients {:>10.0}/s  p50 {:>8.2}  p99 {:>8.2} ms  \
                     {:>6.1} us CPU, others {:.0} %",
                    cell.system,
                    cell.per_s,
                    cell.p50_ms,
                    cell.p99_ms,
                    cell.server_cpu_us,
                    cell.others * 100.0
                );
                cells.push(cell);
            }
        }
    }
    Ok(())
}

fn cell(
    runtime: &tokio::runtime::Runtime,
    cluster: &Cluster,
    nodes: usize,
    system: &System,
    what: &str,
    clients: usize,
    stop: &AtomicBool,
) -> Result<Cell, Failure> {
    let mut endpoints = bench::endpoints(cluster)?;
    // Few clients share one connection, to the first endpoint. A follower is slower, so an election would decide the ratio.
    let leader = endpoints.iter().position(|endpoint| runtime.wait_for(endpoint.is_leader()));
    endpoints.rotate_left(leader.unwrap_or(0));
    let mut bench = spread(endpoints, what, clients)?;
    bench.watched = runtime.wait_for(bench::members(cluster, true));
    let results = measure(&bench, stop)?;
    stopped(stop)?;
    Ok(Cell {
        nodes,
        what: what.to_owned(),
        clients,
        system: system.to_string(),
        per_s: results.per_s,
        p50_ms: results.all.response.p50_ms,
        p99_ms: results.all.response.p99_ms,
        server_cpu_us: results.server_cpu_us_per_op.unwrap_or(0.0),
        others: results.others_share.unwrap_or(0.0),
        failed: results.all.failed,
        invalid: results.invalid,
    })
}

/// Writes the first [`WRITTEN`] keys to a cluster.
fn write(cluster: &Cluster, stop: &AtomicBool) -> Result<(), Failure> {
    let mut bench = spread(bench::endpoints(cluster)?, "put", CLIENTS[CLIENTS.len() - 1])?;
    bench.plan.workload =
        Arc::new(Workload { preload: true, key_count: WRITTEN, ..(*bench.plan.workload).clone() });
    bench.prepare(stop).map_err(|error| Failure::Unknown(error.to_string()))?;
    stopped(stop)
}

/// Formats the results of both systems as a Markdown table.
fn table(cells: &[Cell], footprints: &[Footprint]) -> String {
    let mut out = String::new();
    // Writing to a string cannot fail.
    let _ = writeln!(
        out,
        "| nodes | operation | clients | assay /s | etcd /s | ratio | assay p50 / p99 ms | etcd p50 / p99 ms | CPU us/op assay | etcd | ratio | others' CPU |\n\
         |---|---|---|---|---|---|---|---|---|---|---|---|"
    );
    for ours in cells.iter().filter(|cell| cell.system == "assay") {
        let same = |cell: &&Cell| {
            cell.system == "etcd"
                && (cell.nodes, &cell.what, cell.clients) == (ours.nodes, &ours.what, ours.clients)
        };
        let Some(theirs) = cells.iter().find(same) else { continue };
        let _ = writeln!(
            out,
            "| {} | {} | {} | {:.0} | {:.0} | {:.2} | {:.2} / {:.2} | {:.2} / {:.2} | {:.1} | {:.1} | {:.2} | {:.0}, {:.0} % |",
            ours.nodes,
            ours.what,
            ours.clients,
            ours.per_s,
            theirs.per_s,
            ours.per_s / theirs.per_s.max(f64::MIN_POSITIVE),
            ours.p50_ms,
            ours.p99_ms,
            theirs.p50_ms,
            theirs.p99_ms,
            ours.server_cpu_us,
            theirs.server_cpu_us,
            theirs.server_cpu_us / ours.server_cpu_us.max(f64::MIN_POSITIVE),
            ours.others * 100.0,
            theirs.others * 100.0
        );
    }
    let _ = writeln!(
        out,
        "\n{WRITTEN} keys with values of 256 B, before the operations above:\n\n\
         | nodes | system | memory of all nodes MiB | data of all nodes MiB | restart s |\n|---|---|---|---|---|"
    );
    for one in footprints {
        let _ = writeln!(
            out,
            "| {} | {} | {:.0} | {:.0} | {:.2} |",
            one.nodes, one.system, one.memory_mib, one.data_mib, one.restart_s
        );
    }
    out
}

/// Formats the figures of puts for which the server has an aim. `flushes_ms` has the time of a bare flush by cluster size.
fn aims(cells: &[Cell], flushes_ms: &[(usize, f64)]) -> String {
    let mut out = "\n| nodes | puts | measured | aim |\n|---|---|--:|---|\n".to_owned();
    for &(nodes, flush_ms) in flushes_ms {
        let puts = |system: &'static str| {
            cells
                .iter()
                .filter(move |cell| (cell.nodes, &*cell.what, &*cell.system) == (nodes, "put", system))
        };
        let pairs = || puts("assay").zip(puts("etcd"));
        let Some((ours, theirs)) = pairs().next() else { continue };
        let worst_p99 = pairs().map(|(ours, theirs)| ours.p99_ms / theirs.p99_ms).fold(0.0, f64::max);
        for (name, ratio, aim) in [
            ("one client: rate / etcd's", ours.per_s / theirs.per_s, "at least 2"),
            (
                &format!("one client: p50 / bare flush of {flush_ms:.2} ms"),
                ours.p50_ms / flush_ms,
                "at most 1.5",
            ),
            ("worst number of clients: p99 / etcd's", worst_p99, "at most 1"),
        ] {
            let _ = writeln!(out, "| {nodes} | {name} | {ratio:.2} | {aim} |");
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_sets_the_systems_side_by_side() {
        let cell = |system: &str, per_s| Cell {
            nodes: 3,
            what: "put".into(),
            clients: 16,
            system: system.into(),
            per_s,
            p50_ms: 1.0,
            p99_ms: 2.0,
            server_cpu_us: 10.0,
            others: 0.1,
            failed: 0,
            invalid: Vec::new(),
        };
        let table = table(&[cell("assay", 3000.0), cell("etcd", 1000.0)], &[]);
        assert!(table.contains("| 3 | put | 16 | 3000 | 1000 | 3.00 |"), "{table}");
    }
}
