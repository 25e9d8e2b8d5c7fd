//! A client for the docker engine's API, over its socket.
//!
//! Requests contain no API version, so the engine uses its own. The calls used here have not changed since API version
//! 1.24. Source: Docker Engine API reference.

use super::frames::Frames;
use cluster::ClusterError;
use cluster::task::erased;
use http_body_util::{BodyExt, Full};
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::http1;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, PercentEncode, utf8_percent_encode};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio::time::timeout;

/// Path of the engine's socket in the harness's container.
const SOCKET: &str = "/var/run/docker.sock";

/// Timeout of a request that only reads.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(20);

/// Timeout of other requests. Creating and starting a container takes about 200 ms, but waits for the disk, and so can take a minute
/// while the daemon builds images.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(120);

/// Timeout for pulling an image.
const PULL_TIMEOUT: Duration = Duration::from_secs(300);

/// Why a request to the engine failed.
#[derive(Debug)]
pub(super) enum EngineError {
    /// There was no connection or no valid response.
    Unreachable(String),
    /// The engine responded with an error.
    Refused {
        /// HTTP status.
        status: StatusCode,
        /// The engine's error message.
        message: String,
    },
}

impl EngineError {
    /// Whether the named object, such as a container or image, does not exist.
    pub(super) fn is_missing(&self) -> bool {
        matches!(self, EngineError::Refused { status: StatusCode::NOT_FOUND, .. })
    }

    /// Converts the error, with a description of the action that failed.
    pub(super) fn during(self, doing: impl Into<String>) -> ClusterError {
        let (message, remedy) = match self {
            EngineError::Unreachable(message) => {
                (message, "see that the docker daemon runs, and that its socket is mounted into the harness")
            }
            // The text is runc's.
            EngineError::Refused { message, .. } if message.contains("cgroups not configured") => (
                message,
                "a rootless daemon needs cgroup v2 and systemd for that; leave this fault out of --faults",
            ),
            EngineError::Refused { message, .. } => (message, "see what the docker daemon logs"),
        };
        ClusterError::Docker { doing: doing.into(), message, remedy: remedy.to_owned() }
    }
}

/// Description of a container.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Inspection {
    pub(super) id: String,
    /// Starts with a slash.
    pub(super) name: String,
    pub(super) state: State,
    pub(super) config: Config,
    #[serde(default)]
    pub(super) host_config: HostConfig,
    pub(super) network_settings: NetworkSettings,
}

/// State of a container.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct State {
    /// `created`, `running`, `paused`, `exited`, ...
    pub(super) status: String,
    /// Also true for a paused container.
    pub(super) running: bool,
    pub(super) paused: bool,
    /// Process id of its first process on the engine's machine; 0 if it does not run.
    pub(super) pid: u32,
    pub(super) exit_code: i64,
    #[serde(rename = "OOMKilled", default)]
    pub(super) out_of_memory: bool,
    #[serde(default)]
    pub(super) error: String,
}

/// The relevant configuration of a container.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Config {
    pub(super) labels: Option<BTreeMap<String, String>>,
    #[serde(default)]
    pub(super) tty: bool,
    pub(super) stop_signal: Option<String>,
}

/// The relevant resource settings of a container.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct HostConfig {
    /// Memory limit in bytes; 0 for none.
    #[serde(default)]
    pub(super) memory: u64,
    /// Limit for memory and swap together in bytes; -1 for none.
    #[serde(default)]
    pub(super) memory_swap: i64,
    /// Empty if the container has a namespace of process ids to itself.
    #[serde(default)]
    pub(super) pid_mode: String,
}

/// The relevant resource usage of a container.
#[derive(Debug, Deserialize)]
struct Usage {
    memory_stats: MemoryUsage,
}

#[derive(Debug, Deserialize)]
struct MemoryUsage {
    /// Values of the kernel's `memory.stat`.
    #[serde(default)]
    stats: BTreeMap<String, u64>,
}

/// The networks of a container.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct NetworkSettings {
    networks: Option<BTreeMap<String, Endpoint>>,
}

