//! A pool of resources, such as streams or leases, of which each operation needs one of its own.

use std::cell::RefCell;
use std::rc::Rc;

/// A pool. Each resource is used by one operation at a time.
pub(super) struct Pool<S>(Rc<RefCell<Vec<S>>>, usize);

/// A resource taken from the pool. It returns when dropped.
pub(super) struct Leased<S> {
    pool: Rc<RefCell<Vec<S>>>,
    slot: Option<S>,
}

impl<S> Pool<S> {
    pub(super) fn new(pool: Vec<S>) -> Pool<S> {
        let count = pool.len();
        Pool(Rc::new(RefCell::new(pool)), count)
    }

    /// Number of resources, free or not.
    pub(super) fn count(&self) -> usize {
        self.1
    }

    pub(super) fn map<T>(&self, of: impl Fn(&S) -> T) -> Vec<T> {
        self.0.borrow().iter().map(of).collect()
    }

    /// Takes a free resource.
    ///
    /// # Panics
    /// If none is free. Callers never have more in-flight operations than resources.
    pub(super) fn take(&self) -> Leased<S> {
        let slot = self.0.borrow_mut().pop().expect("no more operations are begun than there are places");
        Leased { pool: Rc::clone(&self.0), slot: Some(slot) }
    }
}

impl<S> Leased<S> {
    pub(super) fn get(&mut self) -> &mut S {
        self.slot.as_mut().expect("it is there until the drop")
    }
}

impl<S> Drop for Leased<S> {
    fn drop(&mut self) {
        self.pool.borrow_mut().extend(self.slot.take());
    }
}
