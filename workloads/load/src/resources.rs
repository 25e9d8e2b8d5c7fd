//! Resource usage of server processes, once per second, from /proc and from the servers' metrics.

use nix::time::{ClockId, clock_getcpuclockid, clock_gettime};
use nix::unistd::Pid;
use parking_lot::Mutex;
use procfs_core::FromRead;
use procfs_core::process::{Io, Schedstat, Stat};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

/// Attempts to read a server's final metrics. The CPU usage of the whole run depends on them.
const LAST_TRIES: u32 = 5;
const METRICS_TIMEOUT: Duration = Duration::from_millis(500);

/// Resource usage of a server at one time. Counters start at the server's start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Usage {
    /// Time in s from the start of the load.
    pub t_s: f64,
    /// CPU time in s; 0 if the process is not visible.
    pub cpu_s: f64,
    /// Time in s for which its threads could run, and waited for a core.
    #[serde(default)]
    pub starved_s: f64,
    /// Resident memory in MiB.
    pub memory_mib: f64,
    /// Data written to disks, in MiB.
    pub written_mib: f64,
    /// Number of log flushes.
    pub fsyncs: f64,
    /// Total time of these flushes, in s.
    pub fsync_s: f64,
    /// Size of the database, in MiB.
    pub data_mib: f64,
}

impl Usage {
    /// Growth of a counter over all readings. A decrease means that the process was restarted, and the counter started
    /// again.
    pub fn grown(seen: &[Usage], count: impl Fn(&Usage) -> f64) -> f64 {
        let step = |pair: &[Usage]| {
            let (before, after) = (count(&pair[0]), count(&pair[1]));
            if after < before { after } else { after - before }
        };
        seen.windows(2).map(step).sum()
    }
}

/// The use of the CPU during one interval.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CpuUse {
    /// Share of the machine's CPU time that was not idle. It includes the time that a hypervisor gave to other machines.
    pub busy_share: f64,
    /// The share of the generator, the adapters and the servers of this load.
    pub own_share: f64,
    /// CPU time of the servers, in s; `None` if they are not visible.
    pub servers_s: Option<f64>,
}

/// CPU time of the whole machine and of this process, in s.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct MachineUse {
    busy_s: f64,
    all_s: f64,
    pub(super) idle_s: f64,
    pub(super) own_s: f64,
    pub(super) cores: usize,
}

impl MachineUse {
    /// The values until now; 0 if the system does not provide them.
    pub(super) fn now() -> MachineUse {
        let text = fs::read_to_string("/proc/stat").unwrap_or_default();
        MachineUse { own_s: own_cpu_s(), ..machine_use(&text) }
    }

    pub(super) fn since(self) -> MachineUse {
        let now = MachineUse::now();
        MachineUse {
            busy_s: now.busy_s - self.busy_s,
            all_s: now.all_s - self.all_s,
            idle_s: now.idle_s - self.idle_s,
            own_s: now.own_s - self.own_s,
            cores: now.cores,
        }
    }

    /// Share of the machine's CPU time used by programs other than this process and the servers, which used
    /// `servers_s`.
    pub(super) fn others(self, servers_s: f64) -> Option<f64> {
        (self.all_s > 0.0).then(|| ((self.busy_s - self.own_s - servers_s) / self.all_s).clamp(0.0, 1.0))
    }
}

/// Parses the first line of /proc/stat: user, nice, system, idle, iowait, irq, softirq and steal, in hundredths of a
/// second over all CPUs. Source: proc(5).
fn machine_use(stat: &str) -> MachineUse {
    let line = stat.lines().next().and_then(|line| line.strip_prefix("cpu ")).unwrap_or_default();
    let fields: Vec<f64> = line.split_whitespace().take(8).filter_map(|field| field.parse().ok()).collect();
    let all: f64 = fields.iter().sum();
    let idle: f64 = fields.iter().skip(3).take(2).sum();
    let cores = stat.lines().skip(1).take_while(|line| line.starts_with("cpu")).count();
    MachineUse { busy_s: (all - idle) / 100.0, all_s: all / 100.0, idle_s: idle / 100.0, own_s: 0.0, cores }
}

fn own_cpu_s() -> f64 {
    let time = clock_gettime(ClockId::CLOCK_PROCESS_CPUTIME_ID).map(Duration::from).unwrap_or_default();
    time.as_secs_f64()
}

