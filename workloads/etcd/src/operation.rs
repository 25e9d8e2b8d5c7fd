//! Operations without the types of their workloads. Code that issues them is compiled once, not once per workload.

use crate::driver::Client;
use crate::{Completion, Generator as _, Invocation, Workload};
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

/// An operation of any workload.
#[derive(Clone)]
pub struct Operation(Arc<dyn Execute>);

impl Operation {
    /// The invocation, as recorded.
    pub fn invocation(&self) -> Invocation {
        self.0.invocation()
    }

    /// Executes the operation with requests to one member, without retries.
    pub async fn execute(&self, client: &mut Client) -> Completion {
        self.0.execute(client).await
    }
}

impl fmt::Debug for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.invocation().fmt(f)
    }
}

trait Execute: Send + Sync {
    fn invocation(&self) -> Invocation;
    fn execute<'a>(&'a self, client: &'a mut Client)
    -> Pin<Box<dyn Future<Output = Completion> + Send + 'a>>;
}

struct Typed<W: Workload> {
    workload: Arc<W>,
    op: W::Op,
}

impl<W: Workload> Execute for Typed<W> {
    fn invocation(&self) -> Invocation {
        self.workload.invocation(&self.op)
    }

    fn execute<'a>(
        &'a self,
        client: &'a mut Client,
    ) -> Pin<Box<dyn Future<Output = Completion> + Send + 'a>> {
        Box::pin(self.workload.execute(&self.op, client))
    }
}

/// The operations of one run of a workload, in their order.
pub trait Operations: Send {
    /// The next operation.
    fn next(&mut self) -> Operation;

    /// Reads that together cover all written data; see [`Generator::final_reads`](crate::Generator::final_reads).
    fn final_reads(&self) -> Vec<Operation>;

    /// Operations that resolve uncertainties left by the load; see
    /// [`Generator::last_looks`](crate::Generator::last_looks).
    fn last_looks(&self) -> Vec<Operation>;

    /// Announces that only the final reads follow. Long operations then end early.
    fn wind_down(&self);
}

/// The operations of `workload` in the run with this seed.
pub fn operations<W: Workload>(workload: W, seed: u64) -> Box<dyn Operations> {
    Box::new(Generated { generator: workload.generator(seed), workload: Arc::new(workload) })
}

struct Generated<W: Workload> {
    workload: Arc<W>,
    generator: W::Generator,
}

impl<W: Workload> Generated<W> {
    fn bind(&self, op: W::Op) -> Operation {
        Operation(Arc::new(Typed { workload: Arc::clone(&self.workload), op }))
    }
}

impl<W: Workload> Operations for Generated<W> {
    fn next(&mut self) -> Operation {
        let op = self.generator.next();
        self.bind(op)
    }

    fn final_reads(&self) -> Vec<Operation> {
        self.generator.final_reads().into_iter().map(|op| self.bind(op)).collect()
    }

    fn last_looks(&self) -> Vec<Operation> {
        self.generator.last_looks().into_iter().map(|op| self.bind(op)).collect()
    }

    fn wind_down(&self) {
        self.workload.wind_down();
    }
}
