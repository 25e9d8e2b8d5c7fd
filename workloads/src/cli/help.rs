//! The layout of `--help`, shell completions, and the manual page.

use clap::{Arg, Command};
use clap_complete::Shell;
use clap_mangen::Man;
use run::failure::Failure;
use run::output::print;
use std::io;

const EXAMPLES: &str = "\
Examples:
  assay search --compose-file compose.yaml    search the store of a compose file for bugs
  assay init                                  describe your servers; see `assay manual gate`
  assay search --system-file store.toml       search those servers for bugs
Without a command, `assay` is `assay run`. `assay COMMAND -h` has its main flags, `--help` all.
Exit status: 0 valid, 1 anomaly, 2 wrong usage, 3 unknown.";

/// For each command, the flags that `-h` shows (all if there are none), and the arguments of its examples.
#[rustfmt::skip]
const SUMMARIES: &[(&str, &str, &str)] = &[
    ("run", "store program system-file compose-file nodes workload time-limit rate seed replay virtual-time faults",
     "--store etcd --etcd-bin /usr/bin --faults kill-leader; --store redis; --program ./node.py --workload lin-kv --faults partition"),
    ("search", "store program system-file compose-file workload faults nodes time-limit virtual-time vary keep-going",
     "--system-file store.toml; --store redis --time-limit 10m"),
    ("test", "bin workload node-count time-limit rate concurrency nemesis latency topology availability log-stderr",
     "-w echo --bin ./echo.py --node-count 1 --time-limit 10"),
    ("events", "", "--program ./node.py; assay-results/latest"),
    ("init", "", "my-store/store.toml; --ci; --store redis redis/store.toml; --model register/store.toml"),
    ("requirements", "", "--store nats | sh -e"),
    ("bench", "store endpoints workload rate clients time-limit require slo vs faults",
     "--workload ycsb-a --rate 5000; --store etcd --etcd-bin /usr/bin --slo 'p99<10ms'"),
    ("compare", "", "before after --fail-on-regression 5%"),
    ("check", "files spec map initial level model time-limit explain format", "history.edn; --level snapshot-isolation assay-results/latest"),
    ("check-adapter", "", "--system-file store.toml"),
    ("gallery", "", "--store redis; --etcd-root releases --bug 14370"),
    ("shrink", "", "assay-results/latest"),
    ("share", "", "assay-results/latest"),
    ("report", "", "assay-results/latest"),
    ("serve", "", "--listen 127.0.0.1:9000"),
    ("clean", "", "--dry-run; --hosts db1,db2,db3; --context staging"),
    ("list", "", "--store redis; --format json"),
    ("model", "config search threads time-limit seed walks out replay", "--config standard"),
    ("sim", "seed seeds first on threads workload out", "--seeds 1000; --seed 7"),
    ("merge", "", "shard-1.json shard-2.json"),
    ("mutants", "", "--subset ci"),
    ("completions", "", "bash > ~/.local/share/bash-completion/completions/assay"),
    ("manual", "", "topics; gate; | man -l -"),
];

/// Headings with their flags or commands, in the order of the help.
type Groups = &'static [(&'static str, &'static str)];

const RUN: Groups = &[
    (
        "What to test",
        "store etcd-bin program arg system-file env compose-file nodes-from targets adapter data-folder allow-outside endpoints nodes cluster",
    ),
    (
        "Load",
        "workload workload-file activities generator load time-limit rate concurrency deadline impatient seed profile scenario own-client \
         replay virtual-time schedule clock-start disk-model stop-at",
    ),
    ("Faults", "faults fault-time overlap rough fault-at upgrade-from latency loss duplication"),
    ("Other machines", "on hosts ssh-config context image storage-class allow-open-ports"),
    ("Pods that exist in Kubernetes", "statefulset namespace container ports dry-run"),
    (
        "Checks",
        "level model keep-checks availability must-recover final-reads no-online baseline baseline-tolerance",
    ),
    ("Output", "out format verbose keep-cluster"),
    ("A running store", "user cacert cert key insecure-skip-tls-verify keep-keys quota allow-compaction"),
    (
        "Only for etcd and Assay's server",
        "settings value-padding auth txn-revisions txn-rewrites trace plant",
    ),
];

const BENCH: Groups = &[
    (
        "What to measure",
        "store etcd-bin endpoints program system-file env compose-file nodes-from targets adapter data-folder allow-outside nodes cluster",
    ),
    ("An HTTP service", "url method header body"),
    (
        "Load",
        "workload workload-file model keep-checks activities generator mix rate arrivals in-flight clients threads time-limit warmup deadline seed suite",
    ),
    ("Keys and values", "keys key-distribution key-size prefix value-size compressible preload"),
    ("Objectives and comparisons", "require slo vs rounds fail-on-regression fail-on-undecided"),
    ("Faults", "faults fault-time check level latency loss duplication"),
    ("Other machines", "on hosts ssh-config context image storage-class allow-open-ports"),
    ("Output", "out format verbose tui metrics"),
    ("A running store", "user cacert cert key insecure-skip-tls-verify keep-keys quota"),
    ("Only for etcd and Assay's server", "client connections target-leader txn-ops watch compact-every"),
];

const COMMANDS: Groups = &[
    (
        "Commands",
        "search run init check-adapter events test check bench compare shrink share report serve list requirements clean completions manual",
    ),
    ("For Assay's own server and findings", "gallery model sim merge mutants"),
];

