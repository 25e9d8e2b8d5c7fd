//! The SQL drivers against real servers.

use crate::skip::skip;
use drivers::{
    Address, Argument, Driver, DriverName, Error, ErrorKind, Operation, Request, Session, Settings,
};
use held_port::HeldPort;
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, Uid};
use serde_json::{Value, json};
use std::os::unix::fs::{PermissionsExt, chown};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{env, fs};
use tempfile::TempDir;

const NOBODY: u32 = 65534;
const PASSWORD: &str = "se'cret pass";
const LIMIT: Duration = Duration::from_secs(120);

struct Server {
    driver: &'static str,
    folder: TempDir,
    port: HeldPort,
    /// With the signal that ends it at once.
    process: Option<(Child, Signal)>,
}

impl Server {
    fn new(driver: &'static str) -> Server {
        let folder = tempfile::tempdir().unwrap();
        let port = HeldPort::any().unwrap();
        let server = Server { driver, folder, port, process: None };
        hand_over(server.folder.path());
        for name in ["own", "other"] {
            let pair = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
            server.write(&format!("{name}.pem"), &pair.cert.pem());
            server.write(&format!("{name}.key"), &pair.signing_key.serialize_pem());
        }
        server
    }

    fn path(&self, name: &str) -> String {
        self.folder.path().join(name).display().to_string()
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.folder.path().join(name);
        fs::write(&path, text).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
        hand_over(&path);
    }

    /// `@` in the arguments stands for the server's folder.
    fn command(&self, program: &Path, arguments: &str) -> Command {
        let mut command = Command::new(program);
        command.args(arguments.split(' ').map(|word| word.replace('@', &self.path(""))));
        command.current_dir(self.folder.path()).stdout(Stdio::null());
        if Uid::effective().is_root() {
            command.uid(NOBODY).gid(NOBODY);
        }
        command
    }

    fn prepare(&self, program: &Path, arguments: &str) {
        let output = self.command(program, arguments).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }

