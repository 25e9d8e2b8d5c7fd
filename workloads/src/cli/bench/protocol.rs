//! Programs, system files and compose files as targets, and the flags that apply to them.

use super::args::{BenchArgs, ClientArg};
use crate::{
    bench::Protocol,
    catalogue::Entry,
    cli::{ClusterArg, Failure, run::ProgramArgs},
    load::{Adapters, Size, Workload},
};
use program::{SystemFile, WorkloadName};
use std::{collections::BTreeMap, io::Write, path::PathBuf};

impl BenchArgs {
    /// The flags of the second system, if `--vs` names a program or a file.
    pub(super) fn second_flags(&self) -> Result<Option<ProgramArgs>, Failure> {
        let Some((kind, rest)) = self.vs.as_deref().and_then(|text| text.split_once(':')) else {
            return Ok(None);
        };
        let (mut flags, file) = (self.of_program.clone(), PathBuf::from(rest));
        let needs =
            |flag| Err(Failure::Usage(format!("--vs {kind}:{rest} needs {flag} for the first system")));
        match kind {
            "env" if !flags.has_system_file() => return needs("--system-file"),
            "env" => flags.env.extend(variables(rest)?),
            "compose-file" if flags.compose_file.is_empty() => return needs("--compose-file"),
            "compose-file" => flags.compose_file = vec![file],
            "store" | "system-file" | "program" => {
                flags.store = None;
                (flags.program, flags.system_file, flags.adapter, flags.data_folder) = Default::default();
                (flags.compose_file, flags.nodes_from, flags.targets, flags.env) = Default::default();
                match kind {
                    "store" => flags.store = Some(ready_store(rest)?),
                    "program" => flags.program = Some(file),
                    _ => flags.system_file = Some(file),
                }
            }
            _ => return Ok(None),
        }
        Ok(Some(flags))
    }

    /// Whether a system of this command speaks the protocol.
    pub(super) fn has_adapters(&self) -> bool {
        self.of_program.subject().is_some() || matches!(self.second_flags(), Ok(Some(_)))
    }

    /// The workload of the protocol that `--workload` names, if it applies.
    pub(super) fn own_workload(&self) -> Option<WorkloadName> {
        self.workload_name().parse().ok().filter(|_| self.has_adapters())
    }

    /// Without `--workload`, chooses the first workload of a file that has none for `lin-kv`.
    pub(super) fn with_workload_of_file(&self) -> Result<BenchArgs, Failure> {
        let mut args = self.clone();
        if args.workload.is_none() && args.of_program.subject().is_some() {
            let file = system_file(&args.of_program)?;
            let mut names: Vec<WorkloadName> = args.of_program.tables(file.as_ref())?.0.into_keys().collect();
            names.extend(file.iter().flat_map(|file| file.promises.keys()));
            args.workload =
                names.first().filter(|_| !names.contains(&WorkloadName::LinKv)).map(ToString::to_string);
        }
        Ok(args)
    }

    /// Refuses the flags that need etcd's API, and with a workload of the protocol those that describe a mix.
    pub(super) fn refuse_for_adapters(&self) -> Result<(), Failure> {
        let (api, pipe, key) = ("it needs etcd's API", "an adapter has one pipe", "its keys are integers");
        let is_own = self.own_workload().is_some();
        let own = format!("{} has the settings of --workload-file", self.workload_name());
        let unchecked =
            format!("only put, get and rmw are recorded; check {} with `assay run`", self.workload_name());
        for (is_given, flag, why) in [
            (self.of_program.model.is_some(), "--model", "a benchmark checks no transactions"),
            (
                !self.of_program.compose_file.is_empty() && self.nodes.is_some(),
                "--nodes",
                "--nodes-from names the nodes",
            ),
            (self.target_leader, "--target-leader", api),
            (self.txn_ops.is_some(), "--txn-ops", api),
            (self.workers > 1, "--workers", pipe),
            (self.client == ClientArg::Tonic, "--client", pipe),
            (self.prefix.is_some(), "--prefix", key),
            (self.key_size.is_some(), "--key-size", key),
            (is_own && self.keys.is_some(), "--keys", &own),
            (is_own && self.key_distribution.is_some(), "--key-distribution", &own),
            (is_own && self.value_size.is_some(), "--value-size", &own),
            (is_own && self.compressible.is_some(), "--compressible", &own),
            (is_own && self.preload.is_some(), "--preload", &own),
            (is_own && self.check.is_some(), "--check", &unchecked),
        ] {
            if is_given && self.has_adapters() {
                return Err(Failure::Usage(format!(
                    "{flag} does not apply to this load through an adapter: {why}"
                )));
            }
        }
        if is_own
            && (self.of_program.subject().is_none() || (self.vs.is_some() && self.second_flags()?.is_none()))
        {
            let name = self.workload_name();
            return Err(Failure::Usage(format!(
                "--vs: only adapters know {name}; choose a load such as --workload put"
            )));
        }
        Ok(())
    }

