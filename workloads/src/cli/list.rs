//! `assay list`: shows the available stores, workloads, faults and clusters.

use super::folder_store;
use cluster::faults::{Family, Fault, FaultSet};
use cluster::{Kind, netns};
use etcd::scenario::{Scenario, WorkloadName};
use run::failure::Failure;
use run::output::print;
use run::ready_stores::{Entry, STORES};
use run::request::{Cluster, Format, Profile, stores};
use run::setup::StoreKind;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use strum::VariantArray;

const FAMILIES: &str = "
  In --faults, the name of a family stands for its faults. But except for etcd and Assay's server,
  kill, pause, partition and delete are one fault each, on a minority; write 'kill-*' for all.
";

/// Arguments of `assay list`.
#[derive(Debug, clap::Args)]
#[command(group(clap::ArgGroup::new("described").args(["store", "system_file"])))]
pub(super) struct ListArgs {
    /// Show only the faults that this ready store gets here, and why it does not get the others.
    #[arg(long, value_name = "NAME", ignore_case = true, value_parser = stores::entry())]
    store: Option<&'static Entry>,
    /// Show only the faults that the store of this system file gets here, and what would give it the others.
    #[arg(long, value_name = "FILE")]
    system_file: Option<PathBuf>,
    /// Number of its nodes [default: as in the file].
    #[arg(long, value_name = "N", requires = "described")]
    nodes: Option<usize>,
    /// Its kind of cluster, as in `assay run`.
    #[arg(long, value_enum, value_name = "KIND", default_value = "auto", requires = "described")]
    cluster: Cluster,
    /// Output format.
    #[arg(long, value_enum, default_value_t)]
    format: Format,
}

struct Item {
    name: String,
    about: String,
    /// The faults of a family.
    faults: Vec<String>,
}

impl Item {
    fn new(name: impl Into<String>, about: impl Into<String>) -> Item {
        Item { name: name.into(), about: about.into(), faults: Vec::new() }
    }

    fn to_json(&self) -> Value {
        let mut item = json!({ "name": self.name, "about": self.about });
        if !self.faults.is_empty() {
            item["faults"] = json!(self.faults);
        }
        item
    }
}

pub(super) fn list(args: &ListArgs) -> Result<u8, Failure> {
    let sections = match stores::system_file(args.store, args.system_file.as_deref())? {
        Some((file, name)) => of_store(file, name, args)?,
        None => everything(args.format).into_iter().chain(of_folder(args)).collect(),
    };
    let text = match args.format {
        Format::Text => {
            let note = |title| if title == "faults" { FAMILIES } else { "" };
            let texts = sections.iter().map(|(title, items)| section(title, items) + note(*title));
            texts.collect::<Vec<_>>().join("\n")
        }
        Format::Json => {
            let items = |items: &[Item]| items.iter().map(Item::to_json).collect::<Value>();
            let all: Map<String, Value> =
                sections.iter().map(|(title, list)| ((*title).to_string(), items(list))).collect();
            format!("{:#}\n", Value::from(all))
        }
    };
    print(&text)?;
    Ok(0)
}

fn everything(format: Format) -> Vec<(&'static str, Vec<Item>)> {
    let of_etcd = WorkloadName::every().map(|name| Item::new(name.name(), name.about())).collect();
    let mut all = match format {
        Format::Text => vec![("workloads", workloads())],
        // Scripts read the names for each kind of store.
        Format::Json => vec![("workloads", of_etcd), ("program-workloads", program_workloads())],
    };
    all.extend([
        ("faults", faults()),
        ("clusters", clusters()),
        // Scripts know the presets under the older name.
        (if matches!(format, Format::Json) { "scenarios" } else { "presets" }, scenarios()),
        ("profiles", profiles()),
        ("stores", STORES.iter().map(|store| Item::new(store.name, store.system_file().about)).collect()),
    ]);
    all
}

/// The faults of the store that other commands take in this folder. The general lists stay, since messages refer to them.
fn of_folder(args: &ListArgs) -> Vec<(&'static str, Vec<Item>)> {
    const TITLES: [&str; 2] = ["faults of ./store.toml", "left out for ./store.toml"];
    let path = Path::new(folder_store::FILE);
    if matches!(args.format, Format::Json) || !path.exists() {
        return Vec::new();
    }
    let sections = stores::system_file(None, Some(path))
        .and_then(|found| found.map_or(Ok(Vec::new()), |(file, name)| of_store(file, name, args)));
    match sections {
        Ok(sections) => TITLES.into_iter().zip(sections.into_iter().map(|(_, items)| items)).collect(),
        Err(failure) => vec![(TITLES[0], vec![Item::new("unknown", failure.to_string())])],
    }
}

