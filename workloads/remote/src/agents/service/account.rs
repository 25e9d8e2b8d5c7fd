//! The user of a node's processes, if the agent is root.

use super::presence;
use cluster::ClusterError;
use cluster::linux::proc;
use cluster::linux::process::mark_prefix;
use cluster::linux::tool::run;
use cluster::linux::user::find_user;
use nix::unistd::{Gid, Uid, geteuid, setgid, setgroups, setuid};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::{fs, io};

pub(in super::super) const DEFAULT_USER: &str = "nobody";
/// Its id and that of its group, in an image without `/etc/passwd`.
const DEFAULT_ID: u32 = 65534;

#[derive(Clone, Debug)]
pub(super) struct Account {
    pub(super) name: String,
    pub(super) uid: Uid,
    pub(super) gid: Gid,
    /// See [`tag`]. A user namespace has too few ids for it.
    pub(super) tag: Option<Gid>,
}

/// A supplementary group that only the processes of one node have, and cannot leave. Its id is far above those of accounts.
pub(super) fn tag(mark_prefix: &str) -> Gid {
    Gid::from_raw(0x7000_0000 + (presence::number(mark_prefix) >> 5))
}

pub(super) fn has_tag(pid: u32, tag: Gid) -> bool {
    let groups = proc::status(pid, "Groups").unwrap_or_default();
    groups.split_whitespace().any(|group| group.parse() == Ok(tag.as_raw()))
}

impl Account {
    /// `None` without a name, or if the agent is not root and keeps its own user.
    pub(super) fn find(name: Option<String>) -> Result<Option<Account>, ClusterError> {
        let Some(name) = name.filter(|_| geteuid().is_root()) else { return Ok(None) };
        let (uid, gid) = match find_user(&name) {
            Some(user) => (user.uid, user.gid),
            None if name == DEFAULT_USER => (DEFAULT_ID.into(), DEFAULT_ID.into()),
            None => {
                let text = format!("there is no user `{name}`; install the server, or name another `user`");
                return Err(ClusterError::Spec(text));
            }
        };
        let is_mapped = fs::read_to_string("/proc/self/gid_map").is_ok_and(|map| !map.contains("4294967295"));
        Ok(Some(Account { name, uid, gid, tag: (!is_mapped).then(|| tag(mark_prefix())) }))
    }

    pub(super) async fn check(&self) -> Result<(), ClusterError> {
        run(self.apply(Command::new("sh").args(["-c", ":"])), "").await.map(drop).map_err(|error| {
            ClusterError::Spec(format!(
                "root cannot become the user `{}` ({error}); grant the capabilities SETUID and SETGID, or log in as another user",
                self.name
            ))
        })
    }

    #[expect(unsafe_code, reason = "the standard library cannot set supplementary groups")]
    pub(super) fn apply<'a>(&self, command: &'a mut Command) -> &'a mut Command {
        let Account { uid, gid, tag, .. } = *self;
        let change = move || {
            setgroups(tag.as_slice())?;
            setgid(gid)?;
            Ok(setuid(uid)?)
        };
        // SAFETY: these are plain system calls in a process with one thread, and nothing allocates.
        unsafe { command.pre_exec(change) }
    }

    /// Names the user, if a failure's output points to missing rights and does not name it yet.
    pub(super) fn hint(&self, output: &str) -> Option<String> {
        let hint = format!("(it ran as `{}`; the key `user` of a system file names another user)", self.name);
        let is_denied =
            ["ermission denied", "not permitted", ": not found"].iter().any(|words| output.contains(words));
        (is_denied && !self.uid.is_root() && !output.contains(&hint)).then_some(hint)
    }

    pub(super) fn give(&self, path: &Path) -> io::Result<()> {
        std::os::unix::fs::lchown(path, Some(self.uid.as_raw()), Some(self.gid.as_raw()))
    }

    /// Whether the user may enter a folder, or run a file.
    pub(super) fn reaches(&self, path: &Path) -> bool {
        let passes = |part: &Path| {
            fs::metadata(part).is_ok_and(|found| {
                self.uid.is_root() || found.uid() == self.uid.as_raw() || found.mode() & 0o001 != 0
            })
        };
        path.canonicalize().is_ok_and(|path| path.ancestors().all(passes))
    }
}
