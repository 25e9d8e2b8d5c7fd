//! etcd's flags that this program's parser lacks: translated, ignored with a warning, or refused with a reason.

use super::feature_gates;
use super::setting::{Setting, boolean};

/// How a flag is handled.
enum FlagSupport {
    /// It tunes a part that this server does not have. A warning names the flag.
    Tuning,
    /// The server's behaviour satisfies every value, so the flag is ignored.
    Harmless,
    /// Only these values are accepted; others are refused for this reason.
    Only(&'static [&'static str], &'static str),
    /// Translated to another flag of this program by [`translate`].
    Translated,
}

struct EtcdFlag {
    /// The name without the prefix `experimental-`, which etcd 3.5 and 3.6 use for some flags.
    name: &'static str,
    /// Whether the flag is a switch, which takes a value only after `=`.
    is_switch: bool,
    support: FlagSupport,
}

const fn value(name: &'static str, support: FlagSupport) -> EtcdFlag {
    EtcdFlag { name, is_switch: false, support }
}

const fn switch(name: &'static str, support: FlagSupport) -> EtcdFlag {
    EtcdFlag { name, is_switch: true, support }
}

const NO_DISCOVERY: FlagSupport =
    FlagSupport::Only(&[], "discovery is not supported; name the members with --initial-cluster");
const NO_V2: &str = "the v2 API is gone: etcd 3.6 does not have it either. Use the v3 API";
const NO_TRACING: &str = "there is no tracing";

