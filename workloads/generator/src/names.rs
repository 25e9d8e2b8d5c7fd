//! The workloads that both APIs have. Either name selects one on any store.

/// The name in Maelstrom's protocol of a workload for etcd's API. The protocol's `lock` is another workload than etcd's.
pub fn protocol_name(of_etcd: &str) -> Option<&'static str> {
    match of_etcd {
        "register" => Some("lin-kv"),
        "append" => Some("txn-list-append"),
        "set" => Some("g-set"),
        "txn" => Some("txn-rw-register"),
        "bank" => Some("bank"),
        _ => None,
    }
}
