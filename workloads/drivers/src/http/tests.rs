//! Tests against a server that answers from a script.

use crate::{
    Argument, Driver, DriverName, Error, ErrorKind, NamedRequest, Operation, Request, Session, Settings,
};
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

/// In place of a response: the server closes the connection.
const CLOSE: &str = "";

struct Service {
    session: Session,
    received: Arc<Mutex<Vec<String>>>,
}

fn open(port: u16, tables: &Value, is_guest: bool) -> Result<Arc<dyn Driver>, Error> {
    let named = |(name, table): (&String, &Value)| NamedRequest {
        name: name.clone(),
        ..serde_json::from_value(table.clone()).unwrap()
    };
    let variables = [("ODD", "a/b \"c\"&"), ("LINES", "a\r\nX: b")];
    DriverName::try_from("http".to_owned())?.open(Settings {
        nodes: vec![format!("127.0.0.1:{port}").parse()?],
        namespace: "ns".to_owned(),
        is_guest,
        variables: variables.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
        requests: tables.as_object().unwrap().iter().map(named).collect(),
        ..Settings::default()
    })
}

fn read_request(reader: &mut BufReader<&TcpStream>) -> Option<String> {
    let mut text = String::new();
    while !text.ends_with("\r\n\r\n") {
        reader.read_line(&mut text).ok().filter(|bytes| *bytes > 0)?;
    }
    let length = text.lines().find_map(|line| line.strip_prefix("Content-Length: ")?.parse().ok());
    reader.take(length.unwrap_or(0)).read_to_string(&mut text).ok()?;
    Some(text)
}

impl Service {
    fn new(tables: Value, responses: &[impl ToString]) -> Service {
        Service::start(&tables, responses, false)
    }

    fn start(tables: &Value, responses: &[impl ToString], is_guest: bool) -> Service {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let driver = open(listener.local_addr().unwrap().port(), tables, is_guest).unwrap();
        let received = Arc::<Mutex<Vec<String>>>::default();
        let log = Arc::clone(&received);
        let mut responses = responses.iter().map(ToString::to_string).collect::<Vec<_>>().into_iter();
        thread::spawn(move || {
            while responses.len() > 0 {
                let (mut stream, _) = listener.accept().unwrap();
                let reading = stream.try_clone().unwrap();
                let mut reader = BufReader::new(&reading);
                while let Some((request, response)) =
                    read_request(&mut reader).and_then(|one| Some((one, responses.next()?)))
                {
                    log.lock().push(request);
                    let is_last = response == CLOSE || response.starts_with("HTTP/1.0");
                    if stream.write_all(response.as_bytes()).is_err() || is_last {
                        break;
                    }
                }
            }
        });
        Service { session: Session::new(driver, 0, Duration::from_secs(60)), received }
    }

    async fn ask(&mut self, request: Value) -> Result<Value, Error> {
        self.session.request(Request(&request)).await
    }

    async fn read(&mut self) -> Result<Value, Error> {
        self.ask(json!({ "type": "read", "key": 1 })).await
    }

    /// The method, the path and the body of each request.
    fn lines(&self) -> Vec<String> {
        let line = |request: &String| {
            let (start, body) = request.split_once(" HTTP/1.1").zip(request.split_once("\r\n\r\n")).unwrap();
            format!("{} {}", start.0, body.1).trim_end().to_owned()
        };
        self.received.lock().iter().map(line).collect()
    }
}

fn response(status: u16, body: &str) -> String {
    format!("HTTP/1.1 {status} Any\r\ncontent-length: {}\r\n\r\n{body}", body.len())
}

fn reading() -> Value {
    json!({ "read": { "path": "/${key}", "result": "/v", "not-found": 404 } })
}

