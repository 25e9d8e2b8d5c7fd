//! Finds the message of a crash in a log. Most languages print it above a stack trace, which hides it from a reader of the last lines.

/// A runtime may add its version or a closing bracket below the frames, and Python its message.
const TRAILING_MAX: usize = 3;

/// Whether this line reports a panic of a Rust, Go or Zig program, or its like in the crash report of Redis and its forks.
pub fn is_panic(line: &str) -> bool {
    line.contains("panicked at")
        || line.starts_with("panic:")
        || line.starts_with("fatal error:")
        || line.starts_with("thread ") && line.contains(" panic: ")
        || line.contains(" ==> ") && line.ends_with("' is not true")
        || line.contains(" crashed by signal: ")
}

/// The lines of a log since the last start of its server, without the empty ones.
pub fn of_last_start(log: &str) -> Vec<&str> {
    let backwards = log.lines().rev().take_while(|line| !line.starts_with("--- start "));
    let mut lines: Vec<&str> = backwards.filter(|line| !line.trim().is_empty()).collect();
    lines.reverse();
    lines
}

/// The lines with the message of a panic, or of the stack trace with which the log ends. Empty if it has neither.
pub fn message<'a, 'b>(lines: &'a [&'b str]) -> &'a [&'b str] {
    if let Some(at) = lines.iter().position(|line| is_panic(line)) {
        // Rust names only the place in that line.
        let count = if lines[at].contains("panicked at") { 2 } else { 1 };
        return &lines[at..lines.len().min(at + count)];
    }
    let is_frame = |line: &&str| line.starts_with(char::is_whitespace);
    let Some(last_frame) = lines.iter().rposition(is_frame).filter(|at| lines.len() - at <= TRAILING_MAX + 1)
    else {
        return &[];
    };
    let Some(head) = lines[..last_frame].iter().rposition(|line| !is_frame(line)) else { return &[] };
    // Python's heading only announces the frames, and one indented line may continue any message.
    let is_heading = lines[head].ends_with(':') || last_frame - head < 2;
    if is_heading { &[] } else { &lines[head..=head] }
}

/// Whether a logger has marked this line as the reason to end the process: by glog's prefix, such as `F0102`, by its level, or as a
/// failed assertion. The word alone is no mark, since a farewell or the name of a function may have it.
pub fn is_fatal(line: &str) -> bool {
    const LEVELS: [&str; 7] = [
        "fatal:",
        "[fatal]",
        "level=fatal",
        "level=panic",
        r#""level":"fatal""#,
        r#""level":"panic""#,
        "assertion fail",
    ];
    let date = line.strip_prefix('F').and_then(|rest| rest.split_once(' ')).map_or("", |(date, _)| date);
    let mut words = line.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    let lower = line.to_ascii_lowercase();
    date.len() >= 4 && date.bytes().all(|byte| byte.is_ascii_digit())
        || words.any(|word| word == "FATAL" || word == "PANIC")
        || LEVELS.iter().any(|level| lower.contains(level))
        || line.contains("Assertion `") && line.ends_with("failed.")
}

/// The lines that show why a process has ended: its [`message`], or else its last fatal line. Empty if it has neither, or if its last
/// line names an exception, as in Python.
pub fn cause<'a, 'b>(lines: &'a [&'b str]) -> &'a [&'b str] {
    let name = lines.last().and_then(|last| last.split(':').next()).unwrap_or_default();
    match message(lines) {
        [] if name.ends_with("Error") || name.ends_with("Exception") => &[],
        [] => lines.iter().rposition(|line| is_fatal(line)).map_or(&[], |at| &lines[at..=at]),
        message => message,
    }
}

/// The reason why a program ended: the cause in its log, or else its last line.
pub fn last_words(log: &str) -> String {
    let lines = of_last_start(log);
    match cause(&lines) {
        [] => lines.last().copied().unwrap_or_default().to_owned(),
        message => message.join(": "),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn message_is_found_in_each_language() {
        for (log, words) in [
            (
                "up\npanic: no slot\n\ngoroutine 8 [running]:\nmain.slot()\n\t/a.go:5\nmain.push()\n\t/a.go:9\n",
                "panic: no slot",
            ),
            (
                "fatal error: concurrent map writes\n\ngoroutine 1:\nmain.main()\n\t/a.go:5\n",
                "fatal error: concurrent map writes",
            ),
            (
                "thread 'main' panicked at a.rs:1:2:\nno slot\nnote: run with\n",
                "thread 'main' panicked at a.rs:1:2:: no slot",
            ),
            (
                "/a.js:5\n    throw e\n    ^\n\nRangeError: no slot\n    at a (/a.js:5)\n    at b (/a.js:9)\n\nNode.js v20\n",
                "RangeError: no slot",
            ),
            (
                "Exception in thread \"main\" X\n\tat a\n\tat b\nCaused by: Y: no slot\n\tat c\n\t... 2 more\n",
                "Caused by: Y: no slot",
            ),
            (
                "Traceback (most recent call last):\n  File \"a.py\", line 1\n    slot()\nKeyError: 'slot'\n",
                "KeyError: 'slot'",
            ),
            (
                "a.rb:1:in `slot': no slot (RuntimeError)\n\tfrom a.rb:2\n\tfrom a.rb:3\n",
                "a.rb:1:in `slot': no slot (RuntimeError)",
            ),
            (
                "terminate called after throwing an instance of 'X'\n  what():  no slot\n",
                "  what():  no slot",
            ),
            ("WARN retry\n\tat a\n\tat b\nup\nup\nup\nout of memory\n", "out of memory"),
            (
                "F270105 17:47:19 log.go:203 no slot\nlog.Fatal(0xc0009)\nFatal errors can occur.\nThank you.\n",
                "F270105 17:47:19 log.go:203 no slot",
            ),
            (
                "# ==> aof.c:7 'slot' is not true\n# crashed by signal: 6\nEND\n  Please report it\n  to us\n",
                "# ==> aof.c:7 'slot' is not true",
            ),
            ("level=fatal msg=full\nshutting down\n", "level=fatal msg=full"),
            ("a.c:5: Assertion `slot' failed.\nAborted\n", "a.c:5: Assertion `slot' failed."),
            ("FATAL: not yet\nTraceback:\n  slot()\nKeyError: 1\n", "KeyError: 1"),
            ("panic: old\n--- start 2 of n1\nup\n", "up"),
        ] {
            assert_eq!(last_words(log), words);
        }
    }
}
