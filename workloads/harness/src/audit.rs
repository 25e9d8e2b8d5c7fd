//! The audits: each function of the workload through each node, before the first fault and after healing.
//!
//! The first one steers the load. The second one sends its own requests, with a new write for each node. They come before the final
//! reads, so a node that misses that write is found out: the load may have ended before the store took any write again.

use crate::coverage::Function;
use crate::ending::{is_permanent, text};
use crate::{Clients, Completion, Gap, GapKind, Load, Process};
use checker::history::event::OpError;
use futures_util::future::try_join_all;
use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// Maximum number of operations that are drawn in search of one function.
const DRAWS_MAX: usize = 200;

/// The second audit of one node.
#[derive(Default)]
struct Audit {
    /// The function and the error of its last write, unless that has succeeded.
    failed_write: Option<(Function, OpError)>,
    /// The last errors of the other functions.
    errors: BTreeMap<Function, OpError>,
    /// Whether the store was still serving earlier requests when the wait ended.
    has_backlog: bool,
}

/// What a node has not shown in the second audit.
enum Lack {
    Service,
    AnyWrite,
    /// With the number of nodes that served it before.
    Write(usize),
    Function(Function, usize),
}

impl Lack {
    fn sentence(&self, node: &str, nodes: usize) -> String {
        let before = |width: usize| match width {
            _ if width == nodes => "all nodes".to_owned(),
            1 => "one node".to_owned(),
            _ => format!("{width} nodes"),
        };
        match *self {
            Lack::Service => format!("{node} served no request after healing"),
            Lack::AnyWrite => format!("no write succeeded after healing; {node}"),
            Lack::Write(width) => {
                format!("{node} took no write after healing, although {} did before", before(width))
            }
            Lack::Function(Function { name, .. }, width) => format!(
                "{node} served no `{name}` after healing while the store took other writes, although {} did before",
                before(width)
            ),
        }
    }

    /// Whether it means that the store has not recovered, and not only a part of it.
    fn is_outage(&self, nodes: usize) -> bool {
        match *self {
            Lack::Service | Lack::AnyWrite => true,
            Lack::Write(width) => width == nodes,
            Lack::Function(..) => false,
        }
    }
}

impl<L: Load> Clients<L> {
    /// The next operation of the load at this node.
    pub(crate) fn next_at(&self, node: usize) -> L::Op {
        let untried = self.coverage.lock().untried(node);
        untried.and_then(|function| self.draw(function)).unwrap_or_else(|| self.load.next_for(node))
    }

    /// An operation of the load with this function; `None` if it draws no more of them.
    fn draw(&self, function: Function) -> Option<L::Op> {
        for _ in 0..DRAWS_MAX {
            let op = self.load.next();
            if Function::of::<L>(&op) == function {
                return Some(op);
            }
            self.abandon(&op);
        }
        self.coverage.lock().set_drawn(function, false);
        None
    }

    /// Gives each node `limit`, and returns the missing evidence. A second call sends nothing.
    pub(crate) async fn audit(&self, limit: Duration) -> io::Result<&[Gap]> {
        Ok(self.audited.get_or_try_init(|| self.audit_all(limit)).await?)
    }

    async fn audit_all(&self, limit: Duration) -> io::Result<Vec<Gap>> {
        if self.settings.rate_per_s == 0 {
            return Ok(Vec::new());
        }
        self.coverage.lock().begin_second_audit();
        let nodes = &self.settings.nodes;
        let is_written = AtomicBool::new(false);
        let audits =
            try_join_all((0..nodes.len()).map(|node| self.audit_node(node, &is_written, limit))).await?;
        let mut gaps = Vec::new();
        let mut lacks_writes = false;
        for ((node, name), audit) in nodes.iter().enumerate().zip(audits) {
            let Some((lack, error)) = self.lack(node, &audit, &is_written) else { continue };
            if matches!(lack, Lack::AnyWrite) && std::mem::replace(&mut lacks_writes, true) {
                continue;
            }
            let mut sentence = format!("{}: {}", lack.sentence(name, nodes.len()), text(error));
            if audit.has_backlog {
                sentence += "; the store was still serving earlier requests, so lower --rate";
            }
            let kind = if matches!(lack, Lack::Service) {
                GapKind::Unread(name.clone())
            } else {
                GapKind::NotSettled
            };
            let is_outage = lack.is_outage(nodes.len()) && !is_permanent(error) && !audit.has_backlog;
            gaps.push(Gap::new(kind, sentence).outage_if(is_outage, Some(name)));
        }
        if gaps.is_empty() && !self.settings.stop.is_cancelled() {
            gaps.extend(L::audit_data(self, limit).await?.map(|lack| Gap::new(GapKind::NotSettled, lack)));
        }
        Ok(gaps)
    }

