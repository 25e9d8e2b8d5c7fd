use super::*;
use crate::{Address, Argument, Driver, Error, ErrorKind, NamedRequest, Request, Settings};
use async_trait::async_trait;
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::sync::Arc;

/// Servers whose port is their number. They record the first word of each statement.
#[derive(Default)]
struct Script {
    primary: u16,
    /// The word of the statement that fails.
    failure: Option<(&'static str, ErrorKind)>,
    log: Vec<String>,
}

struct Server {
    port: u16,
    script: Arc<Mutex<Script>>,
}

#[async_trait]
impl Protocol for Arc<Mutex<Script>> {
    async fn connect(&self, address: &Address) -> Result<Box<dyn Connection>, Error> {
        Ok(Box::new(Server { port: address.port, script: Arc::clone(self) }))
    }
}

#[async_trait]
impl Connection for Server {
    fn is_usable(&mut self) -> bool {
        true
    }

    async fn query(&mut self, sql: &str, _rows: &mut Rows) -> Result<(), Error> {
        let word = sql.split(' ').next().unwrap();
        let mut script = self.script.lock();
        script.log.push(format!("{word}@{}", self.port));
        match script.failure {
            Some((failing, kind)) if failing == word => Err(Error::new(kind, "scripted")),
            _ => Ok(()),
        }
    }

    async fn execute(
        &mut self,
        statement: &Statement,
        _: &[Argument<'_>],
        rows: &mut Rows,
    ) -> Result<(), Error> {
        self.query(&statement.text, rows).await
    }

    async fn begin(&mut self, _isolation: Option<Isolation>) -> Result<(), Error> {
        self.query("BEGIN", &mut Rows::default()).await
    }

    async fn is_standby(&mut self) -> Result<bool, Error> {
        Ok(self.port != self.script.lock().primary)
    }

    async fn version(&mut self) -> Result<String, Error> {
        Ok(String::new())
    }
}

fn three_nodes(variables: &[(&str, &str)]) -> Settings {
    Settings {
        nodes: (0..3).map(|port| Address { host: "node".to_owned(), port }).collect(),
        namespace: "assay".to_owned(),
        variables: variables.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect(),
        ..Settings::default()
    }
}

type SharedScript = Arc<Mutex<Script>>;

fn scripted(settings: Settings) -> Result<(Arc<dyn Driver>, SharedScript), Error> {
    let script = SharedScript::default();
    Ok((open(settings, &crate::postgresql::DIALECT, Box::new(Arc::clone(&script)))?, script))
}

/// Returns the kind of the error, and the statements that were sent.
async fn send(
    driver: &dyn Driver,
    script: &Mutex<Script>,
    node: usize,
    body: Value,
) -> (Option<ErrorKind>, String) {
    let outcome = driver.connect(node).await.unwrap().request(Request(&body)).await;
    (outcome.err().map(|error| error.kind), std::mem::take(&mut script.lock().log).join(" "))
}

#[tokio::test]
async fn only_a_sent_commit_leaves_a_transaction_in_doubt() {
    use ErrorKind::{Conflict, Unavailable, Unknown};
    let (driver, script) = scripted(three_nodes(&[])).unwrap();
    for (failure, kind, statements) in [
        (("BEGIN", Unknown), Unavailable, "BEGIN@0"),
        (("INSERT", Unknown), Unavailable, "BEGIN@0 INSERT@0"),
        (("INSERT", Conflict), Conflict, "BEGIN@0 INSERT@0 ROLLBACK@0"),
        (("COMMIT", Conflict), Conflict, "BEGIN@0 INSERT@0 COMMIT@0 ROLLBACK@0"),
        (("COMMIT", Unknown), Unknown, "BEGIN@0 INSERT@0 COMMIT@0"),
    ] {
        script.lock().failure = Some(failure);
        let sent = send(&*driver, &script, 0, json!({ "type": "txn", "txn": [["append", 1, 2]] })).await;
        assert_eq!(sent, (Some(kind), statements.to_owned()));
    }
}

#[tokio::test]
async fn clients_of_a_standby_follow_the_primary() {
    for (variables, expected) in [
        (&[][..], ["SELECT@0", "INSERT@0", "SELECT@2", "INSERT@2"]),
        (&[("READ_FROM", "any")], ["SELECT@1", "INSERT@0", "SELECT@1", "INSERT@2"]),
        (&[("MULTI_PRIMARY", "yes")], ["SELECT@1", "INSERT@1", "SELECT@1", "INSERT@1"]),
    ] {
        let (driver, script) = scripted(three_nodes(variables)).unwrap();
        let mut statements = Vec::new();
        for primary in [0, 2] {
            script.lock().primary = primary;
            for body in [json!({ "type": "read" }), json!({ "type": "add", "element": 1 })] {
                statements.push(send(&*driver, &script, 1, body).await.1);
            }
        }
        assert_eq!(statements, expected, "{variables:?}");
    }
}

#[test]
fn request_of_selects_needs_no_room() {
    let requests = json!([{ "sql": " select 1" }, { "sql": ["SELECT 1", "DELETE FROM t"] }]);
    let settings = Settings { requests: serde_json::from_value(requests).unwrap(), ..three_nodes(&[]) };
    let (driver, _) = scripted(settings).unwrap();
    assert!(driver.only_reads(0) && !driver.only_reads(1));
}

#[test]
fn wrong_settings_are_named() {
    let named = |fields: Value| {
        let request = NamedRequest { name: "pay".to_owned(), ..serde_json::from_value(fields).unwrap() };
        Settings { requests: vec![request], ..three_nodes(&[]) }
    };
    for (settings, text) in [
        (three_nodes(&[("ISOLATION", "serializable; DROP TABLE t")]), "write one of serializable,"),
        (three_nodes(&[("READ_FROM", "standby")]), "write primary or any"),
        (named(json!({ "sql": "SELECT ${kye}" })), "[requests.pay]: there is no placeholder `${kye}`"),
        (named(json!({ "sql": ["begin;", "SELECT 1"] })), "leave out BEGIN"),
        (named(json!({ "sql": [] })), "has no statement"),
        (named(json!({ "sql": 1 })), "a statement, or a list"),
        (named(json!({ "query": "SELECT 1" })), "unknown field `query`"),
    ] {
        let error = scripted(settings).err().unwrap();
        assert!(error.text.contains(text), "{error}");
    }
}
