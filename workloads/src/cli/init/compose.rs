//! The files for a folder that may have a compose file.

use super::{Example, Language};
use cluster::task::WaitFor;
use external::recognition::{Hints, Recognised};
use remote::compose::{Files, Likely};
use run::failure::Failure;
use run::ready_stores::in_compose;
use std::path::Path;
use tokio::runtime::Builder;

/// The system file, the names and texts of the files beside it, and lines for the user.
pub(super) struct Plan {
    pub(super) text: String,
    pub(super) programs: Vec<(&'static str, &'static str)>,
    pub(super) advice: String,
}

/// Describes the known store in the folder's compose file, or else its likely nodes. Without such a file, it is the example.
pub(super) fn plan(folder: &Path, example: Example<'_>, nodes: &[String]) -> Result<Plan, Failure> {
    let (text, programs) = example.texts();
    let mut plan = Plan { text, programs, advice: String::new() };
    let files = Files { paths: vec![Path::new(".").join(folder)], ..Files::default() };
    if !files.paths[0].is_dir() || files.list().is_err() || example.model || example.tests {
        if !nodes.is_empty() {
            return Err(Failure::Usage(
                "--nodes-from: the folder has no compose file; leave it out".to_owned(),
            ));
        }
        return Ok(plan);
    }
    let store = Some(example.store.to_ascii_lowercase()).filter(|name| name != "example");
    let hints = Hints { store, nodes: nodes.to_vec(), ..Hints::default() };
    // A user who chooses a language wants to write the adapter.
    let found =
        if example.language == Language::Python { in_compose::recognise(&files, &hints) } else { Ok(None) };
    match found {
        Ok(Some(Recognised { store, system_file, summary, remarks })) => {
            let advice =
                [format!("assumed {summary}")].into_iter().chain(remarks).map(|line| line + "\n").collect();
            return Ok(Plan { text: system_file, programs: store.programs.to_vec(), advice });
        }
        Err(error) if !nodes.is_empty() => return Err(error),
        Err(error) if hints.store.is_some() => {
            plan.advice =
                format!("The compose file is not used, and Assay starts servers of its own: {error}\n");
            return Ok(plan);
        }
        Err(error) => plan.advice = format!("{error}\n"),
        Ok(None) => {}
    }
    let guess = Builder::new_current_thread().enable_all().build()?.wait_for(Likely::in_files(&files));
    let remedy = "for an example without compose, name another folder, as in `assay init new/store.toml`";
    let mut guess = guess.map_err(|error| Failure::Usage(format!("{error}\n{remedy}")))?;
    if !nodes.is_empty() {
        guess.nodes = nodes.to_vec();
    }
    plan.text = text_of(&guess);
    if let Some(own) = example.compiled() {
        plan.text = plan.text.replace("python3 adapter.py", own.program);
    }
    plan.programs.retain(|(name, _)| *name != "server.py");
    plan.advice +=
        "Check `nodes` and `port` in the system file, and make the adapter use your store's client.\n";
    Ok(plan)
}

fn text_of(Likely { nodes, port }: &Likely) -> String {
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
        let text = text_of(&Likely { nodes: vec!["a".into(), "b".into()], port: Some(5) });
        std::fs::write(&path, &text).unwrap();
        assert_eq!(external::SystemFile::read(&path).unwrap().nodes(), 2);
        assert!(text.contains("\nport = 5\n"), "{text}");
    }
}