    /// Sends requests through a node until it lacks nothing, or the wait is over.
    async fn audit_node(&self, node: usize, is_written: &AtomicBool, limit: Duration) -> io::Result<Audit> {
        let crate::Settings { nodes, waits, stop, .. } = &self.settings;
        let mut audit = Audit::default();
        let mut process = self.late_process(node);
        // The limit begins with the first failure, since one lost answer can take all of it.
        let mut wait = None;
        let mut served_late = self.load.served_late();
        let mut needs_write = true;
        loop {
            if needs_write {
                let Some(write) = self.load.last_write() else { return Ok(audit) };
                audit.failed_write = self.write(&mut process, &write).await?;
                is_written.fetch_or(audit.failed_write.is_none(), Relaxed);
            }
            if needs_write && audit.failed_write.is_some() {
                wait.get_or_insert_with(|| waits.service(limit, stop));
                // A replica may serve only reads, and a conditional write may need what they find.
                self.call(&mut process, &self.load.next()).await?;
            }
            let has_changed = self.send_due_functions(&mut process, &mut audit).await?;
            let Some((lack, error)) = self.lack(node, &audit, is_written) else {
                // The node's write must be left for the final reads, but a `dequeue` may have taken it.
                needs_write = has_changed && audit.failed_write.is_none();
                if needs_write {
                    continue;
                }
                return Ok(audit);
            };
            needs_write = !matches!(lack, Lack::Function(..));
            let wait = wait.get_or_insert_with(|| waits.service(limit, stop));
            if std::mem::replace(&mut served_late, self.load.served_late()) < served_late {
                wait.note_progress();
            }
            let would_accuse = waits.for_service && lack.is_outage(nodes.len());
            let shown = format!("{}: {}", lack.sentence(&nodes[node], nodes.len()), error.kind);
            if is_permanent(error) || !wait.goes_on(&shown, would_accuse).await {
                audit.has_backlog = wait.is_progressing();
                return Ok(audit);
            }
        }
    }

    /// Returns the function and the error of a write that has not succeeded.
    async fn write(
        &self,
        process: &mut Process<L>,
        write: &L::Op,
    ) -> io::Result<Option<(Function, OpError)>> {
        let function = Function::of::<L>(write);
        let nodes = if self.settings.all_take_writes { self.settings.nodes.len() } else { 1 };
        self.coverage.lock().demand_write(function, nodes);
        Ok(match self.call(process, write).await? {
            Completion::Ok(..) => None,
            Completion::Fail(error) | Completion::Info(error) => Some((function, error)),
        })
    }

    /// A node that serves nothing gets none of them, since each unanswered request could excuse a loss. Returns whether one of them
    /// has changed the store.
    async fn send_due_functions(&self, process: &mut Process<L>, audit: &mut Audit) -> io::Result<bool> {
        let due = {
            let coverage = self.coverage.lock();
            if coverage.has_served_in_audit(process.node) { coverage.due(process.node) } else { Vec::new() }
        };
        let mut has_changed = false;
        for function in due.into_iter().take_while(|_| !self.settings.stop.is_cancelled()) {
            let Some(op) = self.draw(function) else { continue };
            match self.call(process, &op).await? {
                Completion::Ok(..) => has_changed |= function.is_write,
                Completion::Fail(error) | Completion::Info(error) => _ = audit.errors.insert(function, error),
            }
        }
        Ok(has_changed)
    }

