//! Copies programs to a host. They stay in `~/.cache/assay/programs`, by their checksums, until a week after their last use
//! or until `assay clean`.

use super::{RemoteError, Shell};
use std::collections::BTreeSet;
use std::env::consts::ARCH;
use std::fs;
use std::path::{Path, PathBuf};
use tokio::sync::OnceCell;

/// Calls the function `visit` with each place for copies as `$cache`. Later ones stand in for a home that is read-only or
/// `noexec`. Another user may have taken their names.
const CACHES: &str = concat!(
    r#"is_own() { test -O "$cache" && test ! -L "$cache"; }; shared="assay-programs-$(id -u)"; "#,
    r#"for cache in "${XDG_CACHE_HOME:-$HOME/.cache}/assay/programs" "${TMPDIR:-/var/tmp}/$shared" "/tmp/$shared"; "#,
    r#"do visit "$@"; done; true"#,
);

/// `$1` is the checksum, `$2` the name. Lines have marks, because a login may print others.
const LOOK: &str = concat!(
    r#"echo "assay-machine $(uname -sm)"; "#,
    r#"if own=$(command -v "$2"); then echo "assay-own $own"; "#,
    r#"case $(sha256sum <"$own") in "$1"*) echo "assay-same $own";; esac; fi; "#,
    r#"visit() { is_own && test -x "$cache/$1/$2" && touch "$cache/$1" && echo "assay-same $cache/$1/$2"; }; "#,
);

/// `$3` is the size. Under its final name a file is always whole.
const COPY: &str = concat!(
    r#"umask 022; visit() { folder="$cache/$1"; "#,
    r#"{ mkdir -p "$cache" && is_own && mkdir -p "$folder" && part=$(mktemp "$folder/part.XXXXXX"); } 2>/dev/null || return; "#,
    r#"echo : >"$part"; chmod 755 "$part"; "$part" 2>/dev/null || { rm "$part"; rmdir "$folder" "$cache"; return; }; "#,
    r#"find "$cache" -mindepth 1 -maxdepth 1 -mtime +7 -exec rm -rf {} + 2>/dev/null; "#,
    r#"set -e; trap 'rm -f "$part"' EXIT; head -c "$3" >"$part"; test "$(wc -c <"$part")" -eq "$3"; "#,
    r#"if why=$("$part" --version 2>&1); then mv "$part" "$folder/$2"; echo "assay-same $folder/$2"; "#,
    r#"else echo "assay-fails $(echo "$why" | tail -n 1)"; fi; exit; }; "#,
);

const LIST: &str = r#"visit() { is_own && echo "assay-cache $cache"; }; "#;

/// A program of this machine.
struct Program {
    path: PathBuf,
    /// The first half of its SHA-256.
    checksum: String,
}

/// What a host has of a program.
enum Found {
    Same(String),
    /// The program does not run there. `own` is one of the same name on the host's path.
    Unfit {
        cause: String,
        own: Option<String>,
    },
}

impl Program {
    async fn read(path: PathBuf) -> std::io::Result<Program> {
        let read = move || {
            let digest = ring::digest::digest(&ring::digest::SHA256, &fs::read(&path)?);
            Ok(Program {
                path,
                checksum: digest.as_ref()[..16].iter().map(|byte| format!("{byte:02x}")).collect(),
            })
        };
        tokio::task::spawn_blocking(read).await?
    }
}

impl Shell {
    /// The path of this program on the host, to which it is copied if needed. If it does not run there, the host's own
    /// `assay` is taken.
    ///
    /// # Errors
    /// If the host cannot be reached, or neither runs.
    pub async fn install_assay(&self) -> Result<String, RemoteError> {
        static OWN: OnceCell<Program> = OnceCell::const_new();
        // The link also works after the file was replaced.
        let own = OWN.get_or_try_init(|| Program::read("/proc/self/exe".into())).await;
        let own = own.map_err(|error| self.error(format!("this program cannot be read: {error}"), ""))?;
        match self.provide(own, "assay").await? {
            Found::Same(path) | Found::Unfit { own: Some(path), .. } => Ok(path),
            Found::Unfit { cause, own: None } => Err(self.error(
                cause,
                "put the static `assay` of this release, for that machine, on the host's PATH",
            )),
        }
    }

    /// The same for another program, which gets the file name `name` there.
    pub(super) async fn install(&self, path: &Path, name: &str) -> Result<String, RemoteError> {
        let program = Program::read(path.to_owned()).await;
        let program = program.map_err(|error| self.error(format!("{}: {error}", path.display()), ""))?;
        match self.provide(&program, name).await? {
            Found::Same(path) => Ok(path),
            Found::Unfit { cause, .. } => {
                Err(self.error(cause, "take a static program, and hosts like this machine"))
            }
        }
    }

