use super::*;
use cluster::NodeIndex;
use std::fs;

fn read(text: &str) -> Result<SystemFile, String> {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("store.toml");
    fs::write(&file, text).unwrap();
    SystemFile::read(&file).map_err(|error| error.to_string())
}

const LEAST: &str = "port = 5\nstart = 'x'\nadapter = 'y'\n";

#[test]
fn mistakes_name_their_line_and_the_nearest_word() {
    for (text, line, say) in [
        (format!("{LEAST}raedy = 'x'"), 4, "did you mean `ready`?"),
        (format!("{LEAST}xyz = 'x'"), 4, "expected one of `nodes`"),
        (format!("{LEAST}[promises]\ntxn-list-apend = 'causal'"), 5, "did you mean `txn-list-append`?"),
        (format!("{LEAST}[promises]\nlin-kv = 'serialisable'"), 5, "did you mean `serializable`?"),
        (format!("{LEAST}nodes = 'x'"), 4, "invalid type"),
        (format!("{LEAST}faults = ['kill', 'puase']"), 4, "did you mean `pause`?"),
        (format!("{LEAST}[workloads.bank]\nsteps = 1"), 4, "`steps` does not apply"),
        (format!("{LEAST}[environment]\nA = 'b'\nfaults = 'kill'"), 6, "above the first table"),
        (format!("{LEAST}[environment]\nfaults = ['kill']"), 5, "above the first table"),
        (format!("{LEAST}[vary]\nA = []"), 5, "the list is empty"),
        (format!("{LEAST}[vary]\nA = [3.10]"), 5, "in quotes"),
        (format!("{LEAST}laeder = 'x'"), 4, "did you mean `leader`?"),
        (format!("{LEAST}log-files = ['wal/***']"), 4, "no pattern of files"),
        (format!("{LEAST}crash-patterns = 'PANIC('"), 4, "no regular expression"),
        (format!("{LEAST}crash = 'anomally'"), 4, "did you mean `anomaly`?"),
        (format!("{LEAST}[time-limits]\nstart = 'soon'"), 5, "is not a duration"),
        (format!("{LEAST}[groups.router]\nnodes = 1\nstrat = 'x'"), 6, "did you mean `start`?"),
        (format!("{LEAST}[custom-faults.Flush]"), 4, "small letters"),
        ("port = 70000".to_owned(), 1, "70000"),
    ] {
        let error = read(&text).unwrap_err();
        assert!(error.contains(&format!("line {line}")) && error.contains(say), "{text}: {error}");
    }
    assert!(read("start = 'x'\nadapter = 'x'").unwrap_err().contains("missing field `port`"));
    assert!(read("port = 5\nstart = 'x'").unwrap_err().contains("missing field `adapter`"));
    assert!(SystemFile::read(Path::new("missing.toml")).unwrap_err().to_string().contains("assay init"));
}

#[test]
fn only_a_file_for_a_running_store_needs_no_start() {
    let mut file = read("driver = 'redis'").unwrap();
    let open = |file| crate::Subject::system(Path::new("store.toml"), file, cluster::Kind::Local, 1);
    assert!(open(file.clone()).unwrap_err().to_string().contains("missing field `start`"));
    file.connect_to(crate::Endpoints::new(&["127.0.0.1:9".to_owned()], None, false).unwrap()).unwrap();
    assert_eq!(open(file).unwrap().members(), 1);
}

#[test]
fn line_ends_and_a_byte_order_mark_change_no_script() {
    let text = "port = 5\nadapter = 'y'\nstart = '''\ncd .\nexec x\n'''\n";
    let file = read(&format!("\u{feff}{}", text.replace('\n', "\r\n"))).unwrap();
    assert_eq!(file.start, "cd .\nexec x\n");
}

#[test]
fn nodes_of_groups_follow_the_members() {
    let file = read(&format!("{LEAST}[groups.router]\nnodes = 2\nport = 9\nstart = 'r'")).unwrap();
    assert_eq!(file.roles(1).map(|role| role.name).collect::<Vec<_>>(), ["n1", "router1", "router2"]);
    let variables = file.variables(NodeIndex(2), 1, &["a", "b", "c"].map(String::from));
    let found = ["NUMBER", "IP", "IPS", "ROUTER_IPS", "ROUTER_PORT"].map(|name| &*variables[name]);
    assert_eq!(found, ["2", "c", "a", "b c", "9"]);
}

#[test]
fn files_are_matched_by_name_or_folder() {
    let file = read(&format!("{LEAST}log-files = ['$DATA/pg_wal/', '*.aof']")).unwrap();
    let is_log = |path: &str| file.log_files.iter().any(|pattern| pattern.matches(Path::new(path)));
    assert!(is_log("pg_wal/0001") && is_log("dir/a.aof") && !is_log("base/1"));
}

#[test]
fn varied_variables_need_a_default_and_keep_it() {
    let file = read(&format!("{LEAST}[environment]\nSIZE = 1\n[vary]\nSIZE = ['a', 2, true]")).unwrap();
    assert_eq!(file.environment["SIZE"], "1");
    assert_eq!(file.varied()["SIZE"], ["a", "2", "true"]);
    let error = read(&format!("{LEAST}[environment]\nSIZE = 1\n[vary]\nSISE = [2]")).unwrap_err();
    assert!(error.ends_with("add that to [environment]; did you mean `SIZE`?"), "{error}");
}

#[test]
fn only_variables_of_the_file_can_be_set() {
    let mut system = read(&format!("{LEAST}[environment]\nSYNC = 'no'")).unwrap();
    assert_eq!((system.nodes(), system.set("SYNC", "yes")), (3, Ok(())));
    assert_eq!(system.environment["SYNC"], "yes");
    assert!(system.set("SINC", "yes").unwrap_err().to_string().ends_with("did you mean `SYNC`?"));
    assert!(read(LEAST).unwrap().set("SYNC", "yes").unwrap_err().to_string().contains("has no"));
}
