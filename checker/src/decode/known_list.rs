//! Parses the reads of one list. Most reads repeat an earlier one in part, so only their new elements are parsed.

use std::sync::Arc;

/// The longest version of a list that recent reads agree with.
pub(super) struct KnownList {
    pub(super) key: Arc<str>,
    /// Its elements as text, each followed by a comma.
    text: String,
    numbers: Vec<i64>,
}

impl KnownList {
    pub(super) fn new(key: Arc<str>) -> KnownList {
        KnownList { key, text: String::new(), numbers: Vec::new() }
    }

    /// Returns the elements of an array that holds only natural numbers, without spaces; `None` for another value.
    pub(super) fn parse(&mut self, array: &str) -> Option<Vec<i64>> {
        let elements = array.strip_prefix('[')?.strip_suffix(']')?;
        if elements.is_empty() {
            return Some(Vec::new());
        }
        if self.text.strip_prefix(elements).is_some_and(|rest| rest.starts_with(',')) {
            let commas = memchr::memchr_iter(b',', elements.as_bytes()).count();
            return Some(self.numbers[..=commas].to_vec());
        }
        if !elements.starts_with(&self.text) {
            self.text.clear();
            self.numbers.clear();
        }
        let new = &elements[self.text.len()..];
        for element in new.split(',') {
            self.numbers.push(element.parse().ok().filter(|number| *number >= 0)?);
            self.text.extend([element, ","]);
        }
        Some(self.numbers.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn earlier_reads_do_not_change_the_result() {
        let arrays = ["[]", "[1]", "[12]", "[1,2]", "[1,23]", "[1,2,3]", "[2,1]", "[1,-2]", "[1,\"2\"]", "7"];
        for [one, two, three] in arrays.iter().flat_map(|one| arrays.map(|two| [*one, two, *one])) {
            let mut list = KnownList::new("x".into());
            for array in [one, two, three] {
                let numbers = serde_json::from_str::<Vec<u32>>(array).ok();
                let want = numbers.map(|numbers| numbers.into_iter().map(i64::from).collect());
                assert_eq!(list.parse(array), want, "{one} {two} {three}");
            }
        }
    }
}
