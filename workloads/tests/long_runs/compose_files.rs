//! Tests runs of a user's compose files. They are skipped with a message if this machine lacks root or docker.

use crate::compose::{PATIENCE, Run, docker, wait_for};
use std::assert_matches;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};
use std::time::Instant;

/// The store of `assay init` as the service `db`, in a profile. `peer` knocks at its IPv6 address, and fails at its first
/// start. The image is empty, and the containers take Python from this machine.
const USERS_FILE: &str = r#"
x-python: &python
  image: ${IMAGE}
  volumes: ["/usr:/usr:ro", "/lib:/lib:ro", "/lib64:/lib64:ro", ".:/app:ro"]
  networks: [front, back]
  restart: always
services:
  db:
    <<: *python
    profiles: [store]
    command: [/usr/bin/python3, /app/server.py]
    environment: {DATA: /data, IP: 0.0.0.0, PORT: 37000, SYNC: "yes"}
  peer:
    <<: *python
    command:
      - /usr/bin/python3
      - -uc
      - |
        import os, socket, time
        if not os.path.exists("/ran"):
            open("/ran", "w"), exit(1)
        listener = socket.create_server(("", 37001))
        while True:
            try:
                with socket.socket(socket.AF_INET6) as knock:
                    knock.settimeout(0.5), knock.connect(("db", 37002))
            except OSError as error:
                print(type(error).__name__), time.sleep(0.1)
networks:
  front: {}
  back: {enable_ipv6: true, ipam: {config: [{subnet: "${SUBNET}"}]}}
"#;

/// A second file, as an editor on Windows saves it.
const USERS_OVERRIDE: &str = "\u{feff}services:\r\n  db: {volumes: ['data:/data']}\r\n  peer: {deploy: {replicas: 2}}\r\nvolumes: {data: {}}\r\n";

/// A folder with these files, and their image.
struct UsersProject {
    folder: tempfile::TempDir,
    image: String,
    subnet: String,
}

impl UsersProject {
    /// `number` separates the tests. Returns `None`, with a message, if something is missing.
    fn new(number: u32) -> Option<UsersProject> {
        let script =
            "[ $(id -u) = 0 ] && [ -x /usr/bin/python3 ] && [ -e /lib64 ] && [ -e /proc/net/if_inet6 ] &&
            [ -e /dev/loop-control ] && { docker compose version || docker-compose version; } &&
            tar c --files-from /dev/null | docker import - $0";
        let pid = std::process::id();
        let image = format!("assay-test-{pid}:{number}");
        if !Command::new("sh").args(["-c", script, &image]).output().unwrap().status.success() {
            crate::skip("a user's compose file needs root, docker, compose, IPv6, loop devices and Python");
            return None;
        }
        let subnet = format!("fd36:a55a:{:x}:{number}::/64", pid % 0x10000);
        let project = UsersProject { folder: tempfile::tempdir().unwrap(), image, subnet };
        assert!(project.assay("init").status().unwrap().success());
        let adapter = "#!/bin/sh\nexport PORT=37000\n\
            until python3 -c \"import socket; socket.create_connection(('$IP', $PORT))\"; do sleep 0.1; done\n\
            exec python3 adapter.py\n";
        for (name, text) in [("a.yml", USERS_FILE), ("b.yml", USERS_OVERRIDE), ("adapter", adapter)] {
            fs::write(project.folder.path().join(name), text).unwrap();
        }
        fs::set_permissions(project.folder.path().join("adapter"), fs::Permissions::from_mode(0o755))
            .unwrap();
        Some(project)
    }

    fn assay(&self, arguments: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_assay"));
        command.args(arguments.split_whitespace()).current_dir(&self.folder).stdout(Stdio::null());
        command.env("IMAGE", &self.image).env("SUBNET", &self.subnet);
        command
    }

    fn run(&self, arguments: &str) -> Run {
        let files = "--compose-file a.yml --compose-file b.yml --nodes-from db --adapter ./adapter";
        Run(self
            .assay(&format!("run {files} -w lin-kv --rate 30 --seed 1 --out out {arguments}"))
            .spawn()
            .unwrap())
    }

    fn write(&self, file: &str, text: &str) {
        fs::write(self.folder.path().join(file), text).unwrap();
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.folder.path().join("out").join(file)).unwrap_or_default()
    }
}

