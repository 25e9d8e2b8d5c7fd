//! Finds the write of each piece in the strings that were read. The string then becomes a register that holds its
//! newest piece, which implies all pieces before it.
//!
//! The strings that were read form a tree: a node is a prefix of a string, and its last piece was written directly
//! after its parent's. If only one operation wrote a piece, that is its write. If several did, one after another,
//! timing narrows them down: the write began before a read that shows the node had returned, it does not precede the
//! pieces before it or follow the pieces after it, and no later write of the same piece may be missing from a read that
//! began after that write returned. Each remaining candidate gives an alternative. Without candidates, no order
//! explains the strings.

use rustc_hash::FxHashMap;

use super::{StringAction, StringOp, Strings};
use crate::history::OpId;
use crate::linearizability::Call;
use crate::linearizability::unique::{Access, RegisterEffect};

pub(super) enum PieceMatch {
    /// The strings do not tell enough.
    Unclear,
    Contradiction(Vec<OpId>),
    /// The operations as register operations, with the index of the newest piece's write as the value. There are
    /// several alternatives, of which one must have an order.
    Registers {
        alternatives: Vec<Vec<Access>>,
        /// Whether a conflict found there needs no further operations as proof, because every piece had only one write.
        alone: bool,
    },
}

/// The node of the empty string.
const ROOT: usize = 0;
const NEVER: u64 = u64::MAX;
const ALTERNATIVES_MAX: usize = 32;

/// A prefix of the strings that were read.
#[derive(Clone, Debug)]
struct Node {
    parent: usize,
    piece: i64,
    /// The write of the last piece, if known.
    writer: Option<usize>,
    /// The read that showed this string, or a longer one, first.
    reader: usize,
    /// The return of that read.
    read: u64,
}

struct Tree<'a> {
    spec: &'a Strings,
    calls: &'a [Call<StringOp>],
    /// The writes of each piece, in order of invocation.
    writes: FxHashMap<i64, Vec<usize>>,
    nodes: Vec<Node>,
    /// The child of a node for a further piece. For a put that was written more than once, the key includes the write.
    children: FxHashMap<(usize, i64, Option<usize>), usize>,
    /// The node of each read.
    found: FxHashMap<usize, usize>,
    /// The last string that was split, and the end and node of each of its pieces. The next string is often an
    /// extension of it.
    text: &'a str,
    last: Vec<(usize, usize)>,
}

/// Matches the strings that these calls read with their writes. All calls must be on one key.
pub(super) fn read(spec: &Strings, calls: &[Call<StringOp>]) -> PieceMatch {
    let Some(writes) = writes(spec, calls) else { return PieceMatch::Unclear };
    let root = Node { parent: ROOT, piece: 0, writer: None, reader: 0, read: NEVER };
    let mut tree = Tree {
        spec,
        calls,
        writes,
        nodes: vec![root],
        children: FxHashMap::default(),
        found: FxHashMap::default(),
        text: "",
        last: Vec::new(),
    };
    for (index, call) in calls.iter().enumerate() {
        if let (StringAction::Get(found), Some(returned)) = (&call.op.action, call.returned) {
            match tree.node_of(index, found, returned) {
                Ok(Some(node)) => tree.found.insert(index, node),
                Ok(None) => return PieceMatch::Unclear,
                Err(ids) => return PieceMatch::Contradiction(ids),
            };
        }
    }
    let Some(alternatives) = tree.tell_apart() else { return PieceMatch::Unclear };
    let alone = tree.writes.values().all(|writers| writers.len() == 1);
    let mut conflict: Vec<OpId> = calls.iter().map(|call| call.id).collect();
    let mut registers = Vec::with_capacity(alternatives.len());
    for writers in &alternatives {
        match tree.register(writers) {
            Ok(accesses) => registers.push(accesses),
            Err(ids) if alone => conflict = ids,
            Err(_) => {}
        }
    }
    if registers.is_empty() {
        PieceMatch::Contradiction(conflict)
    } else {
        PieceMatch::Registers { alternatives: registers, alone }
    }
}

/// Returns the writes of each piece; `None` if a piece is empty, or if several writes of one piece overlap or mix puts
/// and appends.
fn writes(spec: &Strings, calls: &[Call<StringOp>]) -> Option<FxHashMap<i64, Vec<usize>>> {
    let mut writes: FxHashMap<i64, Vec<usize>> = FxHashMap::default();
    for (index, call) in calls.iter().enumerate() {
        if let StringAction::Put(piece) | StringAction::Append(piece) = &call.op.action {
            writes.entry(spec.number(piece)?).or_default().push(index);
        }
    }
    for of in writes.values_mut().filter(|of| of.len() > 1) {
        of.sort_by_key(|index| calls[*index].invoked);
        let put = is_put(calls, of[0]);
        let apart = of.windows(2).all(|pair| {
            calls[pair[0]].returned.is_some_and(|returned| returned < calls[pair[1]].invoked)
                && is_put(calls, pair[1]) == put
        });
        if !apart {
            return None;
        }
    }
    Some(writes)
}

