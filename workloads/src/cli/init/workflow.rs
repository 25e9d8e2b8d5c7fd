//! The workflow for GitHub that `assay init --ci` writes.

use run::failure::Failure;
use std::env;
use std::path::{Component, Path, PathBuf};

const TEMPLATE: &str = include_str!("../../../adapters/workflow.yml");
const FILE: &str = ".github/workflows/assay.yml";
/// The action of the template, which is in a submodule.
const LOCAL_ACTION: &str = "./assay/.github/actions/assay";
/// The repository on GitHub that has published this program, as `OWNER/NAME`. Only the build of a release knows it.
const RELEASED_BY: Option<&str> = option_env!("ASSAY_RELEASED_BY");

pub(super) struct Workflow {
    pub(super) path: PathBuf,
    pub(super) text: String,
    /// Lines for the user.
    pub(super) advice: String,
}

impl Workflow {
    /// `build` is the command that compiles the example, in the folder of the system file.
    pub(super) fn of(system_file: &Path, build: Option<&str>) -> Result<Workflow, Failure> {
        let refusal = |why: &str| Failure::Usage(format!("--ci: {}: {why}", system_file.display()));
        let here = env::current_dir()?;
        let depth = here.ancestors().position(|folder| folder.join(".git").exists()).unwrap_or_default();
        let root = here.ancestors().nth(depth).unwrap_or(&here);
        let file = without_dots(&here.join(system_file));
        let file = file.strip_prefix(root).map_err(|_| {
            refusal("it lies outside the repository; run this command in the repository of the file")
        })?;
        // The action splits its arguments at spaces, and YAML and GitHub give other signs a meaning.
        let is_plain = |name: &&str| name.chars().all(|sign| sign.is_alphanumeric() || "/._-".contains(sign));
        let file = file.to_str().filter(is_plain).ok_or_else(|| {
            refusal("a workflow cannot name this path; use only letters, digits, `.`, `_` and `-` in it")
        })?;
        let mut advice =
            "Add the steps that build your store to the workflow, and commit it with the store's files.\n"
                .to_owned();
        if RELEASED_BY.is_none() && !root.join(LOCAL_ACTION).is_dir() {
            advice += "It takes the action from Assay's source in the folder `assay`; add that with `git submodule add URL assay`.\n";
        }
        let path = Path::new(&"../".repeat(depth)).join(FILE);
        Ok(Workflow { path, text: text(file, build, RELEASED_BY), advice })
    }
}

/// The folders of a new file may not exist yet, so the file system cannot resolve its path.
fn without_dots(path: &Path) -> PathBuf {
    let mut plain = PathBuf::new();
    for part in path.components() {
        if part == Component::ParentDir {
            plain.pop();
        } else {
            plain.push(part);
        }
    }
    plain
}

fn text(system_file: &str, build: Option<&str>, released_by: Option<&str>) -> String {
    let action = released_by.map_or(LOCAL_ACTION.to_owned(), |repository| {
        format!("{repository}/.github/actions/assay@v{}", env!("CARGO_PKG_VERSION"))
    });
    let folder = system_file.rsplit_once('/').map_or("", |(folder, _)| folder);
    let build =
        build.map(|command| format!("- run: {command}\n        working-directory: ./{folder}\n      "));
    TEMPLATE.replace("store.toml", system_file).replace(
        &format!("- uses: {LOCAL_ACTION}"),
        &format!("{}- uses: {action}", build.unwrap_or_default()),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn release_names_its_own_action_after_the_build_of_the_example() {
        let text = text("db/store.toml", Some("make"), Some("owner/assay"));
        let steps = "      - run: make\n        working-directory: ./db\n      - uses: owner/assay/.github/actions/assay@v";
        assert!(text.contains(steps) && text.contains("--system-file db/store.toml\n"), "{text}");
    }
}
