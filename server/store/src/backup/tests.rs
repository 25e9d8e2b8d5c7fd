use super::member_dir::wal::tests::write_log;
use super::page::{ELEMENT_BYTES, HEADER_BYTES, Meta, PAGE_BYTES};
use super::reader::{Reader, Rows};
use super::writer::{Layout, Writer};
use super::{
    Backup, BackupError, HashCheck, MoveError, Origin, Revisions, data_dir_of, database_of, read, read_from,
    read_member, status,
};
use crate::cluster::Roster;
use crate::proto::etcdserverpb::{
    CompactionRequest, DeleteRangeRequest, LeaseGrantRequest, Permission, PutRequest, RangeRequest,
};
use crate::proto::internal::auth_change::Change;
use crate::proto::internal::command::Request;
use crate::proto::internal::{
    AuthChange, AuthEnable, AuthName, AuthRolePermission, AuthUserRole, AuthUserSecret, Command,
};
use crate::state_machine::{RestoreError, StateMachine};
use bytes::Bytes;
use raft::types::{LogIndex, NodeId, Term};
use rand::{Rng as _, RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use std::assert_matches;
use std::io::Cursor;

/// Applies requests that must succeed.
fn apply(state: &mut StateMachine, requests: impl IntoIterator<Item = Request>) {
    for request in requests {
        let command = Command { by_server: true, request: Some(request), ..Command::default() };
        state.apply(state.applied().next(), &command).expect("a request that makes sense");
    }
}

fn put(key: String, value: Vec<u8>, lease: i64) -> Request {
    Request::Put(PutRequest { key: key.into(), value: value.into(), lease, ..PutRequest::default() })
}

/// A state with data of every kind.
fn state() -> StateMachine {
    let auth = |change| Request::Auth(AuthChange { change: Some(change) });
    let secret = |name: &str, hash: &str| AuthUserSecret { name: name.into(), hash: hash.into() };
    let permission = Permission { perm_type: 2, key: "k".into(), range_end: "l".into() };
    let mut state = StateMachine::new();
    apply(
        &mut state,
        (1..=3)
            .map(|id| Request::LeaseGrant(LeaseGrantRequest { id: id - 2, ttl: 60 + id }))
            .filter(|request| !matches!(request, Request::LeaseGrant(grant) if grant.id == 0)),
    );
    apply(&mut state, (0..60).map(|n| put(format!("k{}", n % 20), vec![n; 100], i64::from(n % 2))));
    apply(
        &mut state,
        [
            Request::DeleteRange(DeleteRangeRequest {
                key: "k3".into(),
                range_end: "k5".into(),
                prev_kv: false,
            }),
            Request::Compaction(CompactionRequest { revision: 50, physical: false }),
            put("large".into(), vec![1; 3 * PAGE_BYTES], -1),
            auth(Change::UserAdd(secret("root", "$2a$10$hash"))),
            auth(Change::UserAdd(secret("nobody", ""))),
            auth(Change::UserGrant(AuthUserRole { name: "root".into(), role: "root".into() })),
            auth(Change::RoleAdd(AuthName { name: "r".into() })),
            auth(Change::RoleGrant(AuthRolePermission { role: "r".into(), permission: Some(permission) })),
            auth(Change::Enable(AuthEnable { secret: Bytes::from_static(b"secret") })),
        ],
    );
    state
}

fn measured(state: &StateMachine) -> Backup {
    let origin = Origin { term: Term(3), cluster_version: "3.5.0" };
    Backup::measure(origin, state.begin_export(), |export| Ok(state.export(export, 7))).expect("a length")
}

/// The blobs, each with the number of bytes that follow it.
fn sent(backup: Backup, state: &StateMachine) -> Vec<(u64, Bytes)> {
    let mut blobs = Vec::new();
    let add = |remaining, blob| {
        blobs.push((remaining, blob));
        Ok(())
    };
    backup.send(|export| Ok(state.export(export, 5)), add).expect("a backup");
    blobs
}

fn bytes_of(state: &StateMachine) -> Vec<u8> {
    sent(measured(state), state).into_iter().flat_map(|(_, blob)| blob).collect()
}

type Row = (Vec<u8>, Vec<u8>);

/// Rows grouped by bucket.
#[derive(Debug, Default, PartialEq)]
struct Table(Vec<(Vec<u8>, Vec<Row>)>);

impl Rows for Table {
    fn bucket(&mut self, name: &[u8]) {
        self.0.push((name.into(), Vec::new()));
    }

    fn row(&mut self, key: &[u8], value: &[u8]) -> Result<(), BackupError> {
        self.0.last_mut().expect("a bucket").1.push((key.into(), value.into()));
        Ok(())
    }
}

fn written(table: &Table) -> Vec<u8> {
    let write = |layout| {
        let mut writer = Writer::new(Vec::new(), layout).expect("memory");
        for (name, rows) in &table.0 {
            writer.bucket(std::str::from_utf8(name).expect("text")).expect("memory");
            for (key, value) in rows {
                writer.row(key, value).expect("memory");
            }
        }
        writer.finish().expect("memory")
    };
    let (_, layout) = write(Layout::default());
    let (file, again) = write(layout);
    assert_eq!((again, layout.bytes()), (layout, file.len() as u64));
    file
}

fn table_of(file: &[u8]) -> Result<Table, BackupError> {
    let mut table = Table::default();
    Reader::open(Cursor::new(file), file.len() as u64)?.rows(&mut table)?;
    Ok(table)
}

/// Rows with keys like those of the history, and values whose lengths are taken from `lens` in turn.
fn rows(count: u64, lens: &[usize]) -> Vec<Row> {
    let row = |n: u64| {
        let key = [&n.to_be_bytes()[..], b"_12345678"].concat();
        (key, vec![n as u8; lens[n as usize % lens.len()]])
    };
    (0..count).map(row).collect()
}

#[test]
fn rows_are_read_as_they_were_written() {
    for (what, buckets) in [
        ("nothing", vec![]),
        ("an empty bucket", vec![rows(0, &[0])]),
        ("small ones and a page", vec![rows(1, &[0]), rows(30, &[10]), rows(60, &[10]), rows(0, &[0])]),
        ("a whole page less and more", vec![rows(3, &[4096 - 49, 4096 - 48, 4096 - 50])]),
        ("values of many pages", vec![rows(50, &[0, 5000, 300_000, 7, 4096])]),
        ("four levels", vec![rows(200_000, &[5, 60]), rows(2, &[9])]),
    ] {
        let name = |n: usize| format!("bucket {n}").into_bytes();
        let table = Table(buckets.into_iter().enumerate().map(|(n, rows)| (name(n), rows)).collect());
        let file = written(&table);
        assert!(table_of(&file).expect(what) == table, "{what}");
    }
    let many = (0..300).map(|n| (format!("{n:04000}").into_bytes(), rows(n % 40, &[40]))).collect();
    let many = Table(many);
    assert!(table_of(&written(&many)).expect("buckets") == many, "long names of many buckets");
}

#[test]
fn layout_from_the_sizes_has_room_for_the_rows() {
    for lens in [&[0][..], &[10], &[2020], &[0, 4050], &[4047, 4048], &[9000, 1], &[0, 5000, 7, 4096]] {
        for count in [0, 1, 2, 3, 20, 700] {
            let write = |layout, rows: &[Row]| {
                let mut writer = Writer::new(Vec::new(), layout).expect("memory");
                writer.bucket("key").expect("memory");
                rows.iter().for_each(|(key, value)| writer.row(key, value).expect("memory"));
                writer.finish().expect("memory")
            };
            let rows = rows(count, lens);
            let value_bytes = rows.iter().map(|(_, value)| value.len() as u64).sum();
            let layout = write(Layout::default(), &[]).1.with_rows(count, 17, value_bytes);
            let (file, written) = write(layout, &rows);
            assert_eq!((written, file.len() as u64), (layout, layout.bytes()), "{count} of {lens:?}");
            assert!(
                table_of(&file).expect("a file") == Table(vec![(b"key".into(), rows)]),
                "{count} of {lens:?}"
            );
        }
    }
}

#[test]
fn state_survives_backup_and_restore() {
    for state in [StateMachine::new(), state()] {
        let whole = bytes_of(&state);
        let dir = tempfile::tempdir().expect("a directory");
        let blobs = sent(measured(&state), &state);
        let mut left = whole.len() as u64;
        for (remaining, blob) in &blobs {
            left -= blob.len() as u64;
            assert_eq!(*remaining, left);
        }
        assert_eq!((whole.len() % 512, blobs.last().map(|(_, blob)| blob.len())), (32, Some(32)));

        let file = dir.path().join("backup");
        std::fs::write(&file, &whole).expect("a file");
        let restored = read(&file, HashCheck::Needed, Revisions::default()).expect("a backup");
        assert_eq!(restored.kv().hash(), state.kv().hash());
        assert_eq!(restored.kv().compact_revision(), state.kv().compact_revision());
        // A restored cluster has a new log, so a backup has no positions in the old one.
        let leases = |state: &StateMachine| -> Vec<_> {
            state.leases().iter().map(|(id, lease)| (id, lease.ttl_s, lease.keys.clone())).collect()
        };
        assert_eq!(leases(&restored), leases(&state));
        let (mut old, new) = (state.auth().record(), restored.auth().record());
        old.secret = Bytes::new();
        old.users.iter_mut().for_each(|user| user.since = 0);
        assert_eq!(new, old, "all but the secret");
        let result = status(&file, HashCheck::Needed).expect("a backup");
        assert_eq!(result.bytes, whole.len() as u64 - 32);
    }
}

#[test]
fn backup_excludes_changes_made_while_it_is_sent() {
    let mut state = state();
    let whole = bytes_of(&state);
    let backup = measured(&state);
    let revision = state.kv().revision();
    apply(
        &mut state,
        [
            put("k7".into(), vec![9; 10], 0),
            Request::Compaction(CompactionRequest { revision: revision + 1, physical: true }),
            Request::DeleteRange(DeleteRangeRequest {
                key: "k".into(),
                range_end: "l".into(),
                prev_kv: false,
            }),
        ],
    );
    let blobs = sent(backup, &state);
    assert!(blobs.into_iter().flat_map(|(_, blob)| blob).eq(whole), "it is the one of before");
}

#[test]
fn backup_with_incomplete_history_has_no_hash() {
    let state = state();
    let mut is_whole = false;
    let blobs = |remaining, _| {
        is_whole |= remaining == 0;
        Ok(())
    };
    let mut pieces = 5;
    let history = |export: &mut _| {
        pieces -= 1;
        if pieces == 0 { Err(std::io::Error::other("replaced")) } else { Ok(state.export(export, 5)) }
    };
    assert_eq!(measured(&state).send(history, blobs).expect_err("it broke off").to_string(), "replaced");
    assert!(!is_whole);
}

#[test]
fn a_restore_can_leave_old_revisions_behind() {
    let whole = bytes_of(&state());
    let read = |revisions| read_from(Cursor::new(&whole), whole.len() as u64 - 32, revisions);
    let revision = state().kv().revision();
    let state = read(Revisions { bump: 1000, compact: true }).expect("a state");
    assert_eq!((state.kv().revision(), state.kv().compact_revision()), (revision + 1000, revision + 1000));
    let get = RangeRequest { key: "k7".into(), ..RangeRequest::default() };
    assert_eq!(state.kv().range(&get).expect("an answer").kvs[0].value, vec![47; 100]);
    for bump in [u64::MAX, 1 << 62] {
        let error = read(Revisions { bump, compact: true }).expect_err("no room is left");
        assert_matches!(error, BackupError::State(RestoreError::Damage(_)));
    }
}

#[test]
fn invalid_backup_is_refused_with_the_reason() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("backup");
    let whole = bytes_of(&state());
    let read_of = |bytes: &[u8], check| {
        std::fs::write(&file, bytes).expect("a file");
        match read(&file, check, Revisions::default()) {
            Ok(_) => "fine".to_string(),
            Err(error) => error.to_string(),
        }
    };
    let content = whole.len() - 32;
    let mut flipped = whole.clone();
    flipped[content - 5] ^= 1;
    let mut other = whole.clone();
    // Change both meta pages.
    other[20] ^= 1;
    other[PAGE_BYTES + 20] ^= 1;
    for (what, bytes, needed, skipped) in [
        ("whole", &whole[..], "fine", "fine"),
        ("without a hash", &whole[..content], "does not end with a hash", "fine"),
        ("half a hash", &whole[..content + 9], "does not end with a hash", "fine"),
        ("cut", &whole[..content - 512], "does not end with a hash", "not complete: it should have"),
        ("padding flipped", &flipped, "hash does not match", "fine"),
        ("another version", &other, "hash does not match", "does not begin as a database"),
        ("empty", &[], "does not end with a hash", "does not begin as a database"),
        ("text", &[b'x'; 32], "hash does not match", "does not begin as a database"),
    ] {
        for (check, want) in [(HashCheck::Needed, needed), (HashCheck::Skipped, skipped)] {
            let result = read_of(bytes, check);
            assert!(result.contains(want), "{what}, {check:?}: {result}");
        }
    }
}

