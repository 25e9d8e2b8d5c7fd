//! Draws a witness over time: a row for each operation, a band for each fault, and the longest valid order.
//!
//! Events are spaced evenly and not by time, because the overlap of operations matters, and a witness may have seconds between
//! operations that take a millisecond each. The axis tells their times.

use super::abridge::abridged;
use super::canvas::{CHAR, Canvas, clipped, width};
use super::describe::{answer, invocation, who};
use crate::history::{Moment, Operation, Outcome};
use crate::verdict::Witness;
use crate::witness::suspects;

const WIDTH: f64 = 900.0;
const LEFT: f64 = 40.0;
const RIGHT: f64 = WIDTH - 40.0;
const ROW: f64 = 46.0;
const BAR: f64 = 18.0;
const LINE: f64 = 16.0;
/// Minimum distance of two times on the axis.
const TICKS_APART: f64 = 11.0 * CHAR;
/// The axis has a break where a step stands for this many times the shortest one, or a millisecond.
const BREAK_TIMES: u64 = 20;
const TEXT_CHARS: usize = ((WIDTH - 20.0) / CHAR) as usize;

pub(super) fn draw(witness: &Witness) -> Canvas {
    let operations = abridged(&witness.operations);
    let scale = Scale::new(&witness.operations);
    let faults = suspects(witness);
    let top = 10.0 + LINE * faults.len() as f64;
    let bottom = top + ROW * operations.len() as f64;
    let legend = legend(witness);
    let mut canvas = Canvas::new(WIDTH, bottom + 40.0 + LINE * legend.len() as f64);
    for (row, fault) in faults.iter().enumerate() {
        let from = scale.x(fault.start.i);
        let to = fault.end.map_or(WIDTH, |end| scale.x(end.i));
        canvas.rect("open pale", [from, 0.0], [(to - from).max(2.0), bottom]);
        fitted(
            &mut canvas,
            "open",
            [from + 4.0, 10.0 + LINE * row as f64],
            &format!("fault {}: {}", fault.number, fault.f),
        );
    }
    axis(&mut canvas, &scale, bottom);
    let middle = |row: usize| top + ROW * row as f64 + LINE + 4.0 + BAR / 2.0;
    for (row, operation) in operations.iter().enumerate() {
        bar(&mut canvas, operation, witness.culprits.contains(&operation.id), &scale, middle(row));
    }
    let mut x = 0.0;
    for (number, id) in (1..).zip(&witness.legal_prefix) {
        let Some(row) = operations.iter().position(|operation| operation.id == *id) else { continue };
        let (from, to) = scale.span(&operations[row]);
        x = f64::max(x + BAR, from + BAR / 2.0).min(to - BAR / 2.0);
        canvas.rect("", [x - BAR / 2.0, middle(row) - BAR / 2.0], [BAR, BAR]);
        canvas.text("page bold middle", [x, middle(row)], &number.to_string());
    }
    for (row, (class, line)) in legend.iter().enumerate() {
        fitted(&mut canvas, class, [10.0, bottom + 40.0 + LINE * row as f64], line);
    }
    canvas
}

/// The lines below the axis, with their classes.
fn legend(witness: &Witness) -> Vec<(&'static str, String)> {
    let culprit = witness.operations.iter().find(|operation| witness.culprits.contains(&operation.id));
    let states = witness.states.join(" or ");
    let has_order = !witness.legal_prefix.is_empty();
    let finding = match culprit.map_or("operation", |operation| &operation.f) {
        f if states.is_empty() => format!("No order explains the red {f}."),
        // An operation without a number may have left another value.
        f if has_order => format!("No order explains the red {f}; the numbered operations leave {states}."),
        "read" => format!("No order explains the red read; it had to return {states}."),
        f => format!("No order explains the red {f}; the state was {states}."),
    };
    let finding = (has_order || !states.is_empty()).then_some(("bold", finding));
    let order = has_order.then(|| ("soft", "The numbers give a longest valid order.".to_owned()));
    finding.into_iter().chain(order).collect()
}

