//! The reasons why network namespaces cannot be used.

use std::fmt;
use std::path::PathBuf;

/// Why network namespaces are unavailable. The error text contains a remedy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Why {
    /// This process has not called [`enter`](crate::hosts::netns::enter).
    NotEntered,
    /// A program is missing.
    Missing {
        /// Name of the program.
        program: String,
        /// Debian package that contains it.
        package: String,
    },
    /// The kernel does not let this user create namespaces.
    Refused {
        /// The kernel's error.
        message: String,
    },
    /// The namespaces were created, but their network could not be set up.
    Network {
        /// The error.
        message: String,
    },
    /// A folder of the harness would be hidden, because the namespaces have their own /run.
    Hidden {
        /// The folder.
        path: PathBuf,
    },
}

impl fmt::Display for Why {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Why::NotEntered => f.write_str("this process has not entered namespaces of its own"),
            Why::Missing { program, package } => {
                write!(f, "no program `{program}`; install {package}, or use --cluster local")
            }
            Why::Refused { message } => write!(
                f,
                "namespaces are not allowed here ({message}); run as root, allow user namespaces \
                 (sysctl kernel.apparmor_restrict_unprivileged_userns=0, kernel.unprivileged_userns_clone=1, \
                 user.max_user_namespaces), or use --cluster local"
            ),
            Why::Network { message } => write!(
                f,
                "no network can be made inside namespaces ({message}); the kernel needs veth and iptables' filter \
                 table; or use --cluster local"
            ),
            Why::Hidden { path } => write!(
                f,
                "{} lies below /run, which is not to be seen inside namespaces; work elsewhere, or use \
                 --cluster local",
                path.display()
            ),
        }
    }
}

impl std::error::Error for Why {}
