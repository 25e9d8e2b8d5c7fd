//! Hands futures to tokio as trait objects. For each type of future, tokio's code for tasks is compiled up to four times, and
//! the future's own code several times with it.

use futures_util::future::{BoxFuture, LocalBoxFuture};
use tokio::runtime::Runtime;

/// For the argument of `spawn`.
pub fn erased<'a, T>(future: impl Future<Output = T> + Send + 'a) -> BoxFuture<'a, T> {
    Box::pin(future)
}

pub trait WaitFor {
    /// As [`Runtime::block_on`].
    fn wait_for<T>(&self, future: impl Future<Output = T>) -> T;
}

impl WaitFor for Runtime {
    fn wait_for<T>(&self, future: impl Future<Output = T>) -> T {
        let future: LocalBoxFuture<'_, T> = Box::pin(future);
        wait_for_boxed(self, future)
    }
}

fn wait_for_boxed<T>(runtime: &Runtime, future: LocalBoxFuture<'_, T>) -> T {
    let mut output = None;
    block_on(runtime, Box::pin(async { output = Some(future.await) }));
    output.expect("the future has ended")
}

#[inline(never)]
fn block_on(runtime: &Runtime, future: LocalBoxFuture<'_, ()>) {
    runtime.block_on(future);
}
