//! etcd's configuration file: YAML with the names of the flags, some of them in groups.

use super::setting::{Known, Setting};
use super::yaml;
use serde_yaml_ng::{Mapping, Value};
use std::path::Path;

/// Groups of settings, and the prefix that replaces the group in the flags' names.
const GROUPS: [(&str, &str); 3] =
    [("client-transport-security", ""), ("peer-transport-security", "peer-"), ("socket-options", "socket-")];

/// Names within the groups that differ from the flags' names.
const RENAMED: [(&str, &str); 5] = [
    ("allowed-hostname", "client-cert-allowed-hostname"),
    ("crl-file", "client-crl-file"),
    ("peer-allowed-cn", "peer-cert-allowed-cn"),
    ("peer-allowed-hostname", "peer-cert-allowed-hostname"),
    ("peer-skip-client-san-verification", "experimental-peer-skip-client-san-verification"),
];

/// Settings whose plain numbers are nanoseconds, like Go's durations; without the prefix `experimental-`.
const DURATIONS: [&str; 13] = [
    "backend-batch-interval",
    "compact-hash-check-time",
    "compaction-sleep-interval",
    "corrupt-check-time",
    "downgrade-check-time",
    "grpc-keepalive-interval",
    "grpc-keepalive-min-time",
    "grpc-keepalive-timeout",
    "raft-read-timeout",
    "raft-write-timeout",
    "warning-apply-duration",
    "warning-unary-request-duration",
    "watch-progress-notify-interval",
];

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct File {
    pub(super) settings: Vec<Setting>,
    /// Names that neither this program nor etcd knows. etcd ignores them too.
    pub(super) unknown: Vec<String>,
}

/// Reads a configuration file.
///
/// # Errors
/// The file, the mistake and its position.
pub(super) fn read(known: &Known, path: &Path) -> Result<File, String> {
    let file = yaml::read(path).and_then(|document| settings_of(known, &document));
    file.map_err(|error| format!("{}: {error}", path.display()))
}

fn settings_of(known: &Known, document: &Value) -> Result<File, String> {
    let mut file = File::default();
    match document {
        Value::Null => {}
        Value::Mapping(fields) => file.add(known, fields, "")?,
        _ => return Err("it has no list of NAME: VALUE".into()),
    }
    Ok(file)
}

impl File {
    fn add(&mut self, known: &Known, fields: &Mapping, prefix: &str) -> Result<(), String> {
        for (name, value) in fields {
            let name = name.as_str().ok_or_else(|| format!("{name:?} is no name of a flag"))?;
            if let (Some((_, prefix)), Value::Mapping(fields)) =
                (GROUPS.iter().find(|(group, _)| *group == name), value)
            {
                self.add(known, fields, prefix)?;
                continue;
            }
            let flag = format!("{prefix}{name}");
            let flag =
                RENAMED.iter().find(|(written, _)| *written == flag).map_or(&flag[..], |(_, flag)| *flag);
            if !known.contains(flag) {
                self.unknown.push(name.into());
            } else if !value.is_null() {
                let text =
                    to_text(flag, value).ok_or_else(|| format!("{name}: a text or a number is needed"))?;
                self.settings.push(Setting::new(flag, name, &text));
            }
        }
        Ok(())
    }
}

