//! Turns the names that ledgers and results store, and that therefore never change, into a user's words.

/// In the names of situations, the witness is the node in two majorities. For a user, it is the proof of an anomaly.
const IN_SITUATIONS: [(&str, &str); 4] = [
    ("the witness decides", "only one node has the write"),
    ("the witness leads next", "the only node with the write leads next"),
    ("the witness", "one node"),
    ("its victim", "the node that it hit"),
];

pub(crate) fn of_situation(name: &str) -> String {
    IN_SITUATIONS.iter().fold(name.to_owned(), |text, (stored, plain)| text.replace(stored, plain))
}

/// What the runs of this kind test.
pub(crate) fn of_round(kind: &str) -> &str {
    match kind {
        "calm" => "no faults",
        "cell" => "situations",
        "image" => "crash images",
        "mixed" => "random faults",
        "rapid" => "short, frequent faults",
        "long" => "long faults",
        "rude" => "slow or broken clients",
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::topics::Topic;

    #[test]
    fn every_kind_of_round_has_plain_words() {
        for topic in Topic::ALL {
            assert_ne!(of_round(topic.kind()), topic.kind());
        }
    }

    #[test]
    fn situations_name_no_witness() {
        assert_eq!(
            of_situation("a write, a kill of the witness at its end, then the witness decides"),
            "a write, a kill of one node at its end, then only one node has the write"
        );
    }
}
