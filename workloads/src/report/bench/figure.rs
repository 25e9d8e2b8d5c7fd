//! Puts a chart on the page of a benchmark, with its axes and its legend.

use crate::report::chart::{Axis, Line, Scale, chart, ticks};
use maud::{Markup, html};

/// The horizontal axis, from 0.
pub(super) struct Across {
    pub end: f64,
    pub label: fn(f64) -> String,
}

impl Across {
    pub(super) fn plot(&self, lines: &[Line<'_>], scale: Scale) -> Markup {
        self.plot_over(&html! {}, lines, &Axis::over(lines, scale))
    }

    pub(super) fn plot_over(&self, background: &Markup, lines: &[Line<'_>], y: &Axis) -> Markup {
        let end = self.end.max(1.0);
        let (plot, marks) = chart(lines, end, y, background);
        html! {
            figure {
                (plot) (marks)
                @for tick in ticks(end) {
                    span.tick style=(format!("left:{:.1}%", tick / end * 100.0)) { ((self.label)(tick)) }
                }
            }
            p.legend { @for line in lines { span class=(line.class) { "\u{2014} " (line.name) " " } } }
        }
    }
}