/// A server whose resource usage is recorded.
#[derive(Clone, Debug)]
pub struct MonitoredServer {
    pub name: String,
    /// Its process id, if it runs on this machine.
    pub pid: Option<u32>,
    /// Address of its metrics.
    pub address: Option<SocketAddr>,
    /// Its data directory, if it is on this machine.
    pub data: Option<PathBuf>,
}

/// Returns the process id of the server with this name, if it runs.
pub(super) type FindProcess = Box<dyn Fn(&str) -> Option<u32> + Send>;

/// Records the usage of servers once per second until it is stopped.
#[derive(Debug)]
pub struct Sampler {
    stop: Arc<AtomicBool>,
    seen: Arc<Mutex<BTreeMap<String, Vec<Usage>>>>,
    thread: Option<JoinHandle<()>>,
}

impl Sampler {
    pub(super) const PERIOD: Duration = Duration::from_secs(1);

    /// Starts recording. Times count from here.
    pub fn start(servers: Vec<MonitoredServer>) -> Sampler {
        Sampler::follow(servers, None, Sampler::PERIOD)
    }

    /// The same, but `find` names the current process of each server that has none at the start.
    pub(super) fn follow(
        servers: Vec<MonitoredServer>,
        find: Option<FindProcess>,
        period: Duration,
    ) -> Sampler {
        let stop = Arc::new(AtomicBool::new(false));
        let seen: Arc<Mutex<BTreeMap<String, Vec<Usage>>>> = Arc::default();
        let (ends, notes) = (Arc::clone(&stop), Arc::clone(&seen));
        let start = Instant::now();
        let mut servers: Vec<_> =
            servers.into_iter().map(|server| (server.pid.is_none(), server, Series::default())).collect();
        let thread = thread::spawn(move || {
            let mut next = Duration::ZERO;
            loop {
                let last = ends.load(Ordering::Relaxed);
                for (is_sought, server, series) in &mut servers {
                    match &find {
                        Some(find) if *is_sought => server.pid = find(&server.name),
                        Some(_) | None => find_restarted(server),
                    }
                    let reading = read_usage(server, if last { LAST_TRIES } else { 1 });
                    series.add(start.elapsed().as_secs_f64(), server.pid, reading);
                    let mut notes = notes.lock();
                    notes.insert(server.name.clone(), series.usages.clone());
                }
                if last {
                    return;
                }
                next += period;
                thread::park_timeout(next.saturating_sub(start.elapsed()));
            }
        });
        Sampler { stop, seen, thread: Some(thread) }
    }

    /// Takes a last reading, and returns all readings by server.
    pub fn stop(mut self) -> BTreeMap<String, Vec<Usage>> {
        self.stop.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            thread.thread().unpark();
            // The thread cannot panic. If it did, the readings would still be valid.
            let _ = thread.join();
        }
        std::mem::take(&mut self.seen.lock())
    }
}

/// Finds the new process of a server whose old one has ended, because faults restart servers.
fn find_restarted(server: &mut MonitoredServer) {
    let (Some(pid), Some(data)) = (server.pid, &server.data) else { return };
    if fs::exists(format!("/proc/{pid}/stat")).unwrap_or(true) {
        return;
    }
    let Ok(processes) = fs::read_dir("/proc") else { return };
    let data = data.as_os_str().as_encoded_bytes();
    let serves = |pid: &u32| {
        // The data directory is one of the process's arguments.
        let line = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        line.split(|octet| *octet == 0).any(|argument| argument == data)
    };
    let pids = processes.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    server.pid = pids.filter(serves).max().or(server.pid);
}

/// One reading of a server; `None` for unknown values.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct Reading {
    cpu_s: Option<f64>,
    starved_s: Option<f64>,
    memory_mib: Option<f64>,
    written_mib: Option<f64>,
    fsyncs: Option<f64>,
    fsync_s: Option<f64>,
    data_mib: Option<f64>,
}

/// Readings of one server without gaps. A missing value is replaced by the last known one, because 0 would look like a
/// restart.
#[derive(Debug, Default)]
struct Series {
    usages: Vec<Usage>,
    /// The last known value of each field.
    known: Reading,
    /// The process of the last reading.
    pid: Option<u32>,
}