const ETCD_FLAGS: &[EtcdFlag] = &[
    value("max-wals", FlagSupport::Tuning),
    value("max-snapshots", FlagSupport::Tuning),
    value("backend-batch-limit", FlagSupport::Tuning),
    value("backend-batch-interval", FlagSupport::Tuning),
    value("backend-bbolt-freelist-type", FlagSupport::Tuning),
    value("raft-read-timeout", FlagSupport::Tuning),
    value("raft-write-timeout", FlagSupport::Tuning),
    value("compaction-batch-limit", FlagSupport::Tuning),
    value("compaction-sleep-interval", FlagSupport::Tuning),
    value("bootstrap-defrag-threshold-megabytes", FlagSupport::Tuning),
    value("downgrade-check-time", FlagSupport::Tuning),
    value("log-package-levels", FlagSupport::Tuning),
    switch("memory-mlock", FlagSupport::Tuning),
    // There is no Go profiler.
    switch("enable-pprof", FlagSupport::Tuning),
    switch("debug", FlagSupport::Tuning),
    // Pings of clients are cheap, so there is no minimum interval.
    value("grpc-keepalive-min-time", FlagSupport::Harmless),
    // There is only one logger, and /metrics always includes the extensive metrics.
    value("logger", FlagSupport::Harmless),
    value("metrics", FlagSupport::Harmless),
    // Checkpoints always survive a restart, as they do since etcd 3.6.
    switch("enable-lease-checkpoint-persist", FlagSupport::Harmless),
    switch("txn-mode-write-with-shared-buffer", FlagSupport::Harmless),
    // Defragmentation takes no time, so calls are served during it.
    switch("stop-grpc-service-on-defrag", FlagSupport::Harmless),
    // The port can be reused as soon as the server has stopped.
    switch("socket-reuse-address", FlagSupport::Harmless),
    switch("socket-reuse-port", FlagSupport::Harmless),
    // The JSON gateway calls the server directly, without a connection.
    value("client-cert-file", FlagSupport::Harmless),
    value("client-key-file", FlagSupport::Harmless),
    switch("peer-skip-client-san-verification", FlagSupport::Harmless),
    value("proxy-failure-wait", FlagSupport::Harmless),
    value("proxy-refresh-interval", FlagSupport::Harmless),
    value("proxy-dial-timeout", FlagSupport::Harmless),
    value("proxy-write-timeout", FlagSupport::Harmless),
    value("proxy-read-timeout", FlagSupport::Harmless),
    value("feature-gates", FlagSupport::Translated),
    value("listen-client-http-urls", FlagSupport::Translated),
    switch("compact-hash-check-enabled", FlagSupport::Translated),
    value("compact-hash-check-time", FlagSupport::Translated),
    value(
        "max-learners",
        FlagSupport::Only(&["1"], "a cluster has one learner at a time: promote it, then add the next"),
    ),
    switch("pre-vote", FlagSupport::Only(&["true"], "elections always begin with a pre-vote")),
    switch("enable-v2", FlagSupport::Only(&["false"], NO_V2)),
    value("enable-v2v3", FlagSupport::Only(&[], NO_V2)),
    value(
        "v2-deprecation",
        FlagSupport::Only(
            &["not-yet", "write-only", "write-only-skip-check", "write-only-drop-data", "gone"],
            NO_V2,
        ),
    ),
    value("discovery", NO_DISCOVERY),
    value("discovery-fallback", FlagSupport::Harmless),
    value("discovery-proxy", NO_DISCOVERY),
    value("discovery-srv", NO_DISCOVERY),
    value("discovery-srv-name", NO_DISCOVERY),
    value("discovery-token", NO_DISCOVERY),
    value("discovery-endpoints", NO_DISCOVERY),
    value("discovery-dial-timeout", FlagSupport::Harmless),
    value("discovery-request-timeout", FlagSupport::Harmless),
    value("discovery-keepalive-time", FlagSupport::Harmless),
    value("discovery-keepalive-timeout", FlagSupport::Harmless),
    switch("discovery-insecure-transport", FlagSupport::Harmless),
    switch("discovery-insecure-skip-tls-verify", FlagSupport::Harmless),
    value("discovery-cert", NO_DISCOVERY),
    value("discovery-key", NO_DISCOVERY),
    value("discovery-cacert", NO_DISCOVERY),
    value("discovery-user", NO_DISCOVERY),
    value("discovery-password", NO_DISCOVERY),
    value("proxy", FlagSupport::Only(&["off"], "this server is no proxy; clients may connect to any member")),
    value(
        "wal-dir",
        FlagSupport::Only(&[], "the log is in the data directory; mount another volume at DATA-DIR/log"),
    ),
    switch(
        "force-new-cluster",
        FlagSupport::Only(
            &["false"],
            "save a snapshot, and make a new cluster from it: assay-server snapshot restore",
        ),
    ),
    switch("enable-grpc-gateway", FlagSupport::Only(&["true"], "the JSON gateway is always there")),
    switch(
        "set-member-localaddr",
        FlagSupport::Only(
            &["false"],
            "the system chooses the local address of connections to peers; set it by a route",
        ),
    ),
    switch("enable-distributed-tracing", FlagSupport::Only(&["false"], NO_TRACING)),
    value("distributed-tracing-address", FlagSupport::Harmless),
    value("distributed-tracing-service-name", FlagSupport::Harmless),
    value("distributed-tracing-instance-id", FlagSupport::Harmless),
    value("distributed-tracing-sampling-rate", FlagSupport::Harmless),
    switch(
        "enable-log-rotation",
        FlagSupport::Only(
            &["false"],
            "rotate the file of --log-outputs by copying and truncating it, as logrotate's copytruncate",
        ),
    ),
    value("log-rotation-config-json", FlagSupport::Harmless),
];

/// Subcommands of etcd and its tools, and their replacements here.
const COMMANDS: [(&str, &str); 4] = [
    (
        "gateway",
        "this program forwards no connections. Use a TCP load balancer, or etcd's own `etcd gateway` before it",
    ),
    ("grpc-proxy", "this program is no proxy. etcd's own `etcd grpc-proxy start` works before this server"),
    ("defrag", "a data directory needs no defragmentation: each image is written without gaps"),
    (
        "migrate",
        "a data directory has one format. To go back to etcd: `snapshot save`, then `etcdutl snapshot restore`",
    ),
];