/// The faults that a store gets, by family, and the others, by reason.
fn of_store(
    file: external::SystemFile,
    name: &Path,
    args: &ListArgs,
) -> Result<Vec<(&'static str, Vec<Item>)>, Failure> {
    let tested = run::stores::system(file, name, &[], args.cluster, args.nodes, &mut Vec::new())?;
    let (met, mut left_out) = tested.possible(tested.parse_faults("*").expect("`*` is known"));
    left_out.extend(met.iter().filter_map(|fault| Some((fault, tested.too_small(fault)?))));
    let possible: FaultSet = met.iter().filter(|fault| tested.too_small(*fault).is_none()).collect();
    let item =
        |name: &str, faults: Vec<String>| Item { about: faults.join(", "), faults, name: name.to_owned() };
    let of_family = |family: Family| {
        item(
            family.name(),
            possible.iter().filter(|fault| fault.family() == family).collect::<FaultSet>().names(),
        )
    };
    let mut faults: Vec<Item> = possible.families().into_iter().map(of_family).collect();
    faults.push(Item::new("all", format!("these {} faults", possible.iter().count())));
    let mut by_reason = BTreeMap::<String, Vec<String>>::new();
    for (fault, lack) in left_out {
        by_reason.entry(lack.text).or_default().push(fault.to_string());
    }
    let missing = |(reason, faults): (String, Vec<String>)| Item {
        name: faults.len().to_string(),
        about: format!("{}: {reason}", faults.join(", ")),
        faults,
    };
    Ok(vec![("faults", faults), ("left-out", by_reason.into_iter().map(missing).collect())])
}

fn section(title: &str, items: &[Item]) -> String {
    let width = items.iter().map(|item| item.name.len()).max().unwrap_or(0);
    let columns = terminal_size::terminal_size_of(std::io::stdout()).map_or(100, |(width, _)| width.0.into());
    let mut text = format!("{title}\n");
    for item in items {
        let mut line = format!("  {:<width$} ", item.name);
        for word in item.about.split(' ') {
            if line.len() + 1 + word.len() > columns && line.len() > width + 3 {
                text.push_str(&format!("{line}\n"));
                line = " ".repeat(width + 3);
            }
            line.push_str(&format!(" {word}"));
        }
        text.push_str(&format!("{line}\n"));
    }
    text
}

/// One table, whose second column names the stores.
fn workloads() -> Vec<Item> {
    let row = |name: &str, stores: &str, about: &str| Item::new(format!("{name:<16} {stores}"), about);
    let mut others = program_workloads();
    others.push(Item::new(checker::workloads::BANK_WITH_DEBT, "as bank, but a balance may be negative"));
    let mut common = Vec::new();
    let mut of_etcd = Vec::new();
    for name in WorkloadName::every() {
        let Some(alias) = name.protocol_name() else {
            of_etcd.push(row(name.name(), "etcd's API", name.about()));
            continue;
        };
        // `g-set` promises less than `set`.
        others.retain(|other| other.name != alias || name == WorkloadName::Set);
        let also = match name {
            WorkloadName::Set | WorkloadName::Bank => String::new(),
            _ => format!(" (also: {alias})"),
        };
        common.push(row(name.name(), "every store", &format!("{}{also}", name.about())));
    }
    let stores = |item: &Item| if item.name == "g-set" { "every store" } else { "programs, adapters" };
    common
        .into_iter()
        .chain(others.iter().map(|item| row(&item.name, stores(item), &item.about)))
        .chain(of_etcd)
        .collect()
}

/// The workloads of `assay run --program`.
fn program_workloads() -> Vec<Item> {
    let built_in = external::WorkloadName::ALL.map(|name| (name.name(), name.about()));
    built_in.into_iter().chain(external::ready_models()).map(|(name, about)| Item::new(name, about)).collect()
}

fn faults() -> Vec<Item> {
    Family::ALL
        .iter()
        .map(|family| {
            let about = family.about();
            let faults: Vec<String> = Fault::all()
                .filter(|fault| fault.family() == *family)
                .map(|fault| fault.to_string())
                .collect();
            Item {
                faults: faults.clone(),
                ..Item::new(
                    family.name(),
                    format!("{about}: {}", faults.join(", ")).trim_end_matches([':', ' ']),
                )
            }
        })
        .collect()
}

/// The scenarios, with the bugs that they catch and their parts.
fn scenarios() -> Vec<Item> {
    let item = |scenario: Scenario| {
        let Scenario { name, catches, workloads, faults, .. } = scenario;
        Item::new(name, format!("{catches} (--workload {workloads} --faults {faults})"))
    };
    Scenario::ALL.map(item).into()
}

fn profiles() -> Vec<Item> {
    use clap::ValueEnum;
    let item = |profile: &Profile| {
        let value = profile.to_possible_value();
        Item::new(value.as_ref().map_or("", |value| value.get_name()), profile.about())
    };
    Profile::value_variants().iter().map(item).collect()
}

fn clusters() -> Vec<Item> {
    Kind::VARIANTS
        .iter()
        .map(|kind| {
            let about: String = match kind {
                Kind::Netns => match netns::available() {
                    Ok(()) => {
                        "a network namespace for every node, and iptables between them; works here".into()
                    }
                    Err(why) => format!("a network namespace for every node; unavailable here: {why}"),
                },
                Kind::Local => {
                    "processes on 127.0.0.1, and a proxy in front of every node; works anywhere".into()
                }
                Kind::Compose => {
                    "containers on a docker network, iptables in each; needs docker, compose and our images"
                        .into()
                }
            };
            Item::new(kind.to_string(), about)
        })
        .chain([
            Item::new("ssh", "a host of --hosts for every node; cutting links needs root or sudo there"),
            Item::new("kubernetes", "a pod with --image for every node, in a namespace of the run's own"),
        ])
        .collect()
}