impl Series {
    fn add(&mut self, t_s: f64, pid: Option<u32>, mut reading: Reading) {
        if pid.is_some() && std::mem::replace(&mut self.pid, pid) == pid {
            // The sums drop if a descendant leaves the tree. That must not look like a restart.
            let keep = |value: Option<f64>, known: Option<f64>| Some(value?.max(known.unwrap_or(0.0)));
            reading.cpu_s = keep(reading.cpu_s, self.known.cpu_s);
            reading.starved_s = keep(reading.starved_s, self.known.starved_s);
            reading.written_mib = keep(reading.written_mib, self.known.written_mib);
        }
        self.usages.push(Usage { t_s, ..Usage::default() });
        let mut fill = |known: &mut Option<f64>, value: Option<f64>, field: fn(&mut Usage) -> &mut f64| {
            if known.is_none()
                && let Some(first) = value
            {
                // Earlier values are unknown, so the growth is counted from here.
                self.usages.iter_mut().for_each(|usage| *field(usage) = first);
            }
            *known = value.or(*known);
            if let (Some(usage), Some(value)) = (self.usages.last_mut(), *known) {
                *field(usage) = value;
            }
        };
        let known = &mut self.known;
        fill(&mut known.cpu_s, reading.cpu_s, |usage| &mut usage.cpu_s);
        fill(&mut known.starved_s, reading.starved_s, |usage| &mut usage.starved_s);
        fill(&mut known.memory_mib, reading.memory_mib, |usage| &mut usage.memory_mib);
        fill(&mut known.written_mib, reading.written_mib, |usage| &mut usage.written_mib);
        fill(&mut known.fsyncs, reading.fsyncs, |usage| &mut usage.fsyncs);
        fill(&mut known.fsync_s, reading.fsync_s, |usage| &mut usage.fsync_s);
        fill(&mut known.data_mib, reading.data_mib, |usage| &mut usage.data_mib);
    }
}

/// Reads a server's usage, with at most `tries` attempts to get its metrics.
fn read_usage(server: &MonitoredServer, tries: u32) -> Reading {
    let mut reading = server.pid.map(read_tree).unwrap_or_default();
    let page = server.address.and_then(|address| (0..tries).find_map(|_| metrics(address).ok()));
    if let Some(page) = page {
        read_metrics(&page, server.pid.is_none(), &mut reading);
    }
    if let Some(data) = &server.data {
        reading.data_mib = Some(folder_bytes(data) as f64 / MIB);
    }
    reading
}

const MIB: f64 = 1024.0 * 1024.0;

/// Reads the usage of a process and all its descendants. Shared memory counts once for each of them.
fn read_tree(pid: u32) -> Reading {
    let mut reading = read_proc(pid);
    let mut others = [children(pid), detached(pid)].concat();
    while let Some(other) = others.pop() {
        others.extend(children(other));
        let (other, add) =
            (read_proc(other), |own: Option<f64>, more: Option<f64>| Some(own? + more.unwrap_or(0.0)));
        reading.cpu_s = add(reading.cpu_s, other.cpu_s);
        reading.starved_s = add(reading.starved_s, other.starved_s);
        reading.memory_mib = add(reading.memory_mib, other.memory_mib);
        reading.written_mib = add(reading.written_mib, other.written_mib);
    }
    reading
}

/// The CPU time of a process and all its descendants, in s. That of the living ones is exact to the ns.
pub(super) fn tree_cpu_s(pid: u32) -> f64 {
    let own = clock_getcpuclockid(Pid::from_raw(pid.cast_signed())).and_then(clock_gettime);
    let ended = Stat::from_file(format!("/proc/{pid}/stat")).map_or(0, |stat| stat.cutime + stat.cstime);
    let living_s: f64 = children(pid).into_iter().map(tree_cpu_s).sum();
    own.map_or(0.0, |time| Duration::from(time).as_secs_f64()) + ended as f64 / 100.0 + living_s
}

fn children(pid: u32) -> Vec<u32> {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    let lists: String =
        threads.filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok()).collect();
    lists.split_whitespace().filter_map(|child| child.parse().ok()).collect()
}