/// The reason why a subcommand of etcd is refused.
pub(super) fn refused_command(name: &str) -> Option<String> {
    let (name, why) = COMMANDS.iter().find(|(command, _)| *command == name)?;
    Some(format!("{name}: not supported: {why}"))
}

fn find(name: &str) -> Option<&'static EtcdFlag> {
    let name = name.strip_prefix("experimental-").unwrap_or(name);
    ETCD_FLAGS.iter().find(|flag| flag.name == name)
}

/// Whether a flag is a switch; `None` if it is not in this table.
pub(super) fn is_switch(name: &str) -> Option<bool> {
    find(name).map(|flag| flag.is_switch)
}

/// The result of [`translate`].
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct TranslatedSettings {
    pub(super) settings: Vec<Setting>,
    /// Names of settings that tune parts which this server does not have.
    pub(super) without_effect: Vec<String>,
}

/// Removes etcd's other flags from the settings, or translates them to this program's flags.
///
/// # Errors
/// All refused settings with the reasons.
pub(super) fn translate(settings: Vec<Setting>) -> Result<TranslatedSettings, Vec<String>> {
    let mut translated = TranslatedSettings::default();
    let mut refused = Vec::new();
    let mut hash_check = HashCheck::default();
    let mut remaining: std::collections::VecDeque<Setting> = settings.into();
    while let Some(setting) = remaining.pop_front() {
        let Some(flag) = find(&setting.name) else {
            translated.settings.push(setting);
            continue;
        };
        let Setting { shown, value, .. } = &setting;
        let value = if flag.is_switch {
            boolean(value).map_or(value.clone(), |on| on.to_string())
        } else {
            value.clone()
        };
        match flag.support {
            _ if value.is_empty() => {}
            FlagSupport::Harmless => {}
            FlagSupport::Tuning if flag.is_switch && value == "false" => {}
            FlagSupport::Tuning => translated.without_effect.push(shown.clone()),
            FlagSupport::Only(allowed, _) if allowed.contains(&&value[..]) => {}
            FlagSupport::Only(_, why) => refused.push(format!("{shown}: not supported: {why}")),
            FlagSupport::Translated => match flag.name {
                "feature-gates" => match feature_gates::translate(shown, &value) {
                    Ok(gates) => {
                        translated.without_effect.extend(gates.without_effect);
                        gates.settings.into_iter().rev().for_each(|setting| remaining.push_front(setting))
                    }
                    Err(problem) => refused.push(problem),
                },
                "listen-client-http-urls" => {
                    add_client_urls(&mut remaining, &mut translated.settings, &value)
                }
                "compact-hash-check-enabled" => hash_check.enabled = value == "true",
                _compact_hash_check_time => hash_check.interval = Some(value),
            },
        }
    }
    hash_check.add_to(&mut translated.settings);
    if refused.is_empty() { Ok(translated) } else { Err(refused) }
}

/// etcd compares the hashes of compacted history. Here the comparison of whole states replaces that; it detects at
/// least as much.
#[derive(Default)]
struct HashCheck {
    enabled: bool,
    interval: Option<String>,
}

impl HashCheck {
    fn add_to(self, settings: &mut Vec<Setting>) {
        const CHECK: &str = "experimental-corrupt-check-time";
        let is_set = settings
            .iter()
            .any(|setting| CHECK.ends_with(&setting.name) && setting.name.ends_with("check-time"));
        if self.enabled && !is_set {
            let interval = self.interval.as_deref().unwrap_or("1m");
            settings.push(Setting::new(CHECK, "--compact-hash-check-time", interval));
        }
    }
}

