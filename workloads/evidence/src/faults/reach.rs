//! Whether a fault touched the store. A cut link that the store does not use, or a disk without its data, tests nothing.

use serde::{Deserialize, Serialize};
use serde_json::Value;

const TOUCHED: &str = "touched";
const MISSED: &str = "missed";

/// An observation on the store's side of a fault, as a sentence. That of a miss ends with the remedy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reach {
    Touched(String),
    Missed(String),
}

impl Reach {
    /// Replaces an earlier miss.
    pub fn add_to(self, proof: &mut Value) {
        if let Some(fields) = proof.as_object_mut() {
            fields.remove(MISSED);
        }
        match self {
            Reach::Touched(seen) => proof[TOUCHED] = seen.into(),
            Reach::Missed(seen) => proof[MISSED] = seen.into(),
        }
    }

    pub fn in_proof(proof: &Value) -> Option<Reach> {
        let sentence = |field: &str| proof[field].as_str().map(str::to_owned);
        sentence(MISSED).map(Reach::Missed).or(sentence(TOUCHED).map(Reach::Touched))
    }
}
