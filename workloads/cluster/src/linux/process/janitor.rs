//! Removes the data of the nodes from a folder of results if its command is killed.
//!
//! The data may hold secrets, which only an orderly end masks. So a shell waits for the end of a pipe from this process.

use nix::fcntl::{FcntlArg, FdFlag, fcntl};
use parking_lot::Mutex;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::fd::{AsRawFd, OwnedFd, RawFd};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::{env, mem};

/// Names the pipe that a process in namespaces has inherited, by its descriptor and its link in `/proc`.
pub(crate) const VARIABLE: &str = "ASSAY_JANITOR";

/// The first line of its input names the folder, and a second one dismisses it. It enters the folder at once, since a later one may
/// get the same name. A server may still write while it is being killed, hence the second pass. The `image` of a finding stays.
const SCRIPT: &str = r#"
trap '' HUP INT TERM
IFS= read -r folder && cd -- "$folder" || exit
read -r _ && exit
for pause in 1 0; do
    find . -xdev -name image -prune -o \( -path '*/nodes/*.data' -o -path '*/nodes/*.older' -o -path '*/nodes/*.disk*' \
        -o -path '*/nodes/*.backup' -o -path '*/nodes/compose.json' -o -path '*/images/*/nodes' \) -prune -exec rm -rf {} +
    sleep "$pause"
done
"#;

enum State {
    Unwanted,
    Wanted,
    /// The shell waits for a folder.
    Posted(File),
    Watching(File),
}

static STATE: Mutex<State> = Mutex::new(State::Unwanted);

/// For the command of a user. The folders of its child runs lie within its own.
pub fn enable() {
    *STATE.lock() = State::Wanted;
}

/// Only the first folder counts, and only after [`enable`].
pub fn watch(folder: &Path) {
    let mut state = STATE.lock();
    let pipe = match mem::replace(&mut *state, State::Unwanted) {
        State::Wanted => spawn(),
        State::Posted(pipe) => Ok(pipe),
        other @ (State::Unwanted | State::Watching(_)) => {
            *state = other;
            return;
        }
    };
    let name = |mut pipe: File| {
        let path = fs::canonicalize(folder)?;
        let path = path.as_os_str().as_bytes();
        if path.contains(&b'\n') {
            return Err(io::Error::other("the folder's name has a line break"));
        }
        pipe.write_all(&[path, b"\n"].concat()).map(|()| pipe)
    };
    match pipe.and_then(name) {
        Ok(pipe) => *state = State::Watching(pipe),
        Err(error) => tracing::warn!(%error, "nothing removes the nodes' data after a kill"),
    }
}

/// Leaves the data where it is.
pub fn dismiss() {
    if let State::Watching(mut pipe) = mem::replace(&mut *STATE.lock(), State::Unwanted) {
        // An error means that the shell has ended.
        let _ = pipe.write_all(b"\n");
    }
}

/// Starts the shell before this process makes a pid namespace, in which it would die with the harness. Returns the value of
/// [`VARIABLE`] for the process inside.
pub(crate) fn post_outside() -> Option<String> {
    let mut state = STATE.lock();
    if !matches!(*state, State::Wanted) {
        return None;
    }
    let pipe = spawn().ok()?;
    let value = format!("{} {}", pipe.as_raw_fd(), link(pipe.as_raw_fd())?);
    fcntl(&pipe, FcntlArg::F_SETFD(FdFlag::empty())).ok()?;
    *state = State::Posted(pipe);
    Some(value)
}

/// Takes over the pipe of [`post_outside`], so that no server inherits it.
pub(crate) fn adopt() {
    let inherited = || {
        let value = env::var(VARIABLE).ok()?;
        let (number, name) = value.split_once(' ')?;
        let number: RawFd = number.parse().ok()?;
        // A descendant has the variable too, but another file or none under that number.
        if link(number)? != name {
            return None;
        }
        let pipe = File::options().write(true).open(format!("/proc/self/fd/{number}")).ok()?;
        nix::unistd::close(number).ok().map(|()| pipe)
    };
    let mut state = STATE.lock();
    if matches!(*state, State::Wanted)
        && let Some(pipe) = inherited()
    {
        *state = State::Posted(pipe);
    }
}

fn link(descriptor: RawFd) -> Option<String> {
    Some(fs::read_link(format!("/proc/self/fd/{descriptor}")).ok()?.to_str()?.to_owned())
}

fn spawn() -> io::Result<File> {
    let (reader, writer) = io::pipe()?;
    let mut command = Command::new("sh");
    command
        .args(["-c", SCRIPT])
        .env_clear()
        .envs(env::var_os("PATH").map(|path| ("PATH", path)))
        .current_dir("/");
    // It does not inherit our output, because a caller may wait until that is closed.
    command.process_group(0).stdin(reader).stdout(Stdio::null()).stderr(Stdio::null());
    command.spawn().map(|_shell| OwnedFd::from(writer).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_goes_unless_the_shell_is_dismissed() {
        let data =
            ["nodes/n1.data/a", "round-1/nodes/n2.disk.img", "nodes/store.backup", "images/1/nodes/n1/a"];
        let others = ["nodes/n1.log", "round-1/image/nodes/n1/a.data"];
        for (dismissal, is_kept) in [("\n", true), ("", false)] {
            let folder = tempfile::tempdir().unwrap();
            for file in data.iter().chain(&others).map(|name| folder.path().join(name)) {
                fs::create_dir_all(file.parent().unwrap()).and_then(|()| fs::write(file, "")).unwrap();
            }
            let mut shell = Command::new("sh").args(["-c", SCRIPT]).stdin(Stdio::piped()).spawn().unwrap();
            write!(shell.stdin.take().unwrap(), "{}\n{dismissal}", folder.path().display()).unwrap();
            shell.wait().unwrap();
            assert_eq!(data.map(|name| folder.path().join(name).exists()), [is_kept; 4]);
            assert_eq!(others.map(|name| folder.path().join(name).exists()), [true; 2]);
        }
    }
}
