//! Searches all states within the bounds, breadth first or depth first, visiting each state once.

use super::cache::WorkerCache;
use super::cluster::{Buffers, ClusterState, Parts, Successor, action};
use super::properties::sometimes;
use super::tables::Tables;
use super::visited::Visited;
use super::{Action, Bounds, Named, PropertyViolation};
use parking_lot::{Mutex, RwLock, RwLockReadGuard};
use std::hint::black_box;
use std::ops::ControlFlow;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

/// The settings of a search.
#[derive(Clone, Debug)]
pub struct Search {
    /// The bounds of the model.
    pub bounds: Bounds,
    /// Whether states that differ only by a renaming of the nodes count as one.
    pub symmetry: bool,
    /// Searches depth first. This needs little memory for pending states but produces long counterexamples, and uses
    /// one thread.
    pub depth_first: bool,
    /// Number of threads.
    pub threads: usize,
    /// Maximum number of distinct states.
    pub states_max: Option<usize>,
    /// Time limit.
    pub time_max: Option<Duration>,
    /// Maximum depth. [`Search::run`] knows the depth only in a breadth-first search.
    pub depth_max: Option<usize>,
}

/// The progress of a search.
#[derive(Clone, Copy, Debug, Default)]
pub struct Progress {
    /// Number of distinct states found.
    pub distinct: usize,
    /// Number of states generated, including repeated ones.
    pub generated: u64,
    /// Current distance from the initial state, in steps.
    pub depth: usize,
    /// Number of known states whose successors have not been generated yet.
    pub waiting: usize,
    /// Time since the start.
    pub elapsed: Duration,
}

/// The reason why a search ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// Every state within the bounds was visited.
    Exhausted,
    /// A property was violated.
    Broken,
    /// `states_max`, `time_max` or `depth_max` was reached.
    Limit,
    /// There are more distinct messages than the search can number.
    TooManyMessages,
}

/// A sequence of actions that violates a property.
#[derive(Clone, Debug, PartialEq)]
pub struct Counterexample {
    /// The actions; the last one causes the violation.
    pub actions: Vec<Action>,
    /// The violation.
    pub broken: PropertyViolation,
}

/// The result of a search.
#[derive(Clone, Debug)]
pub struct Report {
    /// The progress at the end.
    pub progress: Progress,
    /// The reason for the end.
    pub end: End,
    /// A counterexample, if a property was violated.
    pub counterexample: Option<Counterexample>,
    /// The behaviour that must occur at least once, and whether it did.
    pub sometimes: Vec<(&'static str, bool)>,
    /// Number of symmetric states that count as one.
    pub mirrors: usize,
    /// Number of distinct node states, acts and observer states: the inputs for which the core was really executed.
    pub parts: [usize; 3],
}

impl Search {
    /// Creates a breadth-first search of a named configuration, with symmetry and on all cores.
    pub fn of(named: Named) -> Search {
        Search {
            bounds: named.bounds(),
            symmetry: true,
            depth_first: false,
            threads: thread::available_parallelism().map_or(1, usize::from),
            states_max: None,
            time_max: None,
            depth_max: None,
        }
    }

