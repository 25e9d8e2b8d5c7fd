//! Abilities of clusters: faults that only some kinds of cluster support.

macro_rules! abilities {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// An ability that not every cluster has.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Ability {
            $($(#[$doc])* $name,)*
        }

        impl Ability {
            /// All abilities.
            pub const ALL: [Ability; [$(stringify!($name)),*].len()] = [$(Ability::$name),*];
        }
    };
}

abilities! {
    /// Block clients from a node.
    ClientLinks,
    /// Drop only packets with payload.
    Payload,
    /// Delay, drop, duplicate or slow down single packets.
    Packets,
    /// Tamper with system calls.
    Syscalls,
    /// Cut the power of a disk, fill it, or make it read-only.
    Disks,
    /// Limit the writes of a process to its disk.
    SlowDisks,
    /// Change the time of day of a running process.
    TimeOfDay,
    /// Start a process with a different uptime.
    Uptime,
}

/// Why a cluster lacks an ability.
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
