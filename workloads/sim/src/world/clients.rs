//! The simulated clients: starts their operations when they are due, and records them in the history.

use super::{DEADLINE_US, Event, World};
use crate::clients::Process;
use crate::time::SECOND;
use checker::history::event::What;
use etcd::{Completion, Operation};
use rand::RngExt as _;
use std::time::Duration;

impl World {
    pub(super) fn start_next_operation(&mut self) {
        if self.healed {
            return;
        }
        self.issued += 1;
        let next = SECOND + self.issued * SECOND / self.plan.rate;
        self.queue_at(next.max(self.now), Event::NextOperation);
        let from = self.rng.random_range(0..self.processes.len());
        let count = self.processes.len();
        let free = (0..count).map(|offset| (from + offset) % count).find(|at| self.processes[*at].is_free());
        if let Some(process) = free {
            let op = self.operations.next();
            self.operate(process, op);
        }
    }

    fn operate(&mut self, at: usize, op: Operation) {
        let invocation = op.invocation();
        let process = &mut self.processes[at];
        (process.f, process.key) = (invocation.f, invocation.key.clone());
        let (p, node) = (process.number, Some(format!("n{}", process.member + 1)));
        self.last_serial += 1;
        let serial = self.last_serial;
        process.begin(op, serial);
        let f = invocation.f.to_string();
        let key = invocation.key;
        let value = invocation.value;
        self.log(|| format!("client {p} begins {f} {key:?} {value}"));
        self.record(What::Invoke { p, node, f, key, value: value.into() });
        self.poll(at);
    }

    pub(super) fn poll(&mut self, at: usize) {
        let completion = self.processes[at].poll();
        self.schedule_tasks(self.processes[at].member);
        let wakes = self.time.take_wakes();
        let Some(completion) = completion else {
            let serial = self.processes[at].serial;
            return wakes
                .into_iter()
                .for_each(|wake| self.queue_at(wake.max(self.now), Event::Wake(at, serial)));
        };
        let process = &mut self.processes[at];
        let p = process.number;
        if matches!(completion, Completion::Info(_)) {
            process.number = self.next_process;
            self.next_process += 1;
        }
        let what = completion.into_event(p, process.f, process.key.clone());
        self.log(|| format!("client {p}: {what:?}"));
        self.hash_event(9, p as usize);
        self.record(what);
    }

    pub(super) fn poll_clients(&mut self, member: usize) {
        for at in 0..self.processes.len() {
            if self.processes[at].member == member && self.processes[at].is_woken() {
                self.poll(at);
            }
        }
    }

    /// Executes one operation at a member until it ends. Returns whether it succeeded.
    pub(crate) fn operate_at(&mut self, member: usize, op: Operation) -> bool {
        let deadline = Duration::from_micros(DEADLINE_US);
        let api = self.members[member].api.clone();
        let process = Process::new(self.next_process, member, &api, &self.time, deadline);
        self.next_process += 1;
        self.processes.push(process);
        let at = self.processes.len() - 1;
        self.operate(at, op);
        while !self.processes[at].is_free() && self.violation.is_none() {
            let Some(until) = self.next_at() else { break };
            self.run_until(until);
        }
        self.processes.pop();
        matches!(self.history.last().map(|line| &line.what), Some(What::Ok { .. }))
    }
}
