//! Registers and lists in an embedded Hiqlite. `adapter.py` describes the protocol.

use std::collections::BTreeMap;
use std::time::Duration;

use hiqlite::{Client, LogSync, Node, NodeConfig, Param, Row};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::signal::unix::{SignalKind, signal};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

const SCHEMA: &str = "CREATE TABLE IF NOT EXISTS kv (key TEXT PRIMARY KEY, value TEXT, swapped INTEGER)";

fn env(name: &str) -> String {
    std::env::var(name).unwrap_or_else(|_| panic!("{name} is not set"))
}

fn config() -> Result<NodeConfig> {
    let port: u16 = env("PORT").parse()?;
    let node = |(id, ip)| Node {
        id,
        addr_raft: format!("{ip}:{}", port + 1),
        addr_api: format!("{ip}:{}", port + 2),
    };
    Ok(NodeConfig {
        node_id: env("NUMBER").parse()?,
        nodes: (1..).zip(env("IPS").split(' ')).map(node).collect(),
        listen_addr_api: env("IP").into(),
        listen_addr_raft: env("IP").into(),
        data_dir: env("DATA").into(),
        wal_sync: LogSync::try_from(env("SYNC").as_str())?,
        wal_size: env("WAL_BYTES").parse()?,
        raft_config: NodeConfig::default_raft_config(env("SNAPSHOT_ENTRIES").parse()?),
        secret_raft: "only-for-a-test-cluster".into(),
        secret_api: "only-for-a-test-cluster".into(),
        ..NodeConfig::default()
    })
}

async fn select<'a>(client: &'a Client, sql: &'static str, params: Vec<Param>) -> Result<Vec<Row<'a>>> {
    if env("READ") == "local" {
        return Ok(client.query_raw(sql, params).await?);
    }
    Ok(client.query_consistent(sql, params).await?)
}

async fn update<'a>(client: &'a Client, sql: &'static str, params: Vec<Param>) -> Result<Vec<Row<'a>>> {
    client.execute_returning(sql, params).await?.into_iter().map(|row| Ok(row?)).collect()
}

/// Uses a single statement, because Hiqlite's transactions return no rows. A list has a line per element.
async fn transact(client: &Client, txn: &Value) -> Result<Value> {
    let mut steps: Vec<(String, Value, Value)> = serde_json::from_value(txn.clone())?;
    let mut suffixes = BTreeMap::<String, String>::new();
    for (action, key, value) in &steps {
        let suffix = suffixes.entry(key.to_string()).or_default();
        if action == "append" {
            *suffix += &format!("{value}\n");
        }
    }
    let params = vec![json!(suffixes).to_string().into()];
    let rows = if suffixes.values().all(String::is_empty) {
        select(client, "SELECT key, value FROM kv WHERE key IN (SELECT key FROM json_each(?1))", params)
            .await?
    } else {
        let sql = "INSERT INTO kv (key, value) SELECT key, value FROM json_each(?1) WHERE true
                   ON CONFLICT DO UPDATE SET value = value || excluded.value RETURNING key, value";
        update(client, sql, params).await?
    };
    let mut lists = BTreeMap::<String, Vec<Value>>::new();
    for mut row in rows {
        let text: String = row.get("value");
        let list: serde_json::Result<_> = text.lines().map(serde_json::from_str).collect();
        lists.insert(row.get("key"), list?);
    }
    // The rows are the final state. Undoing the later appends gives the result of each read.
    for (action, key, value) in steps.iter_mut().rev() {
        let list = lists.entry(key.to_string()).or_default();
        if action == "append" {
            list.pop();
        } else {
            *value = json!(list);
        }
    }
    Ok(json!({"txn": steps}))
}

async fn answer(client: &Client, request: &Value) -> Result<Value> {
    let params = |names: &[&str]| names.iter().map(|name| request[name].to_string().into()).collect();
    let absent = json!({"code": 20, "text": "the key does not exist"});
    Ok(match request["type"].as_str().unwrap_or_default() {
        "read" => {
            match select(client, "SELECT value FROM kv WHERE key = ?1", params(&["key"])).await?.pop() {
                Some(mut row) => json!({"value": row.get::<String>("value").parse::<Value>()?}),
                None => absent,
            }
        }
        "write" => {
            client.execute("REPLACE INTO kv (key, value) VALUES (?1, ?2)", params(&["key", "value"])).await?;
            json!({})
        }
        "cas" => {
            let sql = "UPDATE kv SET swapped = value = ?2, value = iif(value = ?2, ?3, value)
                       WHERE key = ?1 RETURNING swapped";
            let row = update(client, sql, params(&["key", "from", "to"])).await?.pop();
            match row.map(|mut row| row.get::<i64>("swapped")) {
                Some(0) => json!({"code": 22, "text": "the value differs"}),
                Some(_) => json!({}),
                None => absent,
            }
        }
        "txn" => transact(client, &request["txn"]).await?,
        "leader" if client.metrics_db().await?.state.is_leader() => json!({}),
        "leader" => json!({"code": 11, "text": "not the leader"}),
        "metrics" => json!(client.metrics_db().await?),
        _ => json!({"code": 10, "text": "unknown request"}),
    })
}

async fn serve(client: Client, mut stream: TcpStream) -> Result<()> {
    let (reader, mut writer) = stream.split();
    let mut lines = BufReader::new(reader).lines();
    while let Some(line) = lines.next_line().await? {
        let result = answer(&client, &line.parse()?).await;
        let reply = result.unwrap_or_else(|error| json!({"code": 13, "text": error.to_string()}));
        writer.write_all(format!("{reply}\n").as_bytes()).await?;
    }
    Ok(())
}

#[tokio::main(worker_threads = 2)]
async fn main() -> Result<()> {
    let level: tracing_subscriber::filter::LevelFilter = env("LOG_LEVEL").parse()?;
    tracing_subscriber::fmt().with_max_level(level).init();
    let client = hiqlite::start_node(config()?).await?;
    let mut terminate = signal(SignalKind::terminate())?;
    // Hiqlite's examples run their migrations at each start, too.
    let migrator = client.clone();
    tokio::spawn(async move {
        while migrator.execute(SCHEMA, vec![]).await.is_err() {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    });
    let listener = TcpListener::bind(format!("{}:{}", env("IP"), env("PORT"))).await?;
    let mut health_check = tokio::time::interval(Duration::from_millis(200));
    loop {
        tokio::select! {
            accepted = listener.accept() => drop(tokio::spawn(serve(client.clone(), accepted?.0))),
            // After a fatal error of Raft, the client would hide it by passing requests on to the leader.
            _ = health_check.tick() => client.metrics_db().await?.running_state?,
            _ = terminate.recv() => return Ok(client.shutdown().await?),
        }
    }
}
