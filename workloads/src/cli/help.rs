//! The layout of `--help`, shell completions, and the manual page.

use super::{Failure, print};
use clap::Command;
use clap_complete::Shell;
use clap_mangen::Man;
use std::io;

const EXAMPLES: &str = "\
Examples:
  assay                                       test three members of Assay's own server under faults
  assay search --program ./node.py            search your program for bugs
  assay check history.edn                     check a stored history
Without a command, `assay` is `assay run`. `assay COMMAND --help` lists the flags of a command.
Exit status: 0 valid, 1 anomaly, 2 wrong usage, 3 unknown.";

/// Headings with their flags, in the order of the help.
type Groups = &'static [(&'static str, &'static str)];

const RUN: Groups = &[
    (
        "What to test",
        "store program arg system-file env compose-file nodes-from targets adapter data-folder system etcd-bin endpoints nodes cluster",
    ),
    (
        "Load",
        "workload workload-file load time-limit rate concurrency deadline impatient seed profile scenario replay",
    ),
    ("Faults", "faults fault-time overlap rough fault-at upgrade-from latency loss duplication"),
    ("Other machines", "on hosts ssh-config context image storage-class"),
    ("Pods that exist in Kubernetes", "statefulset namespace container ports dry-run"),
    ("Checks", "model availability must-recover no-online baseline baseline-tolerance"),
    ("Output", "out format verbose"),
    (
        "Flags of Maelstrom",
        "maelstrom node-count node nodes-file consistency-models latency-dist nemesis-interval topology key-count \
         max-txn-length max-writes-per-key test-count log-net-send log-net-recv log-stderr",
    ),
    (
        "A running store with etcd's API",
        "user cacert cert key insecure-skip-tls-verify keep-keys allow-compaction",
    ),
    (
        "Only for etcd and Assay's server",
        "settings value-padding auth txn-revisions txn-rewrites trace plant",
    ),
];

const BENCH: Groups = &[
    (
        "What to measure",
        "store system etcd-bin endpoints program system-file env compose-file nodes-from targets adapter data-folder nodes cluster",
    ),
    (
        "Load",
        "workload workload-file mix rate arrivals clients workers time-limit warmup deadline seed suite",
    ),
    ("Keys and values", "keys key-distribution key-size prefix value-size compressible preload"),
    ("Objectives and comparisons", "require slo vs rounds fail-on-regression fail-on-undecided"),
    ("Faults", "faults fault-time check latency loss duplication"),
    ("Other machines", "on hosts ssh-config context image storage-class"),
    ("Output", "out format tui metrics"),
    ("A running store with etcd's API", "user cacert cert key insecure-skip-tls-verify keep-keys"),
    (
        "Only for etcd and Assay's server",
        "client connections in-flight target-leader txn-ops watch compact-every etcd-client",
    ),
];

/// Groups the flags of the long commands, and hides those of `run` at the top.
pub(super) fn laid_out(command: Command) -> Command {
    command
        .mut_args(|arg| arg.hide(true))
        .override_usage("assay [COMMAND] [OPTIONS]")
        .after_help(EXAMPLES)
        .mut_subcommands(|subcommand| match subcommand.get_name() {
            "run" => grouped(subcommand, RUN),
            "bench" => grouped(subcommand, BENCH),
            _ => subcommand,
        })
}

fn grouped(mut command: Command, groups: Groups) -> Command {
    let flags = groups.iter().flat_map(|(heading, flags)| flags.split(' ').map(move |flag| (*heading, flag)));
    for (order, (heading, flag)) in flags.enumerate() {
        let id =
            command.get_arguments().find(|arg| arg.get_long() == Some(flag)).map(|arg| arg.get_id().clone());
        // This also moves the flag to the end, and headings are in the order of their first flags.
        if let Some(id) = id {
            command = command.mut_arg(id, |arg| arg.help_heading(heading).display_order(order));
        }
    }
    command
}

pub(super) fn completions(mut command: Command, shell: Shell) -> Result<u8, Failure> {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut command, "assay", &mut script);
    print(&String::from_utf8_lossy(&script)).map(|()| 0)
}

/// Prints one page with all commands.
pub(super) fn manual(command: Command) -> Result<u8, Failure> {
    let section = |command: &Command, render: fn(&Man, &mut dyn io::Write) -> io::Result<()>| {
        let mut roff = Vec::new();
        render(&Man::new(command.clone()), &mut roff).map(|()| String::from_utf8_lossy(&roff).into_owned())
    };
    let mut page = String::new();
    for render in [Man::render_title, Man::render_name_section, Man::render_description_section] {
        page += &section(&command, render)?;
    }
    page += &format!(
        ".SH EXAMPLES\n.nf\n{}\n.fi\n",
        EXAMPLES.trim_start_matches("Examples:\n").replace('-', "\\-")
    );
    for subcommand in command.get_subcommands().filter(|subcommand| !subcommand.is_hide_set()) {
        page += &format!(".SH \"ASSAY {}\"\n", subcommand.get_name().to_uppercase());
        page += &section(subcommand, Man::render_description_section)?.replace(".SH DESCRIPTION\n", "");
        page += &section(subcommand, Man::render_options_section)?.replace(".SH ", ".SS ");
    }
    print(&page).map(|()| 0)
}

#[cfg(test)]
mod tests {
    use super::{super::definition, *};

    #[test]
    fn top_level_help_fits_one_screen() {
        let help = definition().term_width(100).render_long_help().to_string();
        assert!(help.lines().count() <= 40, "{help}");
    }

    #[test]
    fn every_flag_of_the_long_commands_is_in_a_group() {
        for (name, groups) in [("run", RUN), ("bench", BENCH)] {
            let command = definition().find_subcommand(name).unwrap().clone();
            let listed = || groups.iter().flat_map(|(_, flags)| flags.split(' '));
            let mut flags: Vec<&str> = command
                .get_arguments()
                .filter(|arg| !arg.is_hide_set())
                .filter_map(|arg| arg.get_long())
                .collect();
            flags.sort_by_key(|flag| listed().position(|other| other == *flag));
            assert_eq!(flags, Vec::from_iter(listed()), "{name}");
        }
    }
}
