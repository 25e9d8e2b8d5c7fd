//! Ids of members and clusters, computed like in etcd.

use raft::types::NodeId;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};

/// Id of an initial member: the first 8 bytes of the SHA-1 of its sorted peer URLs and the cluster's token.
pub fn member_id(peer_urls: &[String], token: &str) -> NodeId {
    let mut sorted: Vec<&str> = peer_urls.iter().map(String::as_str).collect();
    sorted.sort_unstable();
    NodeId(first_8_bytes_of_sha1((sorted.concat() + token).as_bytes()))
}

/// Id of a member that joins later. Like [`member_id`], but with the time of its addition in Unix seconds instead of
/// the token, so that an address can be reused.
pub fn joining_member_id(peer_urls: &[String], unix_s: u64) -> NodeId {
    member_id(peer_urls, &unix_s.to_string())
}

/// Id of a cluster: the first 8 bytes of the SHA-1 of its initial members' ids in order.
pub(crate) fn cluster_id<'a>(members: impl IntoIterator<Item = &'a NodeId>) -> u64 {
    let mut ids: Vec<u64> = members.into_iter().map(|id| id.0).collect();
    ids.sort_unstable();
    let bytes: Vec<u8> = ids.into_iter().flat_map(u64::to_be_bytes).collect();
    first_8_bytes_of_sha1(&bytes)
}

fn first_8_bytes_of_sha1(bytes: &[u8]) -> u64 {
    let sha1 = digest(&SHA1_FOR_LEGACY_USE_ONLY, bytes);
    u64::from_be_bytes(sha1.as_ref()[..8].try_into().expect("a SHA-1 has 20 bytes"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_those_that_etcd_computes() {
        // As logged by etcd 3.5 for these flags.
        let id = member_id(&["http://localhost:2380".into()], "etcd-cluster");
        assert_eq!(format!("{:x}", id.0), "8e9e05c52164694d");
        assert_eq!(format!("{:x}", cluster_id([&id])), "cdf818194e3a8c32");
    }
}