    /// Adapts a named workload to adapters: its values are integers unless it has a size of its own.
    pub(super) fn with_integers(&self, workload: Workload) -> Workload {
        let is_usual = Workload::named("put").is_ok_and(|usual| usual.values == workload.values);
        let values = if is_usual && self.has_adapters() {
            Size::Constant(Adapters::INTEGER_BYTES)
        } else {
            workload.values
        };
        Workload { values, ..workload }
    }

    /// The target that these flags name. If it needs namespaces, this process moves into them.
    pub(super) fn protocol(&self, flags: &ProgramArgs) -> Result<Protocol, Failure> {
        let is_local =
            self.cluster == ClusterArg::Auto && !has_containers(flags)? && self.needs_own_network()?;
        let mut notes = Vec::new();
        let subject =
            flags.open(if is_local { ClusterArg::Local } else { self.cluster }, self.nodes, &mut notes)?;
        for note in notes {
            let _ = writeln!(std::io::stderr(), "{note}");
        }
        let own = self.own_workload();
        let workload = own.unwrap_or(WorkloadName::LinKv);
        let mix = flags
            .tables(subject.system_file().map(|(file, _)| file))?
            .0
            .remove(&workload)
            .unwrap_or_default();
        let mut config = BTreeMap::new();
        for (flag, value) in flags.words(&subject) {
            // A flag may be repeated.
            let mut names =
                (1..).map(|count| if count == 1 { flag.to_owned() } else { format!("{flag} {count}") });
            config.insert(names.find(|name| !config.contains_key(name)).expect("numbers do not end"), value);
        }
        Ok(Protocol { subject, workload, mix, is_own: own.is_some(), seed: self.seed, config })
    }

    /// Whether this process must stay in the machine's network, which its own namespaces would hide.
    pub(super) fn needs_own_network(&self) -> Result<bool, Failure> {
        let is_running = |system: &str| system.starts_with("endpoints:");
        let mut needs = self.metrics.is_some() || !self.endpoints.is_empty() || is_running(&self.system);
        needs |= self.vs.as_deref().is_some_and(is_running);
        for flags in std::iter::once(self.of_program.clone()).chain(self.second_flags()?) {
            needs |= has_containers(&flags)?;
        }
        Ok(needs)
    }
}

fn ready_store(name: &str) -> Result<&'static Entry, Failure> {
    Entry::named(name).ok_or_else(|| {
        Failure::Usage(format!("--vs store:{name}: there is no such store; `assay list` shows them"))
    })
}

/// Reads the system file, before the kind of its hosts is known.
fn system_file(flags: &ProgramArgs) -> Result<Option<SystemFile>, Failure> {
    Ok(flags.read_system_file()?.map(|(file, _)| file))
}

fn has_containers(flags: &ProgramArgs) -> Result<bool, Failure> {
    Ok(!flags.compose_file.is_empty() || system_file(flags)?.is_some_and(|file| file.image.is_some()))
}

/// Parses `NAME=VALUE,NAME=VALUE`. A value may contain commas.
fn variables(text: &str) -> Result<Vec<(String, String)>, Failure> {
    let mut all: Vec<(String, String)> = Vec::new();
    for part in text.split(',') {
        let is_name =
            |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
        match (part.split_once('=').filter(|(name, _)| is_name(name)), all.last_mut()) {
            (Some((name, value)), _) => all.push((name.to_owned(), value.to_owned())),
            (None, Some((_, value))) => value.extend([",", part]),
            (None, None) => return Err(Failure::Usage(format!("--vs env:{text}: write env:NAME=VALUE"))),
        }
    }
    Ok(all)
}