#[derive(Clone, Debug, Deserialize)]
struct Endpoint {
    #[serde(rename = "IPAddress", default)]
    address: String,
    #[serde(rename = "GlobalIPv6Address", default)]
    address_v6: String,
    /// The fixed addresses, which are also known while the container does not run.
    #[serde(rename = "IPAMConfig", default)]
    fixed: Value,
}

impl Inspection {
    /// The container's address, if it is on exactly one network.
    pub(super) fn address(&self) -> Option<Ipv4Addr> {
        let mut addresses = self
            .network_settings
            .networks
            .iter()
            .flatten()
            .filter_map(|(_, endpoint)| endpoint.address.parse().ok());
        addresses.next().filter(|_| addresses.next().is_none())
    }

    /// All addresses of the container, with their networks.
    pub(super) fn addresses(&self) -> impl Iterator<Item = (IpAddr, String)> {
        self.network_settings.networks.iter().flatten().flat_map(|(network, endpoint)| {
            let families = [(&endpoint.address, "IPv4Address"), (&endpoint.address_v6, "IPv6Address")];
            families.into_iter().filter_map(|(present, key)| {
                let address = present.parse().ok().or_else(|| endpoint.fixed[key].as_str()?.parse().ok())?;
                Some((address, network.clone()))
            })
        })
    }

