//! The value of `--on`.

use std::fmt;
use std::str::FromStr;

const WORKERS_MAX: usize = 1000;

/// Where the workers of a command run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum On {
    /// This many child processes.
    Local(usize),
    /// One worker for each name. A host may be named several times.
    Ssh(Vec<String>),
    /// This many pods of an Indexed Job.
    Kubernetes(usize),
}

impl On {
    /// The further machines with workers; `None` if they are not known in advance.
    pub fn hosts(&self) -> Option<Vec<String>> {
        match self {
            On::Local(_) => Some(Vec::new()),
            On::Ssh(hosts) => Some(hosts.clone()),
            On::Kubernetes(_) => None,
        }
    }

    pub fn count(&self) -> usize {
        match self {
            On::Local(count) | On::Kubernetes(count) => *count,
            On::Ssh(hosts) => hosts.len(),
        }
    }

    pub fn is_local(&self) -> bool {
        matches!(self, On::Local(_))
    }
}

impl FromStr for On {
    type Err = String;

    fn from_str(text: &str) -> Result<On, String> {
        let on = match text.split_once(':') {
            Some(("local", count)) => count.parse().ok().map(On::Local),
            Some(("kubernetes", count)) => count.parse().ok().map(On::Kubernetes),
            Some(("ssh", hosts)) if !hosts.split(',').any(str::is_empty) => {
                Some(On::Ssh(hosts.split(',').map(str::to_owned).collect()))
            }
            Some(_) | None => None,
        };
        on.filter(|on| (1..=WORKERS_MAX).contains(&on.count())).ok_or_else(|| {
            format!("write local:N, ssh:HOST,HOST or kubernetes:N, for 1 to {WORKERS_MAX} workers")
        })
    }
}

impl fmt::Display for On {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            On::Local(count) => write!(f, "local:{count}"),
            On::Ssh(hosts) => write!(f, "ssh:{}", hosts.join(",")),
            On::Kubernetes(count) => write!(f, "kubernetes:{count}"),
        }
    }
}
