//! The table `[server]`: the user chooses a store's programs, version and configuration file with three variables.

use super::config_file::{ConfigFile, is_listed};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::io;
use std::path::Path;

pub(crate) const PROGRAMS: &str = "PROGRAMS";
pub(crate) const VERSION: &str = "VERSION";
pub(crate) const CONFIG: &str = "CONFIG";

/// The start of `$PATH`. `$PROGRAMS` may also be the prefix of an installation.
pub(crate) const OWN_PATH: &str = "${PROGRAMS:+$PROGRAMS:$PROGRAMS/bin:$PROGRAMS/sbin:}";

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct ServerChoice {
    pub(crate) program: String,
    /// For an empty `$VERSION`.
    install: Option<String>,
    install_version: Option<String>,
    #[serde(default)]
    reserved: String,
    /// For variables, the names of the settings that replace them.
    #[serde(default)]
    settings: BTreeMap<String, String>,
    #[serde(skip)]
    pub(crate) config: ConfigFile,
    #[serde(skip)]
    is_version_given: bool,
}

impl ServerChoice {
    /// Follows a change of the variable `name`. A relative path begins at `base`.
    pub(crate) fn update(
        &mut self,
        variables: &mut BTreeMap<String, String>,
        name: &str,
        base: &Path,
    ) -> io::Result<()> {
        let value = &variables[name];
        let path = || std::path::absolute(base.join(value));
        match name {
            VERSION => self.is_version_given = true,
            CONFIG if value.is_empty() => self.config = ConfigFile::default(),
            CONFIG => self.config = ConfigFile::read(&path()?, &self.reserved)?,
            PROGRAMS if !value.is_empty() => {
                let mut folder = path()?;
                if folder.is_file() && folder.ends_with(&self.program) {
                    folder.pop();
                }
                variables.insert(PROGRAMS.to_owned(), folder.display().to_string());
                if !self.is_version_given {
                    variables.insert(VERSION.to_owned(), String::new());
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// A script that fails with the reason, unless the chosen server comes first on its path. The first number with a dot
    /// in the output of `version` counts, and the series 7.4 includes 7.4.1.
    pub(crate) fn check(&self, version: Option<&str>) -> String {
        let program = &self.program;
        let version = version.unwrap_or("true");
        format!(
            r#"found=$(command -v {program}) || {{ echo "there is no {program}${{PROGRAMS:+ in $PROGRAMS}}"; exit 1; }}
            case $found in "${{PROGRAMS:+$PROGRAMS/}}"*) ;; *) echo "there is no {program} in $PROGRAMS"; exit 1 ;; esac
            [ -n "$VERSION" ] || exit 0
            number=$( ({version}
                ) | grep -oE '[0-9]+(\.[0-9]+)+' | head -n 1)
            case $number. in "$VERSION".*) ;; *) echo "$found has version ${{number:-unknown}}, not $VERSION"; exit 1 ;; esac"#
        )
    }

    /// `None` if no package would help.
    pub(crate) fn install(&self, variables: &BTreeMap<String, String>) -> Option<&str> {
        let command = if variables[VERSION].is_empty() { &self.install } else { &self.install_version };
        command.as_deref().filter(|_| variables[PROGRAMS].is_empty())
    }

    /// Whether the configuration file has the setting of a variable.
    pub(crate) fn replaces(&self, variable: &str) -> bool {
        let is_set = |names: &String| self.config.applied.iter().any(|name| is_listed(names, name));
        self.settings.get(variable).is_some_and(is_set)
    }

    /// Says where the configuration file and the run disagree, and which one wins.
    pub(crate) fn notes(&self) -> Vec<String> {
        let Some(path) = self.config.paths.first() else { return Vec::new() };
        let (replaced, kept) = self.settings.keys().map(String::as_str).partition(|name| self.replaces(name));
        let lists: [(&str, Vec<&str>); 3] = [
            (
                "these settings have no effect, since the run has its own addresses, files, logins and clients",
                self.config.left_out.iter().map(String::as_str).collect(),
            ),
            ("it overrides these variables", replaced),
            (
                "it lacks the settings of these variables, so their values apply and not the server's defaults",
                kept,
            ),
        ];
        let lists = lists.into_iter().filter(|(_, names)| !names.is_empty());
        lists.map(|(text, names)| format!("{}: {text}: {}", path.display(), names.join(", "))).collect()
    }
}
