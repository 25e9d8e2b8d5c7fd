//! Tests the record of data directories: which members may take part, and which are refused.

use super::super::{Birth, DataDir, Introduction, KnownPeers, Meeting};
use super::*;

const DIR: &str = "/data";

fn open(files: &MemoryFiles, directory: u64) -> KnownPeers<MemoryFiles> {
    let birth = Birth { membership: meta(0, 0).membership, roster: Bytes::new() };
    let dir = DataDir::new(files.clone(), Path::new(DIR)).with_directory(directory);
    dir.open(OWNER, birth).expect("a good directory").peers
}

fn new(directory: u64) -> Introduction {
    Introduction { directory, takes_part: false }
}

fn ids(ids: std::ops::Range<u64>) -> std::collections::BTreeSet<NodeId> {
    ids.map(NodeId).collect()
}

#[test]
fn recorded_directory_survives_power_loss() {
    for budget in 0.. {
        let files = MemoryFiles::default();
        let mut known = open(&files, 1);
        files.fail_after(budget);
        let met = known.meet(NodeId(8), new(80));
        files.fail_after(u64::MAX);
        let mut after = open(&files.after_power_loss(), 2);
        assert_eq!(after.introduction().directory, 1, "the directory keeps its identity");
        let again = after.meet(NodeId(8), new(81)).expect("a good disk");
        if met.is_ok() {
            assert_eq!(again, Meeting::Replaced, "after {budget} operations");
            assert_eq!(after.meet(NodeId(8), new(80)).expect("a good disk"), Meeting::Known { early: true });
            return;
        }
    }
}

#[test]
fn new_member_takes_part_once_enough_voters_know_it() {
    for (others, early, late, takes_part, why) in [
        (0, 0, 0, true, "it is alone"),
        (1, 0, 0, false, "the other one may know better"),
        (1, 0, 1, true, "the other one knows it"),
        (2, 1, 0, true, "two of three found a cluster"),
        (2, 0, 1, false, "the third may have met a lost directory"),
        (2, 0, 2, true, "all others know it"),
        (4, 2, 0, true, "three of five found a cluster"),
        (4, 1, 1, false, "the other two may know better"),
        (4, 1, 2, true, "a majority of the others"),
    ] {
        let files = MemoryFiles::default();
        let mut known = open(&files, 1);
        let mut result = known.count_on(ids(10..10 + others)).expect("a good disk");
        for voucher in 0..early + late {
            result = known.vouched(NodeId(10 + voucher), voucher < early).expect("a good disk");
        }
        assert_eq!(result, takes_part, "{why}");
        known.vouched(NodeId(99), true).expect("a good disk");
        assert_eq!(known.introduction().takes_part, takes_part, "a stranger does not count");
        assert_eq!(open(&files.after_power_loss(), 2).introduction(), known.introduction(), "{why}");
    }
}

#[test]
fn directory_of_an_earlier_version_takes_part() {
    let files = MemoryFiles::default();
    open(&files, 1);
    files.remove(&Path::new(DIR).join("peers")).expect("it is there");
    assert_eq!(open(&files, 2).introduction(), Introduction { directory: 2, takes_part: true });
    assert_eq!(open(&files, 3).introduction(), Introduction { directory: 2, takes_part: true });
}

#[test]
fn damaged_record_is_refused_and_named() {
    let files = MemoryFiles::default();
    open(&files, 1).meet(NodeId(8), new(80)).expect("a good disk");
    let path = Path::new(DIR).join("peers");
    let birth = || Birth { membership: meta(0, 0).membership, roster: Bytes::new() };
    for at in 0..files.len(&path) {
        let copy = files.fork();
        copy.edit(&path, |bytes| bytes[at] ^= 1);
        let error = DataDir::new(copy, Path::new(DIR)).open(OWNER, birth()).expect_err("it is damaged");
        assert!(error.to_string().contains("/data/peers"), "byte {at}: {error}");
        let cut = files.fork();
        cut.edit(&path, |bytes| bytes.truncate(at));
        assert!(DataDir::new(cut, Path::new(DIR)).open(OWNER, birth()).is_err(), "cut at {at}");
    }
}
