//! The requests of workloads that a table `[requests.NAME]` can stand for.

/// Sent before the load, and after one on a running service.
pub(super) const SETUP: &str = "setup";
pub(super) const CLEANUP: &str = "cleanup";

/// The type of each request, its placeholders, and the field of its answer that `result` fills.
const REQUESTS: [(&str, &[&str], Option<&str>); 14] = [
    ("read", &["key"], Some("value")),
    ("write", &["key", "value"], None),
    ("cas", &["key", "from", "to"], None),
    ("add", &["element", "delta"], None),
    ("transfer", &["from", "to", "amount", "initial"], None),
    ("balances", &["account", "accounts", "initial"], Some("balances")),
    ("open", &["account", "initial"], None),
    ("generate", &[], Some("id")),
    ("enqueue", &["key", "element"], None),
    ("dequeue", &["key"], Some("element")),
    ("acquire", &["key", "holder"], None),
    ("release", &["key", "holder"], None),
    (SETUP, &[], None),
    (CLEANUP, &[], None),
];

pub(super) fn fields(name: &str) -> Option<&'static [&'static str]> {
    REQUESTS.iter().find(|(known, ..)| *known == name).map(|(_, fields, _)| *fields)
}

pub(super) fn answer_field(name: &str) -> Option<&'static str> {
    REQUESTS.iter().find(|(known, ..)| *known == name)?.2
}
