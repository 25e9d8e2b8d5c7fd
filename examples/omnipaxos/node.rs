//! Network, journal and state machine for consensus libraries that have none.
//! `adapter.py` describes the protocol of clients.

use std::collections::{BTreeMap, HashMap};
use std::fs::File;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::{Duration, Instant, UNIX_EPOCH};

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

pub type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

const TICK: Duration = Duration::from_millis(50);
const PEER_TIMEOUT: Duration = Duration::from_millis(500);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

pub fn env<T: std::str::FromStr>(name: &str) -> T {
    let value = std::env::var(name).ok().and_then(|text| text.parse().ok());
    value.unwrap_or_else(|| panic!("{name} is missing or invalid"))
}

/// Asserts that all nodes report the same value for this name and key.
pub fn agree(name: &str, key: impl Serialize, value: impl Serialize) {
    let line = format!("{}\n", json!({"assay_agree": {"name": name, "key": key, "value": value}}));
    eprint!("{line}");
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Command {
    /// Unique among all nodes and their restarts.
    pub id: String,
    pub request: Value,
}

#[derive(Default, Serialize, Deserialize)]
pub struct State(BTreeMap<String, Value>);

impl State {
    pub fn apply(&mut self, request: &Value) -> Value {
        let key = request["key"].to_string();
        let value = match (request["type"].as_str().unwrap_or_default(), self.0.get(&key)) {
            ("write", _) => &request["value"],
            ("cas", Some(value)) if *value == request["from"] => &request["to"],
            ("cas", Some(_)) => return json!({"code": 22, "text": "the value differs"}),
            ("read", Some(value)) => return json!({"value": value}),
            ("read" | "cas", None) => return json!({"code": 20, "text": "the key does not exist"}),
            ("txn", _) => return self.transact(request["txn"].clone()),
            _ => return json!({"code": 10, "text": "unknown request"}),
        };
        self.0.insert(key, value.clone());
        json!({})
    }

    fn transact(&mut self, mut steps: Value) -> Value {
        for step in steps.as_array_mut().into_iter().flatten() {
            match self.0.entry(step[1].to_string()).or_insert(json!([])) {
                Value::Array(list) if step[0] == "append" => list.push(step[2].clone()),
                list => step[2] = list.clone(),
            }
        }
        json!({"txn": steps})
    }
}

/// A file with one line of JSON for each atomic write. It never shrinks.
pub struct Journal(File);

impl Journal {
    /// Also returns the records, and drops a torn one at the end.
    pub fn open<T: DeserializeOwned>(name: &str) -> Result<(Self, Vec<T>)> {
        let folder: String = env("DATA");
        let mut file =
            File::options().read(true).append(true).create(true).open(format!("{folder}/{name}"))?;
        let (mut bytes, mut records, mut length) = (vec![], vec![], 0);
        file.read_to_end(&mut bytes)?;
        for line in bytes.split_inclusive(|&byte| byte == b'\n') {
            let Some(Ok(record)) = line.strip_suffix(b"\n").map(serde_json::from_slice) else { break };
            records.push(record);
            length += line.len() as u64;
        }
        file.set_len(length)?;
        file.sync_all()?;
        File::open(folder)?.sync_all()?;
        Ok((Self(file), records))
    }

    pub fn append(&mut self, record: &impl Serialize) -> Result<()> {
        self.0.write_all((serde_json::to_string(record)? + "\n").as_bytes())?;
        if env("SYNC") {
            self.0.sync_data()?;
        }
        Ok(())
    }
}

pub enum Event {
    Tick,
    Request(Command),
    Message(String),
    /// This peer has a new connection, and earlier messages may be lost.
    Reconnected(u64),
}

enum Input {
    Request(Value, Sender<Value>),
    Greeted { peer: u64 },
    Connected { peer: u64, connection: usize },
    Message { peer: u64, connection: usize, text: String },
}

/// The messages of a peer arrive in order and at most once.
pub struct Network {
    inputs: Receiver<Input>,
    outputs: BTreeMap<u64, Sender<String>>,
    newest_connection: HashMap<u64, usize>,
    clients: HashMap<String, Sender<Value>>,
    next_tick: Instant,
}

impl Network {
    pub fn start() -> Result<Self> {
        let listener = TcpListener::bind(SocketAddr::new(env("IP"), env("PORT")))?;
        let (input_tx, inputs) = channel();
        thread::spawn(move || {
            for (connection, stream) in listener.incoming().flatten().enumerate() {
                let input_tx = input_tx.clone();
                thread::spawn(move || serve(&stream, connection, &input_tx).ok());
            }
        });
        let mut outputs = BTreeMap::new();
        for (id, ip) in (1..).zip(env::<String>("IPS").split(' ')) {
            let address = SocketAddr::new(ip.parse()?, env("PORT"));
            let (output_tx, messages) = channel();
            outputs.insert(id, output_tx);
            thread::spawn(move || {
                while transmit(address, &messages).is_err() {
                    thread::sleep(TICK);
                    messages.try_iter().for_each(drop);
                }
            });
        }
        let (newest_connection, clients) = Default::default();
        Ok(Self { inputs, outputs, newest_connection, clients, next_tick: Instant::now() })
    }

    pub fn members(&self) -> Vec<u64> {
        self.outputs.keys().copied().collect()
    }

    pub fn send(&self, peer: u64, message: &impl Serialize) -> Result<()> {
        Ok(self.outputs[&peer].send(serde_json::to_string(message)? + "\n")?)
    }

    /// Does nothing if the command's client is on another node, or has gone.
    pub fn reply(&mut self, command: &Command, answer: Value) {
        if let Some(client) = self.clients.remove(&command.id) {
            let _ = client.send(answer);
        }
    }

    pub fn receive(&mut self) -> Result<Event> {
        while let Some(timeout) = self.next_tick.checked_duration_since(Instant::now()) {
            match self.inputs.recv_timeout(timeout) {
                Ok(Input::Request(request, client)) => {
                    let id = format!("n{}-{}", env::<u64>("NUMBER"), UNIX_EPOCH.elapsed()?.as_nanos());
                    self.clients.insert(id.clone(), client);
                    return Ok(Event::Request(Command { id, request }));
                }
                // The peer has lost its connection, even if it has already given up this one too.
                Ok(Input::Greeted { peer }) if self.newest_connection.contains_key(&peer) => {
                    return Ok(Event::Reconnected(peer));
                }
                Ok(Input::Connected { peer, connection }) => {
                    let newest = self.newest_connection.entry(peer).or_insert(connection);
                    if *newest < connection {
                        *newest = connection;
                        return Ok(Event::Reconnected(peer));
                    }
                }
                Ok(Input::Message { peer, connection, text })
                    if self.newest_connection[&peer] == connection =>
                {
                    return Ok(Event::Message(text));
                }
                _ => {}
            }
        }
        self.next_tick = Instant::now() + TICK;
        Ok(Event::Tick)
    }
}

/// Waits for a byte for each line, so that a partition ends the connection.
fn transmit(address: SocketAddr, messages: &Receiver<String>) -> Result<()> {
    let mut stream = TcpStream::connect_timeout(&address, PEER_TIMEOUT)?;
    stream.set_read_timeout(Some(PEER_TIMEOUT))?;
    stream.set_write_timeout(Some(PEER_TIMEOUT))?;
    // No message goes out before the peer has accepted the connection. `serve` relies on that.
    stream.write_all((env::<String>("NUMBER") + "\n").as_bytes())?;
    stream.read_exact(&mut [0])?;
    for line in messages {
        let batch: Vec<_> = [line].into_iter().chain(messages.try_iter()).collect();
        stream.write_all(batch.concat().as_bytes())?;
        stream.read_exact(&mut vec![0; batch.len()])?;
    }
    Ok(())
}

/// A peer sends its number as the first line, but its connection counts only from the first message on.
/// After a partition, the kernel may accept a connection that the peer has given up later than its successor.
fn serve(mut stream: &TcpStream, connection: usize, inputs: &Sender<Input>) -> Result<()> {
    stream.set_nodelay(true)?;
    let (mut reader, mut sender, mut is_used) = (BufReader::new(stream), None, false);
    loop {
        let (mut text, mut answer) = (String::new(), String::new());
        reader.read_line(&mut text)?;
        if text.pop() != Some('\n') {
            return Ok(());
        } else if let Some(peer) = sender {
            if !std::mem::replace(&mut is_used, true) {
                inputs.send(Input::Connected { peer, connection })?;
            }
            inputs.send(Input::Message { peer, connection, text })?;
        } else if let Ok(peer) = text.parse() {
            sender = Some(peer);
            inputs.send(Input::Greeted { peer })?;
        } else {
            let (answer_tx, answers) = channel();
            inputs.send(Input::Request(text.parse()?, answer_tx))?;
            let timeout = json!({"code": 13, "text": "no decision in time"});
            answer = answers.recv_timeout(REQUEST_TIMEOUT).unwrap_or(timeout).to_string();
        }
        stream.write_all((answer + "\n").as_bytes())?;
    }
}
