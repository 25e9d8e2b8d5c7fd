//! Limits the promise of a new system file to the faults that this machine can inject, since any other would make its runs `unknown`.

use cluster::faults::{Fault, FaultSet};
use cluster::testbed::Need;
use cluster::{Kind, netns};
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Deserialize)]
struct Promise {
    faults: Vec<String>,
}

/// Returns the text of the system file, and the lines that tell the user what it lacks.
pub(super) fn for_this_machine(template: &str) -> (String, String) {
    limit(template, lack)
}

/// The templates promise nothing else that depends on the machine.
fn lack(fault: Fault) -> Option<String> {
    let needs_network = fault.needs().iter().any(|need| matches!(need, Need::Links | Need::Packets));
    match netns::available() {
        Err(why) if needs_network || fault.needs_disks() => Some(why.to_string()),
        Ok(()) if fault.needs_disks() && !netns::allows_virtual_time() => {
            Need::Disks.lack_of_hosts(Kind::Netns).map(|lack| lack.text)
        }
        Ok(()) | Err(_) => None,
    }
}

fn limit(template: &str, lack: impl Fn(Fault) -> Option<String>) -> (String, String) {
    let Some(line) = template.lines().find(|line| line.starts_with("faults = ")) else {
        return (template.to_owned(), String::new());
    };
    let Promise { faults } = toml::from_str(line).expect("a test reads all templates");
    let mut kept = Vec::new();
    let mut by_cause = BTreeMap::<String, Vec<String>>::new();
    for name in faults {
        let named = FaultSet::parse(&name, &[], |_| None).unwrap_or_default();
        match named.iter().map(&lack).collect::<Option<Vec<_>>>().and_then(|mut causes| causes.pop()) {
            Some(cause) => by_cause.entry(cause).or_default().push(name),
            None => kept.push(name),
        }
    }
    if by_cause.is_empty() {
        return (template.to_owned(), String::new());
    }
    let left_out: Vec<&String> = by_cause.values().flatten().collect();
    let limited = format!("# Add these on a machine that can inject them: {left_out:?}\nfaults = {kept:?}");
    let explain = |(cause, names): (&String, &Vec<String>)| {
        format!("left out of the promise: {}, since {cause}\n", names.join(", "))
    };
    (template.replacen(line, &limited, 1), by_cause.iter().map(explain).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::init::Example;

    #[test]
    fn every_example_stays_readable_without_disks() {
        for example in Example::all() {
            let template = example.texts().0;
            assert_eq!(limit(&template, |_| None), (template.clone(), String::new()));
            let (text, output) = limit(&template, |fault| fault.needs_disks().then(|| "no disks".to_owned()));
            let faults = toml::from_str::<toml::Table>(&text).unwrap().remove("faults");
            assert!(!format!("{faults:?}").contains("disk"), "{text}");
            assert_eq!(output.contains("no disks"), template.contains(r#""disk-"#), "{output}");
        }
    }
}
