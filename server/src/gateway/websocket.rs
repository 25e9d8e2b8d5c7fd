//! Calls over a WebSocket, for clients that cannot send requests while they read a response, such as browsers.
//!
//! As in etcd, which uses grpc-websocket-proxy: one socket carries one call of any route, the client's messages are the
//! requests, and each line of the response is one text message. The socket closes when the call ends.

use super::calls::Calls;
use super::input::Input;
use super::routes::JsonResponse;
use super::streams::Lines;
use super::{frames, json};
use crate::api::account::Account;
use crate::api::streams::End;
use crate::api::{Caller, MethodCounters};
use crate::backend::Backend;
use crate::runtime;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Response, StatusCode, header};
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Control, Data, OpCode};
use tonic::Status;

/// The protocol's version. RFC 6455, section 4.1.
pub(super) const VERSION: HeaderValue = HeaderValue::from_static("13");
/// Appended to the client's key for the handshake. RFC 6455, section 1.3.
const KEY_SUFFIX: &[u8] = b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
/// The subprotocol after which a browser, which cannot set headers, lists its token.
const BEARER: &str = "Bearer";
/// Time for the client to confirm the end of the socket.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Whether the client asks for a WebSocket.
pub(super) fn is_upgrade(headers: &HeaderMap) -> bool {
    let has = |name, word: &str| items(headers, name, ',').any(|item| item.eq_ignore_ascii_case(word));
    has(header::CONNECTION, "upgrade") && has(header::UPGRADE, "websocket")
}

/// The items of a header that is a list.
fn items(headers: &HeaderMap, name: HeaderName, separator: char) -> impl Iterator<Item = &str> {
    let texts = headers.get_all(name).into_iter().filter_map(|value| value.to_str().ok());
    texts.flat_map(move |text| text.split(separator)).map(str::trim)
}

/// Accepts the handshake, and serves a call of the method `at` in a task of its own. `None` if the handshake is invalid.
pub(super) fn accept<B: Backend>(
    calls: &Calls<B>,
    counters: &Arc<MethodCounters>,
    at: usize,
    mut head: Parts,
) -> Option<Response<()>> {
    let upgrade = head.extensions.remove::<OnUpgrade>()?;
    let headers = head.headers;
    if head.method != Method::GET || headers.get(header::SEC_WEBSOCKET_VERSION) != Some(&VERSION) {
        return None;
    }
    let key = [headers.get(header::SEC_WEBSOCKET_KEY)?.as_bytes(), KEY_SUFFIX].concat();
    let mut response = Response::builder()
        .status(StatusCode::SWITCHING_PROTOCOLS)
        .header(header::CONNECTION, "Upgrade")
        .header(header::UPGRADE, "websocket")
        .header(
            header::SEC_WEBSOCKET_ACCEPT,
            BASE64_STANDARD.encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, &key)),
        );
    let protocols: Vec<&str> = items(&headers, header::SEC_WEBSOCKET_PROTOCOL, ',').collect();
    if protocols.first() == Some(&BEARER) {
        response = response.header(header::SEC_WEBSOCKET_PROTOCOL, BEARER);
    }
    let cookie = items(&headers, header::COOKIE, ';').find_map(|cookie| cookie.strip_prefix("token="));
    let caller = match cookie.or(protocols.iter().copied().skip_while(|name| *name != BEARER).nth(1)) {
        Some(token) => Caller::Client { token: Some(token.into()), certificate: None },
        None => Caller::current(),
    };
    let (calls, counters) = (calls.clone(), Arc::clone(counters));
    let account = calls.api.account();
    runtime::spawn(caller.calls(async move {
        let limit = calls.text_bytes_max();
        let Ok(socket) = upgrade.await else { return };
        let (pieces, received) = mpsc::channel(1);
        let lines =
            stream::once(async move { respond(&calls, &counters, at, &headers, received).await }).flatten();
        let connection = async {
            if let Err(error) = exchange(socket, &account, limit, pieces, Box::pin(lines)).await {
                tracing::debug!(%error, "a WebSocket ended");
            }
        };
        account.serve("a WebSocket", pin!(connection)).await;
    }));
    response.body(()).ok()
}

/// Runs the call once its first request has arrived. Returns the lines of the response or of the error.
async fn respond<B: Backend>(
    calls: &Calls<B>,
    counters: &Arc<MethodCounters>,
    at: usize,
    headers: &HeaderMap,
    mut pieces: mpsc::Receiver<Result<Bytes, Status>>,
) -> Lines {
    let mut end = End::new(&calls.api, false);
    let input = async move {
        let first = tokio::select! {
            Some(first) = pieces.recv() => first?,
            error = end.wait() => return Err(error.into()),
        };
        Ok(Input { first, more: Box::pin(ReceiverStream::new(pieces)) })
    };
    let document = match calls.run(counters, at, headers, input).await {
        Ok(JsonResponse::Lines(lines)) => return lines,
        Ok(JsonResponse::Whole(document)) => document,
        Err(status) => json::refusal(status.code(), status.message()).into(),
    };
    Box::pin(stream::iter([document]))
}

/// Passes the client's messages to `pieces` and sends the lines, until either side ends.
async fn exchange(
    socket: Upgraded,
    account: &Account,
    limit: usize,
    pieces: mpsc::Sender<Result<Bytes, Status>>,
    mut lines: Lines,
) -> io::Result<()> {
    const CLOSE: OpCode = OpCode::Control(Control::Close);
    let (reader, mut writer) = tokio::io::split(TokioIo::new(socket));
    // The stream keeps a partly read frame while a line is sent.
    let reader = frames::Reader::new(reader, account.clone(), limit);
    let mut received =
        pin!(stream::unfold(reader, |mut reader| async { Some((reader.next().await, reader)) }));
    loop {
        // A call that takes no more requests leaves no permit. Pings and the close frame must be read nevertheless.
        let receive = async { (pieces.reserve().await.ok(), received.next().await) };
        tokio::select! {
            line = lines.next() => {
                let Some(line) = line else { break };
                frames::write(&mut writer, OpCode::Data(Data::Text), line.trim_ascii_end()).await?;
            }
            (permit, Some(frame)) = receive => match (frame?, permit) {
                ((OpCode::Data(_), message), Some(permit)) => permit.send(message),
                ((OpCode::Control(Control::Ping), Ok(payload)), _) => {
                    frames::write(&mut writer, OpCode::Control(Control::Pong), &payload).await?;
                }
                ((CLOSE, reason), _) => return frames::write(&mut writer, CLOSE, &reason.unwrap_or_default()).await,
                _ => {}
            }
        }
    }
    drop(lines);
    // A socket that is closed with unread data is reset, and the client may lose the last response.
    let closed = async {
        frames::write(&mut writer, CLOSE, &[]).await?;
        while received.next().await.transpose()?.is_some_and(|(opcode, _)| opcode != CLOSE) {}
        Ok(())
    };
    runtime::timeout(CLOSE_TIMEOUT, closed).await.unwrap_or(Ok(()))
}
