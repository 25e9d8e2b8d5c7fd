//! The scripts `backup`, `restore` and `restore-online` of a system file.
//!
//! The nodes share no folder. So the backup leaves its node as the output of one script, waits in the folder of the run, and reaches
//! the other nodes as the input of another.

use super::scripts::Scripts;
use async_trait::async_trait;
use cluster::testbed::{Backups, last_lines};
use cluster::{ClusterError, Node};
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::{RwLock, RwLockWriteGuard};

/// Gives a script the path `$BACKUP`, in a folder that is removed at its end.
const PROLOGUE: &str =
    r#"assay_folder=$(mktemp -d); trap 'rm -rf "$assay_folder"' EXIT; export BACKUP="$assay_folder/backup""#;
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

#[async_trait]
impl Backups for ScriptedBackups {
    async fn take(&self, node: &Node) -> Result<u64, ClusterError> {
        let text = self.scripts.file.backup.as_deref().unwrap_or_default();
        let mut script = self.scripts.logged(node.index, &format!("{PROLOGUE}\n(\n:\n{text}\n) >&2\n{SEND}"));
        script.stdout = Some(self.file.clone());
        self.scripts.run(node.index, "backup", &script).await.map_err(ClusterError::Spec)?;
        let metadata = fs::metadata(&self.file).map_err(ClusterError::io("reading the backup"))?;
        Ok(metadata.len())
    }

    fn restores_online(&self) -> bool {
        self.scripts.file.restore_online.is_some()
    }

    async fn restore(&self, node: &Node) -> Result<String, ClusterError> {
        let file = &self.scripts.file;
        let mut parts = vec![PROLOGUE.to_owned(), RECEIVE.to_owned()];
        if self.has_containers && !self.restores_online() {
            parts.push(DEMAND_VOLUME.to_owned());
            // A container runs `prepare` at its start only if it has no data.
            parts.extend(file.prepare.iter().map(|prepare| format!("(\n:\n{prepare}\n)")));
        }
        parts.extend(file.restore.iter().chain(&file.restore_online).map(|text| format!("(\n:\n{text}\n)")));
        let mut script = self.scripts.logged(node.index, &parts.join("\n"));
        script.stdin = Some(self.file.clone());
        let key = if self.restores_online() { "restore-online" } else { "restore" };
        let output = self.scripts.run(node.index, key, &script).await.map_err(ClusterError::Spec)?;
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
