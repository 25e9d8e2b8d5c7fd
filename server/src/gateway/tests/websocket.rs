//! Tests calls over WebSockets.

use super::{post, refusal, send_with};
use crate::api::Limits;
use crate::api::tests::Server;
use futures_util::{SinkExt as _, StreamExt as _};
use serde_json::{Value, json};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::Role;
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};

const UPGRADE: &str = "Connection: keep-alive, Upgrade\r\nUpgrade: WebSocket\r\n";

struct Socket {
    head: String,
    stream: WebSocketStream<BufReader<TcpStream>>,
}

impl Socket {
    /// Opens a socket with the example key of RFC 6455, and sends the first request.
    async fn open(server: &Server, path: &str, headers: &str, request: &str) -> Socket {
        let mut stream = BufReader::new(server.connect().await);
        let handshake = format!(
            "GET /v3/{path} HTTP/1.1\r\nhost: localhost\r\n{UPGRADE}{headers}Sec-WebSocket-Version: 13\r\n\
             Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
        );
        stream.write_all(handshake.as_bytes()).await.expect("the server reads");
        let mut head = String::new();
        while stream.read_line(&mut head).await.expect("a header") > 2 {}
        assert!(head.starts_with("HTTP/1.1 101") && head.contains("s3pPLMBiTxaQ9kYGzzhZRbK+xOo="), "{head}");
        let mut socket =
            Socket { head, stream: WebSocketStream::from_raw_socket(stream, Role::Client, None).await };
        socket.send(request).await;
        socket
    }

    async fn send(&mut self, message: impl Into<Message>) {
        self.stream.send(message.into()).await.expect("the server reads");
    }

    async fn message(&mut self) -> Message {
        let next = tokio::time::timeout(Duration::from_secs(30), self.stream.next()).await;
        next.expect("a message in time").expect("the socket is open").expect("a valid message")
    }

    async fn document(&mut self) -> Value {
        let Message::Text(text) = self.message().await else { panic!("the message is no text") };
        assert!(!text.ends_with('\n'), "{text}");
        serde_json::from_str(&text).expect("a document")
    }
}

// In base64, Zm9v is foo and YmFy is bar.

#[tokio::test]
async fn watch_takes_requests_between_its_events() {
    let server = Server::start().await;
    let mut socket = Socket::open(&server, "watch", "", r#"{"create_request":{"key":"Zm9v"}}"#).await;
    assert_eq!(socket.document().await["result"]["created"], json!(true));
    post(&server, "/v3/kv/put", r#"{"key":"Zm9v","value":"YmFy"}"#).await;
    assert_eq!(socket.document().await["result"]["events"][0]["kv"]["value"], json!("YmFy"));
    socket.send(Message::Frame(Frame::message(r#"{"cancel_"#, OpCode::Data(Data::Binary), false))).await;
    socket.send(Message::Ping("x".into())).await;
    assert_eq!(socket.message().await, Message::Pong("x".into()));
    let rest = r#"request":{}}"#.to_owned() + &" ".repeat(70_001);
    socket.send(Message::Frame(Frame::message(rest, OpCode::Data(Data::Continue), true))).await;
    assert_eq!(socket.document().await["result"]["canceled"], json!(true));
    socket.send("{nonsense").await;
    assert_eq!(socket.document().await["error"]["code"], json!(3));
    assert_eq!(socket.message().await, Message::Close(None));
}

#[tokio::test]
async fn socket_closes_after_a_single_response_or_at_a_stop() {
    let server = Server::start().await;
    let mut grant = Socket::open(&server, "lease/grant", "", r#"{"ID":7,"TTL":60}"#).await;
    assert_eq!(grant.document().await["ID"], json!("7"));
    assert_eq!(grant.message().await, Message::Close(None));
    let mut renew = Socket::open(&server, "lease/keepalive", "", r#"{"ID":7}"#).await;
    renew.send(r#"{"ID":7} {"ID":7}"#).await;
    for _ in 0..3 {
        assert_eq!(renew.document().await["result"]["TTL"], json!("60"));
    }
    server.stop().await.expect("the server stops");
    assert_eq!(renew.document().await["error"]["message"], json!("etcdserver: server stopped"));
    assert_eq!(renew.message().await, Message::Close(None));
}

#[tokio::test]
async fn token_comes_from_subprotocol_cookie_or_header() {
    let server = Server::with(Limits { bcrypt_cost: 4, ..Limits::default() }).await;
    let root = r#"{"name":"root","password":"p"}"#;
    for (path, body) in
        [("user/add", root), ("user/grant", r#"{"user":"root","role":"root"}"#), ("enable", "")]
    {
        assert_eq!(post(&server, &format!("/v3/auth/{path}"), body).await.code, 200, "{path}");
    }
    let login = post(&server, "/v3/auth/authenticate", root).await.json();
    let token = login["token"].as_str().expect("a token");
    let put = r#"{"key":"Zm9v"}"#;
    let mut anonymous = Socket::open(&server, "kv/put", "", put).await;
    assert_eq!(anonymous.document().await, refusal(3, "etcdserver: user name is empty"));
    for header in ["Sec-WebSocket-Protocol: Bearer, ", "Cookie: a=b; token=", "Authorization: "] {
        let mut socket = Socket::open(&server, "kv/put", &format!("{header}{token}\r\n"), put).await;
        assert!(socket.document().await["header"].is_object(), "{header}");
        assert_eq!(socket.head.contains("sec-websocket-protocol: Bearer\r\n"), header.contains("Bearer"));
    }
}

#[tokio::test]
async fn incomplete_handshake_is_refused() {
    let server = Server::start().await;
    let refused = send_with(&server, "GET", "/v3/watch", UPGRADE, b"").await;
    assert!(refused.code == 400 && refused.head.contains("sec-websocket-version: 13"), "{}", refused.head);
}