fn to_text(flag: &str, value: &Value) -> Option<String> {
    match value {
        Value::Bool(value) => Some(value.to_string()),
        Value::Number(value) if DURATIONS.contains(&flag.strip_prefix("experimental-").unwrap_or(flag)) => {
            Some(format!("{value}ns"))
        }
        Value::Number(value) => Some(value.to_string()),
        Value::String(value) => Some(value.clone()),
        Value::Sequence(values) => {
            values.iter().map(|value| to_text("", value)).collect::<Option<Vec<_>>>().map(|all| all.join(","))
        }
        Value::Null | Value::Mapping(_) | Value::Tagged(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::{etcd_flags, setting};
    use crate::config::Config;

    fn parse(known: &Known, text: &str) -> Result<File, String> {
        settings_of(known, &yaml::parse(text.as_bytes())?)
    }

    fn pairs(text: &str) -> Vec<(String, String)> {
        let file = parse(&Known::new(), text).expect("a good file");
        file.settings.into_iter().map(|setting| (setting.name, setting.value)).collect()
    }

    #[test]
    fn fields_are_flags() {
        let text = "name: n1\nheartbeat-interval: 50\n# a comment\nstrict-reconfig-check: false\n\
                    log-outputs: [stderr]\ninitial-cluster: 'n1=http://a:1,n2=http://b:1'\nwal-dir:\n\
                    client-transport-security:\n  cert-file: c.pem\npeer-transport-security:\n  cert-file: p.pem\n  \
                    allowed-cn: [a, b]\n";
        let want = [
            ("name", "n1"),
            ("heartbeat-interval", "50"),
            ("strict-reconfig-check", "false"),
            ("log-outputs", "stderr"),
            ("initial-cluster", "n1=http://a:1,n2=http://b:1"),
            ("cert-file", "c.pem"),
            ("peer-cert-file", "p.pem"),
            ("peer-cert-allowed-cn", "a,b"),
        ];
        assert_eq!(pairs(text), want.map(|(name, value)| (name.into(), value.into())));
        assert_eq!(pairs(""), []);
        for bad in ["- a", "name: {a: b}", "a: b: c", "7: x"] {
            assert!(parse(&Known::new(), bad).is_err(), "{bad}");
        }
        assert_eq!(parse(&Known::new(), "nmae: x").expect("a file").unknown, ["nmae"]);
    }

    /// The configuration in a file, and the names of settings without effect.
    fn configure(text: &str) -> (Config, Vec<String>) {
        let known = Known::new();
        let file = parse(&known, text).expect("a good file");
        assert_eq!(file.unknown, [""; 0]);
        let translated = etcd_flags::translate(file.settings).expect("nothing is refused");
        let flags = setting::parse(&known, &translated.settings, Vec::new()).expect("valid settings");
        (Config::from_flags(&flags).expect("a configuration"), translated.without_effect)
    }

    /// The settings of the sample file in etcd's repository.
    #[test]
    fn sample_of_etcd_is_understood() {
        let text = "name: 'default'\ndata-dir:\nwal-dir:\nsnapshot-count: 10000\nheartbeat-interval: 100\n\
                    election-timeout: 1000\nquota-backend-bytes: 0\nlisten-peer-urls: http://localhost:2380\n\
                    listen-client-urls: http://localhost:2379\nmax-snapshots: 5\nmax-wals: 5\ncors:\n\
                    initial-advertise-peer-urls: http://localhost:2380\n\
                    advertise-client-urls: http://localhost:2379\ndiscovery:\ndiscovery-fallback: 'proxy'\n\
                    discovery-proxy:\ndiscovery-srv:\ninitial-cluster:\ninitial-cluster-token: 'etcd-cluster'\n\
                    initial-cluster-state: 'new'\nstrict-reconfig-check: false\nenable-pprof: true\nproxy: 'off'\n\
                    proxy-failure-wait: 5000\nproxy-refresh-interval: 30000\nproxy-dial-timeout: 1000\n\
                    proxy-write-timeout: 5000\nproxy-read-timeout: 0\nclient-transport-security:\n  cert-file:\n  \
                    key-file:\n  client-cert-auth: false\n  trusted-ca-file:\n  auto-tls: false\n\
                    peer-transport-security:\n  cert-file:\n  key-file:\n  client-cert-auth: false\n  \
                    trusted-ca-file:\n  auto-tls: false\nself-signed-cert-validity: 1\nlog-level: debug\nlogger: zap\n\
                    log-outputs: [stderr]\nforce-new-cluster: false\nauto-compaction-mode: periodic\n\
                    auto-compaction-retention: \"1\"\ncipher-suites: [\n  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,\n  \
                    TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384\n]\ntls-min-version: 'TLS1.2'\ntls-max-version: 'TLS1.3'\n";
        let (config, without_effect) = configure(text);
        assert_eq!((&config.name[..], config.strict_reconfig_check), ("default", false));
        assert_eq!(without_effect, ["max-snapshots", "max-wals", "enable-pprof"]);
    }

    /// The fields that k3s and RKE2 write, with Go's durations.
    #[test]
    fn file_of_k3s_is_understood() {
        let text = "advertise-client-urls: https://10.0.0.1:2379\nclient-transport-security:\n  cert-file: c.crt\n  \
                    client-cert-auth: true\n  key-file: c.key\n  trusted-ca-file: ca.crt\ndata-dir: /d\n\
                    election-timeout: 5000\nexperimental-initial-corrupt-check: true\n\
                    experimental-watch-progress-notify-interval: 5000000000\nheartbeat-interval: 500\n\
                    listen-client-http-urls: https://127.0.0.1:2382\n\
                    listen-client-urls: https://127.0.0.1:2379,https://10.0.0.1:2379\n\
                    listen-metrics-urls: http://127.0.0.1:2381\nlisten-peer-urls: https://10.0.0.1:2380\n\
                    log-outputs:\n- stderr\nlogger: zap\nname: n-1\npeer-transport-security:\n  cert-file: p.crt\n  \
                    client-cert-auth: true\n  key-file: p.key\n  trusted-ca-file: pca.crt\nsnapshot-count: 10000\n\
                    socket-options:\n  reuse-address: true\n  reuse-port: true\n";
        let (config, without_effect) = configure(text);
        assert_eq!(without_effect, [""; 0]);
        assert_eq!(config.progress_interval.as_secs(), 5);
        assert!(config.initial_corrupt_check && config.peer_tls.is_some());
        assert_eq!(config.listen_client.last().expect("a port").text, "https://127.0.0.1:2382");
    }
}
