//! The page of a finding, in Markdown.

use super::redaction::HIDDEN;
use super::{ARCHIVE, FOLDER, Finding, files};
use checker::history::event::OpError;
use checker::history::{Operation, Outcome};
use checker::render::without_colours;
use checker::render::{self, visible};
use external::WorkloadName;
use judge::{Fact, FaultResult};
use report::shell::quote;
use report::{escape_markdown, fenced};
use run::request::flags_of;
use run::runner::ASSERTIONS;
use std::collections::BTreeSet;

/// Lines of each block. The archive has the rest.
const LINES_MAX: usize = 60;
const LINE_CHARS: usize = 1000;
const ERRORS_MAX: usize = 5;
/// The check for crashes and for the recovery from faults.
const MEMBERS: &str = "members";

/// Secrets are hidden only in the parts that come from the store, and before these are escaped or cut.
pub(super) fn render(finding: &Finding<'_>, frequency: &str) -> String {
    let Finding { run, results, anomaly, ref secrets, .. } = *finding;
    let errors = errors(finding);
    let source = quoted(finding, &errors);
    let hide_quotes = |text: &str| secrets.hide_quotes(&without_colours(text), &source);
    let facts = results.facts.iter().filter_map(|fact| match fact {
        Fact::Tested { part, values } => Some(format!("{part}: {}", secrets.hide(&values.join(", ")))),
        _ => None,
    });
    let facts = facts.chain([
        format!("cluster: {}; nodes: {}", results.run.cluster, results.nodes.len()),
        format!("found by: Assay {}", env!("CARGO_PKG_VERSION")),
    ]);
    let store = &finding.request.store;
    let named = store.system_file.as_ref().or(store.program.as_ref()).and_then(|path| path.to_str());
    let folder = named.and_then(|path| Some(&path[..=path.rfind('/')?]));
    let system = results.run.system.trim_start_matches(folder.unwrap_or_default());
    let mut parts = vec![
        format!(
            "# {}: {}",
            prose(&secrets.hide_quotes(system, &results.notes.concat())),
            prose(&hide_quotes(&anomaly.kind))
        ),
        Vec::from_iter(facts.map(|fact| format!("- {}", prose(&fact)))).join("\n"),
    ];
    let promise = finding.promise().map(|promise| secrets.hide_quotes(promise.trim(), ""));
    parts.extend(promise.map(|promise| format!("## Promise\n\n{}", prose(&promise.replace('\n', " ")))));
    parts.push(format!("## Steps\n\n{}", block(&steps(finding))));
    parts.extend(finding.scenario().map(|text| {
        format!("`assay run --scenario FILE` executes these steps:\n\n{}", block(&secrets.hide(&text)))
    }));
    parts.extend([
        format!("## Expected\n\n{}", prose(&expected(finding))),
        format!("## Seen\n\n{}", prose(&hide_quotes(&anomaly.sentence))),
    ]);
    parts.extend((!anomaly.text.is_empty()).then(|| block(&hide_quotes(&anomaly.text))));
    let error = |(operation, error): &(&Operation, &OpError)| {
        let call = hide_quotes(&format!(
            "{} {}, {}",
            operation.id,
            render::invocation(operation),
            render::who(operation)
        ));
        format!("{call}:\n  {}", secrets.hide(&without_colours(&error.text)).replace('\n', "\n  "))
    };
    if !errors.is_empty() {
        let lines: Vec<_> = errors.iter().map(error).collect();
        parts.push(format!("## Errors that the clients got\n\n{}", block(&lines.join("\n"))));
    }
    let lines = report::log_excerpt(results, anomaly, finding.history.as_ref(), run).into_iter();
    let lines = Vec::from_iter(lines.map(|line| {
        format!("{:8.3} s  {}  {}", line.at, line.node, report::shown_line(&secrets.hide(&line.text)))
    }));
    parts.extend((!lines.is_empty()).then(|| format!("## Logs\n\n{}", block(&lines.join("\n")))));
    parts.push(format!("## Repeat it\n\n{}", prose(frequency)));
    parts.extend(replay(finding));
    parts.join("\n\n") + "\n"
}

fn prose(text: &str) -> String {
    with_links(&visible(text))
}

