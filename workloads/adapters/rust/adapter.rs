//! Passes requests of the workload lin-kv on to `server.py`. Replace `ask` by the client library of your store.
//!
//! Build it again after each change: `cargo build --release`

mod maelstrom;

use maelstrom::{Code, Error};
use serde_json::{Value, json};
use std::{
    env,
    io::{BufRead, BufReader, Write},
    net::{SocketAddr, TcpStream},
    time::Duration,
};

/// A store may repeat a request after an outage, but only while its client still waits.
const TIMEOUT: Duration = Duration::from_secs(20);

fn main() {
    // Handlers run concurrently. Add one for each request of a further workload.
    maelstrom::serve(20, &[("read", &read), ("write", &write), ("cas", &cas)]);
}

fn read(request: &Value) -> Result<Value, Error> {
    let value = ask(json!({"key": request["key"]}))?;
    Ok(json!({"value": value}))
}

fn write(request: &Value) -> Result<Value, Error> {
    ask(json!({"key": request["key"], "value": request["value"]}))?;
    Ok(json!({}))
}

fn cas(request: &Value) -> Result<Value, Error> {
    let before = ask(json!({"key": request["key"], "value": request["to"], "expected": request["from"]}))?;
    if before != request["from"] {
        return Err(Error(Code::PreconditionFailed, "the value is another one".into()));
    }
    Ok(json!({}))
}

/// Sends a request to the server on the same node, and returns the key's previous value.
/// Turn off the retries of your client library: a write that is sent twice can look like an anomaly.
fn ask(request: Value) -> Result<Value, Error> {
    let address = SocketAddr::new(env::var("IP")?.parse()?, env::var("PORT")?.parse()?);
    let mut connection = TcpStream::connect_timeout(&address, Duration::from_secs(1))
        .map_err(|error| Error(Code::Unavailable, format!("nothing was sent: {error}")))?;
    // From here on the request may have an effect, so `?` is right: it answers with `Code::Crash`.
    connection.set_write_timeout(Some(TIMEOUT))?;
    connection.set_read_timeout(Some(TIMEOUT))?;
    connection.write_all(format!("{request}\n").as_bytes())?;
    let mut answer = String::new();
    BufReader::new(connection).read_line(&mut answer)?;
    Ok(serde_json::from_str(&answer)?)
}
