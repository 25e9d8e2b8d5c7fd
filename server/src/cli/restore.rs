//! `assay-server snapshot restore`: creates a member's data directory from a snapshot or from etcd's data directory.

use super::{Flags, setting};
use crate::backup::{self, HashCheck, Revisions};
use crate::cluster::{Origin, Roster};
use crate::config::{Config, InitialCluster};
use crate::disk::{Birth, DataDir, IDENTITY, Identity, Lock, OpenError, RealFiles, Restoring};
use crate::state_machine::StateMachine;
use nix::fcntl::{Flock, FlockArg};
use raft::types::{LogIndex, Membership, NodeId, SnapshotMeta, Term};
use std::error::Error;
use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::sync::Arc;

/// Write buffer size in bytes.
const CHUNK_BYTES: usize = 256 << 10;
/// Files that an interrupted `restore` may leave in a data directory; the marker is last.
const PARTS: [&str; 5] = ["identity", "images", "log", "peers", "restoring"];

/// The member to write into a data directory.
struct Member {
    state: StateMachine,
    identity: Identity,
    /// The state's position in the log, which begins after it.
    term: Term,
    index: LogIndex,
}

/// Creates a data directory from `source`. Returns a description of the result.
pub(super) fn restore(
    source: &Path,
    check: HashCheck,
    revisions: Revisions,
    mut flags: Flags,
) -> Result<String, Box<dyn Error>> {
    let etcd_dir = backup::data_dir_of(source);
    if let (None, Some(dir)) = (&flags.data_dir, &etcd_dir) {
        flags.data_dir = Some(dir.clone());
    }
    let config = Config::of_new_member(&flags)
        .map_err(|errors| errors.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))?;
    let (dir, cluster) = (&config.data_dir, &config.cluster);
    check_target(dir)?;
    let Some(etcd_dir) = etcd_dir else {
        if source.is_dir() {
            let why = if source.join("identity").is_file() {
                "is a data directory of this server. Start that member, and save its data with `etcdctl snapshot \
                     save`, which needs no other member. Then restore that backup"
            } else {
                "has no member/snap/db: it is no data directory of etcd"
            };
            return Err(format!("{} {why}", source.display()).into());
        }
        let state = backup::read(source, check, revisions)
            .map_err(|error| format!("{}: {error}", source.display()))?;
        write(dir, Member::of_new_cluster(state, cluster, Term(1), LogIndex(1)))?;
        return Ok(format!("restored into {}", dir.display()));
    };
    let _stopped = lock_database(&etcd_dir)?;
    let found = backup::read_member(&etcd_dir, revisions)?;
    let member = if cluster.explicit {
        Member::of_new_cluster(found.state, cluster, found.term, found.index)
    } else {
        let identity = Identity { cluster: found.cluster, node: found.node };
        Member { state: found.state, identity, term: found.term, index: found.index }
    };
    let revision = member.state.kv().revision();
    write(dir, member)?;
    Ok(format!(
        "Moved the data of {} at revision {revision} into {}. Start assay-server with --data-dir {}. etcd's own files in \
         {} are unchanged.",
        etcd_dir.display(),
        dir.display(),
        dir.display(),
        etcd_dir.join("member").display()
    ))
}

/// Converts a data directory that `etcdutl snapshot restore` has made. Other data of etcd waits for the operator, who
/// must first stop etcd on all members.
pub(super) fn take_restored_backup(dir: &Path) -> Result<(), Box<dyn Error>> {
    let is_converted = dir.join(IDENTITY).exists() && !dir.join(PARTS[4]).exists();
    if is_converted || !backup::is_unused(dir) {
        return Ok(());
    }
    let flags = Flags { data_dir: Some(dir.into()), ..setting::defaults() };
    restore(dir, HashCheck::Skipped, Revisions::default(), flags)?;
    tracing::info!(dir = %dir.display(), "took over a restored backup; the files of etcd in it are unchanged");
    Ok(())
}

impl Member {
    fn of_new_cluster(
        mut state: StateMachine,
        cluster: &InitialCluster,
        term: Term,
        index: LogIndex,
    ) -> Member {
        state.move_to_cluster(cluster.roster.clone(), index);
        let identity = Identity { cluster: cluster.roster.cluster_id(), node: cluster.id };
        Member { state, identity, term, index }
    }
}

/// Checks the target directory: it must be empty, like a newly mounted volume, or etcd's data directory. Removes the
/// files of an interrupted restore.
fn check_target(dir: &Path) -> Result<(), Box<dyn Error>> {
    let files = match dir.read_dir() {
        Ok(files) => files.map(|file| file.map(|file| file.file_name())).collect::<io::Result<Vec<_>>>()?,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(format!("--data-dir: {}: {error}", dir.display()).into()),
    };
    let has = |name: &str| files.iter().any(|file| file == name);
    if has(PARTS[4])
        && let Err(error) = Lock::acquire(dir)
    {
        return match error {
            OpenError::HalfRestored { .. } => Ok(remove_parts(dir)?),
            error => Err(error.into()),
        };
    }
    let problem = match backup::data_dir_of(dir) {
        _ if files.iter().all(|file| file == "lock") => return Ok(()),
        Some(_) if !PARTS.into_iter().any(has) => return Ok(()),
        Some(_) => "has the data of an assay-server beside etcd's; remove that, or name another directory",
        None => "is not empty; name another one",
    };
    Err(format!("--data-dir: {} {problem}", dir.display()).into())
}

fn remove_parts(dir: &Path) -> io::Result<()> {
    for path in PARTS.map(|part| dir.join(part)) {
        let removed = if path.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) };
        removed.or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })?;
    }
    Ok(())
}

/// Locks etcd's database, so that etcd cannot start while it is read. A running etcd holds this lock.
fn lock_database(etcd_dir: &Path) -> Result<Flock<File>, Box<dyn Error>> {
    let path = backup::database_of(etcd_dir);
    let file = File::open(&path).map_err(|error| format!("{}: {error}", path.display()))?;
    Flock::lock(file, FlockArg::LockSharedNonblock).map_err(|(_, errno)| match errno {
        nix::errno::Errno::EWOULDBLOCK => {
            format!("{} is open in a running etcd. Stop that etcd, and repeat this command.", path.display())
                .into()
        }
        errno => format!("cannot lock {}: {errno}", path.display()).into(),
    })
}

fn write(dir: &Path, member: Member) -> Result<(), Box<dyn Error>> {
    let Member { state, identity, term, index } = member;
    let roster = state.roster();
    let membership = membership(roster);
    let _lock = Lock::acquire(dir)?;
    let restoring = Restoring::begin(dir)?;
    let files = RealFiles { fsync: true, metrics: Arc::default() };
    let origin = Origin { birth: roster.clone(), contacts: Roster::default() };
    let birth = Birth { membership: membership.clone(), roster: origin.encode() };
    let opened = DataDir::new(files, dir).open(identity, birth)?;
    // The log is empty; the first start continues from this image.
    let mut writer = opened.images.write(SnapshotMeta { index, term, membership }, "restore")?;
    let mut image = state.begin_image();
    while let Some(chunk) = state.image_chunk(&mut image, CHUNK_BYTES) {
        writer.chunk(&chunk)?;
    }
    writer.finish()?;
    restoring.end()?;
    Ok(())
}

fn membership(roster: &Roster) -> Membership {
    let ids = |learners: bool| {
        let members = roster.members.iter().filter(move |(_, member)| member.is_learner == learners);
        members.map(|(id, _): (&NodeId, _)| *id).collect()
    };
    Membership { voters: ids(false), learners: ids(true), ..Membership::default() }
}