impl Drop for UsersProject {
    fn drop(&mut self) {
        docker(&["rmi", &self.image]);
    }
}

/// The containers, networks, volumes, mounts, loop devices and folders of the run with this process id.
fn parts_of(pid: u32) -> Vec<String> {
    let script =
        "docker ps -a; docker network ls; docker volume ls; cat /proc/mounts; losetup -a; ls /var/tmp";
    let listed = Command::new("sh").args(["-c", script]).output().unwrap().stdout;
    let name = format!("assay-{pid}-");
    String::from_utf8_lossy(&listed).lines().filter(|line| line.contains(&name)).map(str::to_owned).collect()
}

#[test]
fn partition_of_a_users_file_cuts_ipv6_between_replicas() {
    let Some(project) = UsersProject::new(1) else { return };
    let mut run = project.run("--targets peer --faults partition-one --fault-time 2s --time-limit 5s");
    // A busy machine may serve too little for a verdict.
    assert_matches!(run.0.wait().unwrap().code(), Some(0 | 3));
    let history = checker::History::load(&project.folder.path().join("out/lin-kv/history.jsonl")).unwrap();
    assert!(history.operations().iter().any(|operation| operation.is_ok()));
    assert!(history.faults().first().is_some_and(|fault| fault.end.is_some()), "{:?}", history.faults());
    // Whichever node is cut off, one of the peers loses `db`, and finds it again.
    let logs = ["nodes/peer-1.log", "nodes/peer-2.log"].map(|log| project.read(log));
    let healed =
        |log: &String| log.rsplit_once("TimeoutError").is_some_and(|(_, rest)| rest.contains("Refused"));
    assert!(logs.iter().any(healed), "{logs:?}");
    assert!(project.read("results.json").contains("before the load, the service `peer` was restarted"));
    assert_eq!(parts_of(run.0.id()), Vec::<String>::new());
}

/// With `docker pause`, Docker 20.10 hangs for good at about every fourth pause of this container.
#[test]
fn pauses_of_a_container_survive_its_health_checks() {
    let Some(project) = UsersProject::new(8) else { return };
    let db = "{init: true, volumes: [/data], healthcheck: {test: [CMD, /usr/bin/true], interval: 100ms}}";
    fs::write(project.folder.path().join("b.yml"), format!("services: {{db: {db}, peer: {{scale: 0}}}}"))
        .unwrap();
    let mut run = project.run("--faults cpu --fault-time 3s --time-limit 5s");
    assert_matches!(run.0.wait().unwrap().code(), Some(0 | 3));
    let history = checker::History::load(&project.folder.path().join("out/lin-kv/history.jsonl")).unwrap();
    let faults = history.faults();
    assert!(!faults.is_empty() && faults.iter().all(|fault| fault.end.is_some()), "{faults:?}");
}

#[test]
fn service_that_dies_at_each_restart_is_named_with_its_log() {
    let Some(project) = UsersProject::new(5) else { return };
    let dies = "{command: [/usr/bin/sh, -c, 'echo no password; exit 4']}";
    fs::write(project.folder.path().join("b.yml"), format!("services: {{db: {dies}, peer: {dies}}}"))
        .unwrap();
    assert_eq!(project.run("--faults none --time-limit 1s").0.wait().unwrap().code(), Some(3));
    let results = project.read("results.json");
    assert!(
        results.contains("the service db ended by itself") && results.contains("no password"),
        "{results}"
    );
}

#[test]
fn killed_run_of_a_users_file_leaves_no_disk() {
    let Some(project) = UsersProject::new(2) else { return };
    let mut run = project.run("--faults disk-power-loss --fault-time 1s --time-limit 60s");
    let history = || project.read("lin-kv/history.jsonl");
    run.wait_for("a power loss and its end", || history().contains("\"nemesis_end\""));
    assert!(
        history().contains("Input/output error") && history().contains("serves_after_ms"),
        "{}",
        history()
    );
    let pid = run.0.id();
    assert!(parts_of(pid).iter().any(|part| part.contains("/dev/loop")));
    run.0.kill().unwrap();
    wait_for("the removal of all parts", || parts_of(pid).is_empty());
}

