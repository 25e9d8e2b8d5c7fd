//! Compares the parts of the state with each other.

use super::StateMachine;

impl StateMachine {
    /// For searches and tests: takes about as long as writing an image.
    ///
    /// # Panics
    /// If derived state differs from its source, or the state is one that no commands can create.
    pub fn audit(&self) {
        self.kv.audit();
        self.audit_leases();
        self.auth.audit();
        self.roster.audit();
    }

    fn audit_leases(&self) {
        let mut attached = 0;
        for (key, id) in self.kv.leased() {
            let is_listed = self.leases.get(id).is_some_and(|lease| lease.keys.contains(key));
            assert!(is_listed, "key `{}` has lease {id}, which does not list it", key.escape_ascii());
            attached += 1;
        }
        let listed: usize = self.leases.iter().map(|(_, lease)| lease.keys.len()).sum();
        assert!(listed == attached, "the leases list {listed} keys, but {attached} keys have a lease");
    }
}
