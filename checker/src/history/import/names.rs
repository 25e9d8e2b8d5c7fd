//! Assigns numbers to the clients of an imported history, which may have names.

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};

use super::super::clients::CLIENTS_MAX;
use super::super::event::ProcessId;
use super::line::Client;

/// Assigns a distinct number to every client.
#[derive(Debug, Default)]
pub(super) struct Names {
    numbers: FxHashMap<u64, ProcessId>,
    names: BTreeMap<String, ProcessId>,
    given: FxHashSet<ProcessId>,
    /// All numbers below it are given.
    least_free: ProcessId,
}

impl Names {
    /// Returns the number of a client: the one in the file if there is one (7 for `7` and `client-7`) and no other
    /// client has it, otherwise a free number. `None` for an event without a client.
    pub(super) fn number(&mut self, client: &Client) -> Option<ProcessId> {
        match client {
            Client::Unnamed => None,
            Client::Number(number) => Some(match self.numbers.get(number) {
                Some(given) => *given,
                None => {
                    let given = self.free(Some(*number));
                    self.numbers.insert(*number, given);
                    given
                }
            }),
            Client::Name(name) => Some(match self.names.get(name) {
                Some(given) => *given,
                None => {
                    let given = self.free(last_number(name));
                    self.names.insert(name.clone(), given);
                    given
                }
            }),
        }
    }

    /// Returns the number of a client that already has one.
    pub(super) fn known(&self, client: &Client) -> Option<ProcessId> {
        match client {
            Client::Unnamed => None,
            Client::Number(number) => self.numbers.get(number).copied(),
            Client::Name(name) => self.names.get(name).copied(),
        }
    }

    /// Returns the clients whose number differs from their name in the file.
    pub(super) fn renamed(&self) -> BTreeMap<ProcessId, String> {
        let named = self.names.iter().map(|(name, given)| (*given, name.clone()));
        let numbered = self.numbers.iter().filter(|(number, given)| number != given);
        named.chain(numbered.map(|(number, given)| (*given, number.to_string()))).collect()
    }

    fn free(&mut self, wanted: Option<u64>) -> ProcessId {
        let wanted = wanted.filter(|wanted| *wanted < CLIENTS_MAX && !self.given.contains(wanted));
        while self.given.contains(&self.least_free) {
            self.least_free += 1;
        }
        let given = wanted.unwrap_or(self.least_free);
        self.given.insert(given);
        given
    }
}

fn last_number(name: &str) -> Option<u64> {
    let digits = name.len() - name.trim_end_matches(|letter: char| letter.is_ascii_digit()).len();
    name[name.len() - digits..].parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_keep_their_numbers_if_possible() {
        let mut names = Names::default();
        let name = |name: &str| Client::Name(name.to_owned());
        let all =
            [name("client-7"), Client::Number(7), name("alice"), name("client-7"), Client::Number(1 << 50)];
        assert_eq!(all.map(|client| names.number(&client)), [Some(7), Some(0), Some(1), Some(7), Some(2)]);
        assert_eq!(names.number(&Client::Unnamed), None);
        assert_eq!((names.known(&name("alice")), names.known(&name("bob"))), (Some(1), None));
        let renamed: Vec<String> =
            names.renamed().into_iter().map(|(id, name)| format!("{id}={name}")).collect();
        assert_eq!(renamed, ["0=7", "1=alice", "2=1125899906842624", "7=client-7"]);
    }
}
