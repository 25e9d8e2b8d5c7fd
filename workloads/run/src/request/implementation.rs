//! The server of a store with etcd's API.

use super::Request;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Implementation {
    Assay,
    Etcd,
}

pub(crate) fn implementation_of(request: &Request) -> Implementation {
    if request.store.store_with_etcd_api() == Some("etcd") {
        Implementation::Etcd
    } else {
        Implementation::Assay
    }
}