#[test]
fn member_of_the_docker_group_cuts_links_and_power() {
    let Some(project) = UsersProject::new(12) else { return };
    // The user may be unable to enter the folder of the build, so the shell opens the program.
    let script = r#"chown -R 65534 . && exec 3<"$0" && exec env HOME="$PWD" \
        setpriv --reuid 65534 --regid 65534 --groups "$(stat -c %g /var/run/docker.sock)" /proc/self/fd/3 run \
        --compose-file a.yml --compose-file b.yml --nodes-from db --targets peer --adapter ./adapter -w lin-kv --rate 30 --seed 1 \
        --faults partition-one,disk-power-loss --fault-time 1s --time-limit 5s --out out"#;
    let mut command = Command::new("sh");
    command.args(["-c", script, env!("CARGO_BIN_EXE_assay")]).current_dir(&project.folder);
    let run = command
        .env("IMAGE", &project.image)
        .env("SUBNET", &project.subnet)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let pid = run.id();
    let output = run.wait_with_output().unwrap();
    let history = checker::History::load(&project.folder.path().join("out/lin-kv/history.jsonl")).unwrap();
    for family in ["partition", "disk"] {
        let is_done = |fault: &checker::history::Fault| {
            fault.f == family && fault.end.is_some() && fault.errors.is_empty()
        };
        assert!(history.faults().iter().any(is_done), "{family}: {output:?}");
    }
    assert_eq!(parts_of(pid), Vec::<String>::new());
}

#[tokio::test]
async fn sweep_removes_only_the_parts_of_a_dead_run() {
    let Some(project) = UsersProject::new(4) else { return };
    let mut run = project.run("--faults disk-power-loss --time-limit 60s");
    run.wait_for("the load", || project.read("lin-kv/history.jsonl").contains("invoke"));
    let pid = run.0.id();
    let name = parts_of(pid).pop().expect("the project's folder");
    let sweep = async |removes| {
        let found = remote::compose::sweep(removes).await.unwrap();
        found.iter().any(|leftover| leftover.what.contains(&name))
    };
    assert!(!sweep(true).await, "the run is alive");
    // A container as for a script of the run, and one of the user that keeps the run's volume in use.
    let users = format!("users-{pid}");
    let script = format!(
        "docker create --name {name}-script --label assay.project={name} $0 none &&
        docker volume create --label com.docker.compose.project={name} {name}_data &&
        docker create --name {users} --volume {name}_data:/data $0 none &&
        kill -KILL $(pgrep -P {pid} -f compose-watchdog) {pid}"
    );
    assert!(Command::new("sh").args(["-c", &script, &project.image]).status().unwrap().success());
    run.0.wait().unwrap();
    // The watchdog may outlive its signal for a moment, and its project counts as alive until then.
    let killed = Instant::now();
    while !sweep(false).await {
        assert!(killed.elapsed() < PATIENCE, "the project of the dead run is no leftover");
    }
    assert!(sweep(true).await);
    assert!(sweep(false).await, "the volume is still known");
    assert!(docker(&["rm", &users]).status.success(), "the user's container has stayed");
    sweep(true).await;
    assert_eq!(parts_of(pid), Vec::<String>::new());
}

#[test]
fn image_that_exists_is_built_again_and_named() {
    let Some(project) = UsersProject::new(3) else { return };
    let write = |name: &str, text: &str| fs::write(project.folder.path().join(name), text).unwrap();
    write("Dockerfile", &format!("FROM {}\nENV SOURCES=new DB_PASSWORD=sesame\n", project.image));
    write("b.yml", "services: {db: {build: ., volumes: [/data]}}");
    let old = docker(&["images", "--quiet", &project.image]).stdout;
    assert_matches!(project.run("--faults none --time-limit 1s").0.wait().unwrap().code(), Some(0 | 3));
    let results = project.read("results.json");
    assert!(results.contains("SOURCES=new") && results.contains("-image-1 (sha256:"), "{results}");
    assert!(!results.contains("sesame"), "{results}");
    assert_eq!(docker(&["images", "--quiet", &project.image]).stdout, old);
}

/// Prints the container's id and the files that it finds, and then runs the server. With `DIRTY` it also writes beside its volume.
const TELLS_STATE: &str = r#"[/usr/bin/sh, -c, 'echo "id $$(/usr/bin/uname -n)"; echo found /data/* /left*; /usr/bin/stat -c "mode %a" /data;
    [ -z "$${DIRTY}" ] || : >/left; /usr/bin/chmod 700 /data; exec /usr/bin/python3 /app/server.py']"#;

