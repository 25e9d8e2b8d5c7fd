//! Copies a container's output to its node's log while the container runs.

use super::engine::{Engine, Inspection};
use super::frames::Frames;
use cluster::ClusterError;
use cluster::linux::process::TimedLog;
use cluster::task::erased;
use http_body_util::BodyExt;
use std::path::Path;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// Time limit for copying the remaining output after the container has ended.
const REST_TIMEOUT: Duration = Duration::from_secs(2);

/// Copies the output of one start of a container.
#[derive(Debug)]
pub(super) struct Follower(JoinHandle<()>);

impl Follower {
    /// Appends a heading to the log, and then the output of a started container `since` a time after 1970.
    pub(super) fn begin(
        engine: &Engine,
        container: &Inspection,
        since: Duration,
        path: &Path,
        heading: &str,
    ) -> Result<Follower, ClusterError> {
        let opening = || ClusterError::io(format!("opening {}", path.display()));
        let mut log = TimedLog::open(path).map_err(opening())?;
        log.append(format!("{heading}\n").as_bytes()).map_err(opening())?;
        // The output of a terminal has no frames.
        let mut frames = (!container.config.tty).then(Frames::default);
        let (engine, container) = (engine.clone(), container.id.clone());
        Ok(Follower(tokio::spawn(erased(async move {
            let mut body = match engine.logs(&container, since.as_secs_f64(), true).await {
                Ok(body) => body,
                Err(error) => {
                    let error = error.during("reading a container's log");
                    tracing::warn!(container, %error, "a log is missing");
                    return;
                }
            };
            while let Some(Ok(frame)) = body.frame().await {
                let Some(bytes) = frame.data_ref() else { continue };
                let text = frames.as_mut().map_or_else(|| bytes.to_vec(), |frames| frames.take(bytes));
                if let Err(error) = log.append(&text) {
                    tracing::warn!(container, %error, "a log could not be written");
                    return;
                }
            }
        }))))
    }

    /// Waits for the remaining output. The container must have ended.
    pub(super) async fn end(mut self) {
        if timeout(REST_TIMEOUT, &mut self.0).await.is_err() {
            self.0.abort();
        }
    }
}