#[test]
fn damaged_pages_are_named() {
    let table = Table(vec![(b"key".into(), rows(20_000, &[10]))]);
    let file = written(&table);
    let meta = Meta::decode(&file).expect("a meta page");
    let root = meta.root as usize * PAGE_BYTES;
    let top =
        u64::from_le_bytes(*file[root + HEADER_BYTES + ELEMENT_BYTES + 3..].first_chunk().expect("a bucket"));
    let top = top as usize * PAGE_BYTES;
    for (what, at, bytes, want) in [
        ("a loop", top + HEADER_BYTES + 8, &(top as u64 / 4096).to_le_bytes()[..], "is referred to twice"),
        ("a meta page as data", top + HEADER_BYTES + 8, &1_u64.to_le_bytes(), "none of the data's"),
        ("a page behind the end", top + HEADER_BYTES + 8, &u64::MAX.to_le_bytes(), "none of the data's"),
        ("more elements than room", top + 10, &u16::MAX.to_le_bytes(), "page"),
        ("endless overflow", top + 12, &u32::MAX.to_le_bytes(), "is referred to"),
        ("another kind", top + 8, &16_u16.to_le_bytes(), "neither a leaf nor a branch"),
        ("another number", top, &7_u64.to_le_bytes(), "another one's number"),
        ("a place outside", 2 * PAGE_BYTES + HEADER_BYTES + 4, &u32::MAX.to_le_bytes(), "outside"),
        ("an endless key", 2 * PAGE_BYTES + HEADER_BYTES + 8, &u32::MAX.to_le_bytes(), "outside"),
        ("an endless value", 2 * PAGE_BYTES + HEADER_BYTES + 12, &u32::MAX.to_le_bytes(), "outside"),
    ] {
        let mut file = file.clone();
        file[at..at + bytes.len()].copy_from_slice(bytes);
        let error = table_of(&file).expect_err(what).to_string();
        assert!(error.contains(want), "{what}: {error}");
    }
}

