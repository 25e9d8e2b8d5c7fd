//! Decodes the reads of one list. Most reads repeat an earlier one in part, so only their new elements are parsed.

use std::sync::Arc;

use crate::history::codes::Codes;
use crate::history::text::Parts;

/// The longest version of a list that recent reads agree with.
pub(super) struct KnownList {
    pub(super) key: Arc<str>,
    /// Its elements as JSON, each followed by a comma.
    text: String,
    /// The position of each of these commas.
    ends: Vec<usize>,
    numbers: Vec<i64>,
}

impl KnownList {
    pub(super) fn new(key: Arc<str>) -> KnownList {
        KnownList { key, text: String::new(), ends: Vec::new(), numbers: Vec::new() }
    }

    /// Returns the numbers that stand for the elements of an array; `None` for another value.
    pub(super) fn decode(&mut self, array: &str, codes: &Codes) -> Option<Vec<i64>> {
        let rest = array.strip_prefix('[')?;
        let elements = rest.strip_suffix(']')?;
        if elements.is_empty() {
            return Some(Vec::new());
        }
        if self.text.starts_with(elements)
            && let Ok(last) = self.ends.binary_search(&elements.len())
        {
            return Some(self.numbers[..=last].to_vec());
        }
        if !rest.starts_with(&self.text) {
            self.text.clear();
            self.ends.clear();
            self.numbers.clear();
        }
        for element in Parts::of_rest(&rest[self.text.len()..]) {
            self.numbers.push(codes.number_of_text(element));
            self.text.extend([element, ","]);
            self.ends.push(self.text.len() - 1);
        }
        Some(self.numbers.clone())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    #[test]
    fn earlier_reads_do_not_change_the_result() {
        let numbers =
            ["[]", "[ ]", "[1]", "[12]", "[1,2]", "[1,23]", "[1,2,3]", "[1, 2, 3]", "[2,1]", "[1,-2]"];
        let others = [r#"[1,"2,3"]"#, r#"[1,"2,3",4]"#, "[1,[2,3]]", "7"];
        let arrays = [&numbers[..], &others].concat();
        let codes = Codes::default();
        for [one, two] in arrays.iter().flat_map(|one| arrays.iter().map(move |two| [one, two])) {
            let mut list = KnownList::new("x".into());
            for array in [one, two, one] {
                let elements = serde_json::from_str::<Vec<Value>>(array).ok();
                let want = elements.map(|all| all.iter().map(|element| codes.number(element)).collect());
                assert_eq!(list.decode(array, &codes), want, "{one} {two}");
            }
        }
    }
}
