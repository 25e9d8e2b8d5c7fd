//! The models that are built into the program.

/// The text of `assay_model.py`.
pub const MODEL_LIBRARY: &str = include_str!("../../models/assay_model.py");

/// Name and text.
const READY: [(&str, &str); 5] = [
    ("objects", include_str!("../../models/objects.py")),
    ("predicates", include_str!("../../models/predicates.py")),
    ("change-stream", include_str!("../../models/change_stream.py")),
    ("fencing", include_str!("../../models/fencing.py")),
    ("consumer-group", include_str!("../../models/consumer_group.py")),
];

/// The name of each ready model, and its guarantee in one line.
pub fn ready_models() -> impl Iterator<Item = (&'static str, &'static str)> {
    let about = |text: &'static str| text.split("\"\"\"").nth(1)?.lines().next();
    READY.into_iter().map(move |(name, text)| (name, about(text).unwrap_or_default().trim_end_matches('.')))
}

pub(super) fn text(name: &str) -> Option<&'static str> {
    READY.into_iter().find(|(known, _)| *known == name).map(|(_, text)| text)
}