    /// Runs the search and reports the progress to `tell` every second.
    pub fn run(&self, mut tell: impl FnMut(&Progress)) -> Report {
        let tables = Tables::new(self.bounds.clone(), self.symmetry);
        let run = Run::new(self, &tables);
        let mut caches: Vec<WorkerCache<'_>> = Vec::new();
        let threads = if self.depth_first { 1 } else { self.threads.max(1) };
        caches.resize_with(threads, || WorkerCache::new(&tables));
        let first = ClusterState::first(&mut caches[0]);
        let hash = first.hash(&caches[0]);
        run.visited().insert(hash, 0);
        let mut block = Block::default();
        write(&mut block.words, hash, &first.parts());
        block.states = 1;
        let mut level = vec![block];
        while !level.is_empty() && !run.is_over() {
            if self.depth_max.is_some_and(|depth| run.progress().depth >= depth) {
                run.stop(End::Limit);
                break;
            }
            level = run.level(level, &mut caches, &mut tell);
            run.depth.fetch_add(1, Relaxed);
        }
        run.report(&mut caches[0])
    }
}

/// A sequence of states, each stored as its hash and its numbers.
#[derive(Default)]
struct Block {
    words: Vec<u32>,
    states: usize,
}

/// Maximum size of a block of states, in words.
const BLOCK_WORDS: usize = 1 << 16;

fn write(words: &mut Vec<u32>, hash: u64, parts: &Parts<'_>) {
    let begin = words.len();
    words.extend([hash as u32, (hash >> 32) as u32]);
    words.extend([parts.used as u32, (parts.used >> 32) as u32, parts.observer]);
    words.extend(parts.nodes);
    let (at, node) = parts.moved;
    words[begin + 5 + at] = node;
    words.push(parts.network.len() as u32);
    words.extend(parts.network.chunks(2).map(|pair| pair[0] | pair.get(1).map_or(0, |high| high << 16)));
    // The length is also stored at the end, because blocks are read from the end.
    words.push((words.len() - begin) as u32);
}

impl Block {
    /// Removes the last state. Writes it to `cluster` and returns its hash.
    fn pop(&mut self, nodes: usize, cluster: &mut ClusterState) -> Option<u64> {
        let len = self.words.pop()? as usize;
        self.states -= 1;
        let begin = self.words.len() - len;
        let words = &self.words[begin..];
        let hash = u64::from(words[0]) | u64::from(words[1]) << 32;
        cluster.used = u64::from(words[2]) | u64::from(words[3]) << 32;
        cluster.observer = words[4];
        cluster.nodes.clear();
        cluster.nodes.extend_from_slice(&words[5..5 + nodes]);
        let count = words[5 + nodes] as usize;
        cluster.network.clear();
        cluster
            .network
            .extend(words[6 + nodes..].iter().flat_map(|pair| [pair & 0xffff, pair >> 16]).take(count));
        self.words.truncate(begin);
        Some(hash)
    }
}

/// States that may already be known. They are looked up together, so that the memory accesses overlap.
#[derive(Default)]
struct Found {
    /// For each state, its hash, its predecessor's hash, and the end of its words.
    hashes: Vec<(u64, u64, usize)>,
    words: Vec<u32>,
}

/// Number of states that are looked up together.
const FOUND: usize = 32;

impl Found {
    fn push(&mut self, hash: u64, before: u64, parts: &Parts<'_>) {
        write(&mut self.words, hash, parts);
        self.hashes.push((hash, before, self.words.len()));
    }

    fn keep_new(&mut self, visited: &Visited, out: &mut Block) {
        black_box(visited.touch(self.hashes.iter().map(|(hash, _, _)| *hash)));
        let mut begin = 0;
        for (hash, before, end) in self.hashes.drain(..) {
            if visited.insert(hash, before) {
                out.states += 1;
                out.words.extend_from_slice(&self.words[begin..end]);
            }
            begin = end;
        }
        self.words.clear();
    }
}

struct Run<'a> {
    search: &'a Search,
    tables: &'a Tables,
    visited: RwLock<Visited>,
    generated: AtomicU64,
    depth: AtomicU64,
    waiting: AtomicU64,
    marks: AtomicU8,
    over: AtomicBool,
    end: Mutex<Option<(End, u64)>>,
    begun: Instant,
}

