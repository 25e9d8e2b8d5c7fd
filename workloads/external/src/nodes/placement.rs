//! The hosts of servers that a run starts.

use cluster::Kind;
use remote::Site;
use std::sync::Arc;

#[derive(Clone, Debug)]
pub enum Placement {
    ThisMachine(Kind),
    /// SSH hosts or pods.
    Remote(Arc<dyn Site>),
}

impl Placement {
    pub fn is(&self, kind: Kind) -> bool {
        matches!(self, Placement::ThisMachine(own) if *own == kind)
    }

    pub fn site(&self) -> Option<&dyn Site> {
        match self {
            Placement::ThisMachine(_) => None,
            Placement::Remote(site) => Some(&**site),
        }
    }

    /// The value of `--cluster`.
    pub fn name(&self) -> String {
        self.site().map_or(self.kind_on_host().to_string(), |site| site.name().to_owned())
    }

    /// Only for released interfaces that take a [`Kind`]. On its own host, a remote server is a plain process.
    pub fn kind_on_host(&self) -> Kind {
        match self {
            Placement::ThisMachine(kind) => *kind,
            Placement::Remote(_) => Kind::Local,
        }
    }
}
