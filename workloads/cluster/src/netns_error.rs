//! The reasons why network namespaces cannot be used.

use std::path::PathBuf;
use std::{fmt, fs};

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
                write!(f, "there is no program `{program}`; run `sudo apt-get install {package}`")
            }
            Why::Refused { message } => match obstacle(|path| fs::read_to_string(path).ok()) {
                Some(obstacle) => f.write_str(&obstacle),
                None => write!(f, "namespaces are not allowed here ({message}); run the command with `sudo`"),
            },
            Why::Network { message } => write!(
                f,
                "no network can be made inside namespaces ({message}); run `sudo modprobe -a veth iptable_filter`"
            ),
            Why::Hidden { path } => {
                write!(f, "{} lies below /run, which namespaces hide; work in another folder", path.display())
            }
        }
    }
}

impl std::error::Error for Why {}

/// Kernel settings with the value that forbids user namespaces, and one that allows them. Sources: Ubuntu 24.04's release notes,
/// Debian's patch of the kernel, and namespaces(7).
const SETTINGS: [(&str, &str, &str); 3] = [
    ("kernel.apparmor_restrict_unprivileged_userns", "1", "0"),
    ("kernel.unprivileged_userns_clone", "0", "1"),
    ("user.max_user_namespaces", "0", "15000"),
];

/// The likely cause of a refusal, with the command that removes it. `read` returns the text of a file.
fn obstacle(read: impl Fn(&str) -> Option<String>) -> Option<String> {
    const PRIVILEGED: &str = "use `docker run --privileged`";
    // A container sees the settings of its host, but its own limits would remain after a change of them.
    if read("/.dockerenv").or_else(|| read("/run/.containerenv")).is_some() {
        return Some(format!("this container forbids new namespaces; {PRIVILEGED}"));
    }
    let of_setting = SETTINGS.iter().find_map(|(name, forbids, allows)| {
        let value = read(&format!("/proc/sys/{}", name.replace('.', "/")))?;
        (value.trim() == *forbids)
            .then(|| format!("the kernel forbids user namespaces; run `sudo sysctl -w {name}={allows}`"))
    });
    of_setting.or_else(|| {
        let has_filter = read("/proc/self/status")?.contains("\nSeccomp:\t2");
        has_filter.then(|| format!("a seccomp filter forbids namespaces; leave the sandbox, or {PRIVILEGED}"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_obstacle_has_its_own_command() {
        let apparmor = ("/proc/sys/kernel/apparmor_restrict_unprivileged_userns", "1\n");
        let filter = ("/proc/self/status", "NoNewPrivs:\t1\nSeccomp:\t2\n");
        for (files, command) in [
            (&[apparmor][..], Some("sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0")),
            (
                &[("/proc/sys/user/max_user_namespaces", "0\n")],
                Some("sudo sysctl -w user.max_user_namespaces=15000"),
            ),
            (&[apparmor, filter, ("/.dockerenv", "")], Some("docker run --privileged")),
            (&[filter], Some("docker run --privileged")),
            (&[(apparmor.0, "0\n"), (filter.0, "NoNewPrivs:\t0\nSeccomp:\t0\n")], None),
        ] {
            let read = |path: &str| files.iter().find(|file| file.0 == path).map(|file| file.1.to_owned());
            let text = obstacle(read);
            assert_eq!(text.as_deref().and_then(|text| text.split('`').nth(1)), command, "{files:?}");
        }
    }
}