/// Draws a text at a place, or as far to the left of it as it needs.
fn fitted(canvas: &mut Canvas, class: &str, [x, y]: [f64; 2], text: &str) {
    let text = clipped(text, TEXT_CHARS);
    canvas.text(class, [x.min(WIDTH - 10.0 - width(&text)), y], &text);
}

fn axis(canvas: &mut Canvas, scale: &Scale, y: f64) {
    canvas.path("soft line thin", &format!("M0 {y}H{WIDTH}"));
    let gaps = scale
        .moments
        .windows(2)
        .map(|pair| (pair[1].t.saturating_sub(pair[0].t), scale.x(pair[0].i), scale.x(pair[1].i)));
    let shortest = gaps.clone().map(|(ns, ..)| ns).min().unwrap_or_default().max(1_000_000);
    for (ns, from, to) in gaps.filter(|(ns, ..)| *ns / BREAK_TIMES >= shortest) {
        let x = from.midpoint(to);
        canvas.path("soft line thin", &format!("M{:.1} {}l4 -10m4 0l-4 10", x - 4.0, y + 5.0));
        let text = format!("{} ms", ns / 1_000_000);
        if to - from >= TICKS_APART + width(&text) {
            canvas.text("soft middle", [x, y + 16.0], &text);
        }
    }
    let mut free = 0.0;
    // Some histories have no times.
    if scale.moments.iter().any(|at| at.t > 0) {
        for at in scale.moments.iter() {
            let x = scale.x(at.i);
            if x >= free {
                canvas.path("soft line thin", &format!("M{x:.1} {y}v6"));
                canvas.text("soft middle", [x, y + 16.0], &format!("{:.4} s", at.t as f64 / 1e9));
                free = x + TICKS_APART;
            }
        }
    }
}

fn bar(canvas: &mut Canvas, operation: &Operation, is_culprit: bool, scale: &Scale, y: f64) {
    let (from, to) = scale.span(operation);
    let colour = match operation.outcome {
        _ if is_culprit => "bad",
        Outcome::Ok { .. } => "ok",
        Outcome::Fail { .. } => "soft",
        Outcome::Info { .. } => "open",
    };
    let (corner, size) = ([from, y - BAR / 2.0], [to - from, BAR]);
    if operation.is_info() {
        canvas.rect(&format!("{colour} line dashed"), corner, size);
    }
    canvas.rect(&format!("{colour}{}", if operation.is_info() { " pale" } else { "" }), corner, size);
    let text =
        format!("{} {}: {} → {}", operation.id, who(operation), invocation(operation), answer(operation));
    fitted(canvas, if is_culprit { "bad bold" } else { "" }, [from, y - BAR], &text);
}

/// The evenly spaced positions of events.
struct Scale {
    moments: Vec<Moment>,
}

impl Scale {
    fn new(operations: &[Operation]) -> Scale {
        let mut moments: Vec<Moment> =
            operations.iter().flat_map(|one| [Some(one.invoked), one.ended()]).flatten().collect();
        moments.sort();
        moments.dedup_by_key(|at| at.i);
        Scale { moments }
    }

    fn x(&self, i: u64) -> f64 {
        let rank = self.moments.partition_point(|moment| moment.i < i);
        // An event that belongs to no operation is placed between its neighbours.
        let between = if self.moments.get(rank).is_some_and(|moment| moment.i == i) { 0.0 } else { 0.5 };
        let step = (RIGHT - LEFT) / (self.moments.len().max(2) - 1) as f64;
        (LEFT + step * (rank as f64 - between)).clamp(0.0, WIDTH)
    }

    /// An operation without an answer may take effect at any later time, so its bar extends to the right edge.
    fn span(&self, operation: &Operation) -> (f64, f64) {
        let from = self.x(operation.invoked.i);
        (from, operation.returned().map_or(WIDTH - 1.0, |at| self.x(at.i)).max(from + 4.0))
    }
}