#[test]
fn damaged_backup_is_an_error_and_never_a_panic() {
    let seed = std::env::var("BACKUP_SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or(1);
    println!("BACKUP_SEED={seed}");
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut state = state();
    apply(&mut state, (0..300).map(|n| put(format!("many {n}"), vec![1; 40], 0)));
    let whole = bytes_of(&state);
    let file = &whole[..whole.len() - 32];
    let is_used = |page: &usize| file[page * PAGE_BYTES..][..HEADER_BYTES] != [0; HEADER_BYTES];
    let used: Vec<usize> = (2..file.len() / PAGE_BYTES).filter(is_used).collect();
    let mut failed = 0;
    for _ in 0..1000 {
        let mut file = file.to_vec();
        for _ in 0..rng.random_range(1..4) {
            // Change the structure: a page's header and its first elements.
            let at = used[rng.random_range(0..used.len())] * PAGE_BYTES + rng.random_range(0..200);
            match rng.random_range(0..3) {
                0 => file[at] ^= 1 << rng.random_range(0..8),
                1 => file[at] = rng.random(),
                _ => rng.fill_bytes(&mut file[at..at + 4]),
            }
        }
        if read_from(Cursor::new(&file), file.len() as u64, Revisions::default()).is_err() {
            failed += 1;
        }
    }
    assert!(failed > 300, "most of it matters: {failed}");
}

#[test]
fn member_directory_keeps_members_and_position() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut state = state();
    let urls = |port: u16| vec![format!("http://127.0.0.1:{port}")];
    let mut roster = Roster::of_new_cluster(&[("a".to_string(), urls(1))].into(), "token");
    let node = *roster.members.keys().next().expect("a member");
    roster.add(NodeId(7), &urls(2), true).expect("a learner");
    roster.removed.insert(NodeId(9));
    state.move_to_cluster(roster.clone(), LogIndex(100));
    let bytes = bytes_of(&state);
    let database = database_of(dir.path());
    std::fs::create_dir_all(database.parent().expect("a directory")).expect("a directory");
    std::fs::write(&database, &bytes[..bytes.len() - 32]).expect("a file");
    let log = dir.path().join("member/wal");
    write_log(&log, node.0, 5, (3, 98));
    for path in [dir.path(), &database] {
        assert_eq!(data_dir_of(path).as_deref(), Some(dir.path()));
    }
    let member = read_member(dir.path(), Revisions::default()).expect("a member");
    assert_eq!((member.cluster, member.node, member.term, member.index), (5, node, Term(3), LogIndex(98)));
    assert_eq!((member.state.roster(), member.state.applied()), (&roster, LogIndex(98)));
    assert_eq!(member.state.kv().hash(), state.kv().hash());
    write_log(&log, node.0, 5, (3, 101));
    let error = read_member(dir.path(), Revisions::default()).expect_err("the database lacks an entry");
    assert_matches!(error, MoveError::Behind { entries: 1, .. });
    write_log(&log, 8, 5, (3, 98));
    let error = read_member(dir.path(), Revisions::default()).expect_err("no member");
    assert_matches!(error, MoveError::NotAMember { node: 8, .. });
}
