//! Simulates partitions between running servers: traffic between peers goes through relays, which can stop forwarding.
//!
//! A partition behaves like a firewall that drops packets: connections stay open, nothing arrives, and new connections
//! get no response. Once it is healed, delayed data arrives.

use std::collections::BTreeSet;
use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

/// Interval at which a relay checks whether a partition is healed.
const PAUSE: Duration = Duration::from_millis(5);
/// Size in bytes of the caller's handshake; the second to last id in it is the caller's.
const HELLO: usize = 40;

/// A relay in front of each server's peer port.
pub(crate) struct Relays {
    urls: Vec<String>,
    cut: Arc<Mutex<BTreeSet<u64>>>,
    /// Ids of the members behind the relays, once they are known.
    members: Arc<Mutex<Vec<u64>>>,
}

impl Relays {
    /// Starts relays to the servers that listen on these URLs. They run until the test process ends.
    pub(crate) fn to(urls: &[&str]) -> Relays {
        let cut = Arc::<Mutex<BTreeSet<u64>>>::default();
        let members = Arc::<Mutex<Vec<u64>>>::default();
        let relay = |(at, url): (usize, &&str)| {
            let target = url.trim_start_matches("http://").to_string();
            let listener = TcpListener::bind("127.0.0.1:0").unwrap();
            let address = listener.local_addr().unwrap();
            let (cut, members) = (Arc::clone(&cut), Arc::clone(&members));
            thread::spawn(move || {
                for caller in listener.incoming().flatten() {
                    let target = target.clone();
                    let cut = Arc::clone(&cut);
                    let members = Arc::clone(&members);
                    thread::spawn(move || connection(at, caller, &target, cut, members));
                }
            });
            format!("http://{address}")
        };
        Relays { urls: urls.iter().enumerate().map(relay).collect(), cut, members }
    }

    /// The URL at which a server's peers reach it.
    pub(crate) fn url(&self, at: usize) -> &str {
        &self.urls[at]
    }

    /// Sets the ids of the members, in the order of the relays. Must be called before the first cut.
    pub(crate) fn name(&self, members: Vec<u64>) {
        *self.members.lock().unwrap() = members;
    }

    /// Cuts a member off from all others, in both directions.
    pub(crate) fn cut(&self, at: usize) {
        let member = self.members.lock().unwrap()[at];
        self.cut.lock().unwrap().insert(member);
    }

    /// Heals all cuts.
    pub(crate) fn heal(&self) {
        self.cut.lock().unwrap().clear();
    }
}

/// Relays one connection between peers until either side ends it.
fn connection(
    at: usize,
    mut caller: TcpStream,
    target: &str,
    cut: Arc<Mutex<BTreeSet<u64>>>,
    members: Arc<Mutex<Vec<u64>>>,
) {
    let mut hello = [0; HELLO];
    if caller.read_exact(&mut hello).is_err() {
        return;
    }
    let is_cut = move || {
        let cut = cut.lock().unwrap();
        let called = members.lock().unwrap().get(at).copied();
        called.is_some_and(|called| cut.contains(&called))
            || cut.iter().any(|member| hello.windows(8).any(|word| word == member.to_le_bytes()))
    };
    while is_cut() {
        thread::sleep(PAUSE);
    }
    let Ok(mut called) = TcpStream::connect(target) else { return };
    if called.write_all(&hello).is_err() {
        return;
    }
    let (Ok(from), Ok(to)) = (caller.try_clone(), called.try_clone()) else { return };
    let is_cut = Arc::new(is_cut);
    let there = Arc::clone(&is_cut);
    let way_there = thread::spawn(move || forward(from, to, &*there));
    forward(called, caller, &*is_cut);
    way_there.join().unwrap();
}

fn forward(mut from: TcpStream, mut to: TcpStream, is_cut: &dyn Fn() -> bool) {
    let mut buffer = [0; 1 << 16];
    while let Ok(count @ 1..) = from.read(&mut buffer) {
        while is_cut() {
            thread::sleep(PAUSE);
        }
        if to.write_all(&buffer[..count]).is_err() {
            break;
        }
    }
    // Either side may already be closed.
    let _ = (from.shutdown(Shutdown::Both), to.shutdown(Shutdown::Both));
}
