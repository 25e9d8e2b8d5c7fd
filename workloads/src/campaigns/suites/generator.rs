//! Compares the cost of the generator with that of ordinary clients: `assay bench --suite generator`.

use super::Measured;
use super::measure::{MEASURED, WARMUP, closed, measure, stopped};
use crate::failure::Failure;
use crate::load::{Behaviour, Client, Endpoint, Machine, NullServer};
use serde::{Deserialize, Serialize};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

/// Numbers of clients in the closed loops. With the largest one, requests are sent in batches.
const CLIENTS: [usize; 3] = [16, 256, 1000];
const CONNECTIONS: usize = 8;
/// Name of the other client's program, next to this one.
const PROGRAM: &str = "etcd-client-bench";
/// Additional time limit for that program beyond its measurement.
const GRACE: Duration = Duration::from_secs(30);
/// Interval between checks whether it has ended.
const POLL: Duration = Duration::from_millis(20);

#[derive(Clone, Debug, PartialEq, Serialize)]
struct Cost {
    client: String,
    clients: usize,
    puts_per_s: f64,
    cpu_us_per_put: f64,
}

#[derive(Debug, Serialize)]
struct Costs {
    machine: Machine,
    costs: Vec<Cost>,
    notes: Vec<String>,
}

pub(crate) fn run(etcd_client: Option<&Path>, stop: &AtomicBool) -> Result<Measured, Failure> {
    let other = other_client(etcd_client)?;
    let server = NullServer::start(Behaviour::Echo)?;
    let address = server.address().to_string();
    let mut costs = Vec::new();
    for client in [Client::Raw, Client::Tonic] {
        for clients in CLIENTS {
            costs.push(own(&address, client, clients, stop)?);
        }
    }
    let mut notes = Vec::new();
    match other {
        Some(program) => {
            for clients in CLIENTS {
                costs.push(foreign(&program, &address, clients, stop)?);
            }
        }
        None => notes.push(format!(
            "etcd-client: not measured: there is no {PROGRAM} beside this program. `.ci/etcd-client --build-only` builds \
             it; --etcd-client PROGRAM names it"
        )),
    }
    let costs = Costs { machine: Machine::here(), costs, notes };
    let json = serde_json::to_string_pretty(&costs).map_err(std::io::Error::from)? + "\n";
    Ok(Measured { text: costs.text(), json, invalid: Vec::new() })
}

/// Path of the program that uses the etcd-client crate: the given one, or the default location; `None` if it has not
/// been built.
fn other_client(named: Option<&Path>) -> Result<Option<PathBuf>, Failure> {
    match named {
        Some(path) if path.is_file() => Ok(Some(path.to_path_buf())),
        Some(path) => Err(Failure::Usage(format!(
            "--etcd-client {}: there is no such program; `.ci/etcd-client --build-only` builds one",
            path.display()
        ))),
        None => Ok(Some(std::env::current_exe()?.with_file_name(PROGRAM)).filter(|path| path.is_file())),
    }
}

/// Measures one of our own clients.
fn own(address: &str, client: Client, clients: usize, stop: &AtomicBool) -> Result<Cost, Failure> {
    let endpoint = Endpoint::parse(address).map_err(Failure::Unknown)?;
    let mut bench = closed(vec![endpoint], "put", clients, client)?;
    bench.plan.connections = CONNECTIONS;
    let results = measure(&bench, stop)?;
    stopped(stop)?;
    if results.all.ok == 0 {
        let error = results.error.unwrap_or_else(|| "no put succeeded".to_owned());
        return Err(Failure::Unknown(format!("{client}, {clients} clients: {error}")));
    }
    Ok(Cost {
        client: client.to_string(),
        clients,
        puts_per_s: results.per_s,
        cpu_us_per_put: results.generator.cpu_us_per_op,
    })
}

/// The output of the other client's program.
#[derive(Debug, Deserialize)]
struct Printed {
    puts: u64,
    failed: u64,
    per_s: f64,
    cpu_us_per_put: f64,
}

