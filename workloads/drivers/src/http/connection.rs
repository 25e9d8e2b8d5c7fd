//! One exchange after the other on a connection. Source of the framing: RFC 9112.

use super::message::Field;
use super::route::Route;
use crate::encryption::Encryption;
use crate::error::Error;
use crate::named::Argument;
use crate::settings::Address;
use crate::stream::Stream;
use httparse::{ParserConfig, Status};
use std::mem::MaybeUninit;

const HEADERS_MAX: usize = 200;
/// Most bytes of the head of a response, of a chunk's size, or of a trailer.
const HEAD_KIB_MAX: usize = 256;
/// Limit of a body that is read as JSON. Other bodies are only counted.
const BODY_MIB_MAX: usize = 16;
/// Of any other error, this many bytes are kept for its message.
const QUOTED_BYTES: usize = 512;

/// The last response of a connection.
#[derive(Debug, Default)]
pub(super) struct Response {
    pub status: u16,
    /// Only for a redirect.
    pub location: String,
    /// All of it if that was asked for, and else the start of an error's.
    pub body: Vec<u8>,
    /// The size of head and body.
    pub bytes: usize,
}

enum Framing {
    Length(u64),
    Chunks,
    UntilClose,
}

pub(super) struct Connection {
    pub response: Response,
    stream: Stream,
    encryption: Option<Encryption>,
    /// The line of that header.
    host: String,
    /// The body of the request, whose length goes before it.
    body: Vec<u8>,
    keeps_body: bool,
    is_ending: bool,
}

impl Connection {
    pub(super) async fn open(
        address: &Address,
        encryption: Option<&Encryption>,
    ) -> Result<Connection, Error> {
        let host = address.to_string();
        let host = host.strip_suffix(if encryption.is_some() { ":443" } else { ":80" }).unwrap_or(&host);
        Ok(Connection {
            response: Response::default(),
            stream: Stream::connect(address, encryption).await?,
            encryption: encryption.cloned(),
            host: format!("Host: {host}\r\n"),
            body: Vec::new(),
            keeps_body: false,
            is_ending: false,
        })
    }

    pub(super) fn is_usable(&mut self) -> bool {
        !self.is_ending && self.stream.is_idle()
    }

    /// For a request of a workload that takes several exchanges.
    pub(super) async fn reopen_if_closed(&mut self) -> Result<(), Error> {
        if !self.is_usable() {
            self.stream = Stream::connect(self.stream.address(), self.encryption.as_ref()).await?;
            self.is_ending = false;
        }
        Ok(())
    }