    async fn start(&mut self, program: &Path, arguments: &str, signal: Signal) {
        let log = fs::File::create(self.path("log")).unwrap();
        let arguments = format!("{arguments} --port={}", self.port.address().port());
        self.process = Some((self.command(program, &arguments).stderr(log).spawn().unwrap(), signal));
        let begun = Instant::now();
        while let Err(error) = self.open(&[], &[]).set_up().await {
            let is_running = self.process.as_mut().unwrap().0.try_wait().unwrap().is_none();
            let may_start = is_running && error.kind != ErrorKind::Setting && begun.elapsed() < LIMIT;
            assert!(may_start, "{error}\n{}", fs::read_to_string(self.path("log")).unwrap());
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Has a named request for each of `sql`. Its workload is a set, unless the variable `WORKLOAD` names another.
    fn open(&self, variables: &[(&str, &str)], sql: &[Value]) -> Arc<dyn Driver> {
        let variables = [("LOGIN", "owner"), ("PASSWORD", PASSWORD)].iter().chain(variables);
        let mut settings = Settings {
            nodes: vec![Address { host: "127.0.0.1".to_owned(), port: self.port.address().port() }],
            namespace: "assay_1".to_owned(),
            variables: variables.map(|(name, value)| (name.to_string(), value.to_string())).collect(),
            requests: sql.iter().map(|sql| serde_json::from_value(json!({ "sql": sql })).unwrap()).collect(),
            ..Settings::default()
        };
        settings.workloads.extend(settings.variables.remove("WORKLOAD"));
        DriverName::try_from(self.driver.to_owned()).unwrap().open(settings).unwrap()
    }

    /// Sends a named request with the key 7 and a value that would break a statement if it were pasted.
    async fn named(&self, sql: Value) -> Result<usize, Error> {
        let arguments = &[Argument::Integer(7), Argument::Text("'); --\\"), Argument::Integer(0)];
        let mut session = Session::new(self.open(&[], &[sql]), 0, LIMIT);
        session.execute(Operation::Named { index: 0, arguments }, &mut Vec::new()).await
    }

    async fn refuses_login(&self, variables: &[(&str, &str)], cause: &str) {
        let error = self.open(variables, &[]).set_up().await.unwrap_err();
        assert!(error.kind == ErrorKind::Setting && error.text.contains(cause), "{variables:?}: {error:?}");
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if let Some((mut process, signal)) = self.process.take()
            && process.try_wait().unwrap().is_none()
        {
            kill(Pid::from_raw(process.id().cast_signed()), signal).unwrap();
            process.wait().unwrap();
        }
    }
}

fn hand_over(path: &Path) {
    if Uid::effective().is_root() {
        chown(path, Some(NOBODY), Some(NOBODY)).unwrap();
    }
}

fn find(program: &str) -> Option<PathBuf> {
    let debian = fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let mut folders: Vec<PathBuf> = env::split_paths(&env::var_os("PATH")?).collect();
    folders.extend(debian.map(|version| version.path().join("bin")).chain(["/usr/sbin".into()]));
    folders.into_iter().find_map(|folder| folder.join(program).canonicalize().ok())
}

async fn answers_workloads(server: &Server, variables: &[(&str, &str)]) {
    let driver = server.open(variables, &[]);
    driver.set_up().await.unwrap();
    let long = "x,".repeat(40_000);
    let set = json!([
        [{ "type": "read", "key": 1 }, 20],
        [{ "type": "write", "key": 1, "value": long }, null],
        [{ "type": "read", "key": 1 }, { "value": long }],
        [{ "type": "cas", "key": 1, "from": long.to_uppercase(), "to": 2 }, 22],
        [{ "type": "cas", "key": 1, "from": long, "to": 2 }, null],
        [{ "type": "cas", "key": 1, "from": 2, "to": 2 }, null],
        [{ "type": "txn", "txn": [["r", 2, null], ["append", 2, 5], ["append", 2, "a,b"], ["r", 2, null], ["w", 3, 6], ["r", 3, null]] },
         { "txn": [["r", 2, null], ["append", 2, 5], ["append", 2, "a,b"], ["r", 2, [5, "a,b"]], ["w", 3, 6], ["r", 3, 6]] }],
        [{ "type": "add", "element": 4 }, null],
        [{ "type": "add", "element": 4 }, null],
        [{ "type": "read" }, { "value": [4] }],
        [{ "type": "transfer", "from": 1, "to": 0, "amount": 6, "initial": 10 }, null],
        [{ "type": "transfer", "from": 1, "to": 0, "amount": 6, "initial": 10 }, 22],
        [{ "type": "balances", "accounts": [0, 1, 2], "initial": 10 }, { "balances": [16, 4, 10] }],
        [{ "type": "acquire", "key": 1, "holder": 1 }, null],
        [{ "type": "acquire", "key": 1, "holder": 2 }, 22],
        [{ "type": "release", "key": 1, "holder": 2 }, 22],
        [{ "type": "release", "key": 1, "holder": 1 }, null],
        [{ "type": "select_insert", "key": 1, "low": 0, "high": 5, "row": 3 }, { "rows": [], "again": [3] }],
        [{ "type": "select", "key": 1, "low": 4, "high": 5 }, { "rows": [] }],
        [{ "type": "enqueue" }, 10],
    ]);
    let counter = json!([
        [{ "type": "read" }, { "value": 0 }],
        [{ "type": "add", "delta": 3 }, null],
        [{ "type": "add", "delta": -5 }, null],
        [{ "type": "read" }, { "value": -2 }],
    ]);
    for (workload, script) in [("g-set", set), ("pn-counter", counter)] {
        let mut session =
            Session::new(server.open(&[variables, &[("WORKLOAD", workload)]].concat(), &[]), 0, LIMIT);
        for step in script.as_array().unwrap() {
            let outcome = session.request(Request(&step[0])).await;
            let answer = outcome.clone().unwrap_or_else(|error| error.kind.code().into());
            assert_eq!(answer, step[1], "{}: {:?}", step[0]["type"], outcome.err());
        }
    }
    driver.clean_up().await.unwrap();
    let read = Session::new(driver, 0, LIMIT).request(Request(&json!({ "type": "read" }))).await;
    assert_eq!(read.unwrap_err().kind, ErrorKind::Refused);
}

async fn serves_a_bench(server: &Server) {
    let driver = server.open(&[], &[]);
    driver.set_up().await.unwrap();
    let insert = "INSERT INTO ${NAMESPACE}.records VALUES (${key}, ${value})";
    assert_eq!(server.named(json!([insert, insert])).await.unwrap_err().kind, ErrorKind::Refused);
    assert!(server.named(json!([insert, "SELECT ${value}, NULL, now(), 1.5"])).await.unwrap() > 0);
    let quoted = server.named(json!("SELECT '${value}'")).await.unwrap_err();
    assert!(quoted.text.contains("without quotes"), "{quoted}");
    let huge = server.named(json!("SELECT repeat('x', 8000000) FROM information_schema.columns")).await;
    assert!(huge.unwrap_err().text.contains("larger than 64 MiB"));

    let mut session = Session::new(Arc::clone(&driver), 0, LIMIT);
    let mut found = Vec::new();
    for operation in [
        Operation::Get { key: 7 },
        Operation::Put { key: 7, value: "a" },
        Operation::Cas { key: 7, from: "a", to: "b" },
        Operation::Get { key: 7 },
        Operation::Scan { key: 0, count: 10 },
        Operation::Delete { key: 7 },
    ] {
        session.execute(operation, &mut found).await.unwrap();
    }
    assert_eq!(found, b"'); --\\b");
    assert_eq!(
        session.execute(Operation::Get { key: 7 }, &mut found).await.unwrap_err().kind,
        ErrorKind::NotFound
    );
    assert!(Session::new(driver, 0, LIMIT).leads().await.unwrap());
}

async fn checks_logins(server: &Server) {
    server.refuses_login(&[("PASSWORD", "wrong")], "--user NAME:PASSWORD").await;
    server.refuses_login(&[("PASSWORD", "")], "--user NAME:PASSWORD").await;
    server.refuses_login(&[("DATABASE", "absent")], "absent").await;
    server.refuses_login(&[("TLS_CA", &server.path("other.pem"))], "certificate is refused").await;
    server.open(&[("TLS_CA", &server.path("own.pem"))], &[]).set_up().await.unwrap();
}

#[tokio::test]
async fn postgresql() {
    let Some(initdb) = find("initdb") else { return skip("PostgreSQL is not installed") };
    let mut server = Server::new("postgresql");
    server.write("password", PASSWORD);
    server.write("hba", "host all old 127.0.0.1/32 md5\nhost all all 127.0.0.1/32 scram-sha-256\n");
    server.prepare(&initdb, "-D @data -U owner -A scram-sha-256 --pwfile @password --locale C --no-sync");
    let arguments = "-D @data -h 127.0.0.1 -k @ -F --hba_file=@hba --ssl=on --ssl_cert_file=@own.pem --ssl_key_file=@own.key \
                     --synchronous_standby_names=absent --synchronous_commit=local";
    server.start(&initdb.with_file_name("postgres"), arguments, Signal::SIGQUIT).await;
    answers_workloads(&server, &[]).await;
    serves_a_bench(&server).await;
    checks_logins(&server).await;
    let role = json!(["SET LOCAL password_encryption = md5", "CREATE ROLE old LOGIN PASSWORD 'old'"]);
    server.named(role).await.unwrap();
    server.refuses_login(&[("LOGIN", "old"), ("PASSWORD", "old")], "the tables cannot be created").await;

    // The commit waits for a standby that does not exist, until another session cancels that wait.
    let commit = server
        .named(json!(["SET LOCAL synchronous_commit = on", "INSERT INTO ${NAMESPACE}.elements VALUES (1)"]));
    let cancel = async {
        let sql = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
        while server.named(json!(sql)).await.unwrap() == 0 {}
    };
    let error = tokio::join!(commit, cancel).0.unwrap_err();
    assert!(error.kind == ErrorKind::Unknown && error.text.contains("synchronous replication"), "{error:?}");
}

/// Takes the first `mysqld`, which may be MySQL's or MariaDB's.
#[tokio::test]
async fn mysql() {
    let Some(mysqld) = find("mysqld").or_else(|| find("mariadbd")) else {
        return skip("neither MySQL nor MariaDB is installed");
    };
    let mut server = Server::new("mysql");
    let options = "--no-defaults --datadir=@data --tmpdir=@ --innodb-buffer-pool-size=32M --innodb-flush-log-at-trx-commit=0";
    match find("mariadb-install-db") {
        Some(install) if mysqld.ends_with("mariadbd") => {
            server.prepare(&install, &format!("{options} --innodb-log-file-size=8M --skip-test-db"));
        }
        _ => server.prepare(&mysqld, &format!("{options} --initialize-insecure")),
    }
    let password = PASSWORD.replace('\'', "''");
    let statements = format!(
        "CREATE USER owner IDENTIFIED BY '{password}';\nGRANT ALL ON *.* TO owner;\n\
         CREATE DATABASE shop;\nCREATE USER clerk IDENTIFIED BY 'clerk';\nGRANT ALL ON shop.* TO clerk;\n"
    );
    server.write("init.sql", &statements);
    let arguments = format!(
        "{options} --bind-address=127.0.0.1 --socket=socket --loose-mysqlx=OFF --loose-innodb-log-file-size=8M --init-file=@init.sql \
         --ssl-cert=@own.pem --ssl-key=@own.key --autocommit=0"
    );
    server.start(&mysqld, &arguments, Signal::SIGKILL).await;
    answers_workloads(&server, &[]).await;
    let certificate = server.path("own.pem");
    let clerk = [("LOGIN", "clerk"), ("PASSWORD", "clerk"), ("DATABASE", "shop"), ("TLS_CA", &certificate)];
    answers_workloads(&server, &clerk).await;
    server.refuses_login(&clerk[..2], "the tables cannot be created").await;
    serves_a_bench(&server).await;
    checks_logins(&server).await;

    // A replica is no primary, even if it takes writes.
    let old = server.named(json!("CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = 1")).await;
    if old.is_err() {
        server
            .named(json!("CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = 1"))
            .await
            .unwrap();
    }
    assert!(!Session::new(server.open(&[], &[]), 0, LIMIT).leads().await.unwrap());
}
