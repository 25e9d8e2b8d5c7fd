//! The lines of a test on standard input, and the answers to them on standard output. `docs/own-tests.md` has the protocol.

use super::fields::Mistake;
use super::version::check_version;
use crate::Flag;
use cluster::netns::Forwarding;
use cluster::testbed::Testbed;
use serde_json::{Value, json};
use std::io::{self, BufRead, Read, Write};
use std::thread;
use tokio::sync::mpsc;

const LINE_BYTES_MAX: u64 = 1 << 20;
/// A line with this field overtakes the steps in progress. Its answer has the same field.
const TAG: &str = "tag";
/// The field of the first line, and of a line with which a test names its version.
const VERSION: &str = "version";
/// The libraries that users have copied into their tests accept only this number in the first line.
const GREETING_VERSION: u64 = 1;
/// Number of lines that are read ahead.
const BACKLOG: usize = 1024;

pub(super) enum Input {
    /// They act as one: no message travels between an event and the actions after it.
    Steps(Vec<Value>),
    Verdict,
    Malformed(Mistake),
    /// A line with a tag was answered, so the test is alive.
    Recorded,
}

/// Reads lines up to the one that asks for the verdict. If the input ends before, the test has died, and `interrupt` is set.
/// `record` answers the lines with a tag.
pub(super) fn read(
    interrupt: Flag,
    record: impl Fn(Value) -> Value + Send + 'static,
) -> io::Result<mpsc::Receiver<Input>> {
    let (sender, receiver) = mpsc::channel(BACKLOG);
    thread::Builder::new().name("steps".to_owned()).spawn(move || {
        let mut stdin = io::stdin().lock();
        let mut line = Vec::new();
        while let Ok(1..) = (&mut stdin).take(LINE_BYTES_MAX).read_until(b'\n', &mut line) {
            let input = if line.len() as u64 == LINE_BYTES_MAX && !line.ends_with(b"\n") {
                // An error shows again at the next line.
                let _ = stdin.skip_until(b'\n');
                Some(Input::Malformed(Mistake("the line is longer than 1 MiB".to_owned())))
            } else {
                parse(&line, &record)
            };
            let is_last = matches!(input, Some(Input::Verdict));
            let is_closed = match input {
                None => false,
                // A step that lasts must not keep operations waiting.
                Some(Input::Recorded) => {
                    sender.capacity() == BACKLOG && sender.blocking_send(Input::Recorded).is_err()
                }
                Some(input) => sender.blocking_send(input).is_err(),
            };
            if is_closed || is_last {
                return;
            }
            line.clear();
        }
        interrupt.cancel();
    })?;
    Ok(receiver)
}

/// `None` for an empty line.
fn parse(line: &[u8], record: impl Fn(Value) -> Value) -> Option<Input> {
    let line = line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(line).trim_ascii();
    Some(match serde_json::from_slice::<Value>(line) {
        _ if line.is_empty() => return None,
        Ok(value) if value["verdict"] == true => Input::Verdict,
        Ok(Value::Object(mut fields)) if fields.contains_key(TAG) => {
            let tag = fields.remove(TAG);
            let mut answer = record(fields.into());
            answer[TAG] = tag.into();
            write(&answer);
            Input::Recorded
        }
        Ok(Value::Object(fields)) if fields.len() == 1 && fields.contains_key(VERSION) => {
            check_version("the test", &fields[VERSION])
                .map_or_else(Input::Malformed, |()| Input::Steps(Vec::new()))
        }
        Ok(Value::Array(steps)) => Input::Steps(steps),
        Ok(step) => Input::Steps(vec![step]),
        Err(error) => Input::Malformed(Mistake(format!("the line is no JSON: {error}"))),
    })
}

/// A test that no longer reads has closed its other pipe too, which ends the run.
pub(super) fn write(answer: &Value) {
    let _ = writeln!(io::stdout(), "{answer}");
}

/// The first line. With `forwarding`, it has the address of each node's client port.
pub(super) fn greeting(testbed: &Testbed, mut forwarding: Option<&mut Forwarding>) -> io::Result<Value> {
    let mut nodes = Vec::new();
    for node in testbed.nodes() {
        let server = node.client_url.rsplit('/').next().and_then(|address| address.parse().ok());
        let address = forwarding.as_mut().zip(server).map(|(forwarding, server)| forwarding.open(server));
        nodes.push(json!({"name": node.name, "address": address.transpose()?}));
    }
    Ok(json!({VERSION: GREETING_VERSION, "nodes": nodes}))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn test_may_name_a_known_version() {
        let input = |line: &str| parse(line.as_bytes(), |_| Value::Null).unwrap();
        assert!(matches!(input(r#"{"version":2}"#), Input::Steps(steps) if steps.is_empty()));
        assert!(
            matches!(input(r#"{"version":3}"#), Input::Malformed(Mistake(why)) if why.contains("version 3"))
        );
        assert!(
            matches!(input(r#"{"version":2,"kill":"n1"}"#), Input::Steps(steps) if steps.len() == 1),
            "no step may be lost"
        );
    }
}