#[test]
fn runs_of_one_command_share_an_image_and_unchanged_containers() {
    let Some(project) = UsersProject::new(9) else { return };
    project.write("seed", "");
    project.write("Dockerfile", &format!("FROM {}\nCOPY seed /data/seed\n", project.image));
    let db = format!("{{build: ., volumes: [/data], environment: [DIRTY], command: {TELLS_STATE}}}");
    project.write("b.yml", &format!("services: {{db: {db}, peer: {{scale: 0}}}}"));
    fs::create_dir(project.folder.path().join("suite")).unwrap();
    let steps = "steps = [{ request = 'write' }]";
    let dirty = "env = { DIRTY = 'yes' }";
    for (name, keys) in [("a", ""), ("b", ""), ("c", dirty), ("d", dirty)] {
        project.write(&format!("suite/{name}.toml"), &format!("{steps}\n{keys}"));
    }
    project.write("suite/e.toml", &format!("steps = [{{ sleep = '5m' }}]\n{dirty}"));
    let mut suite = project.run("--scenario suite");
    let log = |name: &str| project.read(&format!("{name}/nodes/db.log"));
    suite.wait_for("the first container", || log("a").contains("mode"));
    // A second build would fail.
    project.write("Dockerfile", "no instruction");
    suite.wait_for("the last container", || log("e").contains("mode"));

    let lines = |name: &str, word: &str| -> Vec<String> {
        log(name).lines().filter_map(|line| Some(line.split_once(word)?.1.to_owned())).collect()
    };
    let [a, b, c, d, e] = ["a", "b", "c", "d", "e"].map(|name| {
        assert_eq!([lines(name, "found "), lines(name, "mode ")], [["/data/seed /left*"], ["755"]], "{name}");
        lines(name, "id ")
    });
    assert!(a == b && b != c && c != d && d != e, "{a:?} {b:?} {c:?} {d:?} {e:?}");

    // The container of the first two runs is parked.
    let own = format!("assay-{}-", suite.0.id());
    let with_image = |list: &[&str]| {
        let output = String::from_utf8(docker(list).stdout).unwrap();
        output.lines().filter(|line| line.starts_with(&own)).map(str::to_owned).collect::<Vec<_>>()
    };
    let images = || with_image(&["images", "--format", "{{.Repository}}"]);
    let containers = with_image(&["ps", "--all", "--format", "{{.Image}} {{.Names}}"]);
    let creator = |line: &String| line.split(" assay-").nth(1)?.split('-').next()?.parse().ok();
    let creators: Vec<u32> = containers.iter().filter_map(creator).collect();
    assert_eq!((images().len(), creators.len()), (1, 2), "{containers:?}");
    suite.0.kill().unwrap();
    wait_for("the removal of all parts", || {
        images().is_empty() && creators.iter().all(|pid| parts_of(*pid).is_empty())
    });
}

#[test]
#[cfg(target_arch = "x86_64")]
fn crash_image_of_a_container_shows_a_lost_write_again() {
    if let Some(lack) = remote::compose::Containers::lack(cluster::testbed::Need::Syscalls) {
        return crate::skip(&lack.text);
    }
    let Some(project) = UsersProject::new(10) else { return };
    project.write("b.yml", "services: {db: {volumes: [/data], environment: {SYNC: 'no'}}, peer: {scale: 0}}");
    let keys =
        "port = 37000\nadapter = './adapter'\ncompose = { files = ['a.yml', 'b.yml'], nodes = ['db'] }";
    project.write("store.toml", keys);
    let steps = "steps = [{ images = 'db', as = 'serving', request = 'write', count = 5, faults = ['disk-power-loss'] }]";
    let branches = "branches = { once = [{ start = 'db' }, { request = 'read' }] }";
    project.write("images.toml", &format!("{steps}\n{branches}"));
    let status = |arguments: &str| project.assay(arguments).status().unwrap().code();
    assert_eq!(status("run --system-file store.toml --scenario images.toml --out out"), Some(1));
    assert!(project.read("results.json").contains("restarted from a crash image"));
    assert_eq!(status("run --replay out --out again"), Some(1));
}

