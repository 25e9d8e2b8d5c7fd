//! Words in the names of several kinds of faults, and the macro that declares such words.

use std::fmt;

/// Declares an enumeration of plain variants, each with its word on the command line.
macro_rules! words {
    ($(#[$doc:meta])* $name:ident { $($(#[$about:meta])* $variant:ident = $word:literal,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $name {
            $($(#[$about])* $variant,)*
        }

        impl $name {
            /// All values, in order.
            pub const ALL: &[$name] = &[$($name::$variant,)*];

            /// The word on the command line.
            pub fn name(self) -> &'static str {
                match self {
                    $($name::$variant => $word,)*
                }
            }
        }
    };
}

words! {
    /// Kind of a fault. Faults of one family are reported together, and at most one of them is active at a time.
    Family {
        /// Processes are killed with SIGKILL, and restart with their existing data.
        Kill = "kill",
        /// Processes are stopped with SIGTERM, and restart.
        Stop = "stop",
        /// Processes are paused with SIGSTOP, and resume.
        Pause = "pause",
        /// A host fails: all its links break at once, and then its process is killed.
        Vanish = "vanish",
        /// Links between nodes are blocked, or their connections fail. Clients still reach every node.
        Partition = "partition",
        /// Clients cannot reach a node, or reach it badly. The nodes still reach each other.
        Client = "client",
        /// Packets between nodes are delayed, lost, reordered or duplicated.
        Packet = "packet",
        /// System calls of a process are slow, fail, or are interrupted by its kill.
        Syscall = "syscall",
        /// A node's disk loses power, is full, slow or read-only, or is replaced by an empty one.
        Disk = "disk",
        /// A process gets little CPU time.
        Cpu = "cpu",
        /// A process gets no more memory.
        Memory = "memory",
        /// A process sees a different time than the others.
        Clock = "clock",
        /// The members or the leader are changed.
        Member = "member",
        /// Maintenance during the load.
        Admin = "admin",
        /// Servers restart with another version.
        Upgrade = "upgrade",
        /// A server restarts on damaged files.
        File = "file",
        /// Faults that a system file defines.
        Custom = "custom",
        /// Pods are deleted, and their StatefulSet creates them again.
        Delete = "delete",
        /// Single messages between nodes are held, repeated, reordered or dropped.
        Message = "message",
        /// The store goes back to a backup that was taken under load.
        Backup = "backup",
    }
}

impl Family {
    /// One-line description of the family's faults.
    pub fn about(self) -> &'static str {
        match self {
            Family::Kill => "SIGKILL, then a restart on the same data; some wait for a critical moment",
            Family::Stop => "SIGTERM, then a restart; rolling restarts all members in turn",
            Family::Pause => "SIGSTOP, then SIGCONT",
            Family::Vanish => "a host is cut off and then killed, so its peers see no connection close",
            Family::Partition => {
                "links between nodes are cut, then restored; connections are refused or reset; names fail"
            }
            Family::Client => {
                "clients cannot reach a node, but its peers can; or their requests are slow, or cut at a byte"
            }
            Family::Packet => {
                "packets between nodes are delayed, lost, reordered, duplicated or throttled (NFQUEUE)"
            }
            Family::Syscall => "system calls are delayed, fail, or trigger a kill",
            Family::Disk => {
                "unsynced data is lost or torn, the disk is full, read-only or slow (loop mounts, as root); lost: a start with an \
                 empty disk, which must stay out until it is replaced"
            }
            Family::Cpu => "a process gets a tenth of the CPU time",
            Family::Memory => "allocations fail, and the process may crash",
            Family::Clock => {
                "the time of day jumps, or a clock runs fast, by the stated skew or drift; a restart with another uptime"
            }
            Family::Member => {
                "members join, leave, are replaced, or added as learners; the leader hands over"
            }
            Family::Admin => "defragmentation, snapshots, compaction under load",
            Family::Upgrade => {
                "nodes restart with a new version, one after the other, or go back to the old one"
            }
            Family::File => {
                "a restart on a corrupted, truncated, missing or stale file; the node may refuse to start"
            }
            Family::Message => "single messages of a --program are held, repeated, reordered or dropped",
            Family::Backup => "a node takes a backup under load, and the store is restored from it later",
            Family::Custom => "faults of your own, as scripts in a system file",
            Family::Delete => "a pod of a --statefulset is deleted, and comes back with another address",
        }
    }
}

impl fmt::Display for Family {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

words! {
    /// The nodes that a fault hits.
    Target {
        /// The leader.
        Leader = "leader",
        /// A node that is not the leader.
        Follower = "follower",
        /// The node with the lowest applied index.
        Lagging = "lagging",
        /// One random node.
        One = "one",
        /// A random number of nodes that leaves a majority, and at least one.
        Minority = "minority",
        /// As few nodes as possible that leave no majority.
        Majority = "majority",
        /// Every node.
        All = "all",
    }
}

pub(super) use words;
