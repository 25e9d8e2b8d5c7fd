//! Programs, system files and compose files as targets.

use super::args::BenchArgs;
use crate::{
    catalogue::Entry,
    cli::{Failure, run::ProgramArgs, stores::StoreArg},
    load::{Adapters, Size, Workload},
};
use program::{Chosen, SystemFile, WorkloadName};
use std::path::PathBuf;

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
                    "store" => flags.store = Some(StoreArg::Ready(ready_store(rest)?)),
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
    pub(super) fn own_workload(&self) -> Option<Chosen> {
        // A mistake in a file is reported when the store is set up.
        let tables = system_file(&self.of_program).and_then(|file| self.of_program.tables(file.as_ref()));
        self.of_program
            .choose(&tables.unwrap_or_default(), self.workload_name())
            .filter(|_| self.has_adapters())
    }

    /// Without `--workload`, chooses the first workload of a file that has none for `lin-kv`.
    pub(super) fn with_workload_of_file(&self) -> Result<BenchArgs, Failure> {
        let mut args = self.clone();
        if args.workload.is_none() && args.of_program.subject().is_some() {
            let file = system_file(&args.of_program)?;
            let mut names = args.of_program.tables(file.as_ref())?.names();
            names.extend(file.iter().flat_map(|file| file.promises.keys()).map(|name| name.name()));
            let of_file = names.first().copied().filter(|_| !names.contains(&WorkloadName::LinKv.name()));
            args.workload = args.of_program.workload_of_model()?.or(of_file).map(str::to_owned);
        }
        Ok(args)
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

    /// Whether this process must stay in the machine's network, which its own namespaces would hide.
    pub(super) fn needs_own_network(&self) -> Result<bool, Failure> {
        let is_running = |system: &str| system.starts_with("endpoints:");
        let mut needs = self.metrics.is_some() || is_running(&self.first_system());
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

pub(super) fn has_containers(flags: &ProgramArgs) -> Result<bool, Failure> {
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