/// The daemons that a server has started, such as PostgreSQL under Patroni. An ancestor of the server has adopted them, and
/// they have inherited the variable with which the harness marks each server.
pub(super) fn detached(pid: u32) -> Vec<u32> {
    let mark = |pid: u32| {
        let environment = fs::read(format!("/proc/{pid}/environ")).ok()?;
        let mut entries = environment.split(|byte| *byte == 0);
        entries.find(|entry| entry.starts_with(b"ASSAY_PROCESS=")).map(<[u8]>::to_vec)
    };
    let parent = |pid: &u32| Some(Stat::from_file(format!("/proc/{pid}/stat")).ok()?.ppid.cast_unsigned());
    let Some(own) = mark(pid) else { return Vec::new() };
    let line: Vec<u32> = std::iter::successors(Some(pid), parent).collect();
    let adopted = line[1..].iter().flat_map(|ancestor| children(*ancestor));
    adopted.filter(|other| !line.contains(other) && mark(*other).as_ref() == Some(&own)).collect()
}

/// Reads the usage of a process from /proc, with the CPU time of its ended children. Source: proc(5).
fn read_proc(pid: u32) -> Reading {
    let stat = Stat::from_file(format!("/proc/{pid}/stat")).ok();
    let own_s = stat.as_ref().map(|stat| (stat.utime + stat.stime) as f64 / 100.0);
    let ticks = stat.map(|stat| (stat.utime + stat.stime).saturating_add_signed(stat.cutime + stat.cstime));
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let kib = status
        .lines()
        .find_map(|line| line.strip_prefix("VmRSS:")?.split_whitespace().next()?.parse::<f64>().ok());
    // On Linux, these times are in hundredths of a second on all platforms of Rust's std.
    let cpu_s = ticks.map(|ticks| ticks as f64 / 100.0);
    Reading {
        cpu_s,
        starved_s: own_s.map(|own_s| starved_s(pid, own_s)),
        memory_mib: kib.map(|kib| kib / 1024.0),
        written_mib: Io::from_file(format!("/proc/{pid}/io")).ok().map(|io| io.write_bytes as f64 / MIB),
        ..Reading::default()
    }
}

/// The time that a process whose own threads have used `cpu_s` has waited for a CPU. The kernel forgets the waits of ended threads, which are
/// taken to be like those of the others. Source: the kernel's sched-stats.rst.
fn starved_s(pid: u32, cpu_s: f64) -> f64 {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    let stats = threads.filter_map(|thread| Schedstat::from_file(thread.path().join("schedstat")).ok());
    let [ran_s, waited_s] = stats.fold([0.0; 2], |[ran_s, waited_s], stat| {
        [ran_s + stat.sum_exec_runtime as f64 / 1e9, waited_s + stat.run_delay as f64 / 1e9]
    });
    if ran_s > 0.0 { waited_s * (cpu_s / ran_s).max(1.0) } else { 0.0 }
}

/// Reads the metrics page that etcd serves on its client address.
fn metrics(address: SocketAddr) -> std::io::Result<String> {
    let mut stream = TcpStream::connect_timeout(&address, METRICS_TIMEOUT)?;
    stream.set_read_timeout(Some(METRICS_TIMEOUT))?;
    let request = format!("GET /metrics HTTP/1.0\r\nHost: {address}\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes())?;
    let mut page = Vec::new();
    // If the server keeps the connection open, reading ends with a timeout, and the data is complete.
    let _ = stream.take(16 << 20).read_to_end(&mut page);
    Ok(String::from_utf8_lossy(&page).into_owned())
}

/// The value of a metric without labels, on a page in Prometheus' text format.
pub fn metric(page: &str, name: &str) -> Option<f64> {
    page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))?.split(' ').next()?.parse().ok()
}

fn read_metrics(page: &str, all: bool, reading: &mut Reading) {
    let value = |name: &str| metric(page, name);
    reading.fsyncs = value("etcd_disk_wal_fsync_duration_seconds_count");
    reading.fsync_s = value("etcd_disk_wal_fsync_duration_seconds_sum");
    if all {
        let mib = |name: &str| value(name).map(|bytes| bytes / MIB);
        reading.cpu_s = value("process_cpu_seconds_total");
        reading.memory_mib = mib("process_resident_memory_bytes");
        reading.data_mib = mib("etcd_mvcc_db_total_size_in_bytes");
        // Only the log's writes, as the metrics have no other number.
        reading.written_mib = mib("etcd_disk_wal_write_bytes_total");
    }
}

