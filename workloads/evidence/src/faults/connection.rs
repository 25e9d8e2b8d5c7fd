//! The ways in which the connections of a node fail, at all ports or at some.

use super::words::words;
use std::fmt;

const BEFORE_PORTS: &str = "-port-";

words! {
    /// The way in which connections fail.
    Failure {
        /// New connections are refused, and the others reset.
        Refuse = "refuse",
        /// Connections are accepted, and reset at a random segment.
        Reset = "reset",
        /// A request arrives, and its connection is reset in place of the answer.
        LostAnswer = "lost-answer",
        /// New connections time out, while the others work.
        NewConnections = "new-connections",
        /// The name server knows no name.
        NameError = "name-failure",
        /// The name server answers late.
        NameDelay = "name-delay",
        /// All packets are dropped. It exists only with ports, since it is otherwise a plain partition.
        Silence = "one",
    }
}

/// A failure of the connections at some ports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnectionTrouble {
    pub failure: Failure,
    /// The first and the last one.
    pub ports: [u16; 2],
}

impl ConnectionTrouble {
    pub const ALL_PORTS: [u16; 2] = [1, u16::MAX];

    /// Those that hit all ports.
    pub(super) fn all() -> impl Iterator<Item = ConnectionTrouble> {
        let failures = Failure::ALL.iter().filter(|failure| **failure != Failure::Silence);
        failures.map(|&failure| ConnectionTrouble { failure, ports: ConnectionTrouble::ALL_PORTS })
    }

    /// Parses a name such as `partition-refuse-port-5432` or `partition-one-port-7000-7005`.
    pub(super) fn with_ports(name: &str) -> Option<ConnectionTrouble> {
        let (word, ports) = name.strip_prefix("partition-")?.split_once(BEFORE_PORTS)?;
        let failure = *Failure::ALL.iter().find(|failure| failure.name() == word)?;
        let (first, last) = ports.split_once('-').unwrap_or((ports, ports));
        let ports = [first.parse().ok()?, last.parse().ok()?];
        let trouble = ConnectionTrouble { failure, ports };
        (!trouble.hits_names() && (1..=ports[1]).contains(&ports[0])).then_some(trouble)
    }

    pub fn hits_names(self) -> bool {
        matches!(self.failure, Failure::NameError | Failure::NameDelay)
    }

    /// Whether it misses a store that keeps its connections, unless another fault ends them.
    pub fn hits_only_new_connections(self) -> bool {
        self.hits_names() || self.failure == Failure::NewConnections
    }
}

/// The end of the fault's name.
impl fmt::Display for ConnectionTrouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.failure.name())?;
        match self.ports {
            ConnectionTrouble::ALL_PORTS if self.failure != Failure::Silence => Ok(()),
            [first, last] if first == last => write!(f, "{BEFORE_PORTS}{first}"),
            [first, last] => write!(f, "{BEFORE_PORTS}{first}-{last}"),
        }
    }
}
