//! The rights that the pods of a system file need.

use crate::SystemFile;
use cluster::faults::{Family, FaultSet};
use remote::kubernetes::Rights;

impl SystemFile {
    /// The least rights for the store's pods under a value of `--faults`.
    pub fn rights_of_pods(&self, names: &str) -> Rights {
        let changes_user = self.roles(1).any(|role| role.user.is_some_and(|user| user != "nobody"));
        let own = self.own_faults();
        let custom = |name: &str| {
            let name = format!("{}-{name}", Family::Custom);
            own.iter().find(|fault| fault.to_string() == name).map(|fault| vec![*fault])
        };
        Rights {
            changes_user,
            ..Rights::for_faults(&FaultSet::parse(names, &own, custom).unwrap_or_default())
        }
    }
}
