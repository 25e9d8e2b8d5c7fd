use super::*;
use external::SystemError;
use std::fs;

/// The store, and the lines of its system file that depend on the services.
fn recognised(services: &str, hints: &Hints) -> Result<String, SystemError> {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in [
        ("sentinel.conf", "port 5000\nsentinel monitor main a 6379 2"),
        ("replica.conf", "# port 1\nport 6380\nreplicaof a 6379"),
        ("standby.sh", "#!/bin/sh\npg_basebackup -h a -R\nexec gosu postgres postgres"),
        ("join.sh", "mysql -h b -e \"CHANGE MASTER TO MASTER_HOST='a'\""),
        (
            "Dockerfile",
            "FROM postgres:15\nCOPY entrypoint.sh /\nENTRYPOINT [\"/bin/sh\", \"/entrypoint.sh\"]",
        ),
        (
            "entrypoint.sh",
            "case $1 in etcd) exec \"$@\" ;; esac\netcd --name own &\nexec python3 /patroni.py a.yml",
        ),
    ] {
        fs::write(folder.path().join(name), text).unwrap();
    }
    let services = Outline::in_text(&format!("services: {{{services}}}"), folder.path()).unwrap();
    let Some(found) = recognition::recognise(KNOWN, &services, hints)? else { return Ok(String::new()) };
    let path = folder.path().join("store.toml");
    fs::write(&path, &found.system_file).unwrap();
    SystemFile::read(&path).unwrap_or_else(|error| panic!("{error}\n{}", found.system_file));
    let keys = ["port ", "setup ", "nodes ", "targets ", "data-folder ", "ports."];
    let lines = found.system_file.lines().filter(|line| keys.iter().any(|key| line.starts_with(key)));
    let lines = lines.map(|line| line.replace(['"', '\'', ' '], ""));
    Ok([found.store.name.to_owned()].into_iter().chain(lines).collect::<Vec<_>>().join(" "))
}

#[test]
fn servers_are_told_from_tools_and_helpers() {
    for (services, expected) in [
        ("web: {image: web, command: 'wait-for postgres:5432'}, ui: {image: 'maker/redis-commander'}", ""),
        (
            "a: {image: 'redis:7', volumes: ['v:/data']}, cli: {image: redis, command: redis-cli -h a}",
            "redis port=6379 nodes=[a] data-folder=/data",
        ),
        (
            "a: {image: redis}, b: {image: redis, ports: ['1:1'], command: [redis-server, /c/replica.conf], volumes: ['.:/c:ro']}, \
             s: {image: redis, command: 'sh -c \"cp /c/sentinel.conf /s; redis-server /s --sentinel\"', volumes: ['.:/c:ro']}",
            "redis-sentinel port=6379 nodes=[a,b] targets=[s] ports.b=6380 ports.s=5000",
        ),
        (
            "a: {image: bitnami/valkey}, s: {image: 'docker.io/bitnami/valkey-sentinel:8', scale: 3}",
            "redis-sentinel port=6379 nodes=[a] targets=[s] ports.s=26379",
        ),
        (
            "a: {image: redis, command: --cluster-enabled yes --port 7001}, b: {image: redis, command: --cluster-enabled yes --port 7002}",
            "redis-cluster port=7001 setup= nodes=[a,b] ports.b=7002",
        ),
        (
            "a: {image: redis, scale: 3, command: --cluster-enabled yes}, b: {image: redis, command: redis-cli --cluster create a}",
            "redis-cluster port=6379 nodes=[a]",
        ),
        (
            "a: {image: postgres, command: -c port=5433}, b: {image: postgres, command: /s.sh, volumes: ['./standby.sh:/s.sh']}, \
             pool: {image: bitnami/pgpool}",
            "postgresql port=5433 nodes=[a,b] ports.b=5432",
        ),
        (
            "e: {build: ., image: own, command: etcd --name e}, lb: {image: own, command: haproxy}, a: {image: own}, b: {image: own}",
            "patroni port=5432 nodes=[a,b] targets=[e]",
        ),
        (
            "a: {image: cockroachdb/cockroach, command: 'start --insecure --join=a --sql-addr=a:5'}, \
             b: {image: cockroachdb/cockroach, command: init --insecure}",
            "cockroachdb port=5 nodes=[a]",
        ),
        (
            "a: {image: mysql}, b: {image: mysql}, c: {image: mysql, command: bash /j.sh, volumes: ['./join.sh:/j.sh']}",
            "mysql port=3306 nodes=[a,b]",
        ),
        (
            "a: {image: bitnami/mariadb-galera}, b: {image: mariadb, command: --wsrep-on=ON}",
            "galera port=3306 nodes=[a,b]",
        ),
        (
            "a: {image: 'host:5000/any', entrypoint: /bin/etcd, command: ['--listen-client-urls=http://a:4001,http://b:1']}",
            "etcd port=4001 nodes=[a]",
        ),
        ("a: {image: mongo, scale: 3, command: [--replSet, rs]}", "mongodb port=27017 setup= nodes=[a]"),
        ("a: {image: nats, command: -js -p 1}, b: {image: nats}", "nats port=1 nodes=[a]"),
        ("a: {image: 'rabbitmq:4-management'}", "rabbitmq port=5672 nodes=[a]"),
        (
            "a: {image: zookeeper, environment: {ZOO_SERVERS: 'server.1=a:2888:3888;2182'}}",
            "zookeeper port=2182 nodes=[a]",
        ),
        ("a: {image: hashicorp/consul, command: agent -server -http-port=2}", "consul port=2 nodes=[a]"),
        (
            "a: {image: minio/minio, command: 'server --console-address :9001 /d', volumes: ['v:/d']}, b: {image: minio/mc}",
            "minio port=9000 nodes=[a] data-folder=/d",
        ),
    ] {
        assert_eq!(recognised(services, &Hints::default()).unwrap(), expected, "{services}");
    }
}

#[test]
fn doubt_names_the_flag_that_decides() {
    let store = |name: &str| Hints { store: Some(name.to_owned()), ..Hints::default() };
    let node = |hints: Hints| Hints { nodes: vec!["b".to_owned()], ..hints };
    let sets = "a: {image: mongo, command: --replSet x}, b: {image: mongo, command: --replSet y}";
    for (services, given, flag, answer, expected) in [
        (
            "a: {image: redis}, b: {image: postgres}",
            Hints::default(),
            "--store",
            store("postgresql"),
            "postgresql",
        ),
        (
            "a: {image: redis}, b: {image: redis}",
            Hints::default(),
            "--nodes-from",
            node(Hints::default()),
            "redis",
        ),
        (sets, Hints::default(), "--nodes-from", node(Hints::default()), "mongodb"),
        ("b: {image: own}", store("mysql"), "--nodes-from", node(store("mysql")), "mysql"),
    ] {
        assert!(recognised(services, &given).unwrap_err().to_string().ends_with(flag), "{services}");
        let found = recognised(services, &answer).unwrap();
        assert!(found.starts_with(expected) && found.contains("nodes=[b]"), "{found}");
    }
}

#[test]
fn every_example_with_a_compose_table_is_known() {
    let folders = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("stores")).unwrap().flatten();
    for folder in folders.filter(|folder| folder.path().join("compose.toml").exists()) {
        assert!(KNOWN.iter().any(|store| folder.file_name() == store.name), "{folder:?}");
    }
}
