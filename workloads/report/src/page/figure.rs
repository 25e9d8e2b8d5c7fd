//! Puts a chart on a page, with its axes and its legend.

use super::super::chart::{Axis, Line, Scale, chart, ticks};
use maud::{Html, html};

/// The horizontal axis, from 0.
pub struct Across {
    pub end: f64,
    pub label: fn(f64) -> String,
}

impl Across {
    pub fn plot(&self, title: &str, lines: &[Line<'_>], scale: Scale) -> Html {
        self.plot_over(title, &html! {}, lines, &Axis::over(lines, scale))
    }

    pub fn plot_over(&self, title: &str, background: &Html, lines: &[Line<'_>], y: &Axis) -> Html {
        let end = self.end.max(1.0);
        let (plot, marks) = chart(lines, end, y, background);
        html! {
            figure {
                figcaption { (title) }
                div.area {
                    (plot) (marks)
                    @for tick in ticks(end) {
                        span.xmark style=(format!("left:{:.1}%", tick / end * 100.0)) { ((self.label)(tick)) }
                    }
                }
                p.legend { @for line in lines { span {
                    svg.sample viewBox="0 0 30 10" aria-hidden="true" { path class=(line.class) d="M0 5H30" {} }
                    " " (line.name)
                } " " } }
            }
        }
    }
}
