//! The threads of a node.

use super::apply_loop::{self, Work};
use super::handle::Node;
use super::lease_loop;
use super::options::Options;
use super::parts::{Parts, Setting, StartError};
use super::queue::Queue;
use super::shared::{Event, Shared};
use super::tuning::Tuning;
use crate::disk::{Files, Opened};
use crate::metrics::Metrics;
use crate::net::{self, Network, Port};
use crate::open_files::QUESTIONS_MAX;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::{io, thread};
use tokio::sync::{Semaphore, watch};

/// A running member. Dropping it simulates a crash: nothing more is flushed.
pub struct Running {
    shared: Arc<Shared>,
    apply: Arc<Queue<Work>>,
    threads: Vec<thread::JoinHandle<()>>,
}

impl Running {
    /// Starts a member from its data directory, listening for peers at `ports`.
    ///
    /// # Errors
    /// See [`StartError`].
    pub fn start<F: Files>(
        tuning: Tuning,
        options: Options,
        opened: Opened<F>,
        ports: Vec<Port>,
        metrics: Arc<Metrics>,
    ) -> Result<Running, StartError> {
        let settings = net::Settings {
            own: net::Party { cluster: options.cluster_id, node: options.id },
            heartbeat: options.heartbeat,
            election: options.election,
            tls: options.peer_tls.clone(),
            metrics: metrics.clone(),
            connections_max: tuning.peer_connections_max,
        };
        let of_questions = settings.clone();
        let questions = Semaphore::new(QUESTIONS_MAX);
        let setting = Setting {
            tuning,
            options,
            metrics,
            ask: Box::new(move |address, to, question| {
                let _slot =
                    questions.try_acquire().map_err(|_| io::Error::other("too many questions are open"))?;
                net::ask(address, &of_questions, Some(to), question)
            }),
            observer: None,
        };
        let Parts { shared, raft_loop, worker, work, lease_questions, receiver: _ } =
            Parts::assemble(setting, opened, |receiver| {
                Ok(Box::new(Network::start(settings, ports, receiver)?))
            })?;
        let mut running = Running { shared: shared.clone(), apply: work.clone(), threads: Vec::new() };
        running.spawn("raft", move || raft_loop.run().map_err(|error| error.to_string()))?;
        running.spawn("apply", move || apply_loop::run(&worker, &work).map_err(|error| error.to_string()))?;
        let hub = shared.hub.clone();
        running.spawn("watch", move || {
            hub.run();
            Ok(())
        })?;
        let runtime =
            tokio::runtime::Builder::new_current_thread().enable_time().build().map_err(StartError::Io)?;
        let node = running.node();
        running.spawn("leases", move || {
            runtime.block_on(lease_loop::run(node, lease_questions));
            // An announcement may still wait for a silent peer.
            runtime.shutdown_background();
            Ok(())
        })?;
        Ok(running)
    }

    /// A handle for the API.
    pub fn node(&self) -> Node {
        Node(self.shared.clone())
    }

    /// The reason why the member had to stop, once that happens.
    pub fn failure(&self) -> watch::Receiver<Option<String>> {
        self.shared.failure.subscribe()
    }

    /// Stops the member: waiting requests fail, and the log is flushed.
    pub fn stop(mut self) {
        self.end(true);
    }

    fn spawn(
        &mut self,
        name: &str,
        run: impl FnOnce() -> Result<(), String> + Send + 'static,
    ) -> Result<(), StartError> {
        let shared = self.shared.clone();
        let guarded = move || match catch_unwind(AssertUnwindSafe(run)) {
            Ok(Ok(())) => {}
            Ok(Err(why)) => shared.fail(why),
            Err(_) => shared.fail("an invariant is broken; see the message above".into()),
        };
        let thread = thread::Builder::new().name(name.into()).spawn(guarded).map_err(StartError::Io)?;
        self.threads.push(thread);
        Ok(())
    }

    fn end(&mut self, graceful: bool) {
        self.shared.stopping.store(true, Relaxed);
        self.shared.events.push(Event::Stop { graceful });
        self.apply.push(Work::Stop);
        self.shared.hub.stop();
        self.shared.leases.stop();
        for thread in self.threads.drain(..) {
            // The thread's panic has already been reported.
            let _ = thread.join();
        }
        self.shared.waiters.clear();
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.end(false);
    }
}
