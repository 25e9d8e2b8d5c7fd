//! Normal operation on the real file system.

use super::super::{Lock, OpenError, RealFiles, Restoring, segment};
use super::*;

fn real() -> RealFiles {
    RealFiles { fsync: true, metrics: Default::default() }
}

#[test]
fn segments_covered_by_an_image_are_released() {
    let dir = tempfile::tempdir().unwrap();
    let mut wal = Wal::create(real(), dir.path(), OWNER).unwrap();
    wal.set_segment_bytes(300);
    for index in 1..=30 {
        wal.save(&turn(vec![entry(index, 1, "some value")], 1, index - 1)).unwrap();
    }
    let (_, whole) = Wal::open(real(), dir.path(), OWNER).unwrap();
    assert_eq!(whole.entries.len(), 30);
    let before = real().list(dir.path()).unwrap().len();
    let removed = wal.release(LogIndex(20)).remove().unwrap();
    assert!(removed > 3, "{removed} of {before} segments");
    let (mut wal, rest) = Wal::open(real(), dir.path(), OWNER).unwrap();
    assert_eq!(rest.hard_state, whole.hard_state);
    assert!(rest.entries[0].index <= LogIndex(21), "{:?}", rest.entries[0]);
    assert_eq!(rest.entries.last(), whole.entries.last());
    wal.save(&turn(vec![entry(31, 1, "after")], 1, 30)).unwrap();
    let (_, rest) = Wal::open(real(), dir.path(), OWNER).unwrap();
    assert_eq!(rest.entries.last().unwrap().index, LogIndex(31));
}

/// Found by simulation: if entries were replaced exactly at the beginning of a segment, and the earlier segments were
/// removed later, the member refused to start.
#[test]
fn entries_replacing_released_ones_are_read_back() {
    for first_replaced in [3, 2] {
        let dir = tempfile::tempdir().unwrap();
        let mut wal = Wal::create(real(), dir.path(), OWNER).unwrap();
        for index in 1..=3 {
            wal.save(&turn(vec![entry(index, 1, "old")], 1, 0)).unwrap();
        }
        wal.set_segment_bytes(1);
        let new: Vec<_> = (first_replaced..=5).map(|index| entry(index, 2, "new")).collect();
        wal.save(&turn(new.clone(), 2, 5)).unwrap();
        assert_eq!(wal.release(LogIndex(3)).remove().unwrap(), 1);
        let (mut wal, recovered) = Wal::open(real(), dir.path(), OWNER).unwrap();
        assert_eq!(recovered.entries, new);
        wal.save(&turn(vec![entry(6, 2, "after")], 2, 5)).unwrap();
        let (_, recovered) = Wal::open(real(), dir.path(), OWNER).unwrap();
        assert_eq!(recovered.entries.last(), Some(&entry(6, 2, "after")));
    }
}

#[test]
fn an_installed_image_replaces_the_log_across_segments() {
    let dir = tempfile::tempdir().unwrap();
    let mut wal = Wal::create(real(), dir.path(), OWNER).unwrap();
    wal.set_segment_bytes(200);
    for index in 1..=5 {
        wal.save(&turn(vec![entry(index, 1, "old")], 1, 0)).unwrap();
    }
    wal.save(&Write { install: Some(meta(50, 4)), ..turn(Vec::new(), 4, 50) }).unwrap();
    for index in 51..=55 {
        wal.save(&turn(vec![entry(index, 4, "new")], 4, 50)).unwrap();
    }
    let (_, recovered) = Wal::open(real(), dir.path(), OWNER).unwrap();
    assert_eq!(recovered.installed, LogIndex(50));
    let indexes: Vec<u64> = recovered.entries.iter().map(|entry| entry.index.0).collect();
    assert_eq!(indexes, [51, 52, 53, 54, 55]);
}

#[test]
fn reserved_space_is_no_part_of_the_log() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join(segment::name(1));
    let size = || path.metadata().unwrap().len();
    let mut wal = Wal::create(real(), dir.path(), OWNER).unwrap();
    for index in 1..=3 {
        wal.save(&turn(vec![entry(index, 1, "some value")], 1, 0)).unwrap();
        let reserved = size();
        assert!(reserved > 100_000, "one reservation serves many turns: {reserved}");
        let (reopened, recovered) = Wal::open(real(), dir.path(), OWNER).unwrap();
        assert_eq!(recovered.entries.len() as u64, index);
        assert!(size() < 1000, "a start ends the reservation of the process before it");
        wal = reopened;
    }
    wal.save(&turn(vec![entry(4, 1, "the last")], 1, 3)).unwrap();
    wal.flush().unwrap();
    let complete = size();
    assert!(complete < 1000, "a stopped member leaves only its records: {complete}");
    wal.save(&turn(vec![entry(5, 1, "after")], 1, 3)).unwrap();
    wal.set_segment_bytes(1);
    wal.save(&turn(vec![entry(6, 1, "in the next segment")], 1, 3)).unwrap();
    assert!(size() < 1000, "a full segment has no reservation");
    assert_eq!(Wal::open(real(), dir.path(), OWNER).unwrap().1.entries.len(), 6);
}

#[test]
fn a_second_server_on_one_directory_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let held = Lock::acquire(dir.path()).unwrap();
    assert!(matches!(Lock::acquire(dir.path()), Err(OpenError::Locked { .. })));
    drop(held);
    Lock::acquire(dir.path()).unwrap();
}

#[test]
fn half_of_a_backup_is_not_served() {
    let dir = tempfile::tempdir().unwrap();
    let lock = Lock::acquire(dir.path()).unwrap();
    let restoring = Restoring::begin(dir.path()).unwrap();
    drop(lock);
    let refused = Lock::acquire(dir.path()).unwrap_err();
    assert!(refused.to_string().contains("holds half of a backup"), "{refused}");
    restoring.end().unwrap();
    Lock::acquire(dir.path()).unwrap();
}

/// An image may be in transfer to a slow peer while newer ones replace it.
#[test]
fn removed_file_can_still_be_read_to_its_end() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("image");
    let bytes = vec![7; 40 << 20];
    std::fs::write(&path, &bytes).unwrap();
    let mut reader = real().open_read(&path).unwrap();
    real().remove(&path).unwrap();
    let mut read = Vec::new();
    std::io::Read::read_to_end(&mut reader, &mut read).unwrap();
    assert!(!path.exists() && read == bytes);
}
