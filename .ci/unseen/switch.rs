// Appended to the root of each mutated crate.
#[allow(dead_code)]
mod unseen {
    use std::{
        env, fs,
        pin::Pin,
        sync::{LazyLock, Once},
        task::{Context, Poll},
    };

    /// Whether `UNSEEN_MUTANT` names this mutant. If so, creates the file `UNSEEN_RAN` as proof that its function ran.
    pub(crate) fn is_chosen(mutant: u32) -> bool {
        static CHOSEN: LazyLock<Option<u32>> = LazyLock::new(|| env::var("UNSEEN_MUTANT").ok()?.parse().ok());
        static RAN: Once = Once::new();
        if *CHOSEN != Some(mutant) {
            return false;
        }
        RAN.call_once(|| drop(env::var_os("UNSEEN_RAN").map(fs::File::create)));
        true
    }

    /// One type for both bodies of a function that returns `impl Iterator` or `impl Future`.
    pub(crate) enum Either<M, O> {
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