#[test]
fn anonymous_volume_is_removed_after_an_upgrade() {
    let Some(project) = UsersProject::new(11) else { return };
    let command = "[/usr/bin/sh, -c, '/usr/bin/grep /_data /proc/self/mountinfo; exec /usr/bin/python3 /app/server.py']";
    let db = format!("{{volumes: [/data], environment: [V], command: {command}}}");
    project.write("b.yml", &format!("services: {{db: {db}, peer: {{scale: 0}}}}"));
    let keys =
        "port = 37000\nadapter = './adapter'\ncompose = { files = ['a.yml', 'b.yml'], nodes = ['db'] }";
    let versions = "environment.V = '1'\nupgrade = { environment.V = '2', version = 'echo $V' }";
    project.write("store.toml", &format!("{keys}\n{versions}"));
    project.write("steps.toml", "steps = [{ request = 'write' }, { upgrade = 'db' }]");
    let status = project.assay("run --system-file store.toml --scenario steps.toml --out out").status();
    assert_matches!(status.unwrap().code(), Some(0 | 3));
    let log = project.read("nodes/db.log");
    let volumes: Vec<&str> =
        log.lines().filter_map(|line| line.split_once("/_data")?.0.rsplit('/').next()).collect();
    assert!(volumes.len() >= 2 && volumes[0] == volumes[1], "{log}");
    assert!(!docker(&["volume", "inspect", volumes[0]]).status.success());
}

#[test]
fn system_file_with_compose_runs_on_a_copy_of_the_data() {
    let Some(project) = UsersProject::new(6) else { return };
    let path = |name: &str| project.folder.path().join(name);
    fs::create_dir(path("data")).unwrap();
    fs::write(path("b.yml"), "services: {db: {volumes: ['./data:/data']}, peer: {scale: 0}}").unwrap();
    let keys =
        "port = 37000\nadapter = './adapter'\ncompose = { files = ['a.yml', 'b.yml'], nodes = ['db'] }";
    fs::write(path("store.toml"), keys).unwrap();
    let mut run =
        project.assay("run --system-file store.toml -w lin-kv --faults none --time-limit 1s --out out");
    assert_matches!(run.status().unwrap().code(), Some(0 | 3));
    assert!(project.read("lin-kv/history.jsonl").contains("\"ok\""));
    let results = project.read("results.json");
    assert!(results.contains("a copy in place of") && results.contains("--env IMAGE="), "{results}");
    assert_eq!(fs::read_dir(path("data")).unwrap().count(), 0);
}

#[test]
fn run_in_a_job_container_joins_and_leaves_the_networks() {
    let Some(project) = UsersProject::new(7) else { return };
    let folder = project.folder.path().to_str().unwrap();
    // The server is a child of the first process, so a script in the container must stop it.
    let db = "{init: true, volumes: [/data, '/bin:/bin:ro']}";
    fs::write(project.folder.path().join("b.yml"), format!("services: {{db: {db}}}")).unwrap();
    // The job's image is empty too, and takes its programs from this machine.
    let script = r#"exec docker run --rm --workdir "$0" --volume "$0:$0" --volume "$1:/assay:ro" --tmpfs /tmp --tmpfs /var/tmp \
        --volume /usr:/usr:ro --volume /bin:/bin:ro --volume /lib:/lib:ro --volume /lib64:/lib64:ro \
        --volume /var/run/docker.sock:/var/run/docker.sock --env PATH=/usr/bin:/usr/local/bin --env "IMAGE=$2" --env "SUBNET=$3" "$2" \
        /assay run --compose-file a.yml --compose-file b.yml --nodes-from db --adapter ./adapter -w lin-kv --faults pause-all \
        --fault-time 500ms --rate 30 --time-limit 2s --out out"#;
    let words = ["-c", script, folder, env!("CARGO_BIN_EXE_assay"), &project.image, &project.subnet];
    let output = Command::new("sh").args(words).output().unwrap();
    assert!(matches!(output.status.code(), Some(0 | 3)), "{output:?}");
    let history = checker::History::load(&project.folder.path().join("out/lin-kv/history.jsonl")).unwrap();
    assert!(history.operations().iter().any(|operation| operation.is_ok()), "{output:?}");
    assert!(history.faults().first().is_some_and(|fault| fault.end.is_some()), "{output:?}");
    let results = project.read("results.json");
    assert!(!results.contains("may be left"), "{results}");
}