fn is_put(calls: &[Call<StringOp>], index: usize) -> bool {
    matches!(calls[index].op.action, StringAction::Put(_))
}

impl<'a> Tree<'a> {
    /// Returns the node of the string that a call read; `None` if the string starts with a put that was written several
    /// times and the write is ambiguous.
    ///
    /// # Errors
    /// Calls that contradict each other.
    fn node_of(&mut self, index: usize, found: &'a str, read: u64) -> Result<Option<usize>, Vec<OpId>> {
        if found.is_empty() {
            return Ok(Some(ROOT));
        }
        // If the first piece is a repeated put, equal strings may come from different writes, so do not reuse the last
        // result.
        if self.last.first().is_some_and(|(_, node)| self.is_put_again(*node)) {
            (self.text, self.last) = ("", Vec::new());
        }
        if self.text.starts_with(found)
            && let Ok(at) = self.last.binary_search_by_key(&found.len(), |(end, _)| *end)
        {
            let node = self.last[at].1;
            self.seen(node, index, read);
            return Ok(Some(node));
        }
        if !found.starts_with(self.text) {
            (self.text, self.last) = ("", Vec::new());
        }
        let from = self.text.len();
        // A string that does not consist of written pieces is impossible.
        let pieces = self.spec.taken_apart(&found[from..]).ok_or_else(|| vec![self.calls[index].id])?;
        let mut end = from;
        let mut node = self.last.last().map_or(ROOT, |(_, node)| *node);
        for (text, piece) in &pieces {
            let Some(writers) = self.writes.get(piece) else { return Err(vec![self.calls[index].id]) };
            // A put replaces everything before it.
            if is_put(self.calls, writers[0]) && node != ROOT {
                let all = writers.iter().chain([&index]);
                return Err(all.map(|index| self.calls[*index].id).collect());
            }
            let mut writer = None;
            if writers.len() > 1 && node == ROOT && is_put(self.calls, writers[0]) {
                match self.puts_of(index, read, &pieces).as_slice() {
                    // The proof involves all writes of the piece and of the pieces after it.
                    [] => return Err(self.calls.iter().map(|call| call.id).collect()),
                    [only] => writer = Some(*only),
                    _ => return Ok(None),
                }
            }
            node = self.child(node, *piece, writer, index);
            end += text.len();
            self.last.push((end, node));
        }
        self.text = found;
        self.seen(node, index, read);
        Ok(Some(node))
    }

    fn is_put_again(&self, node: usize) -> bool {
        let writers = &self.writes[&self.nodes[node].piece];
        writers.len() > 1 && is_put(self.calls, writers[0])
    }

    /// Records the first read that showed a node's string. Its prefixes are updated in [`Tree::tell_apart`].
    fn seen(&mut self, node: usize, index: usize, read: u64) {
        let node = &mut self.nodes[node];
        if read < node.read {
            (node.reader, node.read) = (index, read);
        }
    }

    fn child(&mut self, parent: usize, piece: i64, writer: Option<usize>, reader: usize) -> usize {
        let fresh = self.nodes.len();
        let node = *self.children.entry((parent, piece, writer)).or_insert(fresh);
        if node == fresh {
            let writers = &self.writes[&piece];
            let only = (writers.len() == 1).then(|| writers[0]);
            self.nodes.push(Node { parent, piece, writer: writer.or(only), reader, read: NEVER });
        }
        node
    }

    /// Returns the possible writes of the put that starts a string, according to the timing.
    fn puts_of(&self, index: usize, read: u64, pieces: &[(&str, i64)]) -> Vec<usize> {
        let writers = &self.writes[&pieces[0].1];
        let single = |(_, piece): &(&str, i64)| {
            let writers = self.writes.get(piece).filter(|writers| writers.len() == 1)?;
            self.calls[writers[0]].returned
        };
        // The earliest return among the writes of the following pieces.
        let behind = pieces[1..].iter().filter_map(single).min().unwrap_or(NEVER);
        let began = self.calls[index].invoked;
        let fits = |at: &usize| {
            let next = writers.get(at + 1).and_then(|next| self.calls[*next].returned);
            let invoked = self.calls[writers[*at]].invoked;
            invoked <= read && invoked <= behind && next.is_none_or(|next| next >= began)
        };
        (0..writers.len()).filter(fits).map(|at| writers[at]).collect()
    }

    /// Returns the alternatives for the writes of all nodes; an empty list if there is none. `None` if there are too
    /// many.
    fn tell_apart(&mut self) -> Option<Vec<Vec<Option<usize>>>> {
        for node in (1..self.nodes.len()).rev() {
            let Node { parent, reader, read, .. } = self.nodes[node];
            self.seen(parent, reader, read);
        }
        let writers: Vec<Option<usize>> = self.nodes.iter().map(|node| node.writer).collect();
        let unknown: Vec<usize> = (1..writers.len()).filter(|node| writers[*node].is_none()).collect();
        if unknown.is_empty() {
            return Some(vec![writers]);
        }
        let mut left: Vec<Vec<usize>> = vec![Vec::new(); self.nodes.len()];
        let (before, behind) = self.neighbours();
        for node in &unknown {
            let Node { piece, read, .. } = self.nodes[*node];
            let fits = |writer: &usize| {
                let call = &self.calls[*writer];
                let after = call.returned.is_none_or(|returned| returned >= before[*node]);
                call.invoked <= read && after && behind[*node] >= call.invoked
            };
            left[*node] = self.writes[&piece].iter().copied().filter(fits).collect();
        }
        self.missing(&mut left);
        let mut all = Vec::new();
        choose(&unknown, writers, left, &mut all).then_some(all)
    }

