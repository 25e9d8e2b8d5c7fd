//! Looks up the users of this machine.

use nix::unistd::User;
use std::ffi::CString;
use std::process::Command;

/// A static program reads only `/etc/passwd` itself, so it asks `getent` for other users, such as those of LDAP.
pub fn find_user(name: &str) -> Option<User> {
    let user = User::from_name(name).ok().flatten();
    if user.is_some() || !cfg!(target_feature = "crt-static") {
        return user;
    }
    let output = Command::new("getent").args(["passwd", "--", name]).output().ok()?;
    // `getent` takes a number for a user id.
    parse(String::from_utf8_lossy(&output.stdout).lines().next()?).filter(|_| name.parse::<u32>().is_err())
}

/// Parses a line in the format of `/etc/passwd`.
fn parse(line: &str) -> Option<User> {
    let [name, passwd, uid, gid, gecos, dir, shell] = Vec::from_iter(line.split(':'))[..] else {
        return None;
    };
    Some(User {
        name: name.to_owned(),
        passwd: CString::new(passwd).ok()?,
        uid: uid.parse::<u32>().ok()?.into(),
        gid: gid.parse::<u32>().ok()?.into(),
        gecos: CString::new(gecos).ok()?,
        dir: dir.into(),
        shell: shell.into(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_the_output_of_getent() {
        let user = parse("ada:*:5000:100:Ada L.,,,:/home/ada:/bin/sh").unwrap();
        assert_eq!((user.name.as_str(), user.uid.as_raw(), user.gid.as_raw()), ("ada", 5000, 100));
        assert_eq!(parse("ada:*::100::/home/ada:/bin/sh"), None, "an empty id must not become root");
        assert_eq!(parse("ada:*:5000"), None);
    }
}
