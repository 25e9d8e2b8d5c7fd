//! Agents as children of the test, on hosts that are loopback addresses.

use async_trait::async_trait;
use cluster::testbed::Layout;
use cluster::{ClusterError, NodeIndex, ProcessState};
use remote::{Order, Powers, Seat, Shell, Site, lay_out};
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::{sleep, timeout};

const NODE: NodeIndex = NodeIndex(0);
const ADDRESS: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);

#[derive(Debug)]
struct Here(Seat, Powers);

#[async_trait]
impl Site for Here {
    fn name(&self) -> &'static str {
        "here"
    }

    fn size(&self) -> Option<usize> {
        Some(1)
    }

    fn powers(&self) -> &Powers {
        &self.1
    }

    async fn reserve(&self, _: usize) -> Result<Vec<Seat>, ClusterError> {
        Ok(vec![self.0.clone()])
    }
}

/// One host, whose agent works below `folder/host`.
async fn host(folder: &Path, ports: Vec<u16>) -> Result<Layout, ClusterError> {
    fs::create_dir_all(folder.join("host")).unwrap();
    // The `sudo` of this machine takes no part.
    fs::create_dir_all(folder.join("bin")).unwrap();
    let _ = std::os::unix::fs::symlink("/bin/false", folder.join("bin/sudo"));
    let at = folder.display();
    let program = env!("CARGO_BIN_EXE_assay").to_owned();
    let shell =
        Shell::new("a", ["env", "-i", &format!("TMPDIR={at}/host"), &format!("PATH={at}/bin:/usr/bin:/bin")]);
    let order = Order { nodes: vec![("n1".to_owned(), ports)], ..Order::default() };
    lay_out(&Here(Seat { shell, program, address: ADDRESS.into() }, Powers::default()), &order, folder).await
}

async fn start(layout: &mut Layout, script: &str) -> u32 {
    let launch = || {
        let mut command = std::process::Command::new("sh");
        command.args(["-c", script]);
        Ok(command.into())
    };
    layout.servers[0].start(&layout.nodes[0], &launch, &*layout.hosts).await.unwrap()
}

async fn until(mut holds: impl AsyncFnMut() -> bool) {
    let wait = async {
        while !holds().await {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(Duration::from_secs(60), wait).await.expect("the condition never held");
}

/// A field of `/proc/PID/stat` after the name: 0 is the state, 1 the parent.
fn stat(pid: u32, field: usize) -> Option<String> {
    let text = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    Some(text.rsplit_once(") ")?.1.split(' ').nth(field)?.to_owned())
}

async fn nothing_remains(folder: &Path, pid: u32) {
    until(async || stat(pid, 0).is_none_or(|state| state == "Z")).await;
    until(async || fs::read_dir(folder.join("host")).unwrap().count() == 0).await;
}

#[tokio::test]
async fn crash_comes_with_its_log_and_an_expected_end_is_none() {
    let folder = tempfile::tempdir().unwrap();
    let mut layout = host(folder.path(), Vec::new()).await.unwrap();
    start(&mut layout, "echo out of luck; exit 7").await;
    until(async || matches!(layout.servers[0].state().await, ProcessState::Exited { .. })).await;
    assert!(fs::read_to_string(&layout.nodes[0].log).unwrap().ends_with("\nout of luck\n"));
    start(&mut layout, "exit 8").await;
    layout.servers[0].expect_end();
    until(async || layout.servers[0].expected_end().await.is_some()).await;
    let crashes = layout.servers[0].crashes(&layout.nodes[0]).await;
    assert_eq!(Vec::from_iter(crashes.iter().map(|crash| &*crash.status)), ["exit status: 7"]);
    assert_eq!(layout.hosts.remove().await, [""; 0]);
    assert_eq!(fs::read_dir(folder.path().join("host")).unwrap().count(), 0);
}

#[tokio::test]
async fn end_of_the_stream_ends_a_paused_server() {
    let folder = tempfile::tempdir().unwrap();
    let mut layout = host(folder.path(), Vec::new()).await.unwrap();
    let pid = start(&mut layout, "exec sleep 600").await;
    layout.servers[0].pause().await.unwrap();
    assert_eq!(stat(pid, 0).unwrap(), "T");
    drop(layout);
    nothing_remains(folder.path(), pid).await;
}

#[tokio::test]
async fn killed_agent_is_a_lost_host_and_no_crash() {
    let folder = tempfile::tempdir().unwrap();
    let mut layout = host(folder.path(), Vec::new()).await.unwrap();
    let pid = start(&mut layout, "exec sleep 600").await;
    let kill = format!("kill -KILL {}", stat(pid, 1).unwrap());
    assert!(std::process::Command::new("sh").args(["-c", &kill]).status().unwrap().success());
    assert!(layout.hosts.lost().await.to_string().starts_with("a: the connection to its agent has ended"));
    assert_eq!(layout.servers[0].crashes(&layout.nodes[0]).await, []);
    nothing_remains(folder.path(), pid).await;
}

#[tokio::test]
async fn tunnel_forwards_refusals_and_isolates_stalls() {
    let folder = tempfile::tempdir().unwrap();
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind((ADDRESS, 0).into()).unwrap();
    let port = socket.local_addr().unwrap().port();
    let hosts = Arc::clone(&host(folder.path(), vec![port]).await.unwrap().hosts);
    let near = SocketAddr::new(hosts.client_address(NODE), port);
    until(async || TcpStream::connect(near).await.is_err()).await;
    let listener = socket.listen(64).unwrap();
    until(async || TcpStream::connect(near).await.is_ok()).await;
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            tokio::spawn(async move {
                let (mut from, mut to) = stream.split();
                tokio::io::copy(&mut from, &mut to).await
            });
        }
    });
    // The echo is never read, so all buffers on its way fill up.
    let mut stalled = TcpStream::connect(near).await.unwrap();
    let block = vec![0; 1 << 16];
    while timeout(Duration::from_millis(300), stalled.write_all(&block)).await.is_ok() {}
    let sent = Vec::from_iter((0..1_000_000u32).map(|at| (at % 251) as u8));
    let mut echo = Vec::new();
    let (mut from, mut to) = TcpStream::connect(near).await.unwrap().into_split();
    let send = async { to.write_all(&sent).await.and(to.shutdown().await) };
    tokio::try_join!(send, from.read_to_end(&mut echo)).unwrap();
    assert!(echo == sent);
    let taken = host(folder.path(), vec![port]).await.unwrap_err().to_string();
    assert!(taken.starts_with(&format!("a: port {port} is in use")), "{taken}");
}
