//! Finds the possible secrets of a run, and hides them in its text. A server may repeat any of its settings in a log or an error.

use super::escapes::Unescaped;
use super::forms::{CHARS_MIN, Forms};
use crate::runner::may_be_secret;
use regex_lite::{Captures, Regex};
use serde_json::Value;
use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    sync::LazyLock,
};

const HIDDEN: &str = "<hidden>";
/// Values of switches such as `auth`, which are no secrets.
const SWITCHES: [&str; 5] = ["no", "yes", "on", "off", "nil"];
/// The places in a line of a history or a plan that hold Assay's own words. A weak password may equal one.
const OWN_WORDS: [&str; 9] =
    ["/type", "/f", "/node", "/scenario", "/clock", "/level", "/fault", "/value/fault", "/error/kind"];
/// From this length on, the value of any variable is hidden.
const VARIABLE_CHARS_MIN: usize = 8;
/// Limits of the user's files that are searched.
const FILES_MAX: usize = 500;
const FILE_BYTES_MAX: u64 = 1 << 20;

const NAME: &str = r"(?:passw\w*|passphrase|pass|pwd|secret\w*|token|cookie|credentials?|auth|encrypt|(?:api|access|private|license)[_-]?key)";
const VALUE: &str = r#""[^"\n]+"|'[^'\n]+'|[^\s"']+"#;

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("a test uses each pattern")
}

/// In each pattern, the one group that takes part is the secret.
static IN_TEXT: LazyLock<Regex> = LazyLock::new(|| {
    pattern(&format!(
        r#"(?i)(?:{NAME}["']? *[:=] *|--[\w-]*{NAME} +|bearer |authorization\W+basic )({VALUE})|://[^\s/:]*:([^\s/]+)@"#
    ))
});
/// Configuration files also separate by spaces, and hold keys without a name.
static IN_FILES: LazyLock<Regex> = LazyLock::new(|| {
    pattern(&format!(
        r"(?im)(?:^[^#\n]*?{NAME}|identified by)[ \t]+({VALUE})|([a-z0-9+]{{20,}}[\w+/=-]*)|\A\s*(\S+)\s*\z"
    ))
});

#[derive(Default)]
pub(super) struct Secrets(Forms);

impl Secrets {
    /// Searches the arguments of a run, the files that they name, the files that those name, and the environment.
    pub(super) fn gather(arguments: &[String], variables: impl Iterator<Item = (String, String)>) -> Secrets {
        let mut secrets = Secrets::default();
        for (name, value) in variables {
            let is_public = value.len() < VARIABLE_CHARS_MIN || arguments.contains(&value);
            if is_suspect(&name, &value) || !is_public {
                secrets.add(&value);
                secrets.add_matches(&IN_TEXT, &value);
            }
        }
        for pair in arguments.windows(2) {
            match (pair[0].as_str(), pair[1].split_once(['=', ':'])) {
                ("--user", Some((_, password))) => secrets.add(password),
                ("--env", Some((name, value))) if is_suspect(name, value) => secrets.add(value),
                _ => {}
            }
        }
        secrets.add_matches(&IN_TEXT, &arguments.join(" "));
        let paths = arguments.iter().flat_map(|word| word.split('=')).map(PathBuf::from);
        secrets.add_files(paths.chain(named_in(&arguments.join(" "), Path::new("."))).collect());
        secrets
    }

    pub(super) fn add_files(&mut self, mut pending: Vec<PathBuf>) {
        let mut seen = BTreeSet::new();
        while let Some(path) = pending.pop().filter(|_| seen.len() < FILES_MAX) {
            if fs::metadata(&path)
                .is_ok_and(|file| file.is_file() && (1..FILE_BYTES_MAX).contains(&file.len()))
                && seen.insert(path.canonicalize().ok())
                && let Some(bytes) = fs::read(&path).ok().filter(|bytes| !bytes.starts_with(b"\x7fELF"))
            {
                // Without its zero bytes, the ASCII of UTF-16 reads as usual.
                let text = String::from_utf8_lossy(&bytes).replace(['\0', '\u{feff}', '\u{fffd}'], "");
                self.add_matches(&IN_TEXT, &text);
                self.add_matches(&IN_FILES, &text);
                pending.extend(named_in(&text, path.parent().unwrap_or(&path)));
            }
        }
    }

    fn add_matches(&mut self, pattern: &Regex, text: &str) {
        for found in pattern.captures_iter(text) {
            found.iter().skip(1).flatten().for_each(|secret| self.add(secret.as_str()));
        }
    }

    fn add(&mut self, secret: &str) {
        let lines = secret.lines().map(|line| line.trim_matches(['"', '\'', ' ', ',', ';']));
        for line in lines {
            // A URL or a file may have it with escapes, and a log without.
            let unescaped = Unescaped::all(line.as_bytes()).flat_map(|plain| String::from_utf8(plain.bytes));
            for secret in unescaped.chain([line.to_owned()]).filter(|secret| is_distinct(secret)) {
                self.0.add(&secret);
            }
        }
    }

