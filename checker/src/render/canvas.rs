//! The elements of a drawing. Their classes choose the colours.

use std::fmt::Write as _;

use super::visible;

/// Width of a character, in units of the drawing.
pub(super) const CHAR: f64 = 7.3;

const STYLE: &str = "svg{--bg:#fff;--fg:#1b1f24;--soft:#5c6672;--ok:#2563eb;--bad:#c0392b;--open:#b26a00}\
@media(prefers-color-scheme:dark){svg{--bg:#14171b;--fg:#e4e8ec;--soft:#9aa5b1;--ok:#6ea0ff;--bad:#ef6f61;--open:#e5a23c}}\
svg{color:var(--fg);font:12px ui-monospace,'DejaVu Sans Mono',monospace}*{fill:currentColor}.page{color:var(--bg)}\
.soft{color:var(--soft)}.ok{color:var(--ok)}.bad{color:var(--bad)}.open{color:var(--open)}.bold{font-weight:700}\
.pale{fill-opacity:.16}.line{fill:none;stroke:currentColor;stroke-width:1.6}.thin{stroke-width:.5}.dashed{stroke-dasharray:4 3}\
.middle{text-anchor:middle}.end{text-anchor:end}";

pub(super) struct Canvas {
    pub(super) width: f64,
    pub(super) height: f64,
    elements: String,
}

impl Canvas {
    pub(super) fn new(width: f64, height: f64) -> Canvas {
        Canvas { width, height, elements: String::new() }
    }

    pub(super) fn rect(&mut self, class: &str, [x, y]: [f64; 2], [width, height]: [f64; 2]) {
        let _ = writeln!(
            self.elements,
            r#"<rect class="{class}" x="{x:.1}" y="{y:.1}" width="{width:.1}" height="{height:.1}" rx="3"/>"#
        );
    }

    pub(super) fn path(&mut self, class: &str, steps: &str) {
        let _ = writeln!(self.elements, r#"<path class="{class}" d="{steps}"/>"#);
    }

    /// `y` is the middle of the line.
    pub(super) fn text(&mut self, class: &str, [x, y]: [f64; 2], text: &str) {
        let text = visible(text).replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
        let _ =
            writeln!(self.elements, r#"<text class="{class}" x="{x:.1}" y="{:.1}">{text}</text>"#, y + 4.0);
    }

    pub(super) fn finish(self) -> String {
        let Canvas { width, height, elements } = self;
        format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width:.0}\" height=\"{height:.0}\" \
             viewBox=\"0 0 {width:.0} {height:.0}\" role=\"img\">\n<style>{STYLE}</style>\n\
             <rect class=\"page\" width=\"100%\" height=\"100%\"/>\n{elements}</svg>\n"
        )
    }
}

/// The start of a text, at most so many characters as it is shown.
pub(super) fn clipped(text: &str, chars: usize) -> String {
    let text = visible(text);
    if text.chars().count() > chars {
        text.chars().take(chars.saturating_sub(1)).chain(['…']).collect()
    } else {
        text.into_owned()
    }
}

pub(super) fn width(text: &str) -> f64 {
    text.chars().count() as f64 * CHAR
}