impl<'a> Run<'a> {
    fn new(search: &'a Search, tables: &'a Tables) -> Run<'a> {
        Run {
            search,
            tables,
            visited: RwLock::new(Visited::new(1 << 20)),
            generated: AtomicU64::new(1),
            depth: AtomicU64::new(0),
            waiting: AtomicU64::new(0),
            marks: AtomicU8::new(0),
            over: AtomicBool::new(false),
            end: Mutex::new(None),
            begun: Instant::now(),
        }
    }

    fn visited(&self) -> RwLockReadGuard<'_, Visited> {
        self.visited.read()
    }

    fn is_over(&self) -> bool {
        self.over.load(Relaxed)
    }

    fn stop(&self, end: End) {
        self.stop_at(end, 0);
    }

    fn stop_at(&self, end: End, hash: u64) {
        self.end.lock().get_or_insert((end, hash));
        self.over.store(true, Relaxed);
    }

    fn progress(&self) -> Progress {
        Progress {
            distinct: self.visited().len(),
            generated: self.generated.load(Relaxed),
            depth: self.depth.load(Relaxed) as usize,
            waiting: self.waiting.load(Relaxed) as usize,
            elapsed: self.begun.elapsed(),
        }
    }

    /// Expands all states of a level and returns those of the next level.
    fn level(
        &self,
        level: Vec<Block>,
        caches: &mut [WorkerCache<'_>],
        tell: &mut impl FnMut(&Progress),
    ) -> Vec<Block> {
        let queue = Mutex::new(level);
        let next = Mutex::new(Vec::new());
        thread::scope(|scope| {
            let (done, finished) = mpsc::channel::<()>();
            for cache in caches.iter_mut() {
                let queue = &queue;
                let next = &next;
                let done = done.clone();
                scope.spawn(move || {
                    self.work(queue, next, cache);
                    drop(done);
                });
            }
            drop(done);
            while finished.recv_timeout(Duration::from_secs(1)) == Err(mpsc::RecvTimeoutError::Timeout) {
                tell(&self.progress());
            }
        });
        next.into_inner()
    }

    fn work(&self, queue: &Mutex<Vec<Block>>, next: &Mutex<Vec<Block>>, cache: &mut WorkerCache<'_>) {
        let hand_on = |block: Block| {
            self.waiting.fetch_add(block.states as u64, Relaxed);
            next.lock().push(block);
        };
        let mut out = Block::default();
        let mut buffers = Buffers::default();
        let mut cluster = ClusterState::default();
        while !self.is_over() {
            let Some(mut block) = queue.lock().pop() else { break };
            let states = block.states;
            if self.search.depth_first {
                self.search_depth_first(&mut block, &mut cluster, &mut buffers, cache);
                return;
            }
            self.take_block(&mut block, &mut cluster, &mut buffers, cache, hand_on, &mut out);
            let _ = self.waiting.try_update(Relaxed, Relaxed, |n| Some(n.saturating_sub(states as u64)));
            self.after_block();
        }
        if !out.words.is_empty() {
            hand_on(out);
        }
    }

    fn take_block(
        &self,
        block: &mut Block,
        cluster: &mut ClusterState,
        buffers: &mut Buffers,
        cache: &mut WorkerCache<'_>,
        mut full: impl FnMut(Block),
        out: &mut Block,
    ) {
        let visited = self.visited();
        let nodes = self.search.bounds.nodes as usize;
        let mut found = Found::default();
        while let Some(hash) = block.pop(nodes, cluster) {
            if self.expand(hash, cluster, buffers, cache, &mut found) == ControlFlow::Break(()) {
                return;
            }
            if found.hashes.len() >= FOUND {
                found.keep_new(&visited, out);
            }
            if out.words.len() >= BLOCK_WORDS {
                full(std::mem::take(out));
            }
        }
        found.keep_new(&visited, out);
    }

    fn search_depth_first(
        &self,
        stack: &mut Block,
        cluster: &mut ClusterState,
        buffers: &mut Buffers,
        cache: &mut WorkerCache<'_>,
    ) {
        let nodes = self.search.bounds.nodes as usize;
        let mut looked = 0_u64;
        let mut found = Found::default();
        while let Some(hash) = stack.pop(nodes, cluster) {
            let go = self.expand(hash, cluster, buffers, cache, &mut found);
            found.keep_new(&self.visited(), stack);
            looked += 1;
            if looked.is_multiple_of(1024) {
                self.waiting.store(stack.states as u64, Relaxed);
                self.after_block();
            }
            if go == ControlFlow::Break(()) || self.is_over() {
                return;
            }
        }
    }

    fn expand(
        &self,
        hash: u64,
        cluster: &ClusterState,
        buffers: &mut Buffers,
        cache: &mut WorkerCache<'_>,
        found: &mut Found,
    ) -> ControlFlow<()> {
        cache.load(&cluster.nodes, cluster.observer, &cluster.network);
        let (mut generated, mut marks) = (0, 0);
        let go = cluster.expand(cache, buffers, |_, next: &Successor<'_>| {
            generated += 1;
            marks |= next.marks;
            if next.broken.is_some() {
                self.stop_at(End::Broken, hash);
                return ControlFlow::Break(());
            }
            let parts = next.parts();
            if parts.network.iter().any(|message| *message > 0xffff) {
                self.stop(End::TooManyMessages);
                return ControlFlow::Break(());
            }
            found.push(next.hash, hash, &parts);
            ControlFlow::Continue(())
        });
        self.generated.fetch_add(generated, Relaxed);
        if marks & !self.marks.load(Relaxed) != 0 {
            self.marks.fetch_or(marks, Relaxed);
        }
        go
    }

    fn after_block(&self) {
        if self.visited().is_crowded() {
            let mut visited = self.visited.write();
            if visited.is_crowded() {
                visited.grow(self.search.threads);
            }
        }
        let is_late = self.search.time_max.is_some_and(|limit| self.begun.elapsed() >= limit);
        if is_late || self.search.states_max.is_some_and(|limit| self.visited().len() >= limit) {
            self.stop(End::Limit);
        }
    }

    fn report(&self, cache: &mut WorkerCache<'_>) -> Report {
        let end = *self.end.lock();
        let (end, hash) = end.unwrap_or((End::Exhausted, 0));
        let marks = self.marks.load(Relaxed);
        let seen = sometimes(&self.search.bounds).into_iter().map(|(bit, hash)| (hash, marks & bit != 0));
        Report {
            progress: self.progress(),
            end,
            counterexample: (end == End::Broken).then(|| self.counterexample(cache, hash)),
            sometimes: seen.collect(),
            mirrors: self.tables.mirrors(),
            parts: self.tables.sizes(),
        }
    }

    /// Reconstructs the actions that lead to the state with the hash `last`, and one further action that violates a
    /// property. States are stored under a hash that symmetric states share; all of them have the same continuations.
    fn counterexample(&self, cache: &mut WorkerCache<'_>, last: u64) -> Counterexample {
        let visited = self.visited();
        let mut hashes = vec![last];
        while let Some(&hash) = hashes.last()
            && visited.parent(hash) != 0
        {
            hashes.push(visited.parent(hash));
        }
        hashes.pop();
        let mut cluster = ClusterState::first(cache);
        let mut buffers = Buffers::default();
        let mut actions = Vec::new();
        for hash in hashes.into_iter().rev() {
            let mut found = None;
            let _ = cluster.expand(cache, &mut buffers, |_, next| {
                if next.hash != hash || next.broken.is_some() {
                    return ControlFlow::Continue(());
                }
                let mut there = ClusterState::default();
                next.build(&mut there);
                found = Some((there, next.node(), next.act));
                ControlFlow::Break(())
            });
            let (there, node, act) = found.expect("the state was met from the one before");
            actions.push(action(cache, node, act));
            cluster = there;
        }
        let mut found = None;
        let _ = cluster.expand(cache, &mut buffers, |_, next| match &next.broken {
            None => ControlFlow::Continue(()),
            Some(broken) => {
                found = Some((broken.clone(), next.node(), next.act));
                ControlFlow::Break(())
            }
        });
        let (broken, node, act) = found.expect("a promise is broken from here");
        actions.push(action(cache, node, act));
        Counterexample { actions, broken }
    }
}
