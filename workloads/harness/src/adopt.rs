//! Begins a history with the writes of an earlier one, up to the instant of a crash image.
//!
//! The workload draws each write again, so that it goes on with new keys and values, and its final reads cover the old ones.

use crate::{Clients, Completion, Invocation, Load, Wanted};
use checker::history::event::{OpError, What};
use serde_json::Value;
use std::collections::BTreeMap;
use std::io;

impl<L: Load> Clients<L> {
    /// Records the operations among these events in their order. Those without a completion end with an unknown outcome.
    ///
    /// # Errors
    /// If the workload draws other operations. The history is useless then.
    pub(crate) fn adopt(&self, events: Vec<What>) -> io::Result<()> {
        let mut open = BTreeMap::new();
        let complete = |(mut process, op, invoked), completion: Completion| {
            self.load.on_abandoned(&op, &completion);
            self.complete(&mut process, &op, invoked, completion)
        };
        for what in events {
            let (p, completion) = match what {
                What::Invoke { p, node, f, key, value } => {
                    let op = self.draw_again(&f, key, &value.into())?;
                    let node = self.settings.nodes.iter().position(|name| Some(name) == node.as_ref());
                    let process = self.new_process(node.unwrap_or_default(), self.settings.deadline);
                    let invoked = self.invoke(&process, &op)?;
                    if open.insert(p, (process, op, invoked)).is_some() {
                        return Err(io::Error::other(format!("the process {p} has two open requests")));
                    }
                    continue;
                }
                What::Ok { p, value, rev, .. } => (p, Completion::Ok(value.into(), rev)),
                What::Fail { p, error, .. } => (p, Completion::Fail(error)),
                What::Info { p, error, .. } => (p, Completion::Info(error)),
                _no_operation => continue,
            };
            open.remove(&p).into_iter().try_for_each(|begun| complete(begun, completion.clone()))?;
        }
        let error = OpError { kind: "aborted".to_owned(), text: "it was open at the crash".to_owned() };
        open.into_values().try_for_each(|begun| complete(begun, Completion::Info(error.clone())))
    }

    fn draw_again(&self, f: &str, key: Option<String>, value: &Value) -> io::Result<L::Op> {
        // The name keeps the key apart from those of later steps.
        let wanted = Wanted {
            key: key.as_ref().map(|key| format!("key {key} of the image")),
            ..Wanted::of_kind("write")
        };
        let op = self.load.create(&wanted).and_then(Result::ok).or_else(|| self.load.last_write());
        let is_same = |drawn: Invocation| drawn.f == f && drawn.key == key && drawn.value == *value;
        op.filter(|op| is_same(L::invocation(op))).ok_or_else(|| {
            io::Error::other(format!(
                "the workload does not draw `{f}` with {value} again; only steps that write may come before an image, and the workload \
                 needs the same settings"
            ))
        })
    }
}