/// Measures the etcd-client crate in a separate process.
fn foreign(program: &Path, address: &str, clients: usize, stop: &AtomicBool) -> Result<Cost, Failure> {
    let unknown = |why: String| Failure::Unknown(format!("{}: {why}", program.display()));
    let child = Command::new(program)
        .args(["--endpoint", &format!("http://{address}"), "--clients", &clients.to_string()])
        .args(["--connections", &CONNECTIONS.to_string(), "--value-size", "256"])
        .args(["--warmup", &WARMUP.as_secs().to_string(), "--seconds", &MEASURED.as_secs().to_string()])
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn();
    let child = child.map_err(|error| unknown(error.to_string()))?;
    let output = wait(child, stop)?.wait_with_output()?;
    stopped(stop)?;
    if !output.status.success() {
        let errors = String::from_utf8_lossy(&output.stderr);
        return Err(unknown(format!("{}: {}", output.status, errors.trim())));
    }
    let printed: Printed = serde_json::from_slice(&output.stdout)
        .map_err(|error| unknown(format!("its result cannot be read: {error}")))?;
    if printed.puts == 0 || printed.failed > 0 {
        return Err(unknown(format!("{} of {} puts failed", printed.failed, printed.puts + printed.failed)));
    }
    Ok(Cost {
        client: "etcd-client".to_owned(),
        clients,
        puts_per_s: printed.per_s,
        cpu_us_per_put: printed.cpu_us_per_put,
    })
}

/// Waits until the program has ended. Kills it after a timeout, or if the run is stopped.
fn wait(mut child: Child, stop: &AtomicBool) -> Result<Child, Failure> {
    let start = Instant::now();
    while child.try_wait()?.is_none() {
        if stop.load(Ordering::Relaxed) || start.elapsed() > WARMUP + MEASURED + GRACE {
            child.kill()?;
            child.wait()?;
            stopped(stop)?;
            return Err(Failure::Unknown(format!("{PROGRAM} did not end in time")));
        }
        thread::sleep(POLL);
    }
    Ok(child)
}

impl Costs {
    fn text(&self) -> String {
        let mut text = format!(
            "{:<12}{:>9}{:>12}{:>16}{:>22}\n",
            "client", "clients", "puts/s", "CPU us/put", "puts per CPU-second"
        );
        // Writing to a string cannot fail.
        for cost in &self.costs {
            let _ = writeln!(
                text,
                "{:<12}{:>9}{:>12.0}{:>16.2}{:>22.0}",
                cost.client,
                cost.clients,
                cost.puts_per_s,
                cost.cpu_us_per_put,
                1e6 / cost.cpu_us_per_put.max(1e-9)
            );
        }
        for note in &self.notes {
            let _ = writeln!(text, "{note}");
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    /// A shell script with this line.
    fn script(dir: &Path, line: &str) -> PathBuf {
        let path = dir.join("program");
        fs::write(&path, format!("#!/bin/sh\n{line}\n")).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
        path
    }

    #[test]
    fn output_and_errors_of_the_other_client_are_read() {
        let (dir, stop) = (tempfile::tempdir().unwrap(), AtomicBool::new(false));
        let run = |line: &str| foreign(&script(dir.path(), line), "127.0.0.1:1", 16, &stop);
        let fine = r#"echo '{"puts": 10, "failed": 0, "per_s": 5.0, "cpu_us_per_put": 30.5}'"#;
        let cost = run(fine).unwrap_or_else(|_| panic!("a result"));
        assert_eq!((cost.client.as_str(), cost.cpu_us_per_put), ("etcd-client", 30.5));
        for (line, say) in [
            ("echo nonsense", "cannot be read"),
            ("echo no room >&2; exit 1", "no room"),
            (r#"echo '{"puts": 0, "failed": 4, "per_s": 0, "cpu_us_per_put": 1}'"#, "4 of 4 puts failed"),
        ] {
            let Err(Failure::Unknown(text)) = run(line) else { panic!("taken: {line}") };
            assert!(text.contains(say), "{text}");
        }
        stop.store(true, Ordering::Relaxed);
        let Err(Failure::Unknown(text)) = run("exec sleep 60") else { panic!("it was interrupted") };
        assert!(text.contains("interrupted"), "{text}");
    }

    #[test]
    fn a_client_that_is_not_there_is_named_with_a_remedy() {
        let Err(Failure::Usage(text)) = other_client(Some(Path::new("/nowhere"))) else {
            panic!("it is not there")
        };
        assert!(text.contains("/nowhere") && text.contains(".ci/etcd-client"), "{text}");
        let cost = Cost { client: "raw".into(), clients: 16, puts_per_s: 1e5, cpu_us_per_put: 2.0 };
        let costs = Costs {
            machine: Machine::here(),
            costs: vec![cost],
            notes: vec!["etcd-client: not measured".into()],
        };
        let text = costs.text();
        assert!(text.contains("500000\n") && text.ends_with("not measured\n"), "{text}");
    }
}