/// clap has only one heading for all commands.
fn list_of_commands(root: &Command) -> String {
    let heading_style = root.get_styles().get_header();
    let name_style = root.get_styles().get_literal();
    let mut text = String::new();
    for (heading, names) in COMMANDS {
        text += &format!("{heading_style}{heading}:{heading_style:#}\n");
        for command in names.split(' ').filter_map(|name| root.find_subcommand(name)) {
            let about = command.get_about().map(ToString::to_string).unwrap_or_default();
            text += &format!("  {name_style}{:15}{name_style:#}{about}\n", command.get_name());
        }
        text += "\n";
    }
    text + &format!("{heading_style}Options:{heading_style:#}")
}

/// Groups the commands and the flags of the long ones, and hides the flags of `run` at the top.
pub(super) fn laid_out(command: Command) -> Command {
    let commands = list_of_commands(&command);
    command
        .help_template(format!(
            "{{about}}\n{{usage-heading}} {{usage}}\n\n{commands}\n{{options}}{{after-help}}"
        ))
        .mut_args(|arg| arg.hide(true))
        .override_usage("assay [COMMAND] [OPTIONS]")
        .after_help(EXAMPLES)
        .mut_subcommands(|subcommand| {
            with_summary(match subcommand.get_name() {
                "run" => grouped(subcommand, RUN).mut_args(hide_maelstrom),
                "bench" => grouped(subcommand, BENCH),
                _ => subcommand,
            })
        })
}

/// Only `assay test` shows the flags of Maelstrom.
fn hide_maelstrom(arg: Arg) -> Arg {
    if arg.get_help_heading() == Some("Flags of Maelstrom") { arg.hide(true) } else { arg }
}

/// Adds the examples, and shortens `-h` to the first sentence of the main flags.
fn with_summary(command: Command) -> Command {
    let Some((name, flags, examples)) = SUMMARIES.iter().find(|(name, ..)| *name == command.get_name())
    else {
        return command;
    };
    let examples: String = examples.split("; ").map(|words| format!("\n  assay {name} {words}")).collect();
    let remark = command.get_after_help().map(|text| format!("{text}\n\n")).unwrap_or_default();
    let command = command.after_help(format!("{remark}Examples:{examples}"));
    if flags.is_empty() {
        return command;
    }
    command.mut_args(|arg| {
        let name = arg.get_long().unwrap_or(arg.get_id().as_str());
        let is_main = flags.split(' ').any(|flag| flag == name);
        let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
        let long_help = arg.get_long_help().cloned().unwrap_or_else(|| help.clone().into());
        let sentence = help.split(". ").next().unwrap_or_default().to_owned();
        arg.help(sentence).long_help(long_help).hide_short_help(!is_main)
    })
}

/// Makes one list of the flags of each command. clap cannot leave the headings out of `-h` alone, where they take a third of the lines.
pub(super) fn without_headings(command: Command) -> Command {
    command.mut_subcommands(|subcommand| subcommand.mut_args(|arg| arg.help_heading(None)))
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
    let examples = EXAMPLES.trim_start_matches("Examples:\n").replace('-', "\\-");
    page += &format!(".SH EXAMPLES\n.nf\n{examples}\n.fi\n");
    for subcommand in command.get_subcommands().filter(|subcommand| !subcommand.is_hide_set()) {
        page += &format!(".SH \"ASSAY {}\"\n", subcommand.get_name().to_uppercase());
        page += &section(subcommand, Man::render_description_section)?.replace(".SH DESCRIPTION\n", "");
        page += &section(subcommand, Man::render_options_section)?.replace(".SH ", ".SS ");
    }
    print(&page).map(|()| 0)
}

#[cfg(test)]
mod tests {
    use super::super::definition;
    use super::*;

    #[test]
    fn summaries_have_existing_flags_and_valid_examples() {
        let root = definition();
        for command in root.get_subcommands().filter(|command| !command.is_hide_set()) {
            let (name, flags, examples) =
                SUMMARIES.iter().find(|(name, ..)| *name == command.get_name()).unwrap();
            assert!(list_of_commands(&root).contains(&format!("{name:15}")), "{name} is in no group");
            let shown =
                command.get_arguments().filter(|arg| !arg.is_hide_set() && !arg.is_hide_short_help_set());
            assert!(flags.is_empty() || shown.count() == flags.split(' ').count(), "{name}");
            for example in examples.split("; ") {
                let mut words = report::shell::unquote(&format!("assay {name} {example}"));
                words.truncate(words.iter().take_while(|word| !["|", ">"].contains(&word.as_str())).count());
                assert_eq!(crate::cli::parse_arguments(&words), Ok(()), "{name} {example}");
            }
        }
    }

    #[test]
    fn every_flag_of_the_long_commands_is_in_a_group() {
        for (name, groups) in [("run", RUN), ("bench", BENCH)] {
            let command = definition().find_subcommand(name).unwrap().clone();
            let listed = || groups.iter().flat_map(|(_, flags)| flags.split(' '));
            let shown = command.get_arguments().filter(|arg| !arg.is_hide_set());
            let mut flags: Vec<&str> = shown.filter_map(|arg| arg.get_long()).collect();
            flags.sort_by_key(|flag| listed().position(|other| other == *flag));
            assert_eq!(flags, Vec::from_iter(listed()), "{name}");
        }
    }
}
