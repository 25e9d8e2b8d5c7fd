//! Takes crash images during some writes, and starts from an image.

use super::director::Director;
use super::nodes::ALL;
use super::outcome::Miss;
use super::parse::WITHIN;
use super::step::{Break, Images, Request};
use crate::Flag;
use checker::history::event::Event;
use checker::history::recorder::Recorder;
use cluster::NodeIndex;
use cluster::faults::{Family, Fault};
use cluster::images::{self, Album, Camera};
use evidence::steps::{Image, Played};
use futures_util::future::{join_all, try_join_all};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};
use tokio::time::sleep;

/// The folder of a run with all its images.
pub const IMAGES: &str = "images";
/// The file of an image with the history up to its instant.
const HISTORY: &str = "history.jsonl";
/// The time after the last answer in which a node still stores and compacts what it has got.
const LINGER: Duration = Duration::from_millis(600);

/// The images of a scenario that is being played.
pub(super) struct Recording {
    album: Album,
    recorder: Arc<Recorder>,
}

impl Recording {
    pub(super) fn new(recorder: &Arc<Recorder>, seed: u64) -> Recording {
        // Each workload has a subfolder of the run for its history.
        let run = recorder.path().ancestors().nth(2).unwrap_or(Path::new(""));
        Recording { album: Album::new(run.join(IMAGES), seed), recorder: Arc::clone(recorder) }
    }
}

/// While no server runs, the history has every request that one has seen, and only answers that one has sent.
fn copy_history(recorder: &Recorder, image: &Path) -> io::Result<()> {
    recorder.flush()?;
    let text = fs::read(recorder.path())?;
    let whole_lines = text.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
    fs::write(image.join(HISTORY), &text[..whole_lines])
}

impl<'a> Director<'a> {
    /// Has each member serve a write, and takes an image of the healthy cluster. The usual first requests are not all writes.
    pub(super) async fn open_recording(
        &mut self,
        Recording { album, recorder }: &mut Recording,
        played: &mut Played,
    ) -> Result<(), Miss> {
        let write = Request::write(ALL).burst().until_ok(WITHIN);
        self.request(&write).await?;
        let folder = album.take_now(self.testbed, |image| copy_history(recorder, image)).await?;
        let label = "a healthy cluster".to_owned();
        played.images.extend(folder.map(|folder| Image {
            folder,
            call: None,
            label,
            roles: BTreeMap::new(),
        }));
        played.skipped.extend(album.left_out.clone());
        Ok(())
    }

    pub(super) async fn take_images(
        &mut self,
        Images { at, label, losses, request }: &Images,
        Recording { album, recorder }: &mut Recording,
        played: &mut Played,
    ) -> Result<Value, Miss> {
        let victim = self.any_nodes(at).await?[0];
        self.let_go().await;
        let roles = self.roles.with_names();
        let mut camera = self.attach_camera(victim, losses).await?;
        let answered = Flag::new();
        let activities = std::mem::take(self.deferred.get_mut());
        let requests = async {
            // The pauses for the images may make an activity fail.
            let (answers, _) = tokio::join!(self.request(request), join_all(activities));
            sleep(LINGER).await;
            answered.cancel();
            answers
        };
        let before = played.images.len();
        let shots = async {
            let taken = async {
                while let Some(call) = answered.run_until_cancelled(camera.next_call()).await {
                    let shot = camera.take(&call, album, |image| copy_history(recorder, image)).await?;
                    played.images.extend(shot.map(|shot| Image {
                        folder: shot.folder,
                        call: Some(shot.call),
                        label: format!("{label}: {}", shot.label),
                        roles: roles.clone(),
                    }));
                }
                Ok(())
            }
            .await;
            // After a failure too, since the tracer would hold the server at its next call.
            taken.and(camera.detach().await)
        };
        let (answers, shots) = tokio::join!(requests, shots);
        played.skipped.extend(album.left_out.clone());
        shots?;
        answers.map(|_| json!({"images": played.images.len() - before}))
    }

    /// The other nodes stand still meanwhile, since a victim that has just started could catch up before the tracer sees it.
    async fn attach_camera(&mut self, victim: NodeIndex, losses: &[Fault]) -> Result<Camera<'a>, Miss> {
        if self.faults.iter().any(|applied| applied.in_force.fault().family() == Family::Pause) {
            return Err(Miss::Unreached(
                "an image would end the pause of a node; resume it first".to_owned(),
            ));
        }
        let testbed = self.testbed;
        let others = || testbed.indexes().filter(|node| *node != victim);
        // It fails for a node that does not run.
        join_all(others().map(|node| testbed.pause(node))).await;
        let launched = self.await_launches().await;
        let camera = Camera::attach(testbed, victim, losses).await;
        try_join_all(others().map(|node| testbed.resume(node))).await?;
        launched?;
        Ok(camera?)
    }

    /// Kills all servers, and gives them the data of an image, and the workload its history.
    pub(super) async fn restore(&mut self, image: &Path) -> Result<(), Miss> {
        let unusable = |why: io::Error| Miss::Unreached(format!("{}: {why}", image.join(HISTORY).display()));
        let text = fs::read_to_string(image.join(HISTORY)).map_err(unusable)?;
        let event = |line| serde_json::from_str::<Event>(line).map(|event| event.what);
        let events: Result<Vec<_>, _> = text.lines().skip(1).map(event).collect();
        let events = events.map_err(|error| unusable(error.into()))?;
        self.runner.iter().for_each(|runner| runner.adopt(&events));
        self.orders.adopt(events).map_err(unusable)?;
        self.damage(&Break::kill(ALL)).await?;
        self.begun.clear();
        Ok(images::restore(self.testbed, image).await?)
    }
}
