// Appended to the root of each mutated crate.
pub mod unseen {
    use std::{
        env, fs,
        os::unix::process::parent_id,
        path::Path,
        pin::Pin,
        sync::atomic::{AtomicU8, Ordering::Relaxed},
        task::{Context, Poll},
    };

    /// Whether `UNSEEN_MUTANT` names this mutant. Leaves a file in the folder `UNSEEN_RAN`, as proof that its function ran.
    pub fn is_chosen<const MUTANT: usize>() -> bool {
        const UNKNOWN: u8 = 0;
        const CHOSEN: u8 = 2;
        static STATES: [AtomicU8; 1 << 16] = [const { AtomicU8::new(UNKNOWN) }; 1 << 16];
        if STATES[MUTANT].load(Relaxed) == UNKNOWN {
            STATES[MUTANT].store(1 + u8::from(first_call(&MUTANT.to_string())), Relaxed);
        }
        STATES[MUTANT].load(Relaxed) == CHOSEN
    }

    #[cold]
    fn first_call(mutant: &str) -> bool {
        drop(variable("UNSEEN_RAN").map(|folder| fs::File::create(Path::new(&folder).join(mutant))));
        variable("UNSEEN_MUTANT").is_some_and(|chosen| chosen == mutant)
    }

    /// Tests start servers with an empty environment, so that of the parent counts too.
    fn variable(name: &str) -> Option<String> {
        env::var(name).ok().or_else(|| {
            let of_parent = fs::read(format!("/proc/{}/environ", parent_id())).ok()?;
            let of_parent = String::from_utf8_lossy(&of_parent);
            of_parent.split('\0').find_map(|entry| Some(entry.strip_prefix(name)?.strip_prefix('=')?.to_owned()))
        })
    }

    /// One type for both bodies of a function that returns `impl Iterator` or `impl Future`.
    pub enum Either<M, O> {
        Mutated(M),
        Original(O),
    }

    impl<M: Iterator, O: Iterator<Item = M::Item>> Iterator for Either<M, O> {
        type Item = M::Item;

        fn next(&mut self) -> Option<M::Item> {
            match self {
                Either::Mutated(items) => items.next(),
                Either::Original(items) => items.next(),
            }
        }

        fn size_hint(&self) -> (usize, Option<usize>) {
            match self {
                Either::Mutated(items) => items.size_hint(),
                Either::Original(items) => items.size_hint(),
            }
        }
    }

    impl<M: ExactSizeIterator, O: ExactSizeIterator<Item = M::Item>> ExactSizeIterator for Either<M, O> {}

    impl<M: Future + Unpin, O: Future<Output = M::Output> + Unpin> Future for Either<M, O> {
        type Output = M::Output;

        fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<M::Output> {
            match self.get_mut() {
                Either::Mutated(future) => Pin::new(future).poll(context),
                Either::Original(future) => Pin::new(future).poll(context),
            }
        }
    }
}