    fn lack<'a>(
        &self,
        node: usize,
        audit: &'a Audit,
        is_written: &AtomicBool,
    ) -> Option<(Lack, &'a OpError)> {
        let coverage = self.coverage.lock();
        if let Some((write, error)) = &audit.failed_write {
            if !coverage.is_back(node) {
                return Some((Lack::Service, error));
            } else if !is_written.load(Relaxed) {
                return Some((Lack::AnyWrite, error));
            } else if let Some(width) = coverage.owed_by(node, *write) {
                return Some((Lack::Write(width), error));
            }
        }
        let mut errors = audit.errors.iter();
        errors.find_map(|(function, error)| {
            Some((Lack::Function(*function, coverage.owed_by(node, *function)?), error))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Invocation;
    use crate::tests::run_load;
    use checker::history::event::ProcessId;
    use serde_json::Value;
    use std::sync::atomic::AtomicUsize;

    /// Whether a node serves a function. It refuses all others.
    type Serves = fn(usize, &str) -> bool;

    /// A store that changes when the load ends.
    struct Changing {
        before: Serves,
        after: Serves,
        is_healed: AtomicBool,
        drawn: AtomicUsize,
    }

    impl Load for Changing {
        type Client = usize;
        type Op = &'static str;
        const FAILS_OVER: bool = false;
        const IS_AUDITED: bool = true;

        fn open(&self, node: usize, _: ProcessId, _: Duration) -> usize {
            node
        }

        fn next(&self) -> &'static str {
            ["write", "read", "cas", "read"][self.drawn.fetch_add(1, Relaxed) % 4]
        }

        fn invocation(f: &&'static str) -> Invocation {
            Invocation { f, key: None, value: Value::Null }
        }

        async fn execute(&self, f: &&'static str, node: &mut usize) -> Completion {
            let serves = if self.is_healed.load(Relaxed) { self.after } else { self.before };
            if serves(*node, f) {
                return Completion::Ok(Value::Null, None);
            }
            Completion::Fail(OpError { kind: "unavailable".to_owned(), text: String::new() })
        }

        fn is_write(f: &&'static str) -> bool {
            *f != "read"
        }

        fn is_turned_away(_: &usize, _: &Completion) -> bool {
            false
        }

        fn wind_down(&self) {
            self.is_healed.store(true, Relaxed);
        }

        fn final_reads(&self) -> Vec<&'static str> {
            vec!["read"]
        }

        fn last_write(&self) -> Option<&'static str> {
            Some("write")
        }
    }

    #[tokio::test(start_paused = true)]
    async fn second_audit_is_served_as_widely_as_the_first() {
        let all: Serves = |_, _| true;
        let first_leads: Serves = |node, _| node == 0;
        let first_writes: Serves = |node, f| node == 0 || f == "read";
        let cases: [(Serves, Serves, &str); 10] = [
            (all, all, ""),
            (first_leads, |node, _| node == 2, ""),
            (first_writes, |node, f| node == 2 || f == "read", ""),
            (all, |node, f| node != 1 || f != "cas", "n2 served no `cas` after healing"),
            (all, first_writes, "n2 took no write after healing, although all nodes did"),
            (all, first_leads, "n2 did not answer the final reads"),
            (first_leads, |_, _| false, "n1 did not answer the final reads"),
            (first_leads, |node, f| node == 1 && f != "cas", "n2 served no `cas`"),
            (first_writes, first_leads, "n2 did not answer the final reads"),
            (|node, _| node < 2, all, "n3 served no request during the load"),
        ];
        for (number, (before, after, wanted)) in cases.into_iter().enumerate() {
            let store = Changing { before, after, is_healed: false.into(), drawn: 0.into() };
            let (crate::PhaseResult { gaps, .. }, history) = run_load(3, store).await;
            let at_n1 = history.operations().iter().filter(|one| one.node.as_deref() == Some("n1"));
            assert!(
                number > 0 || at_n1.rev().find(|one| one.f != "read").is_some_and(|last| last.f == "write")
            );
            let first = gaps.first().map_or("", |gap| &gap.sentence);
            assert!(
                first.starts_with(wanted) && first.is_empty() == wanted.is_empty(),
                "case {number}: {gaps:?}"
            );
        }
    }
}
