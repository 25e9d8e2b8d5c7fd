use parking_lot::Mutex;
use std::collections::BTreeSet;

/// The name of a fault of the user's own, without the family.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CustomName(&'static str);

impl CustomName {
    /// `None` unless the name consists of small letters, digits and hyphens.
    pub fn new(name: &str) -> Option<CustomName> {
        // Each name is kept once, for the life of the process, so that a fault can be copied.
        static NAMES: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
        if name.is_empty() || !name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-')) {
            return None;
        }
        let mut names = NAMES.lock();
        let name = names.get(name).copied().unwrap_or_else(|| name.to_owned().leak());
        names.insert(name);
        Some(CustomName(name))
    }

    pub fn name(self) -> &'static str {
        self.0
    }
}
