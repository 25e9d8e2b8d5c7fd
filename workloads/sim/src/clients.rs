//! Simulated clients: the operations of a workload, each as a future that the world polls.

use super::port::{MemberApi, SimPort};
use super::time::SimTime;
use etcd::driver::Client;
use etcd::{Completion, Operation};
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

type Execution = Pin<Box<dyn Future<Output = (Completion, Client)> + Send>>;

/// A client process, connected to one member.
pub(super) struct Process {
    /// Process number in the history. It changes after an operation of unknown outcome.
    pub(super) number: u64,
    pub(super) member: usize,
    client: Option<Client>,
    execution: Option<Execution>,
    woken: Arc<Woken>,
    waker: Waker,
    /// Unique number of its current operation.
    pub(super) serial: u64,
    /// Function and key of the operation in flight, as recorded in the history.
    pub(super) f: &'static str,
    pub(super) key: Option<String>,
}

#[derive(Default)]
struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Relaxed);
    }
}

impl Process {
    pub(super) fn new(
        number: u64,
        member: usize,
        api: &MemberApi,
        time: &SimTime,
        deadline: Duration,
    ) -> Process {
        let port = SimPort::new(api.clone(), time.clone(), deadline);
        let woken = Arc::new(Woken::default());
        Process {
            number,
            member,
            client: Some(Client::of_port(Box::new(port), deadline)),
            execution: None,
            waker: Waker::from(woken.clone()),
            woken,
            serial: 0,
            f: "",
            key: None,
        }
    }

    pub(super) fn is_free(&self) -> bool {
        self.client.is_some()
    }

    /// Whether the operation in flight can go on.
    pub(super) fn is_woken(&self) -> bool {
        !self.is_free() && self.woken.0.load(Relaxed)
    }

    pub(super) fn begin(&mut self, op: Operation, serial: u64) {
        let mut client = self.client.take().expect("a free process is chosen");
        self.serial = serial;
        self.execution = Some(Box::pin(async move {
            let completion = op.execute(client.start_operation()).await;
            (completion, client)
        }));
    }

    /// Polls the operation in flight. Returns its completion, if it has ended.
    pub(super) fn poll(&mut self) -> Option<Completion> {
        self.woken.0.store(false, Relaxed);
        let mut context = Context::from_waker(&self.waker);
        match self.execution.as_mut()?.as_mut().poll(&mut context) {
            Poll::Pending => None,
            Poll::Ready((completion, client)) => {
                self.execution = None;
                self.client = Some(client);
                Some(completion)
            }
        }
    }
}
