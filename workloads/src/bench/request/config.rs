//! The settings of a benchmark by flag, and the command that repeats it.

use super::args::{BenchArgs, ClientArg};
use clap::{Parser, ValueEnum};
use evidence::duration;
use load::{Load, Workload};
use report::shell::Words;
use run::request::{Cluster, Flag, flags_of};
use std::collections::BTreeMap;

/// The flag of a setting in the results. These keep the released names, and number a repeated flag.
pub(crate) fn flag_of(setting: &str) -> &str {
    match setting.split(' ').next().unwrap_or(setting) {
        "system" => "store",
        "workers" => "threads",
        flag => flag,
    }
}

impl BenchArgs {
    /// The given flags that have no value.
    pub(crate) fn switches(&self) -> Vec<&'static str> {
        let all = [
            (self.target_leader, "--target-leader"),
            (self.access.insecure_skip_tls_verify, "--insecure-skip-tls-verify"),
            (self.guarantee.keep_checks, "--keep-checks"),
            (self.run.running.keep_keys, "--keep-keys"),
            (self.remote.allow_open_ports, "--allow-open-ports"),
        ];
        all.into_iter().filter(|(given, _)| *given).map(|(_, flag)| flag).collect()
    }

    /// Adds all other settings to those of the store.
    pub(crate) fn config(
        &self,
        mut config: BTreeMap<String, String>,
        workload: &Workload,
        load: &Load,
    ) -> BTreeMap<String, String> {
        let mut set = |name: &str, value: String| drop(config.insert(name.to_owned(), value));
        set("workload", self.workload_name().to_owned());
        if workload.name == "mix" {
            set("mix", workload.mix.to_string());
        }
        match load {
            Load::Open { shape, .. } => {
                set("rate", shape.to_string());
                let arrivals = self.arrivals.to_possible_value();
                set("arrivals", arrivals.map(|value| value.get_name().to_owned()).unwrap_or_default());
                self.in_flight.iter().for_each(|calls| set("in-flight", calls.to_string()));
            }
            Load::Closed { clients, .. } => set("clients", clients.to_string()),
        }
        set("time-limit", duration::format(self.run.time_limit()));
        set("warmup", duration::format(self.warmup));
        set("deadline", duration::format(self.run.deadline()));
        set("connections", self.connections.to_string());
        set("workers", self.threads.to_string());
        set("client", if self.client == ClientArg::Raw { "raw" } else { "tonic" }.to_owned());
        set("keys", workload.key_count.to_string());
        set("key-distribution", workload.keys.to_string());
        set("key-size", workload.key_bytes.to_string());
        set("prefix", workload.prefix.clone());
        set("value-size", workload.values.to_string());
        set("compressible", workload.compressible.to_string());
        set("txn-ops", workload.txn_ops.to_string());
        set("preload", workload.preload.to_string());
        let optional = [
            ("watch", workload.watching.map(|watching| watching.to_string())),
            ("compact-every", workload.compact_every.map(duration::format)),
            ("faults", self.run.faults.names.clone()),
            (
                "latency",
                self.network.other_latency().filter(|_| self.delays_servers()).map(ToString::to_string),
            ),
            ("model", self.guarantee.model.as_ref().map(|model| model.text().to_owned())),
            ("generator", self.guarantee.generator.as_ref().map(|model| model.text().to_owned())),
            ("check", self.check.clone()),
            ("on", self.run.series.on.as_ref().map(ToString::to_string)),
            ("activities", self.run.load.activities.clone()),
            ("fault-time", self.run.faults.fault_time.map(duration::format)),
            ("require", self.required().map(|slo| slo.to_string())),
        ];
        optional
            .into_iter()
            .filter_map(|(name, value)| Some((name, value?)))
            .for_each(|(name, value)| set(name, value));
        if let Some(cluster) = self.run.hosts.cluster.to_possible_value()
            && self.run.hosts.cluster != Cluster::Auto
        {
            set("cluster", cluster.get_name().to_owned());
        }
        for Flag { name, value } in
            [flags_of(&self.remote), flags_of(&self.access.without_password())].concat()
        {
            // The switches have a list of their own.
            value.into_iter().for_each(|value| set(&name, value));
        }
        set("seed", self.seed().to_string());
        if self.own_workload().is_some() {
            config.retain(|name, _| !OF_MIX.contains(&name.as_str()));
        }
        self.http.amend(&mut config);
        config
    }
}

/// Settings that do not apply to a workload that draws its own requests.
const OF_MIX: [&str; 8] =
    ["keys", "key-distribution", "key-size", "prefix", "value-size", "compressible", "txn-ops", "preload"];
/// Settings that determine the load, and are therefore always included.
const ALWAYS: [&str; 2] = ["workload", "mix"];

impl BenchArgs {
    /// The command that repeats a run with these settings. It contains only the settings that differ from their
    /// defaults.
    pub(crate) fn command(&self, program: &str, config: &BTreeMap<String, String>) -> String {
        let defaults = self.defaults().unwrap_or_default();
        let mut words = Words::new(program, "bench");
        for (name, value) in config {
            // A system file and a list of hosts have their own default number of nodes.
            let is_needed = ALWAYS.contains(&name.as_str())
                // Without them, the runs of a comparison or a search are shorter.
                || (["time-limit", "warmup"].contains(&name.as_str())
                    && (self.vs.is_some() || self.slo.is_some())
                    && self.given.has(&format!("--{name}")))
                || (name == "nodes" && (self.has_adapters() || !self.remote.hosts.is_empty()));
            if is_needed || defaults.get(name) != Some(value) {
                words.flag(flag_of(name), value);
            }
        }
        for switch in self.switches() {
            words.word(switch);
        }
        words.to_string()
    }

    /// The default settings for the same workload; `None` if the workload cannot be read any more.
    fn defaults(&self) -> Option<BTreeMap<String, String>> {
        #[derive(Parser)]
        struct Alone {
            #[command(flatten)]
            args: BenchArgs,
        }
        let mut words = vec!["bench", "--workload", self.workload_name()];
        if self.has_adapters() {
            // Adapters have other defaults. The program is never looked at.
            words.extend(["--program", "any"]);
        }
        if let Some(mix) = &self.mix {
            words.extend(["--mix", mix]);
        }
        let mut args = Alone::try_parse_from(words).ok()?.args;
        if self.has_drivers() {
            // A driver has more operations.
            args.store.clone_from(&self.store);
        }
        let store =
            [("system".to_owned(), args.first_system()), ("nodes".to_owned(), args.run.nodes().to_string())];
        let (workload, load) = (args.workload().ok()?, args.load().ok()?);
        Some(args.config(store.into(), &workload, &load))
    }
}
