//! The page of a finding, in Markdown.

use super::{ARCHIVE, FOLDER, Finding, secrets::Secrets};
use crate::{
    report::{self, AT_LEVEL, BY_MODEL, FaultResult, TESTED, escape_markdown, fenced},
    words::quote,
};
use checker::render::visible;

/// Lines of each block. The archive has the rest.
const LINES_MAX: usize = 30;
const LINE_CHARS: usize = 400;

pub(super) fn render(finding: &Finding<'_>, secrets: &Secrets) -> String {
    let Finding { run, results, workload, anomaly, .. } = *finding;
    // Secrets go first, since an escaped or cut one would not be recognised.
    let prose = |text: &str| with_links(&visible(&secrets.hide(text)));
    let block = |text: &str| {
        let mut lines =
            Vec::from_iter(secrets.hide(text).lines().map(|line| report::cut(&visible(line), LINE_CHARS)));
        if lines.len() > LINES_MAX {
            lines.splice(LINES_MAX / 2..lines.len() - LINES_MAX / 2, ["...".to_owned()]);
        }
        fenced(&lines.join("\n"))
    };
    let tested = results.notes.iter().filter_map(|note| note.strip_prefix(TESTED));
    let facts = tested.filter(|fact| !fact.starts_with("files")).map(str::to_owned).chain([
        format!("cluster: {}; nodes: {}", results.run.cluster, results.nodes.len()),
        format!("found by: Assay {}", env!("CARGO_PKG_VERSION")),
    ]);
    let words = finding.plan.header.args.iter().map(|word| quote(&visible(&secrets.hide(word))));
    let folder = finding.flag("--system-file").and_then(|path| Some(&path[..=path.rfind('/')?]));
    let system = results.run.system.trim_start_matches(folder.unwrap_or_default());
    let mut parts = vec![
        format!("# {}: {}", prose(system), prose(&anomaly.kind)),
        Vec::from_iter(facts.map(|fact| format!("- {}", prose(&fact)))).join("\n"),
    ];
    parts.extend(finding.promise().map(|promise| format!("## Promise\n\n{}", prose(promise.trim()))));
    parts.extend([
        format!("## Steps\n\n{}", block(&steps(finding))),
        format!("## Expected\n\n{}", prose(&expected(finding))),
        format!("## Seen\n\n{}", prose(&anomaly.sentence)),
    ]);
    parts.extend((!anomaly.text.is_empty()).then(|| block(&anomaly.text)));
    let lines = report::log_excerpt(results, anomaly, run, &|line| secrets.hide(line));
    parts.extend((!lines.is_empty()).then(|| format!("## Logs\n\n{}", block(&lines.join("\n")))));
    parts.extend([
        format!("## Repeat it\n\n{}", prose(finding.frequency)),
        fenced(&format!("tar xzf {ARCHIVE}\nassay run --replay {FOLDER}")),
        format!(
            "The archive has the faults, the logs and the history of {}. The run had these flags:",
            prose(workload)
        ),
        fenced(&format!("assay {}", Vec::from_iter(words).join(" "))),
    ]);
    parts.join("\n\n") + "\n"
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

fn steps(Finding { results, anomaly, .. }: &Finding<'_>) -> String {
    let names = Vec::from_iter(results.workloads.iter().map(|workload| workload.name.as_str())).join(", ");
    let load = format!(
        "{} clients send {} requests per second of {names}",
        results.run.concurrency, results.run.rate_per_s
    );
    let end_s = anomaly.span_s.map_or(f64::INFINITY, |[_, end_s]| end_s);
    let step = |fault: &FaultResult| {
        let until = fault.end_s.map(|end_s| format!(", until {end_s:.3} s")).unwrap_or_default();
        format!("\n{:8.3} s  {}{until}", fault.start_s, report::describe_fault(&fault.f, &fault.value))
    };
    match String::from_iter(results.faults.iter().filter(|fault| fault.start_s <= end_s).map(step)) {
        faults if faults.is_empty() => load + ", without any fault",
        faults => load + &faults,
    }
}

fn expected(Finding { results, workload, anomaly, .. }: &Finding<'_>) -> String {
    let check =
        results.anomalies().find(|(.., other)| other == anomaly).map_or("", |(_, check, _)| &check.name);
    // A model may ask for more or less than the workload does.
    let has_model = results.notes.iter().any(|note| note.starts_with(BY_MODEL));
    let about = if has_model { None } else { workload.parse().ok().map(program::WorkloadName::about) };
    let about = about.map(|about| format!(": {about}")).unwrap_or_default();
    let levels =
        results.notes.iter().filter(|note| note.contains(AT_LEVEL)).map(|note| format!(" The {note}."));
    format!("The check \"{check}\" passes{about}.{}", String::from_iter(levels))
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
