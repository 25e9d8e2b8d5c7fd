//! The driver against a real Redis that was running before.

use crate::skip;
use crate::support::folder::Folder;
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

const PASSWORD: &str = "right-password";

struct Redis {
    process: Child,
    port: String,
}

impl Redis {
    fn start(dir: &Folder) -> Option<Redis> {
        let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let port = address.port().to_string();
        let mut command = Command::new("redis-server");
        command.args([
            "--bind",
            "127.0.0.1",
            "--port",
            &port,
            "--requirepass",
            PASSWORD,
            "--maxmemory",
            "1gb",
        ]);
        let Ok(process) = command.current_dir(dir.join("")).stdout(Stdio::null()).spawn() else {
            skip("Redis is missing; on Debian: apt-get install redis-server");
            return None;
        };
        let mut redis = Redis { process, port };
        while TcpStream::connect(address).is_err() {
            assert!(redis.process.try_wait().unwrap().is_none(), "redis-server has ended");
            std::thread::sleep(Duration::from_millis(20));
        }
        Some(redis)
    }

    fn ask(&self, words: &[&str]) -> String {
        let output = Command::new("redis-cli")
            .env("REDISCLI_AUTH", PASSWORD)
            .args(["-p", &self.port])
            .args(words)
            .output();
        String::from_utf8(output.unwrap().stdout).unwrap().trim().to_owned()
    }

    fn flags(&self, password: &str) -> String {
        format!("--endpoints 127.0.0.1:{} --user :{password}", self.port)
    }
}

impl Drop for Redis {
    fn drop(&mut self) {
        let _ = self.process.kill().and_then(|()| self.process.wait());
    }
}

#[test]
fn runs_and_benches_leave_a_running_redis_as_it_was() {
    let dir = Folder::new();
    let Some(redis) = Redis::start(&dir) else { return };
    redis.ask(&["SET", "theirs", "kept"]);
    let store = format!("--store redis {}", redis.flags(PASSWORD));
    dir.run(&format!("run --store redis {}", redis.flags("wrong-password")))
        .refuses("refused the login: WRONGPASS");
    dir.run(&format!("run {store} --env DATABASE=99")).refuses("has no DATABASE 99");
    dir.run(&format!("run {store} --workload lin-kv+bank+txn-list-append --time-limit 3s")).exits(0);

    let load = "--rate 200 --keys 50 --warmup 0s --time-limit 1s";
    let bench = |flags: String, out: &str, names: &[&str]| {
        let results = dir.results(out, &dir.run(&format!("bench {flags} {load} --out {out}")));
        assert_eq!(results["all"]["failed"], 0, "{}", results["error"]);
        assert!(names.iter().all(|name| results["ops"][name]["ok"].as_u64() > Some(0)), "{}", results["ops"]);
    };
    let names = ["put", "insert", "get", "rmw", "stm", "scan"];
    bench(format!("{store} --workload mix --mix {}", names.join(",")), "mix", &names);
    dir.write(
        "own.toml",
        "port = 1\nstart = 'false'\ndriver = 'redis'\n[requests.look]\ncommand = ['GET', '${NAMESPACE}:${key}']\n\
         [requests.count]\ncommand = ['INCRBY', '${NAMESPACE}:${key}', '${n}']\ndraw = { n = [-5, 5] }",
    );
    bench(format!("--system-file own.toml {}", redis.flags(PASSWORD)), "own", &["look", "count"]);
    assert_eq!(redis.ask(&["KEYS", "*"]), "theirs");
}
