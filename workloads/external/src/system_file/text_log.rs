//! Tells a server's messages from its data by the name of a file, for a system file without `data-files`.

use std::ffi::OsStr;
use std::path::Path;

const EXTENSIONS: [&str; 4] = ["log", "txt", "out", "err"];
const STEMS: [&str; 12] = [
    "access", "app", "console", "debug", "error", "info", "output", "requests", "server", "stderr", "stdout",
    "trace",
];

/// Many stores give their write-ahead log such a name too. LevelDB and RocksDB number theirs.
pub(crate) fn is_possible(file: &Path) -> bool {
    file.extension().and_then(OsStr::to_str).is_some_and(|extension| EXTENSIONS.contains(&extension))
        && !stem(file).bytes().all(|byte| byte.is_ascii_digit())
}

pub(crate) fn is_certain(file: &Path) -> bool {
    is_possible(file) && STEMS.contains(&stem(file))
}

fn stem(file: &Path) -> &str {
    file.file_stem().and_then(OsStr::to_str).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn write_ahead_logs_are_not_taken_for_messages() {
        for (name, expected) in [
            ("logs/server.log", (true, true)),
            ("wal.log", (true, false)),
            ("000003.log", (false, false)),
            ("server.db", (false, false)),
            ("log", (false, false)),
        ] {
            assert_eq!((is_possible(Path::new(name)), is_certain(Path::new(name))), expected, "{name}");
        }
    }
}
