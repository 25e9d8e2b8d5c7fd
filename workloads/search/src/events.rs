//! The events of a store that steps can wait for: types of messages, lines of logs, and calls to the disk.

use super::episodes::{Episode, set_steps};
use checker::render::visible;
use checker::render::without_colours;
use cluster::events::Kinds;
use harness::scenario::{Break, Step};
use judge::words::cut;
use run::folder::RunFolder;
use run::request::{Output, Request, Series};
use run::runner::DISK_CALLS;
use run::setup::scenario_draft::ScenarioDraft;
use serde_json::{Value, json};
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::Path;

const TOUR_RATE: u64 = 50;
const LINE_CHARS: usize = 200;

#[derive(Default)]
pub struct Events {
    messages: Kinds,
    log_lines: Kinds,
    disk_calls: Kinds,
}

/// Shows the events of a store at work, without the node that `crash` ends, and while that node recovers and catches up.
pub fn tour(crash: Break, watch_ms: u64) -> Episode {
    let mut episode = Episode::of(Step::watch_ms(watch_ms));
    episode.step(crash.named("victim"));
    episode.step(Step::watch_ms(watch_ms));
    episode.step(Step::start("victim"));
    episode.step(Step::watch_ms(watch_ms));
    episode
}

/// A short run of the same store that records its events, also while all nodes recover and elect a leader.
pub fn request_of_tour(request: &Request) -> Request {
    let mut episode = tour(Break::kill("any"), 3000);
    episode.step(Break::kill("all"));
    episode.step(Step::start("all"));
    episode.step(Step::watch_ms(5000));
    let mut draft = ScenarioDraft::default();
    draft.set("rate", TOUR_RATE);
    request.with(|tour| {
        set_steps(tour, "tour", draft.text([episode.steps()]));
        tour.load.workload = request
            .load
            .workload
            .as_ref()
            .and_then(|names| names.split([',', '+']).next())
            .map(str::to_owned);
        tour.replay = None;
        tour.series = Series::default();
        tour.output = Output::default();
    })
}

impl Events {
    /// Adds those that the folder of a run has.
    pub fn add_run(&mut self, run: &Path) {
        let nodes = RunFolder::at(run).results().map(|results| results.nodes).unwrap_or_default();
        let is_node = |name: &String| nodes.iter().any(|node| node.name == *name);
        let (journal, _) = evidence::journal::read_journal(&run.join("nodes"), |_| true).unwrap_or_default();
        for entry in journal.iter().filter(|entry| is_node(&entry.from) && is_node(&entry.to)) {
            let Value::Object(mut body) = entry.message["body"].clone() else { continue };
            let Some(Value::String(name)) = body.remove("type") else { continue };
            self.messages.add_example(name.clone(), &format!("{name}  {}", Value::from(body)), 1);
        }
        for log in nodes.iter().filter_map(|node| File::open(run.join(node.log.as_ref()?)).ok()) {
            for line in BufReader::new(log).split(b'\n').map_while(Result::ok) {
                let line = String::from_utf8_lossy(&line);
                if !line.starts_with("--- ") && !line.trim().is_empty() {
                    self.log_lines.add_line(&without_colours(&line));
                }
            }
        }
        fs::read_to_string(run.join(DISK_CALLS))
            .unwrap_or_default()
            .lines()
            .for_each(|call| self.disk_calls.add(call, 0));
    }

    pub fn text(&self) -> String {
        let mut text = String::new();
        for (heading, kinds, absence) in [
            (
                r#"messages, for { before = "send", type = TYPE }"#,
                &self.messages,
                "only a --program shows its messages",
            ),
            (r#"lines of logs, for { wait = "log", text = PART }"#, &self.log_lines, "the nodes wrote none"),
            (
                "calls to the disk, for { before = CALL, file = FILE }",
                &self.disk_calls,
                "no process of this machine changed its data folder",
            ),
        ] {
            text += &format!("\n{heading}\n");
            let examples = kinds.examples();
            if examples.is_empty() {
                text += &format!("  none: {absence}\n");
            }
            for (example, count) in examples {
                let count = if count == 0 { String::new() } else { count.to_string() };
                text += &format!("{count:>7}  {}\n", cut(&visible(example), LINE_CHARS));
            }
        }
        text
    }

    pub fn json(&self) -> Value {
        let list = |kinds: &Kinds| {
            let entry = |(example, count): (&str, u64)| json!({"example": example, "count": (count > 0).then_some(count)});
            kinds.examples().into_iter().map(entry).collect::<Value>()
        };
        json!({"messages": list(&self.messages), "log_lines": list(&self.log_lines), "disk_calls": list(&self.disk_calls)})
    }
}
