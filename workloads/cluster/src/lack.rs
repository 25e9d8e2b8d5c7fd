//! Why a fault is not possible.

/// Why the hosts or the store do not meet a [`Need`](crate::testbed::Need).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lack {
    /// The missing requirement, and how to provide it.
    pub text: String,
    /// Whether this machine lacks the requirement, and not this kind of cluster.
    pub of_machine: bool,
}

impl Lack {
    /// A lack of the store, or of this kind of hosts on every machine.
    pub fn always(text: impl Into<String>) -> Option<Lack> {
        Some(Lack { text: text.into(), of_machine: false })
    }
}