    pub(super) fn write<'a>(&mut self, route: &Route, field: &impl Fn(usize) -> Field<'a>) {
        let out = &mut self.stream.output;
        route.head.write(field, out);
        if !route.has_host {
            out.extend_from_slice(self.host.as_bytes());
        }
        self.body.clear();
        if let Some(body) = &route.body {
            body.write(field, &mut self.body);
            out.extend_from_slice(b"Content-Length: ");
            Argument::Integer(self.body.len() as i64).write(out);
            out.extend_from_slice(b"\r\n");
        }
        out.extend_from_slice(b"\r\n");
        out.extend_from_slice(&self.body);
    }

    /// Sends the request that was written, and reads the whole response.
    pub(super) async fn exchange(&mut self, route: &Route, keeps_body: bool) -> Result<(), Error> {
        self.keeps_body = keeps_body || route.outcomes.needs_body;
        self.response.body.clear();
        self.response.bytes = 0;
        self.stream.flush().await?;
        let framing = loop {
            match self.read_head(route.is_head)? {
                Some(_) if self.response.status < 200 => {}
                Some(framing) => break framing,
                None => self.fill_head().await?,
            }
        };
        match framing {
            Framing::Length(bytes) => self.read_body(bytes).await,
            Framing::Chunks => self.read_chunks().await,
            Framing::UntilClose => {
                self.is_ending = true;
                loop {
                    self.take(u64::MAX)?;
                    if !self.stream.fill_or_end().await? {
                        return Ok(());
                    }
                }
            }
        }
    }

    fn malformed(&self, why: impl std::fmt::Display) -> Error {
        Error::unknown(format!("the answer is no HTTP/1.1: {why}")).at(self.stream.address())
    }

    async fn fill_head(&mut self) -> Result<(), Error> {
        if self.stream.input().len() > HEAD_KIB_MAX << 10 {
            return Err(self.malformed(format!("its headers are larger than {HEAD_KIB_MAX} KiB")));
        }
        self.stream.fill().await
    }

    /// `None` until the head has come.
    fn read_head(&mut self, is_head: bool) -> Result<Option<Framing>, Error> {
        let input = self.stream.input();
        if input.is_empty() {
            return Ok(None);
        }
        let mut headers = [const { MaybeUninit::uninit() }; HEADERS_MAX];
        let mut head = httparse::Response::new(&mut []);
        let bytes = match ParserConfig::default().parse_response_with_uninit_headers(
            &mut head,
            input,
            &mut headers,
        ) {
            Ok(Status::Complete(bytes)) => bytes,
            Ok(Status::Partial) => return Ok(None),
            Err(httparse::Error::Version) => {
                return Err(self.malformed(
                    "it begins otherwise; if the server uses TLS, write https:// or set TLS=yes",
                ));
            }
            Err(error) => return Err(self.malformed(error)),
        };
        let status = head.code.unwrap_or_default();
        let mut length = None;
        let mut is_chunked = None;
        let mut is_ending = head.version == Some(0);
        self.response.location.clear();
        for header in &*head.headers {
            let is = |name: &str| header.name.eq_ignore_ascii_case(name);
            let mut words = header.value.split(|byte| *byte == b',').map(<[u8]>::trim_ascii);
            if is("content-length") {
                let given =
                    str::from_utf8(header.value).ok().and_then(|text| text.trim().parse::<u64>().ok());
                if given.is_none() || length.is_some_and(|earlier| Some(earlier) != given) {
                    return Err(self.malformed("its Content-Length is not one number"));
                }
                length = given;
            } else if is("transfer-encoding") {
                is_chunked = words.next_back().map(|last| last.eq_ignore_ascii_case(b"chunked"));
            } else if is("connection") {
                for word in words {
                    is_ending = is_ending && !word.eq_ignore_ascii_case(b"keep-alive")
                        || word.eq_ignore_ascii_case(b"close");
                }
            } else if (300..400).contains(&status) && is("location") {
                self.response.location = String::from_utf8_lossy(header.value).into_owned();
            }
        }
        if status == 101 {
            return Err(self.malformed("the server switches to another protocol"));
        }
        self.is_ending = is_ending;
        self.response.status = status;
        self.response.bytes += self.stream.consume(bytes).len();
        Ok(Some(match (is_chunked, length) {
            _ if is_head || matches!(status, 204 | 304) => Framing::Length(0),
            (Some(true), _) => Framing::Chunks,
            (None, Some(bytes)) => Framing::Length(bytes),
            (Some(false), _) | (None, None) => Framing::UntilClose,
        }))
    }

    /// Takes up to `most` bytes of the body from the input. Returns their number.
    fn take(&mut self, most: u64) -> Result<u64, Error> {
        let count = self.stream.input().len().min(usize::try_from(most).unwrap_or(usize::MAX));
        let Response { status, body, bytes, .. } = &mut self.response;
        let part = self.stream.consume(count);
        *bytes += count;
        if self.keeps_body {
            if body.len() + count > BODY_MIB_MAX << 20 {
                return Err(Error::unknown(format!(
                    "the answer is larger than {BODY_MIB_MAX} MiB, the limit for JSON"
                )));
            }
            body.extend_from_slice(part);
        } else if *status >= 300 {
            body.extend_from_slice(&part[..count.min(QUOTED_BYTES - body.len())]);
        }
        Ok(count as u64)
    }

    async fn read_body(&mut self, mut left: u64) -> Result<(), Error> {
        loop {
            left -= self.take(left)?;
            if left == 0 {
                return Ok(());
            }
            self.stream.fill().await?;
        }
    }

    async fn read_chunks(&mut self) -> Result<(), Error> {
        loop {
            match httparse::parse_chunk_size(self.stream.input()) {
                Ok(Status::Complete((bytes, size))) => {
                    self.stream.consume(bytes);
                    if size == 0 {
                        break;
                    }
                    self.read_body(size).await?;
                    if !self.skip_line().await? {
                        return Err(self.malformed("a chunk is longer than its size"));
                    }
                }
                Ok(Status::Partial) => self.fill_head().await?,
                Err(error) => return Err(self.malformed(error)),
            }
        }
        // The trailers.
        while !self.skip_line().await? {}
        Ok(())
    }

    /// Returns whether the line was empty.
    async fn skip_line(&mut self) -> Result<bool, Error> {
        loop {
            if let Some(end) = self.stream.input().iter().position(|byte| *byte == b'\n') {
                return Ok(self.stream.consume(end + 1).trim_ascii().is_empty());
            }
            self.fill_head().await?;
        }
    }
}