#[tokio::test]
async fn placeholders_are_encoded_for_their_place() {
    let form = json!({ "content-type": "application/x-www-form-urlencoded" });
    let tables = json!({
        "a": { "path": "/é ${NAMESPACE}/${value}?q=${ODD}", "headers": { "X-Id": "${key}-${ODD}" } },
        "b": { "path": "/", "body": { "k": "${key}", "v": ["${value}", "<${ODD}>"] } },
        "c": { "path": "/", "method": "put", "body": r#"{"\"${value}": ${value}, "k": ${key}}"# },
        "d": { "path": "/", "headers": form, "body": "v=${value}&k=${key}" },
    });
    let mut service = Service::new(tables, &[const { "HTTP/1.1 204 No Content\r\n\r\n" }; 4]);
    let arguments = &[Argument::Integer(7), Argument::Text("\"&/"), Argument::Integer(1)];
    for index in 0..4 {
        service.session.execute(Operation::Named { index, arguments }, &mut Vec::new()).await.unwrap();
    }
    assert_eq!(
        service.lines(),
        [
            "GET /%C3%A9%20ns/%22%26%2F?q=a%2Fb%20%22c%22%26",
            r#"POST / {"k":7,"v":["\"&/","<a/b \"c\"&>"]}"#,
            r#"PUT / {"\"\"&/": "\"&/", "k": 7}"#,
            "POST / v=%22%26%2F&k=7",
        ]
    );
    let received = service.received.lock();
    assert!(
        received[0].contains("\r\nX-Id: 7-a/b \"c\"&\r\n") && received[0].contains("\r\nHost: 127.0.0.1:")
    );
    assert!(received[1].contains("\r\nContent-Type: application/json\r\n"));
}

#[test]
fn mistakes_of_a_table_are_named() {
    for (table, expected) in [
        (json!({ "path": "/${kye}" }), "no placeholder `${kye}`"),
        (json!({ "path": "http://elsewhere.invalid/" }), "begins with `/`"),
        (json!({ "path": "/", "method": "GET /x" }), "no method"),
        (json!({ "path": "/", "headers": { "X": "${LINES}" } }), "line break"),
        (json!({ "path": "/", "headers": { "Content-Length": "1" } }), "follows from the body"),
        (json!({ "path": "/", "body": "<a>${value}</a>" }), "cannot be encoded for text/plain"),
        (json!({ "path": "/", "not-found": "404" }), "an outcome is a status"),
        (json!({ "path": "/", "result": "/a" }), "belongs to the requests of workloads"),
        (json!({ "url": "/" }), "unknown field `url`"),
    ] {
        let error = open(1, &json!({ "pay": table }), false).err().unwrap();
        assert!(error.text.starts_with("[requests.pay]: ") && error.text.contains(expected), "{error}");
    }
}

#[tokio::test]
async fn every_framing_of_a_response_is_read() {
    let responses = [
        "HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 7\r\n\r\n{\"v\":1}",
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3;x=y\r\n{\"v\r\n4\r\n\":2}\r\n0\r\nSum: 1\r\n\r\n",
        "HTTP/1.0 200 OK\r\n\r\n{\"v\":3}",
        "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 9\r\n\r\n{\"v\":\"4\"}",
        &response(200, &format!("{{\"v\":5{}}}", " ".repeat(100_000))),
    ];
    let mut service = Service::new(reading(), &responses);
    for value in 1..=5 {
        assert_eq!(service.read().await, Ok(json!({ "value": value })));
    }
}

#[tokio::test]
async fn bad_answers_name_their_cause() {
    let redirect = |status| format!("HTTP/1.1 {status} Any\r\nLocation: /new\r\nContent-Length: 0\r\n\r\n");
    let cases = [
        (response(401, ""), ErrorKind::Setting, "the login is missing or wrong"),
        (redirect(303), ErrorKind::Unknown, "it redirects to /new"),
        (redirect(307), ErrorKind::Unavailable, "it redirects to /new"),
        (response(200, "<html>"), ErrorKind::Unknown, "the answer is no JSON: <html>"),
        (response(200, "{}"), ErrorKind::Unknown, "nothing at /v"),
        (response(503, "busy"), ErrorKind::Unknown, "status 503: busy"),
        (response(404, ""), ErrorKind::NotFound, "status 404"),
        (response(200, &" ".repeat(17 << 20)), ErrorKind::Unknown, "larger than 16 MiB"),
        ("SSH-2.0\r\n\r\n".to_owned(), ErrorKind::Unknown, "no HTTP/1.1"),
    ];
    let mut service = Service::new(reading(), &cases.each_ref().map(|(response, ..)| response));
    for (_, kind, expected) in &cases {
        let error = service.read().await.unwrap_err();
        assert!(error.kind == *kind && error.text.contains(expected), "{error:?}");
    }
    assert_eq!(service.lines(), ["GET /1"; 9]);
}

#[tokio::test]
async fn outcomes_follow_from_status_and_fields() {
    let cas = json!({
        "path": "/${key}",
        "body": ["${from}", "${to}"],
        "precondition-failed": [{ "/swapped": false }, { "status": 400, "/error": "differs" }],
        "refused": 400,
    });
    let cases = [
        (response(200, r#"{"swapped":true}"#), None),
        (response(200, r#"{"swapped":false}"#), Some(ErrorKind::Precondition)),
        (response(400, r#"{"error":"differs"}"#), Some(ErrorKind::Precondition)),
        (response(400, "bad"), Some(ErrorKind::Refused)),
        (response(409, ""), Some(ErrorKind::Unknown)),
        (response(200, "maybe"), Some(ErrorKind::Unknown)),
    ];
    let mut service = Service::new(json!({ "cas": cas }), &cases.each_ref().map(|(response, _)| response));
    for (response, kind) in &cases {
        let outcome = service.ask(json!({ "type": "cas", "key": 1, "from": 2, "to": 3 })).await;
        assert_eq!(outcome.err().map(|error| error.kind), *kind, "{response}");
    }
}

#[tokio::test]
async fn request_on_a_connection_that_the_server_closes_is_not_repeated() {
    let found = response(200, r#"{"v":1}"#);
    let mut service = Service::new(reading(), &[&found, CLOSE, &found]);
    service.read().await.unwrap();
    assert_eq!(service.read().await.unwrap_err().kind, ErrorKind::Unknown);
    assert_eq!(service.lines().len(), 2);
    service.read().await.unwrap();
}

#[tokio::test]
async fn running_service_gets_keys_far_from_those_of_its_users() {
    let mut service = Service::start(&reading(), &[response(404, "")], true);
    service.read().await.unwrap_err();
    let key: i32 = service.lines()[0].strip_prefix("GET /").unwrap().parse().unwrap();
    assert!(key > 1_000_000_000);
}

#[tokio::test]
async fn accounts_are_opened_once_and_read_until_they_stand_still() {
    let tables = json!({
        "open": { "path": "/accounts", "body": { "balance": "${initial}" }, "result": "/id" },
        "transfer": { "path": "/accounts/${from}", "body": { "to": "${to}", "amount": "${amount}" } },
        "balances": { "path": "/accounts/${account}" },
    });
    let bodies = [r#"{"id":"a/"}"#, r#"{"id":9}"#, "", "20", "25", "15", "25", "15", "25"];
    let mut service = Service::new(tables, &bodies.map(|body| response(200, body)));
    service.ask(json!({ "type": "transfer", "from": 0, "to": 1, "amount": 5, "initial": 20 })).await.unwrap();
    let read = service.ask(json!({ "type": "balances", "accounts": [0, 1], "initial": 20 })).await;
    assert_eq!(read, Ok(json!({ "balances": [15, 25] })));
    assert_eq!(
        service.lines()[1..5],
        [
            r#"POST /accounts {"balance":20}"#,
            r#"POST /accounts/a%2F {"amount":5,"to":9}"#,
            "GET /accounts/a%2F",
            "GET /accounts/9"
        ]
    );
}

#[tokio::test]
async fn balances_are_picked_from_a_list() {
    let tables = json!({ "balances": { "path": "/?ids=${accounts}", "result": "/id=${account}/sum" } });
    let mut service = Service::new(tables, &[response(200, r#"[{"id":2,"sum":"7.00"},{"id":0,"sum":33}]"#)]);
    let read = service.ask(json!({ "type": "balances", "accounts": [0, 1, 2], "initial": 20 })).await;
    assert_eq!(read, Ok(json!({ "balances": [33, 20, 7] })));
    assert_eq!(service.lines(), ["GET /?ids=0,1,2"]);
}

#[tokio::test]
async fn mistyped_pointer_is_not_taken_for_lost_transfers() {
    let tables = json!({
        "transfer": { "path": "/transfers", "body": { "from": "${from}", "to": "${to}", "amount": "${amount}" } },
        "balances": { "path": "/accounts", "result": "/id=${account}/summ" },
    });
    let bodies = ["[]", "", r#"[{"id":0,"sum":15},{"id":1,"sum":25}]"#];
    let mut service = Service::new(tables, &bodies.map(|body| response(200, body)));
    let read = json!({ "type": "balances", "accounts": [0, 1], "initial": 20 });
    assert_eq!(service.ask(read.clone()).await, Ok(json!({ "balances": [20, 20] })));
    service.ask(json!({ "type": "transfer", "from": 0, "to": 1, "amount": 5, "initial": 20 })).await.unwrap();
    assert!(service.ask(read).await.unwrap_err().text.contains("has never found an account"));
}