/// Every client port serves both HTTP and gRPC, so URLs for HTTP only are added to the client URLs.
fn add_client_urls(
    remaining: &mut std::collections::VecDeque<Setting>,
    settings: &mut Vec<Setting>,
    urls: &str,
) {
    const CLIENTS: &str = "listen-client-urls";
    let listed = remaining.iter_mut().chain(settings.iter_mut()).filter(|setting| setting.name == CLIENTS);
    let mut is_listed = false;
    for setting in listed {
        setting.value = format!("{},{urls}", setting.value);
        is_listed = true;
    }
    if !is_listed {
        let urls = format!("http://localhost:2379,{urls}");
        settings.push(Setting::new(CLIENTS, "--listen-client-http-urls", &urls));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::Flags;
    use clap::CommandFactory as _;

    fn sort_all(settings: &[(&str, &str)]) -> Result<TranslatedSettings, Vec<String>> {
        translate(
            settings.iter().map(|(name, value)| Setting::new(name, &format!("--{name}"), value)).collect(),
        )
    }

    fn pairs(translated: &TranslatedSettings) -> Vec<(&str, &str)> {
        translated.settings.iter().map(|setting| (&setting.name[..], &setting.value[..])).collect()
    }

    #[test]
    fn harmless_flags_are_ignored_and_tuning_is_reported() {
        let given = [
            ("name", "n"),
            ("max-wals", "5"),
            ("enable-v2", "0"),
            ("debug", "true"),
            ("metrics", "extensive"),
        ];
        let translated = sort_all(&given).expect("harmless");
        assert_eq!(
            (pairs(&translated), translated.without_effect.join(" ")),
            (vec![("name", "n")], "--max-wals --debug".into())
        );
    }

    #[test]
    fn unsupported_flags_are_all_reported_with_reasons() {
        let given = [
            ("enable-v2", "true"),
            ("wal-dir", "/x"),
            ("discovery", "http://x"),
            ("proxy", "on"),
            ("force-new-cluster", "true"),
            ("experimental-set-member-localaddr", "true"),
            ("feature-gates", "SetMemberLocalAddr=true"),
            ("feature-gates", "NoSuchGate=true"),
        ];
        let errors = sort_all(&given).expect_err("refused");
        assert_eq!(errors.len(), given.len());
        for part in [
            "--wal-dir: not",
            "DATA-DIR/log",
            "snapshot restore",
            "--feature-gates=SetMemberLocalAddr: not",
            "NoSuchGate",
        ] {
            assert!(errors.join("\n").contains(part), "{part} is not in\n{errors:?}");
        }
        for command in ["gateway", "grpc-proxy"] {
            assert!(refused_command(command).expect("refused").starts_with(command));
        }
        assert_eq!(refused_command("snapshot"), None);
    }

    #[test]
    fn feature_gates_are_translated_to_flags() {
        let translated =
            sort_all(&[("feature-gates", "InitialCorruptCheck=true, CompactHashCheck=true")]).expect("known");
        let want =
            [("experimental-initial-corrupt-check", "true"), ("experimental-corrupt-check-time", "1m")];
        assert_eq!(pairs(&translated), want);
        let given = [("compact-hash-check-enabled", "true"), ("corrupt-check-time", "5m")];
        assert_eq!(pairs(&sort_all(&given).expect("known")), [("corrupt-check-time", "5m")]);
    }

    #[test]
    fn http_ports_are_client_ports() {
        let given = [("listen-client-http-urls", "http://b:1"), ("listen-client-urls", "http://a:1")];
        assert_eq!(
            pairs(&sort_all(&given).expect("known")),
            [("listen-client-urls", "http://a:1,http://b:1")]
        );
    }

    #[test]
    fn no_flag_is_both_ours_and_foreign() {
        let command = Flags::command();
        let ours: Vec<&str> = command.get_arguments().filter_map(clap::Arg::get_long).collect();
        for (at, foreign) in ETCD_FLAGS.iter().enumerate() {
            assert!(!ours.contains(&foreign.name), "{}", foreign.name);
            assert!(ETCD_FLAGS[..at].iter().all(|other| other.name != foreign.name), "{}", foreign.name);
        }
    }
}
