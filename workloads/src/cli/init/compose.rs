//! The system file for a folder that has a compose file.

use cluster::task::WaitFor;
use remote::compose::{Files, Likely};
use run::failure::Failure;
use std::path::Path;
use tokio::runtime::Builder;

/// Its text, with the likely nodes; `None` if the folder has no compose file.
pub(super) fn system_file(folder: &Path) -> Result<Option<String>, Failure> {
    let files = Files { paths: vec![Path::new(".").join(folder)], ..Files::default() };
    if !files.paths[0].is_dir() || files.list().is_err() {
        return Ok(None);
    }
    let guess = Builder::new_current_thread().enable_all().build()?.wait_for(Likely::in_files(&files));
    let remedy = "for an example without compose, name another folder, as in `assay init new/store.toml`";
    guess.map(|guess| Some(text(&guess))).map_err(|error| Failure::Usage(format!("{error}\n{remedy}")))
}

fn text(Likely { nodes, port }: &Likely) -> String {
    let text = external::TEMPLATE_COMPOSE.replace("nodes = []", &format!("nodes = {nodes:?}"));
    port.map_or_else(|| text.clone(), |port| text.replace("port = 7000", &format!("port = {port}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn guess_gives_a_valid_system_file() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("store.toml");
        let text = text(&Likely { nodes: vec!["a".into(), "b".into()], port: Some(5) });
        std::fs::write(&path, &text).unwrap();
        assert_eq!(external::SystemFile::read(&path).unwrap().nodes(), 2);
        assert!(text.contains("\nport = 5\n"), "{text}");
    }
}
