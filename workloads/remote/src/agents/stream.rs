//! Streams of HTTP/2 as plain streams of bytes, and lines of JSON on them.

use bytes::Bytes;
use cluster::task::erased;
use h2::{RecvStream, SendStream};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::future::poll_fn;
use std::io;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader, DuplexStream};

/// Bytes in flight on one stream, and on all. The second is so large that connections to a paused server hold up no others.
pub(super) const STREAM_WINDOW: u32 = 256 << 10;
pub(super) const CONNECTION_WINDOW: u32 = (1 << 31) - 1;
const BUFFER_BYTES: usize = 16 << 10;
const LINE_BYTES_MAX: u64 = 64 << 20;

pub(super) type Stream = BufReader<DuplexStream>;

/// Joins the two directions of a stream. After an error, it reads as ended.
pub(super) fn open(
    mut send: SendStream<Bytes>,
    receive: impl Future<Output = Result<RecvStream, h2::Error>> + Send + 'static,
) -> Stream {
    let (near, far) = tokio::io::duplex(BUFFER_BYTES);
    let (mut from, mut to) = tokio::io::split(far);
    let up = async move {
        let mut buffer = vec![0; BUFFER_BYTES];
        loop {
            let read = from.read(&mut buffer).await.ok()?;
            send.reserve_capacity(read.min(1));
            while read > 0 && send.capacity() == 0 {
                poll_fn(|context| send.poll_capacity(context)).await?.ok()?;
            }
            send.send_data(Bytes::copy_from_slice(&buffer[..read]), read == 0).ok()?;
            if read == 0 {
                return Some(());
            }
        }
    };
    let down = async move {
        let mut receive = receive.await.ok()?;
        while let Some(data) = receive.data().await {
            let data = data.ok()?;
            to.write_all(&data).await.ok()?;
            receive.flow_control().release_capacity(data.len()).ok()?;
        }
        to.shutdown().await.ok()
    };
    tokio::spawn(erased(async {
        tokio::try_join!(async { up.await.ok_or(()) }, async { down.await.ok_or(()) })
    }));
    BufReader::new(near)
}

pub(super) async fn write(stream: &mut Stream, message: &impl Serialize) -> io::Result<()> {
    stream.write_all((serde_json::to_string(message)? + "\n").as_bytes()).await
}

pub(super) async fn read<T: DeserializeOwned>(stream: &mut Stream) -> io::Result<T> {
    let mut line = Vec::new();
    match stream.take(LINE_BYTES_MAX).read_until(b'\n', &mut line).await? {
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        _ => Ok(serde_json::from_slice(&line)?),
    }
}