fn block(text: &str) -> String {
    let mut lines: Vec<_> = text.lines().map(|line| judge::words::cut(&visible(line), LINE_CHARS)).collect();
    if lines.len() > LINES_MAX {
        lines.splice(LINES_MAX / 2..lines.len() - LINES_MAX / 2, ["...".to_owned()]);
    }
    fenced(&lines.join("\n"))
}

fn witness<'a>(finding: &'a Finding<'_>) -> impl Iterator<Item = &'a Operation> {
    finding
        .anomaly
        .operations
        .iter()
        .filter_map(|id| finding.history.as_ref()?.operations().get(*id as usize))
}

/// The errors of the witness in full, since its lines cut them. An anomaly without operations gets the last errors of the run.
fn errors<'a>(finding: &'a Finding<'_>) -> Vec<(&'a Operation, &'a OpError)> {
    let with_error = |operation: &'a Operation| match &operation.outcome {
        Outcome::Fail { error, .. } | Outcome::Info { error: Some(error), .. } => Some((operation, error)),
        Outcome::Ok { .. } | Outcome::Info { error: None, .. } => None,
    };
    let mut errors: Vec<_> = witness(finding).filter_map(with_error).collect();
    if finding.anomaly.operations.is_empty() && finding.check.name != ASSERTIONS {
        let last =
            finding.history.iter().flat_map(|history| history.operations()).rev().filter_map(with_error);
        errors.extend(last.filter(|(_, error)| !evidence::gap::is_answer(&error.kind)));
    }
    let mut seen = BTreeSet::new();
    errors
        .retain(|(_, error)| !error.text.is_empty() && seen.insert(error.text.replace(char::is_numeric, "")));
    errors.truncate(ERRORS_MAX);
    errors
}

/// The text of the store that the anomaly may quote.
fn quoted(finding: &Finding<'_>, errors: &[(&Operation, &OpError)]) -> String {
    let anomaly = finding.anomaly;
    let mut texts: Vec<_> = errors.iter().map(|(_, error)| error.text.clone()).collect();
    for operation in witness(finding) {
        texts.extend([operation.key.clone().unwrap_or_default(), operation.value.to_string()]);
        match &operation.outcome {
            Outcome::Ok { value, .. } => texts.push(value.to_string()),
            Outcome::Fail { error, .. } | Outcome::Info { error: Some(error), .. } => {
                texts.push(error.text.clone())
            }
            Outcome::Info { error: None, .. } => {}
        }
    }
    if anomaly.operations.is_empty() {
        // Such an anomaly has lines of a log, and its sentence quotes them after one of these signs.
        let start = anomaly.sentence.find([':', '`']).unwrap_or_default();
        texts.extend([anomaly.text.clone(), anomaly.sentence[start..].to_owned()]);
    }
    texts.join("\n")
}

/// The commands that repeat the run from the archive, and what they need besides.
fn replay(finding: &Finding<'_>) -> Vec<String> {
    let line = |words: &[String]| String::from_iter(words.iter().map(|word| format!(" {}", quote(word))));
    let files = &finding.files;
    let mut parts = vec![fenced(&format!(
        "tar xzf {ARCHIVE}\ncd {FOLDER}/{}\nassay run --replay ..{}",
        files::FOLDER,
        line(&files.flags)
    ))];
    let lacking = files
        .lacking
        .iter()
        .map(|(name, lack)| format!("the file {}, because {}", name.display(), lack.reason()));
    let hidden = finding.hidden_variables().into_iter();
    let hidden = hidden
        .map(|name| format!("the value of {name}; if the store needs the real one, add --env {name}=VALUE"));
    let others = flags_of(&finding.request.with(|request| {
        request.store.env.clear();
        request.load.scenario_text = None;
    }))
    .into_iter();
    let others =
        others.filter(|flag| flag.value.as_ref().is_some_and(|value| value.contains(HIDDEN))).map(|flag| {
            format!("the hidden part of --{}; put it into the first line of faults.jsonl", flag.name)
        });
    let needs = Vec::from_iter(lacking.chain(hidden).chain(others).map(|need| format!("- {}", prose(&need))));
    if !needs.is_empty() {
        parts.extend(["The replay needs these parts, which the archive lacks:".to_owned(), needs.join("\n")]);
    }
    let packed = String::from_iter(files.packed.keys().map(|name| format!("{}, ", name.display())));
    parts.extend([
        prose(&format!(
            "The archive has {packed}the faults, the logs and the histories. The run had these flags:"
        )),
        fenced(&format!(
            "assay{}",
            line(&finding.request.with(|shown| shown.load.scenario_text = None).command())
        )),
    ]);
    parts
}

