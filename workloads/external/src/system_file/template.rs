//! The files that `assay init` writes.

/// A system file that explains itself, for the example in [`TEMPLATE_PROGRAMS`].
pub const TEMPLATE: &str = include_str!("../../template/store.toml");

/// The same for the services of a compose file. It lacks their names.
pub const TEMPLATE_COMPOSE: &str = include_str!("../../template/compose.toml");
/// The system file of etcd. Its adapter is among the [`TEMPLATE_PROGRAMS`].
pub const TEMPLATE_ETCD: &str = include_str!("../../template/etcd.toml");
/// The system file of Assay's server, with the same adapter.
pub const TEMPLATE_ASSAY: &str = include_str!("../../template/assay.toml");

/// The names and texts of the programs that the template runs. They must be in its folder.
pub const TEMPLATE_PROGRAMS: [(&str, &str); 4] = [
    ("etcd.py", include_str!("../../template/etcd.py")),
    ("server.py", include_str!("../../template/server.py")),
    ("adapter.py", include_str!("../../template/adapter.py")),
    ("maelstrom.py", include_str!("../../template/maelstrom.py")),
];