    pub(super) fn hide(&self, text: &str) -> String {
        let text = self.0.replace(text, HIDDEN);
        let without_secret = |found: &Captures<'_>| {
            let secret = found.iter().flatten().last().map_or("", |secret| secret.as_str());
            let (before, after) = found[0].rsplit_once(secret).unwrap_or_default();
            format!("{before}{HIDDEN}{after}")
        };
        IN_TEXT.replace_all(&text, without_secret).into_owned()
    }

    /// Changes only strings, and none that give a line its structure, so that a history can still be checked.
    pub(super) fn hide_in_json(&self, line: &str) -> String {
        let Ok(value) = serde_json::from_str::<Value>(line) else { return self.hide(line) };
        let is_own =
            |text: &str| OWN_WORDS.iter().any(|place| value.pointer(place).is_some_and(|word| word == text));
        let mut written = String::new();
        let mut rest = line;
        while let Some(start) = rest.find('"') {
            let mut strings = serde_json::Deserializer::from_str(&rest[start..]).into_iter::<String>();
            let Some(Ok(text)) = strings.next() else { return self.hide(line) };
            let (taken, after) = rest.split_at(start + strings.byte_offset());
            let is_field =
                after.starts_with(':') && text.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_');
            // Keys and the values of flags are often small numbers.
            let is_number = text.len() < CHARS_MIN && text.parse::<u16>().is_ok();
            if is_field || is_number || is_own(&text) {
                written += taken;
            } else {
                written += &taken[..start];
                written += &Value::from(self.hide(&text)).to_string();
            }
            rest = after;
        }
        written + rest
    }
}

/// The shape of a short value says nothing, so only its name counts.
fn is_suspect(name: &str, value: &str) -> bool {
    may_be_secret(name, if value.len() < CHARS_MIN { "" } else { value })
}

/// Whether a value can be told from ordinary text. Any other is hidden only after its name.
fn is_distinct(secret: &str) -> bool {
    let is_word = secret.len() > 1 && secret.contains(char::is_alphanumeric);
    secret.len() >= CHARS_MIN || is_word && !SWITCHES.contains(&&*secret.to_lowercase())
}

/// Every word of a text as a path, and the file that compose reads unasked.
fn named_in(text: &str, folder: &Path) -> BTreeSet<PathBuf> {
    let words = text.split(|letter: char| !letter.is_alphanumeric() && !"./_-".contains(letter));
    words.chain([".env"]).map(|word| folder.join(word.trim_start_matches("PWD/"))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_of_every_source_are_hidden() {
        let folder = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).unwrap();
        write("store.toml", "start = 'db -c db.conf --admin-pass amber'\nDB_PASSWORD = \"two words\"");
        write("db.conf", "# the password protects\r\nrequirepass birch\r\nread word\r\nurl db://u:cedar@h");
        write("word", "daisy\n");
        let command = format!(
            "run --system-file {}/store.toml --env TOKEN=elder --env SYNC=always",
            folder.path().display()
        );
        let variables = [("ANY", "a \"long\" value"), ("MY_KEY", "ferns"), ("SHLVL", "1")];
        let secrets = Secrets::gather(
            &crate::words::unquote(&command),
            variables.into_iter().map(|(name, value)| (name.into(), value.into())),
        );
        for secret in
            ["amber", "two words", "birch", "cedar", "daisy", "elder", "ferns", r#"a \"long\" value"#]
        {
            assert_eq!(secrets.hide(&format!("1 always protects {secret}")), "1 always protects <hidden>");
        }
        assert_eq!(secrets.hide("password=p at db://u:u@h"), "password=<hidden> at db://u:<hidden>@h");
        assert_eq!(
            secrets.hide_in_json(r#"{"error":"birch","token":7}"#),
            r#"{"error":"<hidden>","token":7}"#
        );
    }

    #[test]
    fn weak_secrets_are_hidden_and_histories_keep_their_structure() {
        let variables = ["ok", "read", "value", "12", "x7!", "db://u:p%40ss@h", "no"];
        let secrets =
            Secrets::gather(&[], variables.into_iter().map(|value| ("PASSWORD".into(), value.into())));
        assert_eq!(secrets.hide("no token for x7! or p@ss"), "no token for <hidden> or <hidden>");
        assert_eq!(secrets.hide("Authorization: Basic dTpw"), "Authorization: Basic <hidden>");
        let line = r#"{"type":"ok","f":"read","key":"12","value":[1.10,18446744073709551617,{"x7!":"x7!"}]}"#;
        assert_eq!(secrets.hide_in_json(line), line.replace("x7!", HIDDEN));
    }
}