/// Escapes the text, except for plain URLs, in which a backslash would break the link.
fn with_links(text: &str) -> String {
    let is_url = |word: &str| {
        word.starts_with("https://")
            && word.chars().all(|letter| letter.is_ascii_alphanumeric() || ":/.-_#~".contains(letter))
    };
    let words =
        text.split(' ').map(|word| if is_url(word) { word.to_owned() } else { escape_markdown(word) });
    Vec::from_iter(words).join(" ")
}

fn steps(Finding { results, anomaly, workload, secrets, .. }: &Finding<'_>) -> String {
    let phase = results.workloads.iter().find(|one| one.name == *workload).map(|one| one.phase);
    let loads = results.workloads.iter().filter(|one| phase.is_none_or(|phase| one.phase == phase));
    let clients = results.run.concurrency;
    let mut lines = Vec::from_iter(loads.filter(|load| load.rate_per_s > 0).map(|load| {
        format!("{clients} clients send {} requests per second of {}", load.rate_per_s, load.name)
    }));
    let end_s = anomaly.span_s.map_or(f64::INFINITY, |[_, end_s]| end_s);
    let step = |fault: &FaultResult| {
        let until = fault.end_s.map(|end_s| format!(", until {end_s:.3} s")).unwrap_or_default();
        let name = secrets.hide_quotes(&report::describe_fault(&fault.f, &fault.value), "");
        let doubt = if fault.is_proved() { "" } else { " (no effect was proved)" };
        format!("{:8.3} s  {name}{until}{doubt}", fault.start_s)
    };
    let faults: Vec<_> = results.faults.iter().filter(|fault| fault.start_s <= end_s).map(step).collect();
    lines.extend(faults.is_empty().then(|| "no fault comes before the anomaly".to_owned()));
    lines.extend(faults);
    lines.extend(anomaly.span_s.map(|[_, to_s]| format!("{to_s:8.3} s  the last operation below ends")));
    lines.join("\n")
}

/// The guarantee of the check that has found the anomaly. A level or a model replaces that of the workload.
fn expected(finding: &Finding<'_>) -> String {
    let Finding { results, workload, check, history, secrets, .. } = finding;
    let name = workload.parse::<WorkloadName>().ok();
    let noun = if name.is_some_and(WorkloadName::has_levels) { "transactions" } else { "reads" };
    let has_level = history.as_ref().is_none_or(|history| history.level().is_some());
    let mut levels = Vec::new();
    let mut model = None;
    for fact in &results.facts {
        match fact {
            Fact::Level { of, level } if of == noun && has_level => levels.push(level.as_str()),
            Fact::Model { name, beside } => model = Some((name, beside)),
            _ => {}
        }
    }
    let guarantee = match model {
        _ if check.name == ASSERTIONS => Some("the store's own assertions hold".to_owned()),
        _ if check.name == MEMBERS => {
            Some("no node ends by itself, and the store serves again after the faults".to_owned())
        }
        _ if results.workloads.iter().all(|one| one.name != *workload) => None,
        Some((name, beside)) if beside.is_none() || check.decided_by.ends_with("the model") => {
            let named = finding.request.guarantee.model.as_ref();
            let model = named.map_or_else(|| secrets.hide(name), |model| model.text().to_owned());
            Some(format!("the model {model} allows every answer"))
        }
        _ if !levels.is_empty() => {
            Some(format!("the {noun} keep the level {}", levels.join(" and the level ")))
        }
        Some(_) | None => name.map(|name| name.about().to_owned()),
    };
    let guarantee = guarantee.map(|guarantee| format!(": {guarantee}")).unwrap_or_default();
    format!("The check \"{}\" passes{guarantee}.", check.name)
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_plain_urls_stay_unescaped() {
        assert_eq!(
            super::with_links("a_b https://h/a_b#c https://h/<b>"),
            r"a\_b https://h/a_b#c https://h/&lt;b&gt;"
        );
    }
}