    /// The folders that hold copies.
    pub(super) async fn caches(&self) -> Result<BTreeSet<String>, RemoteError> {
        let listed = self.run(&format!("{LIST}{CACHES}"), &[], b"").await?;
        Ok(listed.lines().filter_map(|line| marked(line, "assay-cache")).collect())
    }

    async fn provide(&self, program: &Program, name: &str) -> Result<Found, RemoteError> {
        let seen = self.run(&format!("{LOOK}{CACHES}"), &[&program.checksum, name], b"").await?;
        let Some(machine) = marked(&seen, "assay-machine") else {
            return Err(self.error(
                "the login does not run commands",
                "check the shell's startup files, and any forced command",
            ));
        };
        let own = marked(&seen, "assay-own");
        if let Some(path) = marked(&seen, "assay-same") {
            return Ok(Found::Same(path));
        }
        if !machine.starts_with(&format!("Linux {ARCH}")) {
            return Ok(Found::Unfit {
                cause: format!("it is {machine:?}, but `{name}` here is for Linux {ARCH}"),
                own,
            });
        }
        let bytes =
            fs::read(&program.path).map_err(|error| self.error(format!("reading `{name}`: {error}"), ""))?;
        let arguments = [&program.checksum, name, &bytes.len().to_string()];
        let copied = self.run(&format!("{COPY}{CACHES}"), &arguments, &bytes).await.map_err(|error| {
            self.error(format!("copying `{name}`: {}", error.cause), "make room in the host's ~/.cache")
        })?;
        let why = marked(&copied, "assay-fails").unwrap_or_else(|| "~/.cache and the temporary folders are read-only or `noexec`, and XDG_CACHE_HOME names no other".to_owned());
        let unfit = Found::Unfit { cause: format!("the copy of `{name}` does not run there: {why}"), own };
        Ok(marked(&copied, "assay-same").map_or(unfit, Found::Same))
    }
}

/// The rest of the first line that has the word `mark`. A login may print text without ending its line.
pub(super) fn marked(output: &str, mark: &str) -> Option<String> {
    output.lines().find_map(|line| line.split_once(mark)?.1.strip_prefix(' ')).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::{MetadataExt, PermissionsExt};

    /// A host whose home is `folder`, with `folder/bin` first on its path.
    fn host(folder: &Path) -> Shell {
        let folder = folder.display();
        Shell::new("a", ["env", "-i", &format!("HOME={folder}"), &format!("PATH={folder}/bin:/usr/bin:/bin")])
    }

    fn script(path: &Path, text: &str) {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        // A link to a finished file would be busy if another test forked while it was open.
        let written =
            std::process::Command::new("sh").args(["-c", r#"echo "$1" >"$0""#]).arg(path).arg(text).status();
        assert!(written.unwrap().success());
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }

    #[tokio::test]
    async fn a_program_is_copied_once_for_each_content() {
        let folder = tempfile::tempdir().unwrap();
        let (shell, program) = (host(folder.path()), folder.path().join("program"));
        script(&program, "#!/bin/sh\necho 1");
        let first = shell.install(&program, "db").await.unwrap();
        let inode = fs::metadata(&first).unwrap().ino();
        assert_eq!(shell.install(&program, "db").await.unwrap(), first);
        assert_eq!(fs::metadata(&first).unwrap().ino(), inode);
        script(&program, "#!/bin/sh\necho 2");
        let second = shell.install(&program, "db").await.unwrap();
        assert_eq!(fs::read(second).unwrap(), fs::read(&program).unwrap());
        script(&program, "#!/bin/sh\necho no libc >&2; false");
        let error = shell.install(&program, "db").await.unwrap_err();
        assert_eq!(error.cause, "the copy of `db` does not run there: no libc");
    }

    #[tokio::test]
    async fn another_architecture_needs_a_program_of_its_own() {
        let folder = tempfile::tempdir().unwrap();
        script(&folder.path().join("bin/uname"), "#!/bin/sh\necho Linux s390x");
        let error = host(folder.path()).install_assay().await.unwrap_err().to_string();
        assert!(
            error.starts_with("a: it is \"Linux s390x\"") && error.ends_with("on the host's PATH"),
            "{error}"
        );
        script(&folder.path().join("bin/assay"), "#!/bin/sh");
        assert_eq!(
            Path::new(&host(folder.path()).install_assay().await.unwrap()),
            folder.path().join("bin/assay")
        );
    }
}