    /// Returns for each node the latest invocation among the writes before it, and the earliest return among the writes
    /// after it, as far as these writes are known.
    fn neighbours(&self) -> (Vec<u64>, Vec<u64>) {
        let mut before = vec![0; self.nodes.len()];
        let mut behind = vec![NEVER; self.nodes.len()];
        let writer = |node: usize| self.nodes[node].writer.map(|writer| &self.calls[writer]);
        for node in 1..self.nodes.len() {
            let parent = self.nodes[node].parent;
            before[node] = before[parent].max(writer(parent).map_or(0, |call| call.invoked));
        }
        for node in (1..self.nodes.len()).rev() {
            let parent = self.nodes[node].parent;
            let own = writer(node).and_then(|call| call.returned).unwrap_or(NEVER);
            behind[parent] = behind[parent].min(behind[node]).min(own);
        }
        (before, behind)
    }

    /// Removes candidate writes if a later write of the same piece had returned before a read began that does not show
    /// it.
    fn missing(&self, left: &mut [Vec<usize>]) {
        for (index, node) in &self.found {
            let began = self.calls[*index].invoked;
            let mut later: FxHashMap<i64, usize> = FxHashMap::default();
            let mut node = *node;
            while node != ROOT {
                let Node { parent, piece, .. } = self.nodes[node];
                let writers = &self.writes[&piece];
                if writers.len() > 1 {
                    let more = later.entry(piece).or_default();
                    left[node].retain(|writer| {
                        let after = writers.iter().skip_while(|other| *other != writer).skip(1);
                        let done = |other: &&usize| {
                            self.calls[**other].returned.is_some_and(|returned| returned < began)
                        };
                        after.filter(done).count() <= *more
                    });
                    *more += 1;
                }
                node = parent;
            }
        }
    }

    /// Converts the calls to register operations. An append that was read becomes a swap of the preceding piece for its
    /// own. An append that was never read was followed by a put or by nothing, so it can be treated as a write.
    ///
    /// # Errors
    /// Calls that contradict each other.
    fn register(&self, writers: &[Option<usize>]) -> Result<Vec<Access>, Vec<OpId>> {
        let mut place: FxHashMap<usize, usize> = FxHashMap::default();
        for (node, Node { reader, .. }) in self.nodes.iter().enumerate().skip(1) {
            let Some(writer) = writers[node] else { continue };
            // Each write has only one place in the tree.
            if let Some(other) = place.insert(writer, node) {
                let three = [*reader, self.nodes[other].reader, writer];
                return Err(three.map(|index| self.calls[index].id).to_vec());
            }
        }
        let value = |node: usize| writers[node].map(|writer| writer as i64);
        let did = |(index, call): (usize, &Call<StringOp>)| match &call.op.action {
            StringAction::Get(_) => {
                RegisterEffect::Read(self.found.get(&index).and_then(|node| value(*node)))
            }
            StringAction::Append(_) if place.contains_key(&index) => {
                RegisterEffect::Swapped(value(self.nodes[place[&index]].parent), index as i64)
            }
            StringAction::Put(_) | StringAction::Append(_) => RegisterEffect::Wrote(index as i64),
        };
        let access = |(index, call): (usize, &Call<StringOp>)| Access {
            id: call.id,
            did: did((index, call)),
            invoked: call.invoked,
            returned: call.returned,
        };
        Ok(self.calls.iter().enumerate().map(access).collect())
    }
}

/// Collects all ways to assign a distinct candidate write to each unknown node. Returns `false` if there are too many.
fn choose(
    unknown: &[usize],
    mut writers: Vec<Option<usize>>,
    mut left: Vec<Vec<usize>>,
    all: &mut Vec<Vec<Option<usize>>>,
) -> bool {
    loop {
        let open = unknown.iter().copied().filter(|node| writers[*node].is_none());
        let Some(node) = open.min_by_key(|node| left[*node].len()) else {
            all.push(writers);
            return all.len() <= ALTERNATIVES_MAX;
        };
        match left[node].as_slice() {
            [] => return true,
            [writer] => {
                let writer = *writer;
                writers[node] = Some(writer);
                for other in unknown.iter().filter(|other| **other != node) {
                    left[*other].retain(|candidate| *candidate != writer);
                }
            }
            several => {
                return several.iter().all(|writer| {
                    let mut next = left.clone();
                    next[node] = vec![*writer];
                    choose(unknown, writers.clone(), next, all)
                });
            }
        }
    }
}
