//! What all pages share: the document with its style sheet, and the header with the verdict.

use judge::Conclusion;
use maud::{DOCTYPE, Html, html};

const STYLE: &str = include_str!("page.css");

/// The top of the page of a run, a search or a bench.
#[derive(Default)]
pub struct Head<'a> {
    /// The subcommand that made the results.
    pub kind: &'a str,
    pub system: &'a str,
    /// `None` for figures that were not judged.
    pub verdict: Option<Conclusion>,
    /// Whether the verdict is `valid` only without the accepted anomalies.
    pub is_accepted: bool,
    /// The main reason for the verdict.
    pub sentence: &'a str,
    /// Further paragraphs that qualify the verdict.
    pub remarks: Vec<String>,
    pub facts: Vec<(&'a str, String)>,
    /// Repeats the test; may be empty.
    pub command: &'a str,
    /// The id and the title of each section.
    pub sections: Vec<(&'a str, &'a str)>,
}

impl Head<'_> {
    pub fn page(&self, body: &Html) -> String {
        let heading = match self.verdict {
            Some(verdict) if self.is_accepted => format!("{} accepted", mark(verdict)),
            Some(verdict) => format!("{} {verdict}", mark(verdict)),
            None => self.kind.to_owned(),
        };
        let page = html! {
            header class=[self.verdict] {
                p.origin { b { "Assay " (self.kind) } @if !self.system.is_empty() { " · " (self.system) } }
                h1 { (heading) }
                p.sentence { (self.sentence) }
                @for remark in &self.remarks { p { (remark) } }
                dl { @for (name, value) in &self.facts { div { dt { (name) } dd { (value) } } } }
                @if !self.command.is_empty() { p.repeat { "Repeat: " code { (self.command) } } }
                nav { @for (id, title) in &self.sections { a href={ "#" (id) } { (title) } " " } }
            }
            (body)
        };
        document(&format!("{heading}: assay {}, {}", self.kind, self.system), &page)
    }
}

/// A page that loads nothing from elsewhere.
pub fn document(title: &str, body: &Html) -> String {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                // Without an icon link, browsers request one from the server.
                link rel="icon" href="data:,";
                title { (title) }
                style { (Html::from_already_escaped_const(STYLE)) }
            }
            body { (body) }
        }
    };
    page.into_string()
}

pub fn badge(verdict: Conclusion) -> Html {
    html! { span class={ "badge " (verdict) } { (mark(verdict)) " " (verdict) } }
}

/// A symbol that distinguishes verdicts without colour.
pub fn mark(verdict: Conclusion) -> &'static str {
    match verdict {
        Conclusion::Valid => "✓",
        Conclusion::Unknown => "?",
        Conclusion::Anomaly => "✗",
    }
}
