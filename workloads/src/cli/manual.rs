//! `assay manual TOPIC`: prints a page of the manual, which is built into the program.

use run::failure::Failure;
use run::output::print;

/// The topic and the Markdown of each page.
const PAGES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/pages.rs"));
const LIST: &str = "topics";

pub(super) fn print_topic(name: &str) -> Result<u8, Failure> {
    print(&text_of(name)?).map(|()| 0)
}

/// `name` may also be the target of a link, such as `verdicts.md#late-answers`.
fn text_of(name: &str) -> Result<String, Failure> {
    let wanted = name.split('#').next().unwrap_or(name).trim_end_matches(".md");
    if wanted == LIST {
        let width = PAGES.iter().map(|(topic, _)| topic.len()).max().unwrap_or_default();
        let title =
            |page: &'static str| page.lines().find_map(|line| line.strip_prefix("# ")).unwrap_or_default();
        return Ok(PAGES.iter().map(|(topic, page)| format!("{topic:width$}  {}\n", title(page))).collect());
    }
    let (_, page) = PAGES.iter().find(|(topic, _)| topic.eq_ignore_ascii_case(wanted)).ok_or_else(|| {
        Failure::Usage(format!("the manual has no topic `{name}`; `assay manual {LIST}` lists them"))
    })?;
    // Comments tell the tests how to run an example.
    let lines = page.lines().filter(|line| !(line.starts_with("<!--") && line.ends_with("-->")));
    let text: String = lines.flat_map(|line| [line, "\n"]).collect();
    Ok(text + "\nTo follow a link to NAME.md, run `assay manual NAME`.\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listed_topics_and_links_print_their_pages() {
        let list = text_of(LIST).unwrap();
        assert!(list.lines().any(|line| line.starts_with("verdicts ")), "{list}");
        for line in list.lines() {
            let (topic, title) = line.split_once(' ').unwrap();
            assert!(
                text_of(&format!("{topic}.md#part")).unwrap().contains(&format!("# {}\n", title.trim())),
                "{line}"
            );
        }
        assert!(text_of("../Cargo").is_err());
    }
}