/// Total size of all files below a folder, in bytes.
pub(crate) fn folder_bytes(folder: &std::path::Path) -> u64 {
    let Ok(entries) = fs::read_dir(folder) else { return 0 };
    let size = |entry: fs::DirEntry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => folder_bytes(&entry.path()),
        Ok(metadata) => metadata.len(),
        Err(_) => 0,
    };
    entries.flatten().map(size).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::process::CommandExt;

    #[test]
    fn counter_reset_does_not_reduce_growth() {
        let seen = [1.0, 4.0, 0.5, 2.5].map(|cpu_s| Usage { cpu_s, ..Usage::default() });
        assert_eq!(Usage::grown(&seen, |usage| usage.cpu_s), 3.0 + 0.5 + 2.0);
        assert_eq!(Usage::grown(&seen[..1], |usage| usage.cpu_s), 0.0);
    }

    #[test]
    fn missing_readings_keep_the_last_value() {
        let mut series = Series::default();
        for (t_s, cpu_s) in [(0.0, None), (1.0, Some(500.0)), (2.0, None), (3.0, Some(503.0)), (4.0, None)] {
            series.add(t_s, None, Reading { cpu_s, ..Reading::default() });
        }
        assert_eq!(Usage::grown(&series.usages, |usage| usage.cpu_s), 3.0, "{series:?}");
    }

    #[test]
    fn a_server_is_found_again_by_its_data_directory() {
        let dir = tempfile::tempdir().unwrap();
        let start = || std::process::Command::new("sleep").arg("600").arg0(dir.path()).spawn().unwrap();
        let (mut first, mut second) = (start(), start());
        let data = Some(dir.path().to_path_buf());
        let mut server = MonitoredServer { name: "n1".into(), pid: Some(first.id()), address: None, data };
        first.kill().unwrap();
        first.wait().unwrap();
        // For a moment, a new process has no arguments by which it could be found.
        let start = Instant::now();
        while server.pid != Some(second.id()) && start.elapsed() < Duration::from_secs(60) {
            find_restarted(&mut server);
        }
        assert_eq!(server.pid, Some(second.id()));
        second.kill().unwrap();
        second.wait().unwrap();
    }

    #[test]
    fn cpu_use_of_other_programs_is_the_remainder() {
        let used = machine_use("cpu  100 0 50 800 50 0 0 0 7 7\ncpu0 1 2 3\n");
        assert_eq!((used.busy_s, used.all_s), (1.5, 10.0));
        assert_eq!(MachineUse { own_s: 0.5, ..used }.others(0.5), Some(0.05));
        assert_eq!(machine_use("nothing").others(0.0), None);
    }

    #[test]
    fn this_process_is_seen_to_use_cpu_and_memory() {
        let watched =
            MonitoredServer { name: "n1".into(), pid: Some(std::process::id()), address: None, data: None };
        let seen = Sampler::start(vec![watched]).stop();
        let last = seen["n1"].last().copied().unwrap();
        assert!(last.memory_mib > 1.0, "{last:?}");
    }

    #[test]
    fn metrics_are_found_by_their_whole_name() {
        let page = "# TYPE x counter\netcd_disk_wal_fsync_duration_seconds_count 12\n\
                    etcd_disk_wal_fsync_duration_seconds_sum 0.5\nprocess_cpu_seconds_total 3\n\
                    etcd_disk_wal_write_bytes_total 2.097152e+06\n";
        let mut reading = Reading::default();
        read_metrics(page, true, &mut reading);
        assert_eq!((reading.fsyncs, reading.fsync_s), (Some(12.0), Some(0.5)));
        assert_eq!((reading.cpu_s, reading.written_mib), (Some(3.0), Some(2.0)));
        assert_eq!(reading.memory_mib, None, "not on the page");
    }

    #[test]
    fn daemon_of_a_server_is_found() {
        use std::io::BufRead;
        use std::process::Stdio;
        // The server and its daemon end with their input.
        let mut server = std::process::Command::new("sh")
            .args(["-c", "exec 3<&0; daemon=$(cat <&3 > /dev/null & echo $!); echo $daemon; read -r _"])
            .env("ASSAY_PROCESS", format!("test-{}", std::process::id()))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let line = std::io::BufReader::new(server.stdout.take().unwrap()).lines().next().unwrap().unwrap();
        let (daemon, start) = (line.parse::<u32>().unwrap(), Instant::now());
        // The environment is unreadable during `exec`.
        while detached(server.id()) != [daemon] {
            assert!(start.elapsed() < Duration::from_secs(60), "{:?}", detached(server.id()));
            std::thread::yield_now();
        }
        server.wait().unwrap();
    }
}
