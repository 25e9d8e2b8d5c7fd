//! Writes a request as the flags of `assay run`.

use super::Request;
use super::text::plain;
use serde::Serialize;
use serde_json::Value;

/// The order of the flags in a command. Others come last.
const ORDER: &str = "compose-file program store system-file etcd-bin plant nodes-from adapter nodes node-count cluster targets \
    data-folder upgrade-from workload-file level latency loss duplication env endpoints cacert cert key user quota hosts ssh-config \
    context image storage-class allow-open-ports namespace statefulset container ports model generator insecure-skip-tls-verify keep-keys \
    allow-compaction trace auth virtual-time keep-checks must-recover final-reads profile scenario workload activities faults overlap \
    fault-time rough fault-at settings txn-revisions txn-rewrites time-limit rate concurrency value-padding deadline impatient baseline \
    baseline-tolerance schedule clock-start disk-model seed maelstrom availability consistency-models nemesis-interval topology load \
    key-count max-txn-length max-writes-per-key arg";
/// Lists whose items may contain commas. Each item gets a flag of its own.
const REPEATED: [&str; 3] = ["compose-file", "env", "arg"];

#[derive(Clone, Debug, PartialEq)]
pub struct Flag {
    /// Without its dashes.
    pub name: String,
    /// `None` for a switch.
    pub value: Option<String>,
}

impl Flag {
    pub fn words(self) -> Vec<String> {
        let Flag { name, value } = self;
        match value {
            None => vec![format!("--{name}")],
            Some(value) if name == "arg" || value.starts_with('-') => vec![format!("--{name}={value}")],
            Some(value) => vec![format!("--{name}"), value],
        }
    }
}

/// The flags for the fields of a request, or of one of its parts, that differ from their defaults.
pub fn flags_of<T: Serialize + Default>(part: &T) -> Vec<Flag> {
    let json = |part: &T| serde_json::to_value(part).expect("a request has only texts and numbers");
    let mut flags = Vec::new();
    add_flags("", &json(part), &json(&T::default()), &mut flags);
    flags.sort_by_key(|flag| ORDER.split(' ').take_while(|name| *name != flag.name).count());
    flags
}

fn add_flags(name: &str, value: &Value, default: &Value, flags: &mut Vec<Flag>) {
    let flag = |value: Option<String>| Flag { name: name.to_owned(), value };
    match value {
        _ if value == default => {}
        Value::Object(fields) => {
            fields.iter().for_each(|(name, value)| add_flags(name, value, &default[name], flags))
        }
        Value::Array(items) if REPEATED.contains(&name) => {
            flags.extend(items.iter().map(|item| flag(Some(plain(item)))))
        }
        Value::Array(items) => flags.push(flag(Some(items.iter().map(plain).collect::<Vec<_>>().join(",")))),
        Value::Bool(_) => flags.push(flag(None)),
        Value::Null | Value::Number(_) | Value::String(_) => flags.push(flag(Some(plain(value)))),
    }
}

impl Request {
    /// The flags that give this request, without a subcommand.
    pub fn flags(&self) -> Vec<String> {
        let mut flags = flags_of(self);
        // The commands of etcd and Assay's server have always begun with the cluster.
        if !self.store.speaks_protocol() {
            flags.sort_by_key(|flag| flag.name != "cluster");
        }
        flags.into_iter().flat_map(Flag::words).collect()
    }

    /// The reverse of [`Request::of_command`].
    pub fn command(&self) -> Vec<String> {
        [vec!["run".to_owned()], self.flags()].concat()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::RunArgs;
    use clap::{Args, Command};
    use report::shell::unquote;

    /// Together, they have every field.
    const LINES: [&str; 6] = [
        "run --cluster local --store etcd --etcd-bin '/my etcd' --plant p --nodes 5 --upgrade-from old --latency 2ms,n1/n2=9ms \
         --trace --auth --virtual-time --must-recover --workload kv --activities all --faults kill,pause --overlap 2 --fault-time 1500ms --rough 1s \
         --fault-at log:x --settings heartbeat=50ms --txn-revisions read-only --txn-rewrites none --time-limit 9s --rate 7 \
         --concurrency 2n --value-padding 5 --deadline 2s --impatient 5ms --schedule 3 --seed 18446744073709551615 \
         --clock-start 2027-01-31T09:15:00Z --disk-model posix --stop-at call:4 --replay earlier",
        "run --program ./node.py --node-count 2 --workload-file w.toml --level serializable --loss 1 --duplication 2 --env A=1,2 \
         --env B= --model ./m.py --generator ./g.py --keep-checks --maelstrom --availability 1 --nemesis-interval 2s --topology line \
         --load keys=3 --key-count 3 --max-txn-length 4 --max-writes-per-key 5 --arg=-x --arg=a,b --log-net-recv --log-net-send \
         --log-stderr --test-count 2 --final-reads 12s",
        "run --compose-file a --compose-file b --nodes-from x,y --adapter z --targets t --data-folder /d --allow-outside --scenario calm \
         --consistency-models serializable,read-committed",
        "run --endpoints a,b --cacert c --cert d --key e --user f:g --quota 9 --keep-keys --allow-compaction --profile soak --baseline h \
         --baseline-tolerance 5 --no-online --format json --keep-cluster 60s --out o --verbose --on local:2 --round",
        "run --adapter a --context c --image i --storage-class s --allow-open-ports --namespace n --statefulset x --container k --ports 1,2 --dry-run",
        "run --system-file s --endpoints a --ssh-config f --insecure-skip-tls-verify --own-client --scenario a.toml \
         --scenario-text steps=[]",
    ];

    #[test]
    fn request_survives_its_command_and_its_json() {
        for line in LINES.into_iter().chain(["run", "run --store redis --cluster ssh --hosts a,b"]) {
            let request =
                Request::of_command(&unquote(line)).unwrap_or_else(|error| panic!("{line}: {error}"));
            assert_eq!(Request::of_command(&request.command()).unwrap(), request, "{line}");
            let json = serde_json::to_string(&request).unwrap();
            assert_eq!(serde_json::from_str::<Request>(&json).unwrap(), request, "{json}");
        }
        assert_eq!(Request::of_command(&unquote("run")).unwrap(), Request::default());
    }

    #[test]
    fn lines_have_every_flag() {
        let others = ["hosts", "node", "nodes-file", "latency-dist"];
        let command = RunArgs::augment_args(Command::new("run"));
        for name in
            command.get_arguments().filter_map(clap::Arg::get_long).filter(|name| !others.contains(name))
        {
            let has = |line: &&str| line.split([' ', '=']).any(|word| word == format!("--{name}"));
            assert!(LINES.iter().any(has), "add --{name} to LINES");
        }
    }

    #[test]
    fn json_takes_numbers_and_names_mistakes() {
        let read = |json: &str| serde_json::from_str::<Request>(json).map_err(|error| error.to_string());
        let request = read(r#"{"hosts": {"nodes": 5}, "load": {"time-limit": "3s"}}"#).unwrap();
        assert_eq!(request.flags().join(" "), "--nodes 5 --time-limit 3s");
        assert!(read(r#"{"load": {"rat": 1}}"#).unwrap_err().contains("unknown field `rat`"));
        assert!(read(r#"{"load": {"deadline": "soon"}}"#).unwrap_err().contains("`soon`"));
    }
}
