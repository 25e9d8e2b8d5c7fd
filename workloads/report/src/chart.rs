//! Line charts of runs, searches and benchmarks as stretchable SVG. The x axis has the unit of the data, so zooming only changes the
//! view box.

use maud::{Html, html};

/// Height in SVG units; the style sheet sets the height on the screen.
pub const HEIGHT: f64 = 100.0;
/// The most steps of the horizontal axis, and of a linear vertical one.
const MARKS: f64 = 6.0;
const LEVELS: f64 = 5.0;

pub struct Line<'a> {
    pub name: &'a str,
    /// CSS class, which also gives the line its own dash pattern.
    pub class: &'static str,
    /// A point without a value leaves a gap.
    pub points: Vec<(f64, Option<f64>)>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Scale {
    Linear,
    /// Logarithmic, from the power of ten below the smallest value.
    Log,
}

/// The lines from 0 to `end` in front of `inner`, and the marks of the vertical axis.
pub(super) fn chart(lines: &[Line<'_>], end: f64, y: &Axis, inner: &Html) -> (Html, Html) {
    let plot = html! {
        svg.plot viewBox=(format!("0 0 {end:.3} {HEIGHT}")) preserveAspectRatio="none" aria-hidden="true" {
            (inner)
            @for mark in y.marks() {
                line.grid x1="0" x2=(format!("{end:.3}")) y1=(round(y.at(mark))) y2=(round(y.at(mark))) {}
            }
            @for line in lines { path class=(line.class) d=(path(line, y)) {} }
        }
    };
    let marks = html! {
        @for mark in y.marks() { span.ymark style=(format!("top:{}%", round(y.at(mark)))) { (label(mark)) } }
    };
    (plot, marks)
}

fn path(line: &Line<'_>, y: &Axis) -> String {
    let point = |&(x, value): &(f64, Option<f64>)| Some(format!("{x:.3} {:.1}", y.at(value?)));
    let stretches = line.points.split(|(_, value)| value.is_none());
    stretches
        .map(|stretch| match stretch.iter().filter_map(point).collect::<Vec<_>>().as_slice() {
            [] => String::new(),
            // A single point has no length; a tiny stroke makes it visible.
            [only] => format!("M{only}h0.001"),
            all => format!("M{}", all.join("L")),
        })
        .collect()
}

pub struct Axis {
    scale: Scale,
    low: f64,
    high: f64,
}

impl Axis {
    pub fn over(lines: &[Line<'_>], scale: Scale) -> Axis {
        Axis::covering(lines.iter().flat_map(|line| &line.points).filter_map(|(_, value)| *value), scale)
    }

    /// A linear axis whose marks are whole numbers.
    pub fn of_counts(lines: &[Line<'_>]) -> Axis {
        let axis = Axis::over(lines, Scale::Linear);
        Axis { high: axis.high.max(LEVELS), ..axis }
    }

    pub fn covering(values: impl Iterator<Item = f64> + Clone, scale: Scale) -> Axis {
        let high = values.clone().fold(f64::MIN, f64::max);
        match scale {
            Scale::Linear => Axis { scale, low: 0.0, high: if high > 0.0 { high * 1.05 } else { 1.0 } },
            Scale::Log => {
                let low = values.filter(|value| *value > 0.0).fold(f64::MAX, f64::min);
                let (low, high) = if low <= high { (low, high) } else { (1.0, 10.0) };
                let (low, high) = (low.log10().floor(), high.log10().ceil());
                Axis { scale, low, high: high.max(low + 1.0) }
            }
        }
    }

    pub fn at(&self, value: f64) -> f64 {
        let value = match self.scale {
            Scale::Linear => value,
            Scale::Log => value.max(10f64.powf(self.low)).log10(),
        };
        let share = (value - self.low) / (self.high - self.low);
        HEIGHT * (1.0 - share)
    }

    fn marks(&self) -> Vec<f64> {
        match self.scale {
            Scale::Linear => steps(self.high, LEVELS),
            Scale::Log => {
                let mut marks = Vec::new();
                let mut exponent = self.low;
                while exponent <= self.high {
                    marks.push(10f64.powf(exponent));
                    exponent += 1.0;
                }
                marks
            }
        }
    }
}

pub(super) fn ticks(end: f64) -> Vec<f64> {
    steps(end, MARKS)
}

/// About `marks` round numbers from 0 to `end`.
fn steps(end: f64, marks: f64) -> Vec<f64> {
    let raw = end / marks;
    let magnitude = 10f64.powf(raw.log10().floor());
    let factor = [1.0, 2.0, 5.0, 10.0].into_iter().find(|factor| factor * magnitude >= raw).unwrap_or(10.0);
    let step = factor * magnitude;
    let mut marks = Vec::new();
    while to_f64(marks.len()) * step <= end {
        marks.push(to_f64(marks.len()) * step);
    }
    marks
}

pub fn label(value: f64) -> String {
    let text = format!("{value:.3}");
    text.trim_end_matches('0').trim_end_matches('.').to_string()
}

fn round(value: f64) -> String {
    format!("{value:.1}")
}

#[expect(clippy::cast_precision_loss, reason = "counts of buckets and marks")]
fn to_f64(count: usize) -> f64 {
    count as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_are_round_and_few() {
        for (end, want) in [
            (25.0, vec![0.0, 5.0, 10.0, 15.0, 20.0, 25.0]),
            (1.0, vec![0.0, 0.2, 0.4, 0.6000000000000001, 0.8, 1.0]),
            (430.0, vec![0.0, 100.0, 200.0, 300.0, 400.0]),
        ] {
            assert_eq!(ticks(end), want);
        }
        assert_eq!(["0.6", "0.001", "1.5", "40", "0"], [0.600_000_000_1, 0.001, 1.5, 40.0, 0.0].map(label));
    }

    #[test]
    fn a_logarithmic_axis_spans_whole_decades() {
        let axis = Axis::covering([0.4, 250.0].into_iter(), Scale::Log);
        assert_eq!((axis.low, axis.high), (-1.0, 3.0));
        assert_eq!(axis.marks().len(), 5);
        assert_eq!(axis.at(1000.0), 0.0);
        assert_eq!(axis.at(0.0), HEIGHT, "nothing lies below the lowest decade");
    }

    #[test]
    fn a_gap_lifts_the_pen_and_nothing_is_no_number() {
        let points = |values: Vec<_>| (0..).map(f64::from).zip(values).collect();
        let line = |values| Line { name: "ok", class: "ok", points: points(values) };
        let axis = Axis::over(&[line(vec![Some(1.0)])], Scale::Linear);
        let drawn = path(&line(vec![Some(1.0), Some(1.0), None, Some(1.0)]), &axis);
        assert_eq!(drawn.matches('M').count(), 2, "{drawn}");
        for scale in [Scale::Linear, Scale::Log] {
            let (plot, marks) = chart(&[line(vec![])], 1.0, &Axis::over(&[], scale), &html! {});
            let empty = plot.into_string() + &marks.into_string();
            assert!(!empty.contains("NaN") && !empty.contains("inf"), "{empty}");
        }
    }
}