    /// Value of a label.
    pub(super) fn label(&self, name: &str) -> Option<&str> {
        self.config.labels.as_ref()?.get(name).map(String::as_str)
    }
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct WithId {
    id: String,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Top {
    processes: Option<Vec<Vec<String>>>,
}

#[derive(Debug, Deserialize)]
struct Complaint {
    message: String,
}

/// A client for the docker engine.
#[derive(Clone, Debug)]
pub(super) struct Engine {
    socket: PathBuf,
}

impl Engine {
    /// The engine whose socket is mounted into this container.
    pub(super) fn mounted() -> Engine {
        Engine { socket: PathBuf::from(SOCKET) }
    }

    pub(super) fn at(socket: PathBuf) -> Engine {
        Engine { socket }
    }

    /// Everything that the engine knows of a container.
    pub(super) async fn describe(&self, container: &str) -> Result<Value, EngineError> {
        self.get(&format!("/containers/{container}/json")).await
    }

    /// Describes an image by its id or name.
    pub(super) async fn image(&self, image: &str) -> Result<Value, EngineError> {
        self.get(&format!("/images/{image}/json")).await
    }

    pub(super) async fn volume(&self, name: &str) -> Result<Value, EngineError> {
        self.get(&format!("/volumes/{name}")).await
    }

    /// Podman has the same API, and another name for this component.
    pub(super) async fn is_docker(&self) -> Result<bool, EngineError> {
        Ok(self.get::<Value>("/version").await?["Components"][0]["Name"] == "Engine")
    }

    /// Describes a container by its id or name.
    pub(super) async fn inspect(&self, container: &str) -> Result<Inspection, EngineError> {
        self.get(&format!("/containers/{container}/json")).await
    }

    /// Ids of all containers, running or not, that have all these labels (`name=value`).
    pub(super) async fn list(&self, labels: &[String]) -> Result<Vec<String>, EngineError> {
        let filters = json!({ "label": labels }).to_string();
        let found: Vec<WithId> =
            self.get(&format!("/containers/json?all=1&filters={}", escaped(&filters))).await?;
        Ok(found.into_iter().map(|container| container.id).collect())
    }

    /// Creates a container, and returns its id.
    pub(super) async fn create(&self, name: &str, container: &Value) -> Result<String, EngineError> {
        let path = format!("/containers/create?name={}", escaped(name));
        let made: WithId = parsed(&self.exchange(Method::POST, &path, Some(container)).await?)?;
        Ok(made.id)
    }

    /// Starts a container. Does nothing if it already runs.
    pub(super) async fn start(&self, container: &str) -> Result<(), EngineError> {
        self.post(&format!("/containers/{container}/start")).await
    }

    /// Sends a signal (`KILL`, `TERM`) to a container's first process.
    pub(super) async fn kill(&self, container: &str, signal: &str) -> Result<(), EngineError> {
        self.post(&format!("/containers/{container}/kill?signal={signal}")).await
    }

    /// These columns of `ps` for each process of a container. The ids are those on the engine's machine.
    pub(super) async fn processes(
        &self,
        container: &str,
        columns: &str,
    ) -> Result<Vec<Vec<String>>, EngineError> {
        let path = format!("/containers/{container}/top?ps_args={}", escaped(&format!("-o {columns}")));
        Ok(self.get::<Top>(&path).await?.processes.unwrap_or_default())
    }

    /// Memory in use by a container, in bytes, that the kernel can reclaim only by killing processes.
    pub(super) async fn memory_in_use(&self, container: &str) -> Result<u64, EngineError> {
        let usage: Usage =
            self.get(&format!("/containers/{container}/stats?stream=false&one-shot=true")).await?;
        // Control groups version 2 use the first name, version 1 the others.
        let own =
            ["anon", "total_rss", "rss"].into_iter().find_map(|name| usage.memory_stats.stats.get(name));
        Ok(own.copied().unwrap_or_default())
    }

    /// Sets the memory limit of a container in bytes, without and with swap, whether or not it runs.
    pub(super) async fn limit_memory(
        &self,
        container: &str,
        bytes: u64,
        with_swap: i64,
    ) -> Result<(), EngineError> {
        let path = format!("/containers/{container}/update");
        let limit = json!({"Memory": bytes, "MemorySwap": with_swap});
        self.exchange(Method::POST, &path, Some(&limit)).await.map(drop)
    }

    pub(super) async fn set_restart_policy(
        &self,
        container: &str,
        policy: &Value,
    ) -> Result<(), EngineError> {
        let policy = json!({ "RestartPolicy": policy });
        self.exchange(Method::POST, &format!("/containers/{container}/update"), Some(&policy)).await.map(drop)
    }

    /// Waits until a container has stopped.
    pub(super) async fn wait(&self, container: &str) -> Result<(), EngineError> {
        self.post(&format!("/containers/{container}/wait?condition=not-running")).await
    }

    /// Removes a container, even if it runs. Its volumes stay.
    pub(super) async fn remove(&self, container: &str) -> Result<(), EngineError> {
        self.delete(&format!("/containers/{container}?force=1")).await
    }

    /// The same, with its volumes that have no name.
    pub(super) async fn remove_with_volumes(&self, container: &str) -> Result<(), EngineError> {
        self.delete(&format!("/containers/{container}?force=1&v=1")).await
    }

    async fn delete(&self, path: &str) -> Result<(), EngineError> {
        match self.exchange(Method::DELETE, path, None).await {
            Err(error) if !error.is_missing() => Err(error),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// Output of a container since `since_s` (seconds after 1970), in the engine's frames, see
    /// [`Frames`](super::frames::Frames). With `follow`, the response continues until the container ends.
    pub(super) async fn logs(
        &self,
        container: &str,
        since_s: f64,
        follow: bool,
    ) -> Result<Incoming, EngineError> {
        let path = format!(
            "/containers/{container}/logs?stdout=1&stderr=1&since={since_s:.9}&follow={}",
            u8::from(follow)
        );
        let answer = within(ANSWER_TIMEOUT, self.send(Method::GET, &path, None)).await?;
        Ok(checked(answer).await?.into_body())
    }

    /// Starts a script for `sh` in a container. Returns its output, with the errors, and its input.
    pub(super) async fn exec(
        &self,
        container: &str,
        script: &str,
    ) -> Result<(impl AsyncRead + use<>, impl AsyncWrite + use<>), EngineError> {
        let command = json!({"Cmd": ["sh", "-c", script], "AttachStdin": true, "AttachStdout": true, "AttachStderr": true});
        let made: WithId = parsed(
            &self.exchange(Method::POST, &format!("/containers/{container}/exec"), Some(&command)).await?,
        )?;
        let attach = async {
            let mut answer =
                self.send(Method::POST, &format!("/exec/{}/start", made.id), Some(&json!({}))).await?;
            if answer.status() != StatusCode::SWITCHING_PROTOCOLS {
                answer = checked(answer).await?;
            }
            hyper::upgrade::on(answer).await.map_err(lost)
        };
        let (mut framed, input) = tokio::io::split(TokioIo::new(within(ANSWER_TIMEOUT, attach).await?));
        let mut buffer = vec![0; 16 << 10];
        let (output, mut plain) = tokio::io::duplex(buffer.len());
        tokio::spawn(erased(async move {
            let mut frames = Frames::default();
            while let Ok(read @ 1..) = framed.read(&mut buffer).await
                && plain.write_all(&frames.take(&buffer[..read])).await.is_ok()
            {}
        }));
        Ok((output, input))
    }

    /// Pulls an image from its registry.
    pub(super) async fn pull(&self, image: &str) -> Result<(), EngineError> {
        // Without a tag, the engine would pull all versions.
        let tagged = image.rsplit('/').next().is_some_and(|name| name.contains([':', '@']));
        let image = if tagged { image.to_owned() } else { format!("{image}:latest") };
        let pulling = async {
            let path = format!("/images/create?fromImage={}", escaped(&image));
            let answer = checked(self.send(Method::POST, &path, None).await?).await?;
            // The response is a series of progress objects. The last one contains the error, if any.
            let progress = collected(answer).await?;
            let complaint = String::from_utf8_lossy(&progress).lines().rev().find_map(|line| {
                serde_json::from_str::<Value>(line).ok()?.get("error")?.as_str().map(str::to_owned)
            });
            match complaint {
                Some(message) => Err(EngineError::Refused { status: StatusCode::BAD_GATEWAY, message }),
                None => Ok(()),
            }
        };
        within(PULL_TIMEOUT, pulling).await
    }

    async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, EngineError> {
        parsed(&self.exchange(Method::GET, path, None).await?)
    }

    async fn post(&self, path: &str) -> Result<(), EngineError> {
        self.exchange(Method::POST, path, None).await.map(drop)
    }

    /// Sends a request, and reads the whole response.
    async fn exchange(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Bytes, EngineError> {
        let limit = if method == Method::GET { ANSWER_TIMEOUT } else { CHANGE_TIMEOUT };
        let whole = async { collected(checked(self.send(method, path, body).await?).await?).await };
        within(limit, whole).await
    }

    /// Sends a request on a new connection.
    async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Response<Incoming>, EngineError> {
        tracing::debug!(%method, path, ?body, "asking docker");
        let stream = UnixStream::connect(&self.socket)
            .await
            .map_err(|e| EngineError::Unreachable(format!("{}: {e}", self.socket.display())))?;
        let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(lost)?;
        // The task ends with the response's body, where errors are reported.
        tokio::spawn(erased(connection.with_upgrades()));
        let body = body.map(Value::to_string).unwrap_or_default();
        let mut request = Request::builder();
        if path.starts_with("/exec/") {
            // The connection then carries the command's streams.
            request = request.header("connection", "Upgrade").header("upgrade", "tcp");
        }
        let request = request
            .method(method)
            .uri(path)
            .header("host", "docker")
            .header("content-type", "application/json")
            .body(Full::new(Bytes::from(body)))
            .map_err(|e| EngineError::Unreachable(format!("{path}: {e}")))?;
        sender.send_request(request).await.map_err(lost)
    }
}

async fn within<T>(
    limit: Duration,
    exchange: impl Future<Output = Result<T, EngineError>>,
) -> Result<T, EngineError> {
    match timeout(limit, exchange).await {
        Ok(outcome) => outcome,
        Err(_) => Err(EngineError::Unreachable(format!("no answer within {} s", limit.as_secs()))),
    }
}

/// Converts error responses to errors. "Not modified" is a success: the container is already in the requested state.
async fn checked(answer: Response<Incoming>) -> Result<Response<Incoming>, EngineError> {
    let status = answer.status();
    if status.is_success() || status == StatusCode::NOT_MODIFIED {
        return Ok(answer);
    }
    let said = collected(answer).await?;
    let message = match serde_json::from_slice::<Complaint>(&said) {
        Ok(complaint) => complaint.message,
        Err(_) => String::from_utf8_lossy(&said).trim().to_owned(),
    };
    Err(EngineError::Refused { status, message })
}

async fn collected(answer: Response<Incoming>) -> Result<Bytes, EngineError> {
    Ok(answer.into_body().collect().await.map_err(lost)?.to_bytes())
}

fn parsed<T: DeserializeOwned>(answer: &[u8]) -> Result<T, EngineError> {
    serde_json::from_slice(answer)
        .map_err(|e| EngineError::Unreachable(format!("an answer that makes no sense: {e}")))
}

fn lost(error: hyper::Error) -> EngineError {
    EngineError::Unreachable(error.to_string())
}

/// Percent-encodes a value for a path or a query.
fn escaped(value: &str) -> PercentEncode<'_> {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
    utf8_percent_encode(value, RESERVED)
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::UnixListener;

    /// A mock engine that sends one response. Returns the request too.
    async fn answering(
        status: &'static str,
        said: &'static str,
    ) -> (Engine, tokio::task::JoinHandle<String>, tempfile::TempDir) {
        let dir = tempfile::tempdir().unwrap();
        let socket = dir.path().join("engine.sock");
        let listener = UnixListener::bind(&socket).unwrap();
        let asked = tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut request = vec![0; 4096];
            let length = stream.read(&mut request).await.unwrap();
            let length_said = said.len();
            let answer = format!("HTTP/1.1 {status}\r\nContent-Length: {length_said}\r\n\r\n{said}");
            stream.write_all(answer.as_bytes()).await.unwrap();
            String::from_utf8_lossy(&request[..length]).into_owned()
        });
        (Engine { socket }, asked, dir)
    }

    #[tokio::test]
    async fn a_container_is_found_by_its_labels() {
        let (engine, asked, _dir) = answering("200 OK", r#"[{"Id":"aa"},{"Id":"bb"}]"#).await;
        assert_eq!(engine.list(&["a.b=c d".to_owned()]).await.unwrap(), ["aa", "bb"]);
        let asked = asked.await.unwrap();
        let wanted =
            "GET /containers/json?all=1&filters=%7B%22label%22%3A%5B%22a.b%3Dc%20d%22%5D%7D HTTP/1.1";
        assert_eq!(asked.lines().next(), Some(wanted));
    }

    #[tokio::test]
    async fn a_refusal_keeps_the_engines_words() {
        let (engine, _asked, _dir) = answering("409 Conflict", r#"{"message":"is not running"}"#).await;
        let error = engine.kill("n1", "KILL").await.unwrap_err();
        assert!(!error.is_missing(), "{error:?}");
        assert!(error.during("killing n1").to_string().contains("killing n1: is not running"));
    }

    #[tokio::test]
    async fn missing_engine_is_reported_with_a_remedy() {
        let engine = Engine { socket: PathBuf::from("/nonexistent/docker.sock") };
        let error = engine.inspect("n1").await.unwrap_err().during("looking at n1").to_string();
        assert!(
            error.contains("/nonexistent/docker.sock") && error.contains("docker daemon runs"),
            "{error}"
        );
    }

    #[test]
    fn an_address_counts_only_where_it_is_the_only_one() {
        let inspection = |networks: Value| -> Inspection {
            serde_json::from_value(json!({
                "Id": "aa", "Name": "/n1", "Config": {"Labels": {"k": "v"}}, "NetworkSettings": {"Networks": networks},
                "State": {"Status": "running", "Running": true, "Paused": false, "Pid": 7, "ExitCode": 0}
            }))
            .unwrap()
        };
        let one = inspection(json!({"p_net": {"IPAddress": "10.1.2.3"}}));
        assert_eq!(one.address(), Some(Ipv4Addr::new(10, 1, 2, 3)));
        assert_eq!((one.label("k"), one.label("x")), (Some("v"), None));
        let two = json!({"a": {"IPAddress": "10.1.2.3"}, "b": {"IPAddress": "10.1.3.3"}});
        assert_eq!(inspection(two).address(), None);
        assert_eq!(inspection(json!({"a": {"IPAddress": ""}})).address(), None);
    }
}
