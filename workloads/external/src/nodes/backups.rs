//! The scripts `backup`, `restore` and `restore-online` of a system file.
//!
//! The nodes share no folder. So the backup leaves its node as the output of one script, waits in the folder of the run, and reaches
//! the other nodes as the input of another.

use super::scripts::Scripts;
use async_trait::async_trait;
use cluster::testbed::{Backups, Script, last_lines};
use cluster::{ClusterError, Node};
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{RwLock, RwLockWriteGuard};

/// Time that a script still gets after an interruption.
const GRACE: Duration = Duration::from_secs(5);

/// Ways to make the folder of `$BACKUP`. A kill skips the `trap` that removes it, so it lies in a place that ends with the run: the
/// run's folder, that of an agent, or the temporary folder of a container or of virtual time.
const IN_RUN: &str = r#"echo "$BACKUP""#;
const AT_AGENT: &str = r#"mktemp -d -p "${ASSAY%/*}" 2>/dev/null || mktemp -d"#;
const TEMPORARY: &str = "mktemp -d";
const PROLOGUE: &str =
    r#"trap 'rm -rf "$assay_folder" 2>/dev/null || true' EXIT; export BACKUP="$assay_folder/backup""#;
const SEND: &str = r#"test -f "$BACKUP" && test -s "$BACKUP" || { echo 'it must write the backup to the file $BACKUP' >&2; exit 1; }
cat "$BACKUP""#;
const RECEIVE: &str = r#"cat > "$BACKUP""#;
/// A container that does not run gets its script in another one, which shares only its volumes.
const DEMAND_VOLUME: &str = r#"if test -n "${DATA:-}"; then
    mkdir -p "$DATA"
    test "$(stat -c %d "$DATA")" != "$(stat -c %d /)" || { echo "$DATA is on no volume; add one, or use restore-online" >&2; exit 1; }
fi"#;

#[derive(Debug)]
pub(crate) struct ScriptedBackups {
    pub(crate) scripts: Arc<Scripts>,
    pub(crate) has_containers: bool,
    /// The backup on this machine.
    pub(crate) file: PathBuf,
    /// Each request of the load holds it for reading.
    pub(crate) admission: Arc<RwLock<()>>,
}

/// A folder that is removed when this is dropped.
struct Scratch(PathBuf);

impl Drop for Scratch {
    fn drop(&mut self) {
        // The script has usually done it.
        let _ = fs::remove_dir_all(&self.0);
    }
}

impl ScriptedBackups {
    /// Runs a script with the path `$BACKUP`, in a folder that is removed at its end.
    async fn run(&self, node: &Node, key: &str, mut script: Script) -> Result<String, ClusterError> {
        let mut scratch = None;
        let making = if self.scripts.is_remote() {
            AT_AGENT
        } else if self.has_containers || cluster::virtual_time::is_chosen() {
            TEMPORARY
        } else {
            let Scratch(folder) = scratch.insert(Scratch(node.log.with_extension("backup")));
            let made = self.scripts.make_private_folder(node.index, folder);
            made.map_err(ClusterError::io(format!("creating {}", folder.display())))?;
            script.variables.insert("BACKUP".to_owned(), folder.display().to_string());
            IN_RUN
        };
        script.text = format!("assay_folder=$({making}); {PROLOGUE}; {}", script.text);
        let abandoned = async {
            match self.scripts.interrupt.get() {
                Some(interrupt) => interrupt.cancelled().await,
                None => std::future::pending().await,
            }
            tokio::time::sleep(GRACE).await;
        };
        let outcome = tokio::select! {
            biased;
            outcome = self.scripts.run(node.index, key, &script) => outcome,
            () = abandoned => Err(format!("`{key}` was ended on {}, since the run was interrupted", node.name)),
        };
        outcome.map_err(ClusterError::Spec)
    }
}

impl Drop for ScriptedBackups {
    fn drop(&mut self) {
        self.discard();
    }
}

#[async_trait]
impl Backups for ScriptedBackups {
    async fn take(&self, node: &Node) -> Result<u64, ClusterError> {
        if self.scripts.interrupt.get().is_some_and(harness::Flag::is_cancelled) {
            return Err(ClusterError::Spec("the run was interrupted".to_owned()));
        }
        let text = self.scripts.file.backup.as_deref().unwrap_or_default();
        let mut script = self.scripts.logged(node.index, &format!("\n(\n:\n{text}\n) >&2\n{SEND}"));
        script.stdout = Some(self.file.clone());
        self.run(node, "backup", script).await?;
        let metadata = fs::metadata(&self.file).map_err(ClusterError::io("reading the backup"))?;
        Ok(metadata.len())
    }

    fn restores_online(&self) -> bool {
        self.scripts.file.restore_online.is_some()
    }

    async fn restore(&self, node: &Node) -> Result<String, ClusterError> {
        let file = &self.scripts.file;
        let mut parts = vec![format!("\n{RECEIVE}")];
        if self.has_containers && !self.restores_online() {
            parts.push(DEMAND_VOLUME.to_owned());
            // A container runs `prepare` at its start only if it has no data.
            parts.extend(file.prepare.iter().map(|prepare| format!("(\n:\n{prepare}\n)")));
        }
        parts.extend(file.restore.iter().chain(&file.restore_online).map(|text| format!("(\n:\n{text}\n)")));
        let mut script = self.scripts.logged(node.index, &parts.join("\n"));
        script.stdin = Some(self.file.clone());
        let key = if self.restores_online() { "restore-online" } else { "restore" };
        let output = self.run(node, key, script).await?;
        Ok(last_lines(&output))
    }

    async fn hold_clients(&self) -> RwLockWriteGuard<'_, ()> {
        self.admission.write().await
    }

    /// People upload the folders of runs, and a backup may hold secrets.
    fn discard(&self) {
        if let Err(error) = fs::remove_file(&self.file) {
            tracing::debug!(%error, "no backup was removed");
        }
    }
}
