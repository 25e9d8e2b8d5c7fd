//! The memory of an observer that sees all nodes, for properties that no single node can check.

use super::PropertyViolation;
use super::effect::{Effect, value_of};
use super::local::Node;
use raft::{Entry, NodeId, Rename, Role, Term};
use stateright::semantics::register::{Register, RegisterOp, RegisterRet};
use stateright::semantics::{ConsistencyTester, LinearizabilityTester};

/// An entry that was released to be applied, and the lowest term of a node that released it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Committed {
    entry: Entry,
    in_term: Term,
}

/// Bits that prove that a model covers interesting behaviour.
pub(super) mod mark {
    pub(in crate::raft) const LED: u8 = 1;
    pub(in crate::raft) const PUT_ANSWERED: u8 = 2;
    pub(in crate::raft) const OLD_ENTRY_COMMITTED: u8 = 4;
    pub(in crate::raft) const READ_BY_NEW_LEADER: u8 = 8;
    pub(in crate::raft) const INSTALLED: u8 = 16;
}

/// The observer's memory. It keeps only what can still matter, so that equivalent states are equal.
#[derive(Clone, Debug, PartialEq, Hash)]
pub(super) struct ObserverState {
    /// The first term that had a leader.
    first_led: Option<Term>,
    /// The leader of each term, if any; index 0 is term 1.
    leaders: Vec<Option<NodeId>>,
    /// Entries that were released to be applied; index 0 is log index 1.
    committed: Vec<Committed>,
    /// The requests and responses of clients, and the number of reads still to come. After the last read no violation
    /// is possible any more, because the response to a write has no content. `None` from then on.
    clients: Option<(LinearizabilityTester<u8, Register<u8>>, u8)>,
}

impl Rename for ObserverState {
    fn rename(&mut self, name: &dyn Fn(NodeId) -> NodeId) {
        self.leaders.iter_mut().for_each(|leader| leader.rename(name));
        self.committed.iter_mut().for_each(|known| known.entry.rename(name));
    }
}

impl ObserverState {
    pub(super) fn new(reads: u8) -> ObserverState {
        let clients = (reads > 0).then(|| (LinearizabilityTester::new(Register(0)), reads));
        ObserverState { first_led: None, leaders: Vec::new(), committed: Vec::new(), clients }
    }

    /// Drops what no longer matters once every node's term, in memory and on disk, is at least `low`: no node can lead
    /// an earlier term, and every leader must have the entries committed before it.
    pub(super) fn forget(&mut self, low: Term) {
        let past = usize::try_from(low.0).expect("few terms").saturating_sub(1).min(self.leaders.len());
        self.leaders[..past].fill(None);
        for known in self.committed.iter_mut().filter(|known| known.in_term < low) {
            known.in_term = Term(0);
        }
    }

    /// Records the effects of an act at node `id`. Returns the behaviour that it covered ([`mark`]) and the violation,
    /// if any.
    pub(super) fn record(&mut self, id: NodeId, effects: &[Effect]) -> (u8, Option<PropertyViolation>) {
        let mut marks = 0;
        let mut broken = None;
        let mut asked = false;
        for effect in effects {
            let (mark, fault) = match effect {
                Effect::Leads(term) => (mark::LED, self.leads(*term, id)),
                Effect::Applied { entry, term } => self.applied(entry, *term),
                Effect::Installed => (mark::INSTALLED, None),
                Effect::AskedPut { client, value } => self.invoke(*client, RegisterOp::Write(*value)),
                Effect::AskedRead { client } => self.invoke(*client, RegisterOp::Read),
                Effect::PutDone { client } => {
                    asked = true;
                    self.returned(*client, RegisterRet::WriteOk, 0);
                    (mark::PUT_ANSWERED, None)
                }
                Effect::ReadDone { client, applied, term } => {
                    asked = true;
                    let held = self.committed.iter().map(|known| &known.entry);
                    let count = usize::try_from(applied.0).expect("short logs").min(held.len());
                    let value = value_of(self.committed[..count].iter().map(|known| &known.entry));
                    self.returned(*client, RegisterRet::ReadOk(value), 1);
                    let is_new_leader = self.first_led.is_none_or(|first| *term > first);
                    (if is_new_leader { mark::READ_BY_NEW_LEADER } else { 0 }, None)
                }
                Effect::Broke(fault) => (0, Some(fault.clone())),
            };
            marks |= mark;
            broken = broken.or(fault);
        }
        if let Some((clients, reads_left)) = &self.clients
            && asked
        {
            if !clients.is_consistent() {
                broken = broken.or(Some(PropertyViolation::Linearizability));
            } else if *reads_left == 0 {
                self.clients = None;
            }
        }
        (marks, broken)
    }

    fn leads(&mut self, term: Term, id: NodeId) -> Option<PropertyViolation> {
        self.first_led.get_or_insert(term);
        let at = usize::try_from(term.0).expect("few terms") - 1;
        if self.leaders.len() <= at {
            self.leaders.resize(at + 1, None);
        }
        (*self.leaders[at].get_or_insert(id) != id).then_some(PropertyViolation::ElectionSafety)
    }

    fn applied(&mut self, entry: &Entry, term: Term) -> (u8, Option<PropertyViolation>) {
        let at = usize::try_from(entry.index.0).expect("short logs") - 1;
        let held = self.committed.len();
        let agrees = match self.committed.get_mut(at) {
            Some(known) => {
                known.in_term = known.in_term.min(term);
                known.entry == *entry
            }
            None => {
                self.committed.push(Committed { entry: entry.clone(), in_term: term });
                held == at
            }
        };
        let mark = if term > entry.term { mark::OLD_ENTRY_COMMITTED } else { 0 };
        (mark, (!agrees).then_some(PropertyViolation::StateMachineSafety))
    }

    fn invoke(&mut self, client: u8, op: RegisterOp<u8>) -> (u8, Option<PropertyViolation>) {
        if let Some((clients, _)) = &mut self.clients {
            clients.on_invoke(client, op).expect("each client acts once");
        }
        (0, None)
    }

    /// Records a response; `reads` is 1 for a read and 0 for a write.
    fn returned(&mut self, client: u8, answer: RegisterRet<u8>, reads: u8) {
        if let Some((clients, reads_left)) = &mut self.clients {
            clients.on_return(client, answer).expect("it was invoked");
            *reads_left = reads_left.saturating_sub(reads);
        }
    }

    /// Returns whether a leader lacks an entry that was committed in an earlier term. Raft paper, section 5.4.
    pub(super) fn is_incomplete_leader(&self, node: &Node) -> bool {
        let raft = &node.raft;
        raft.role() == Role::Leader
            && self.committed.iter().any(|known| {
                known.in_term < raft.term()
                    && known.entry.index > raft.log().base_index()
                    && raft.log().term_at(known.entry.index) != Some(known.entry.term)
            })
    }
}
