//! Draws a cycle: a box for each transaction with a line for each step, and arrows between the steps that cause its edges.

use serde_json::Value;

use super::abridge::abridged;
use super::canvas::{Canvas, clipped, width};
use super::describe::{plain, who};
use super::edge::{Dependency, Edge};
use crate::history::Operation;
use crate::verdict::Witness;

const LINE: f64 = 20.0;
const GAP: f64 = 26.0;
/// Distance of the arrows from the boxes.
const BEND: f64 = 26.0;
const STEP_CHARS: usize = 56;
const KEY_CHARS: usize = 12;
/// Of a longer transaction, only the steps on the keys of the cycle are drawn.
const STEPS_MAX: usize = 8;

struct Node<'a> {
    operation: &'a Operation,
    /// Each is `[name, key, value]`.
    steps: Vec<Value>,
    /// Its heading, and then its steps.
    lines: Vec<String>,
    top: f64,
}

/// `None` if there is no edge, or one that leaves the witness.
pub(super) fn draw(witness: &Witness, edges: &[Edge<'_>]) -> Option<Canvas> {
    let closing = label(edges.last()?);
    let mut nodes = Vec::new();
    let mut top = 10.0;
    let short = abridged(&witness.operations);
    // The premises of the edges come below the cycle, without arrows.
    let ids = witness.operations.iter().map(|operation| operation.id);
    let premises = ids.filter(|id| edges.iter().all(|edge| edge.from != *id));
    for id in edges.iter().map(|edge| edge.from).chain(premises) {
        let at = witness.operations.iter().position(|operation| operation.id == id)?;
        nodes.push(Node::new(&witness.operations[at], &short[at], edges, top));
        top += nodes[nodes.len() - 1].lines.len() as f64 * LINE + GAP;
    }
    let labels: Vec<String> = edges.iter().map(label).collect();
    let left = BEND + 16.0 + width(&closing);
    let right =
        left + 20.0 + nodes.iter().flat_map(|node| &node.lines).map(|line| width(line)).fold(0.0, f64::max);
    let widest = labels[..labels.len() - 1].iter().map(|label| width(label)).fold(0.0, f64::max);
    let mut canvas = Canvas::new(right + 2.0 * BEND + 16.0 + widest, top - GAP + 10.0);
    for node in &nodes {
        canvas.rect("soft pale", [left, node.top], [right - left, LINE]);
        canvas.rect("soft line thin", [left, node.top], [right - left, node.lines.len() as f64 * LINE]);
        for (at, line) in node.lines.iter().enumerate() {
            canvas.text(if at == 0 { "bold" } else { "" }, [left + 10.0, node.middle(at)], line);
        }
    }
    for (at, edge) in edges.iter().enumerate() {
        let from = &nodes[at];
        let to = nodes.iter().find(|node| node.operation.id == edge.to)?;
        let lines = causes(edge, from, to);
        for (node, line) in [from, to].into_iter().zip(lines).filter(|(_, line)| *line > 0) {
            canvas.rect(
                "bad pale",
                [left + 2.0, node.middle(line) - LINE / 2.0 + 1.0],
                [right - left - 4.0, LINE - 2.0],
            );
        }
        // An arrow leaves below the middle of its line and arrives above it, since two may share a line.
        let (start, end) = (from.middle(lines[0]) + 3.0, to.middle(lines[1]) - 3.0);
        // The edge that closes the cycle runs up on the left. The others take turns in two distances.
        let (x, out) =
            if end > start { (right, BEND * (1.0 + 0.6 * (at % 2) as f64)) } else { (left, -BEND) };
        let head = 8.0 * out.signum();
        canvas.path("bad line", &format!("M{x:.1} {start:.1}h{out:.1}V{end:.1}H{:.1}", x + head));
        canvas.path("bad", &format!("M{x:.1} {end:.1}l{head} -4v8z"));
        let (class, y) = if end > start {
            ("bad bold", to.top - GAP / 2.0)
        } else {
            ("bad bold end", (start + end) / 2.0)
        };
        canvas.text(class, [x + out + head * 0.75, y], &labels[at]);
    }
    Some(canvas)
}

fn label(edge: &Edge<'_>) -> String {
    let key = edge.key.map(|key| format!(" {}", clipped(key, KEY_CHARS))).unwrap_or_default();
    format!("{}{key}", edge.dependency.name())
}

/// The lines of the two steps that cause an edge; 0, the heading, if no single step does.
fn causes(edge: &Edge<'_>, from: &Node<'_>, to: &Node<'_>) -> [usize; 2] {
    let Some(key) = edge.key else { return [0, 0] };
    let shows = |read: &Value, writer: &Node<'_>| {
        let has = |value: &Value| {
            read[2]
                .as_array()
                .map_or(read[2].get("value").unwrap_or(&read[2]) == value, |list| list.contains(value))
        };
        writer.on(key, false).any(|(_, write)| has(&write[2]))
    };
    let first_write = to.on(key, false).next();
    let last_write = from.on(key, false).last();
    let steps = match edge.dependency {
        Dependency::WriteWrite => [last_write, first_write],
        Dependency::WriteRead => [last_write, to.on(key, true).find(|(_, read)| shows(read, from))],
        Dependency::ReadWrite => [from.on(key, true).find(|(_, read)| !shows(read, to)), first_write],
        Dependency::Process | Dependency::RealTime => [None, None],
    };
    steps.map(|step| step.map_or(0, |(line, _)| line))
}

impl<'a> Node<'a> {
    fn new(operation: &'a Operation, abridged: &Operation, edges: &[Edge<'_>], top: f64) -> Node<'a> {
        let steps = |operation: &Operation| {
            let mut steps =
                operation.answer().unwrap_or(&operation.value).read().as_array().cloned().unwrap_or_default();
            if steps.len() > STEPS_MAX {
                steps.retain(|step| edges.iter().any(|edge| edge.key == Some(&plain(&step[1]))));
            }
            steps
        };
        let line = |step: &Value| {
            let name = plain(&step[0]);
            let key = plain(&step[1]);
            let value = step[2].get("value").unwrap_or(&step[2]);
            let text = match (name.as_str(), value) {
                ("r", _) if !operation.is_ok() => format!("read {key}"),
                ("r", Value::Null) => format!("read {key}: nothing"),
                ("r", value) => format!("read {key}: {}", plain(value)),
                ("w", value) => format!("write {key} = {}", plain(value)),
                (name, value) => format!("{name} {} to {key}", plain(value)),
            };
            clipped(&text, STEP_CHARS)
        };
        let doubt = if operation.is_info() { ", no answer" } else { "" };
        let heading = clipped(&format!("{} {}{doubt}", operation.id, who(operation)), STEP_CHARS);
        let lines = [heading].into_iter().chain(steps(abridged).iter().map(line)).collect();
        Node { operation, steps: steps(operation), lines, top }
    }

    /// The reads or the writes of a key, with their lines.
    fn on(&self, key: &str, reads: bool) -> impl Iterator<Item = (usize, &Value)> {
        (1..).zip(&self.steps).filter(move |(_, step)| (step[0] == "r") == reads && plain(&step[1]) == key)
    }

    fn middle(&self, line: usize) -> f64 {
        self.top + (line as f64 + 0.5) * LINE
    }
}
