//! The place of a crash in the store's source, as its log names it.

/// The frames of Go's runtime lie above the one that has failed.
const GO_RUNTIME: &str = "runtime/";

/// The source file of the innermost frame. It has no line, since each edit of the file moves the lines. An absolute path depends on the
/// checkout, so only its last part counts.
pub(super) fn place_of_crash(log: &str) -> Option<String> {
    let log = log.rsplit("\n--- start ").next().unwrap_or(log);
    let message = evidence::stack::last_words(log);
    let lines: Vec<&str> = log.lines().collect();
    let at = lines.iter().rposition(|line| !line.trim().is_empty() && message.starts_with(line))?;
    let is_frame = |line: &&&str| line.starts_with(char::is_whitespace);
    // Python prints its frames above the message, the innermost one last. Other languages print them below it.
    let mut above = lines[..at].iter().rev().take_while(is_frame);
    let path = above
        .find_map(|line| Some(line.trim_start().strip_prefix("File \"")?.split_once('"')?.0))
        .or_else(|| {
            lines[at..=at]
                .iter()
                .chain(below_loggers(&lines[at + 1..]).iter().filter(is_frame))
                .find_map(|line| file_in(line))
        })?;
    let is_absolute = path.starts_with('/');
    Some(if is_absolute { path.rsplit('/').next()? } else { path.trim_start_matches("./") }.to_owned())
}

/// Go programs often panic through a logger, whose file is the same for all their crashes. Each frame has a line for its function, and
/// one for its file.
fn below_loggers<'a>(lines: &'a [&'a str]) -> &'a [&'a str] {
    let mut stacks = lines.iter().enumerate().filter(|(_, line)| line.starts_with("goroutine "));
    let end = stacks.nth(1).map_or(lines.len(), |(at, _)| at);
    let is_logger = |line: &&str| {
        let function = line.rsplit_once('(').and_then(|(path, _)| path.rsplit_once('.'));
        line.ends_with(')')
            && function.is_some_and(|(_, name)| name.starts_with("Panic") || name.starts_with("Fatal"))
    };
    lines[..end].iter().rposition(is_logger).and_then(|at| lines.get(at + 2..)).unwrap_or(lines)
}

/// The first `PATH.ENDING:LINE` in a line.
fn file_in(line: &str) -> Option<&str> {
    let mut words = line.split(|letter: char| !letter.is_alphanumeric() && !"./_-@:".contains(letter));
    words.find_map(|word| {
        let (path, number) = word.trim_start_matches("file://").split_once(':')?;
        let (_, ending) = path.rsplit_once('.')?;
        let is_source =
            number.starts_with(|letter: char| letter.is_ascii_digit()) && ENDINGS.contains(&ending);
        (is_source && !(ending == "go" && path.contains(GO_RUNTIME))).then_some(path)
    })
}

/// Without them, an address such as `db.example:5432` would pass for a place.
const ENDINGS: [&str; 21] = [
    "c", "cc", "clj", "cpp", "cs", "cxx", "erl", "ex", "go", "h", "hpp", "java", "js", "kt", "mjs", "py",
    "rb", "rs", "scala", "ts", "zig",
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn place_is_the_innermost_frame_in_each_language() {
        for (log, place) in [
            (
                "up\nthread 'main' panicked at src/wal/mod.rs:412:9:\nno slot\nnote: run with",
                Some("src/wal/mod.rs"),
            ),
            (
                "panic: no slot\n\ngoroutine 8 [running]:\npanic()\n\t/go/src/runtime/panic.go:7 +0x1\nmain.slot()\n\t/b/log.go:5\nmain.push()\n\t/b/main.go:9",
                Some("log.go"),
            ),
            (
                "Traceback (most recent call last):\n  File \"/a/main.py\", line 1\n    slot()\n  File \"/a/log.py\", line 7\n    x[1]\nKeyError: 1",
                Some("log.py"),
            ),
            (
                "Exception in thread \"main\" X\n\tat a.B.c(Log.java:7)\n\tat a.B.d(Main.java:9)",
                Some("Log.java"),
            ),
            (
                "RangeError: no slot\n    at a (/b/log.js:5:1)\n    at b (/b/main.js:9:1)\n\nNode.js v20",
                Some("log.js"),
            ),
            (
                "panic: no slot\n\ngoroutine 1 [running]:\nlog.Panicf({0x7, 0x1})\n\t/go/src/log/log.go:4 +0x7\nmain.open()\n\t/b/wal.go:5",
                Some("wal.go"),
            ),
            ("log.c:5: Assertion `slot' failed.\nAborted", Some("log.c")),
            ("warn at old.rs:1\nfatal: db.example:5432 refused", None),
            ("", None),
        ] {
            assert_eq!(place_of_crash(log).as_deref(), place, "{log}");
        }
    }
}
