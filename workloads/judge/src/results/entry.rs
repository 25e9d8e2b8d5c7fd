//! Entries of the user's `findings.toml`, as the results of a run name them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// Stands for the ticket in a printed entry.
pub const NO_TICKET: &str = "LINK TO YOUR TICKET";

/// An entry of the user's `findings.toml`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct Acceptance {
    /// Name of the entry.
    pub name: String,
    /// Link to the user's ticket.
    pub ticket: String,
}

/// The entry of `findings.toml` that would accept the remaining anomalies of a run. It is displayed as TOML.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Proposal {
    /// A name for the entry.
    pub name: String,
    /// The items of its key `accepts`, as inline tables of TOML.
    pub cases: BTreeSet<String>,
    /// The entries that accept such anomalies in other circumstances. Empty unless each anomaly has one.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub resembles: BTreeSet<String>,
    /// Why entries that come close do not accept these anomalies, one sentence each.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub objections: BTreeSet<String>,
    /// Whether a model's anomaly has no known extent. No entry accepts that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unbounded: bool,
}

impl fmt::Display for Acceptance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.name, self.ticket)
    }
}

impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_unbounded {
            return f.write_str(
                "# No entry of findings.toml can accept this finding, since the model does not tell how much is wrong.\n\
                 # State the guarantee in `judge` alone, and give each anomaly the number `affected`; see `assay manual accepted-findings`.",
            );
        }
        writeln!(
            f,
            "# To accept this finding, add these lines to findings.toml beside the system file; see `assay manual accepted-findings`."
        )?;
        self.objections.iter().try_for_each(|objection| writeln!(f, "# {objection}"))?;
        if self.objections.is_empty() {
            for name in &self.resembles {
                writeln!(
                    f,
                    "# It resembles {name:?}, but arose in other circumstances, so it may be another bug."
                )?;
            }
        }
        writeln!(f, "[[finding]]\nname = \"{}\"\nticket = \"{NO_TICKET}\"\naccepts = [", self.name)?;
        self.cases.iter().try_for_each(|case| writeln!(f, "  {case},"))?;
        f.write_str("]")
    }
}
