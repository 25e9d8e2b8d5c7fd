//! Reads the page `/metrics`, which etcd serves over HTTP/1 at its client address, also to users without rights.

use super::access::Access;
use std::io;
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

const PAGE_BYTES_MAX: u64 = 16 << 20;

/// Returns the response with its head.
pub(super) async fn page(authority: &str, access: &Access) -> io::Result<String> {
    let stream = TcpStream::connect(authority).await?;
    let Some(tls) = access.tls() else { return get(stream, authority).await };
    let mut config = (**tls.connector.config()).clone();
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    get(TlsConnector::from(Arc::new(config)).connect(tls.name.clone(), stream).await?, authority).await
}

async fn get(mut stream: impl AsyncRead + AsyncWrite + Unpin, authority: &str) -> io::Result<String> {
    // In version 1.0 the body has no chunks, and ends with the connection.
    stream.write_all(format!("GET /metrics HTTP/1.0\r\nHost: {authority}\r\n\r\n").as_bytes()).await?;
    stream.flush().await?;
    let mut page = Vec::new();
    match stream.take(PAGE_BYTES_MAX).read_to_end(&mut page).await {
        // A server may close a TLS connection without notice.
        Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => Err(error),
        Ok(_) | Err(_) => Ok(String::from_utf8_lossy(&page).into_owned()),
    }
}
