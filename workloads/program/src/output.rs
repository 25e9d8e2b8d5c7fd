//! Reads the messages that a node prints on standard output.

use crate::{complaint::ComplaintKind, network::Network};
use std::{
    io::BufRead,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::ChildStdout,
};

/// Maximum length of a message, in bytes.
const LINE_BYTES_MAX: usize = 16 << 20;
/// Read buffer size in bytes.
const BUFFER_BYTES: usize = 1 << 16;

/// Gives each line of a node to the network, until the node closes its output. `lines` counts them over all starts.
pub(crate) async fn carry_lines(
    network: Arc<Network>,
    node: String,
    output: ChildStdout,
    lines: Arc<AtomicU64>,
) {
    let mut output = BufReader::with_capacity(BUFFER_BYTES, output);
    let mut line = Vec::new();
    let mut too_long = false;
    loop {
        // A pipe that fails has ended too.
        let Ok(buffer) = output.fill_buf().await else { return };
        if buffer.is_empty() {
            return;
        }
        let taken = BufRead::read_until(&mut &*buffer, b'\n', &mut line).expect("memory can be read");
        output.consume(taken);
        let is_whole = line.ends_with(b"\n");
        if line.len() > LINE_BYTES_MAX && !too_long {
            too_long = true;
            let text = String::from_utf8_lossy(&line[..1000]).into_owned();
            network.complaints.add(&node, ComplaintKind::LongLine, Some(lines.load(Relaxed) + 1), &text);
        }
        if is_whole {
            let number = lines.fetch_add(1, Relaxed) + 1;
            let text = &line[..line.len() - 1];
            if !too_long && !text.iter().all(u8::is_ascii_whitespace) {
                network.on_line(&node, number, text);
            }
        }
        if is_whole || too_long {
            line.clear();
        }
        too_long &= !is_whole;
    }
}
