//! A workload of etcd's API as the load of the run loop.

use super::member::Member;
use checker::history::event::ProcessId;
use etcd::driver::Client;
use etcd::{Operation, Operations};
use futures_util::future::join_all;
use harness::{Clients, Completion, Invocation, Load};
use parking_lot::{Mutex, MutexGuard};
use std::io;
use std::time::{Duration, Instant};

/// Errors with which a member rejects requests while it cannot serve clients.
const TURNED_AWAY: [&str; 4] = ["unavailable", "no_leader", "too_many_requests", "denied"];

pub(super) struct EtcdLoad {
    pub members: Vec<Member>,
    /// See [`Client::with_padding`].
    pub padding: usize,
    pub value_bytes: usize,
    pub operations: Mutex<Box<dyn Operations>>,
}

impl EtcdLoad {
    fn operations(&self) -> MutexGuard<'_, Box<dyn Operations>> {
        self.operations.lock()
    }
}

impl Load for EtcdLoad {
    type Client = Client;
    type Op = Operation;
    const FAILS_OVER: bool = true;

    fn open(&self, node: usize, _process: ProcessId, deadline: Duration) -> Client {
        self.members[node].client(deadline).with_padding(self.padding).with_value_bytes(self.value_bytes)
    }

    fn next(&self) -> Operation {
        self.operations().next()
    }

    fn invocation(op: &Operation) -> Invocation {
        op.invocation()
    }

    async fn execute(&self, op: &Operation, client: &mut Client) -> Completion {
        op.execute(client.start_operation()).await
    }

    fn is_turned_away(client: &Client, completion: &Completion) -> bool {
        !client.is_connected()
            || matches!(completion, Completion::Fail(error) if TURNED_AWAY.contains(&&*error.kind))
    }

    fn wind_down(&self) {
        self.operations().wind_down();
    }

    /// The members share the operations that resolve uncertainties of the load. These may fail.
    async fn conclude(clients: &Clients<EtcdLoad>, limit: Duration) -> io::Result<Option<String>> {
        let looks = &clients.load.operations().last_looks();
        let members = clients.settings.nodes.len();
        let begun = Instant::now();
        let look = |member: usize| async move {
            let mut process = clients.late_process(member);
            for op in looks.iter().skip(member).step_by(members) {
                if clients.settings.stop.is_cancelled() || begun.elapsed() >= limit {
                    break;
                }
                clients.call(&mut process, op).await?;
            }
            Ok(())
        };
        join_all((0..members).map(look)).await.into_iter().collect::<io::Result<()>>().map(|()| None)
    }

    fn final_reads(&self) -> Vec<Operation> {
        self.operations().final_reads()
    }

    fn last_write(&self) -> Option<Operation> {
        None
    }
}
