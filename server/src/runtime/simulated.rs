//! The tasks and timers of one simulated member. Everything happens on the caller's thread, in a fixed order.

use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{Rng as _, RngExt as _, SeedableRng as _};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, Wake, Waker};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// The wall clock at the start of a simulation, in seconds since 1970.
const WALL_CLOCK_START_S: u64 = 1_700_000_000;
/// Polls without a pause after which the tasks count as spinning.
const POLLS_MAX: u32 = 1_000_000;

type Task = Pin<Box<dyn Future<Output = ()> + Send>>;

thread_local! {
    static CURRENT: RefCell<Option<Rc<Simulated>>> = const { RefCell::new(None) };
}

pub(crate) struct Simulated {
    /// Returns the time since the start of the simulation.
    clock: Box<dyn Fn() -> Duration>,
    /// Stands for that start. Only differences to it matter.
    origin: Instant,
    rng: RefCell<StdRng>,
    /// The probability with which a thread is suspended where it may be.
    preemption: f64,
    /// A task is missing while it is polled.
    tasks: RefCell<BTreeMap<u64, (Task, Waker)>>,
    last_number: std::cell::Cell<u64>,
    woken: Arc<Woken>,
    timers: RefCell<BTreeMap<(Duration, u64), Waker>>,
}

/// The numbers of the tasks to poll. They are polled in this order: tokio's channels wake in a random one.
#[derive(Default)]
struct Woken {
    numbers: Mutex<BTreeSet<u64>>,
    is_any: AtomicBool,
}

struct TaskWaker(u64, Arc<Woken>);

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.1.numbers.lock().insert(self.0);
        self.1.is_any.store(true, Relaxed);
    }
}

/// Leaves a runtime when it is dropped.
pub(crate) struct Entered(Option<Rc<Simulated>>);

impl Drop for Entered {
    fn drop(&mut self) {
        CURRENT.set(self.0.take());
    }
}

impl Simulated {
    pub(crate) fn new(clock: Box<dyn Fn() -> Duration>, seed: u64, preemption: f64) -> Rc<Simulated> {
        Rc::new(Simulated {
            clock,
            origin: Instant::now(),
            rng: RefCell::new(StdRng::seed_from_u64(seed)),
            preemption,
            tasks: RefCell::default(),
            last_number: std::cell::Cell::new(0),
            woken: Arc::default(),
            timers: RefCell::default(),
        })
    }

    /// Makes this the runtime of the thread.
    pub(crate) fn enter(self: &Rc<Self>) -> Entered {
        Entered(CURRENT.replace(Some(self.clone())))
    }

    pub(super) fn current() -> Option<Rc<Simulated>> {
        CURRENT.with_borrow(Option::clone)
    }

    pub(super) fn with<T>(act: impl FnOnce(&Simulated) -> T) -> Option<T> {
        CURRENT.with_borrow(|current| current.as_deref().map(act))
    }

    pub(crate) fn now(&self) -> Instant {
        self.origin + (self.clock)()
    }

    pub(super) fn wall_clock(&self) -> SystemTime {
        UNIX_EPOCH + Duration::from_secs(WALL_CLOCK_START_S) + (self.clock)()
    }

    pub(super) fn fill(&self, bytes: &mut [u8]) {
        self.rng.borrow_mut().fill_bytes(bytes);
    }

    /// The length of a thread's pause, if it makes one now. It ends when timers fire next.
    pub(super) fn preemption(&self) -> Option<Duration> {
        self.rng.borrow_mut().random_bool(self.preemption).then_some(Duration::from_nanos(1))
    }

    fn number(&self) -> u64 {
        self.last_number.update(|last| last + 1);
        self.last_number.get()
    }

    pub(super) fn sleep(&self, duration: Duration) -> Sleep {
        Sleep((self.clock)().saturating_add(duration), self.number())
    }

    pub(crate) fn spawn(&self, task: Task) {
        let number = self.number();
        let waker = Waker::from(Arc::new(TaskWaker(number, self.woken.clone())));
        waker.wake_by_ref();
        self.tasks.borrow_mut().insert(number, (task, waker));
    }

    pub(crate) fn fire_timers(&self) {
        let (now, mut timers) = ((self.clock)(), self.timers.borrow_mut());
        while let Some(first) = timers.first_entry().filter(|first| first.key().0 <= now) {
            first.remove().wake();
        }
    }

    pub(crate) fn has_woken_tasks(&self) -> bool {
        self.woken.is_any.load(Relaxed)
    }

    /// Polls tasks until all of them wait. The runtime must be entered.
    pub(crate) fn run_tasks(&self) {
        let mut polls = 0;
        while self.woken.is_any.swap(false, Relaxed) {
            let woken = std::mem::take(&mut *self.woken.numbers.lock());
            for number in woken {
                let Some((mut task, waker)) = self.tasks.borrow_mut().remove(&number) else { continue };
                if task.as_mut().poll(&mut Context::from_waker(&waker)).is_pending() {
                    self.tasks.borrow_mut().insert(number, (task, waker));
                }
                polls += 1;
                assert!(polls < POLLS_MAX, "the tasks of a member wake each other without end");
            }
        }
    }

    /// Drops all tasks, also those that the others start as they are dropped. The runtime must be entered.
    pub(crate) fn drop_tasks(&self) {
        while !self.tasks.take().is_empty() {}
    }
}

/// A timer: its end, and a number that tells it from others with the same end.
pub(super) struct Sleep(Duration, u64);

impl Future for Sleep {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let poll = |runtime: &Simulated| {
            if (runtime.clock)() >= self.0 {
                return Poll::Ready(());
            }
            runtime.timers.borrow_mut().entry((self.0, self.1)).or_insert_with(|| context.waker().clone());
            Poll::Pending
        };
        Simulated::with(poll).expect("a simulated timer is polled within its runtime")
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        Simulated::with(|runtime| runtime.timers.borrow_mut().remove(&(self.0, self.1)));
    }
}
