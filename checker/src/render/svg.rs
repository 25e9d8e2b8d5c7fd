//! Draws a witness: a cycle as a graph, and any other as lanes over time.

use super::edge::Edge;
use super::{cycle, lanes};
use crate::verdict::Witness;

pub(crate) fn is_cycle(witness: &Witness) -> bool {
    witness.because.iter().any(|line| Edge::parse(line).is_some())
}

/// Draws a witness as one self-contained SVG element, for a light and a dark page.
pub fn svg(witness: &Witness) -> String {
    let edges: Vec<Edge<'_>> = witness.because.iter().filter_map(|line| Edge::parse(line)).collect();
    cycle::draw(witness, &edges).unwrap_or_else(|| lanes::draw(witness)).finish()
}
