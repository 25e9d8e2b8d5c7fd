//! Writes the text of a scenario file.

use harness::scenario::{Step, VERSION, toml_text};
use serde_json::Value;

/// The name of a scenario that a search has drawn.
pub const DRAWN: &str = "drawn-steps";

/// The keys of a file between its version and its steps.
#[derive(Default)]
pub struct ScenarioDraft(Vec<(String, Value)>);

impl ScenarioDraft {
    pub fn set(&mut self, key: &str, value: impl Into<Value>) {
        self.0.push((key.to_owned(), value.into()));
    }

    /// Each step has a line, and an empty line separates two paragraphs.
    pub fn text<'a>(&self, paragraphs: impl IntoIterator<Item = &'a [Step]>) -> String {
        let keys: String =
            self.0.iter().map(|(key, value)| format!("{key} = {}\n", toml_text(value))).collect();
        let lines = |steps: &[Step]| steps.iter().map(|step| format!("  {step},\n")).collect::<String>();
        let steps = paragraphs.into_iter().map(lines).collect::<Vec<_>>().join("\n");
        format!("version = {VERSION}\n{keys}steps = [\n{steps}]\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ready_stores::{Entry, STORES};
    use crate::setup::scenario_file::ScenarioFile;

    fn steps(text: &str) -> Vec<Step> {
        ScenarioFile::parse("f", text).expect(text).paragraphs().flatten().collect()
    }

    #[test]
    fn steps_are_read_back_as_they_were_written() {
        let rare = r#"steps = [
          { before = "connect", from = "a", to = ["b", "c"], nth = "2..3", optional = true },
          { before = "receive", from = "a", to = "b", where = { "a b" = { ok = [1, 2.5] } } },
          { wait = "answer", at = "a", until = "!info", as = "b", others = ["c"], within = "1500ms" },
          { fault = "kill-one", on = "a", seed = "18446744073709551615", for = "1ms..1h", optional = true },
          { copy = "*", count = 2 },
          { request = { type = "take", key = 0 }, assert = { value = { held = true } } },
          { run = "echo '\"'\n", on = "all", assert = "fail" },
        ]"#;
        for text in STORES.iter().flat_map(Entry::scenarios).map(|(_, text)| text).chain([rare]) {
            let written = steps(text);
            assert_eq!(steps(&ScenarioDraft::default().text([&written[..]])), written);
        }
    }
}
