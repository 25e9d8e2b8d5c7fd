//! The words that tell the faults of one kind apart.

use super::words::words;

words! {
    /// The links that a partition blocks.
    Shape {
        /// One random node is isolated.
        One = "one",
        /// The leader is isolated.
        Leader = "leader",
        /// A minority, possibly of one node, is separated from the majority.
        Minority = "minority",
        /// Every node reaches a majority, but no two nodes reach the same one.
        Ring = "ring",
        /// Two halves cannot reach each other, and one node reaches both.
        Bridge = "bridge",
        /// One node's payload does not reach the others, or theirs does not reach it. The other direction works.
        OneWay = "one-way",
        /// One node's packets, including acknowledgements, do not reach the others, or theirs do not reach it.
        OneWayPackets = "one-way-packets",
        /// One node's links are blocked and reopened every few hundred milliseconds.
        Flapping = "flapping",
    }
}

words! {
    /// A busy moment of a server at which it is killed.
    Moment {
        /// A new leader has just been elected, and is killed too.
        Election = "after-election",
        /// A follower is many entries behind.
        Lag = "while-lagging",
        /// A member defragments its data.
        Defrag = "in-defrag",
        /// A member writes a snapshot for an operator.
        Snapshot = "in-snapshot",
        /// Members compact their history.
        Compaction = "in-compaction",
        /// A server has just started, several times in a row.
        Start = "loop",
    }
}

words! {
    /// The node that lags.
    Laggard {
        /// The leader.
        Leader = "lag-leader",
        /// One random node.
        One = "lag-one",
    }
}

words! {
    /// The effect on packets.
    Effect {
        /// Packets are delayed by a varying time.
        Delay = "delay",
        /// Some packets are lost.
        Loss = "loss",
        /// Some packets overtake others.
        Reorder = "reorder",
        /// Some packets arrive twice.
        Duplicate = "duplicate",
        /// The bandwidth of a link is limited.
        Slow = "slow",
    }
}

words! {
    /// The effect on system calls for the log files of a process.
    Call {
        /// Every sync takes longer.
        SlowSync = "slow-sync",
        /// The first sync of each thread takes until the fault ends.
        StuckSync = "stuck-sync",
        /// Every write takes longer, and then the process is killed.
        SlowWriteKill = "slow-write-kill",
        /// One sync fails, and its data is lost.
        FailedSync = "failed-sync",
        /// The process is killed instead of a write.
        KillAtWrite = "kill-at-write",
        /// The process is killed instead of a sync.
        KillAtSync = "kill-at-sync",
        /// Renaming one file fails.
        FailedRename = "failed-rename",
        /// The process is killed instead of renaming a file.
        KillAtRename = "kill-at-rename",
        /// The process is killed instead of sending a message.
        KillAtSend = "kill-at-send",
        /// The process is killed instead of removing a file.
        KillAtUnlink = "kill-at-unlink",
        /// The process is killed instead of setting the length of a file.
        KillAtTruncate = "kill-at-truncate",
        /// The process is killed instead of creating or emptying a file.
        KillAtCreate = "kill-at-create",
        /// Opening one file fails.
        FailedOpen = "failed-open",
        /// One read fails.
        FailedRead = "failed-read",
    }
}

words! {
    /// The effect on a disk.
    DiskTrouble {
        /// The disk loses power, and unsynced data is lost.
        PowerLoss = "power-loss",
        /// The disk is full.
        Full = "full",
        /// The disk is read-only.
        ReadOnly = "read-only",
        /// The disk executes only a few writes per second.
        Slow = "slow",
        /// The disk is empty when the process restarts.
        Lost = "lost",
    }
}

words! {
    /// The extent of a power loss.
    PowerLoss {
        /// All nodes lose power at once.
        All = "power-loss-all",
        /// One node loses power, and its disk has a part of the unsynced data.
        TornWrite = "torn-write",
    }
}

words! {
    /// The system call at which a server ends.
    CrashPoint {
        /// A write to a file.
        Write = "power-loss-at-write",
        /// The sync of a file or a folder.
        Sync = "power-loss-at-sync",
        /// The renaming of a file.
        Rename = "power-loss-at-rename",
        /// A message to a node or a client.
        Send = "power-loss-at-send",
        /// The removal of a file.
        Unlink = "power-loss-at-unlink",
        /// A call that sets the length of a file, or reserves or frees its space.
        Truncate = "power-loss-at-truncate",
        /// The creation of a file, a folder or a link, and an `open` that empties a file.
        Create = "power-loss-at-create",
    }
}

words! {
    /// The damage to the files of a node.
    Damage {
        /// A few bits of a file are flipped.
        Flip = "flip",
        /// The end of a file is cut off.
        Truncate = "truncate",
        /// A file is removed.
        Remove = "remove",
        /// An older copy of a file, or of all files, comes back.
        Stale = "stale",
    }
}

words! {
    /// The effect on a clock.
    ClockTrouble {
        /// The time of day jumps ahead of the other nodes'.
        Forward = "forward",
        /// The time of day jumps behind the other nodes'.
        Back = "back",
        /// The time of day jumps back and forth, several times a second.
        Strobe = "strobe",
        /// The process restarts, and its machine seems to have been up for hours longer.
        Monotonic = "monotonic",
        /// The monotonic clock runs faster than the other nodes'.
        Fast = "fast",
        /// The monotonic clock runs slower than the other nodes'.
        Slow = "slow",
    }
}

words! {
    /// The change of the members.
    Change {
        /// The leader transfers its leadership.
        Leader = "move-leader",
        /// A member is removed, and a new one replaces it at the end of the fault.
        Shrink = "shrink",
        /// A member is replaced by a new one without data.
        Replace = "replace",
        /// A member is replaced by a learner without data, which is promoted at the end of the fault.
        Learner = "learner",
        /// The spare nodes join, or the named ones. Spare nodes leave at the end of the fault.
        Grow = "grow",
    }
}

words! {
    /// The maintenance task.
    Task {
        /// Every member defragments its data, one after the other.
        Defrag = "defrag",
        /// A member writes a snapshot.
        Snapshot = "snapshot",
        /// The history is compacted, except for the latest revisions.
        Compact = "compact",
    }
}

words! {
    /// The kind of version change.
    Switch {
        /// Every member that runs the old version gets the new one.
        Rolling = "rolling",
        /// Upgrades the named members. Without names it upgrades one, but leaves at least one of several in the old version.
        One = "one",
        /// Rolls the named members back. Without names it first upgrades as many as the store's promise allows.
        Rollback = "rollback",
    }
}

words! {
    /// The effect on single messages.
    MessageTrouble {
        /// Messages arrive up to seconds late.
        Hold = "hold",
        /// Messages arrive again, up to seconds later.
        Repeat = "repeat",
        /// Messages overtake each other.
        Reorder = "reorder",
        /// Messages are lost.
        Drop = "drop",
    }
}

words! {
    /// The misbehaviour of clients.
    Rudeness {
        /// Their packets are late.
        Slow = "slow",
        /// Their connections end at a byte of a request.
        Cut = "cut",
    }
}

words! {
    /// The use of a backup.
    Use {
        /// It replaces the data of all members.
        Restore = "restore",
    }
}
