//! A driver as the adapter of a node: Maelstrom's protocol on standard input and output.

use crate::catalog::DriverName;
use crate::error::Error;
use crate::request::Request;
use crate::session::Session;
use crate::settings::Settings;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::io::{self, Write};
use std::os::fd::AsFd;
use std::sync::Arc;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::unix::pipe;
use tokio::sync::Semaphore;

/// Holds the [`Order`] as JSON. Unlike a command line, it is hidden from other users.
pub const ORDER_VARIABLE: &str = "ASSAY_DRIVER";

#[derive(Deserialize, Serialize)]
pub struct Order {
    pub driver: DriverName,
    pub settings: Settings,
    pub node: usize,
}

/// Answers requests until the input ends.
///
/// # Errors
/// If the order is wrong, or the input has something else than messages.
pub fn serve() -> io::Result<()> {
    let order =
        std::env::var(ORDER_VARIABLE).map_err(|why| io::Error::other(format!("{ORDER_VARIABLE}: {why}")))?;
    let Order { driver, settings, node } = serde_json::from_str(&order)?;
    let driver = driver.open(settings).map_err(io::Error::other)?;
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        // A trial of the command gives it no pipe.
        let Ok(input) = pipe::Receiver::from_owned_fd(io::stdin().as_fd().try_clone_to_owned()?) else {
            return Ok(());
        };
        let mut lines = BufReader::new(input).lines();
        let idle = Arc::new(Mutex::new(Vec::new()));
        let permits = Arc::new(Semaphore::new(driver.clients_max()));
        while let Some(line) = lines.next_line().await? {
            let message: Value = serde_json::from_str(&line)?;
            if message["body"]["type"] == "init" {
                reply(&message, Ok(Value::Null));
                continue;
            }
            let permit = Arc::clone(&permits).acquire_owned().await;
            let session = idle.lock().pop();
            let mut session =
                session.unwrap_or_else(|| Session::new(Arc::clone(&driver), node, driver.time_limit()));
            let idle = Arc::clone(&idle);
            tokio::spawn(async move {
                reply(&message, session.request(Request(&message["body"])).await);
                idle.lock().push(session);
                drop(permit);
            });
        }
        Ok(())
    })
}

fn reply(message: &Value, outcome: Result<Value, Error>) {
    let mut body = Request(&message["body"]).answer(outcome);
    body.insert("in_reply_to".to_owned(), message["body"]["msg_id"].clone());
    let mut reply = json!({ "src": message["dest"], "dest": message["src"] });
    reply["body"] = body.into();
    let mut line = serde_json::to_vec(&reply).expect("JSON values can be written");
    line.push(b'\n');
    // The input ends too if the harness has gone.
    let _ = io::stdout().write_all(&line);
}
