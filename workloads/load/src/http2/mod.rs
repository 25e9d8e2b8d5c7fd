//! A raw HTTP/2 client for unary gRPC calls, sans-IO: bytes in, bytes out.
//!
//! An ordinary client takes 10 to 120 µs of CPU time per call, which on a shared machine is a large part of the
//! server's own usage. This client appends a request to the output buffer (six bytes of headers and the message), and
//! parses a response without allocating. Rare cases take a slower path: header blocks that are not cached are decoded
//! in full, messages that exceed a flow-control window wait, and responses that arrive in pieces are assembled.
//!
//! Not supported: server push, which is refused, and streaming calls.
mod answer;
mod connection;
mod method;
#[cfg(test)]
mod tests;

pub use answer::{Answer, Failure};
pub use connection::{Connection, Peer};
pub use method::Method;

/// Feeds arbitrary bytes to a connection, for fuzzing. It only checks that there is no panic.
pub fn fuzz(bytes: &[u8]) {
    // The first byte is the number of in-flight requests, the second is the size of the pieces.
    let (&requests, rest) = bytes.split_first().unwrap_or((&0, &[]));
    let (&cut, rest) = rest.split_first().unwrap_or((&0, &[]));
    let mut connection = Connection::new(&Peer::plain("localhost:2379"));
    for token in 0..u32::from(requests % 8) {
        let method = Method::ALL[token as usize % Method::ALL.len()];
        connection.send(token, method, &[0; 20_000][..usize::from(cut) * 70]);
    }
    let mut answered = 0;
    for piece in rest.chunks(usize::from(cut).max(1)) {
        if connection.receive(piece, |_, _| answered += 1).is_err() {
            break;
        }
    }
    connection.fail_all(|_| answered += 1);
    assert_eq!(answered, u32::from(requests % 8), "every request has one outcome");
}
