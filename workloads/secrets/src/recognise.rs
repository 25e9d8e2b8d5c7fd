//! Tells secrets by their names and shapes.

use crate::escapes::Unescaped;
use crate::forms::CHARS_MIN;
use crate::split::{is_source, words};
use regex_lite::{Captures, Match, Regex};
use std::collections::BTreeSet;
use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

/// Values of switches such as `auth`, which are no secrets.
const SWITCHES: [&str; 8] = ["no", "yes", "on", "off", "nil", "none", "true", "false"];
/// From this length on, letters and digits without a break may be a key.
const KEY_CHARS_MIN: usize = 20;
/// From this length on, a mix of small letters, capitals and digits is taken for a password.
const MIXED_CHARS_MIN: usize = 12;
/// Limits of the user's files that are searched.
const FILES_MAX: usize = 500;
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Endings of the words that make a name that of a password, as in `PGPASSWORD` and `requirepass`.
const OF_PASSWORDS: &str = "password passwords passwd passphrase pass pwd pw secret secrets";
/// The same for other secrets. Under such a name, a number is a setting.
const OF_KEYS: &str =
    "token key cookie cred creds credential credentials auth authorization salt license licence";
/// Last words of names such as `PASSWORD_ENCRYPTION`, which describe a secret and hold none.
const DESCRIPTIONS: &str = "algorithm cache count dir encryption file format length method mode name path plugin prefix \
    provider size sock timeout ttl type user";

const NAME: &str = r"(?:passw\w*|passphrase|pass|pwd|secret\w*|token|cookie|credentials?|auth|encrypt|(?:api|access|private|license)[_-]?key)";
const VALUE: &str = r#""[^"\n]+"|'[^'\n]+'|[^\s"']+"#;
const LOGIN: &str = r"://[^\s/:]*:([^\s/]+)@";
/// Each match of a pattern with a name has one of these. The patterns are slow, so other lines are skipped.
const HINTS: [&str; 12] = [
    "pass",
    "pwd",
    "secret",
    "token",
    "cookie",
    "cred",
    "auth",
    "encrypt",
    "key",
    "bearer",
    "identified",
    "@",
];

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("a test uses each pattern")
}

/// In each pattern, the one group that takes part is the secret.
pub static IN_TEXT: LazyLock<Regex> = LazyLock::new(|| {
    pattern(&format!(
        r#"(?i)(?:{NAME}["']? *[:=] *|--[\w-]*{NAME} +|bearer |authorization\W+basic )({VALUE})|{LOGIN}"#
    ))
});
static IN_URL: LazyLock<Regex> = LazyLock::new(|| pattern(LOGIN));
/// An address without a scheme, as the client of MySQL for Go takes it.
static IN_ADDRESS: LazyLock<Regex> = LazyLock::new(|| pattern(r"(?:^|[,=])[\w.-]+:([^\s/,]+)@"));
/// Configuration files also separate by spaces.
static IN_SETTING: LazyLock<Regex> =
    LazyLock::new(|| pattern(&format!(r"(?i)(?:^[^#]*?{NAME}|identified by)[ \t]+({VALUE})")));
/// A key, or the only word of a file.
static UNNAMED: LazyLock<Regex> =
    LazyLock::new(|| pattern(&format!(r"(?i)([a-z0-9+]{{{KEY_CHARS_MIN},}}[\w+/=-]*)|\A\s*(\S+)\s*\z")));
static STRING: LazyLock<Regex> = LazyLock::new(|| pattern(r#""([^"\n]*)"|'([^'\n]*)'|(?:#|//)(.*)"#));
/// A command or a template that stands in the place of a secret, and the name of an exception.
static NO_SECRET: LazyLock<Regex> =
    LazyLock::new(|| pattern(r#"^(?:\$[{(]|`|\{\w+\}|%s$|(?:[A-Z][a-z]+)+(?:Error|Exception)$)"#));

fn matches<'a>(pattern: &'a Regex, text: &'a str) -> impl Iterator<Item = Match<'a>> {
    pattern.captures_iter(text).filter_map(|found: Captures<'a>| found.iter().skip(1).flatten().next())
}

fn has_hint(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    HINTS.iter().any(|hint| text.contains(hint))
}

fn name_words(name: &str) -> Vec<String> {
    let words = name.split(|letter: char| !letter.is_ascii_alphabetic()).filter(|word| !word.is_empty());
    words.map(str::to_ascii_lowercase).collect()
}

fn is_named_by(name: &str, endings: &str) -> bool {
    let words = name_words(name);
    let is_listed = |word: &String| endings.split(' ').any(|ending| word.ends_with(ending));
    words.last().is_some_and(|last| !DESCRIPTIONS.split(' ').any(|word| word == last))
        && words.iter().any(|word| is_listed(word) && !["bypass", "monkey"].contains(&&**word))
}

pub(crate) fn is_name_of_password(name: &str) -> bool {
    is_named_by(name, OF_PASSWORDS)
}

/// Whether the name of a variable or flag makes this value a secret.
pub(crate) fn is_secret_by_name(name: &str, value: &str) -> bool {
    let is_count = value.parse::<u32>().is_ok();
    (is_name_of_password(name) || is_named_by(name, OF_KEYS) && !is_count)
        && !value.is_empty()
        && !is_switch(value)
        && !is_path(value)
}

/// Whether a value looks drawn at random, whatever its name.
pub(crate) fn is_secret_by_shape(value: &str) -> bool {
    let has = |class: fn(&u8) -> bool| value.as_bytes().iter().any(class);
    let is_token =
        !value.starts_with('-') && !value.trim_end_matches('=').contains([' ', '.', ',', ':', '=']);
    let is_mixed = value.len() >= MIXED_CHARS_MIN
        && !value.contains('/')
        && has(u8::is_ascii_lowercase)
        && has(u8::is_ascii_uppercase);
    is_token
        && has(u8::is_ascii_digit)
        && has(u8::is_ascii_alphabetic)
        && (is_mixed || keys(value).next().is_some())
        && !is_path(value)
}

/// A key in base64 may begin with a slash too.
pub fn is_path(value: &str) -> bool {
    let is_anchored = ["./", "../", "~/"].iter().any(|start| value.starts_with(start))
        || value.starts_with('/') && value[1..].contains(['/', '.']);
    let is_plain = value.chars().all(|letter| letter.is_alphanumeric() || " ./_-~".contains(letter));
    is_anchored && is_plain && keys(value).next().is_none()
        || value.starts_with('/') && Path::new(value).exists()
}

/// The passwords in URLs.
pub(crate) fn in_urls(text: &str) -> Vec<Range<usize>> {
    if text.contains('@') { matches(&IN_URL, text).map(|found| found.range()).collect() } else { Vec::new() }
}

/// The passwords in `USER:PASSWORD@HOST`. The digest of an image has that form too.
pub(crate) fn in_addresses(text: &str) -> Vec<Range<usize>> {
    if !text.contains('@') || text.contains("@sha256:") {
        return Vec::new();
    }
    matches(&IN_ADDRESS, text).map(|found| found.range()).collect()
}

/// The secrets that follow their names in a list of options, and those in URLs.
pub(crate) fn in_options(text: &str) -> Vec<Range<usize>> {
    if !has_hint(text) {
        return Vec::new();
    }
    let without_quotes = |found: Match<'_>| {
        let quote = usize::from(found.as_str().starts_with(['"', '\'']));
        found.start() + quote..found.end() - quote
    };
    let is_secret = |value: &str| is_distinct(value) && !is_number(value) && !is_path(value);
    // Several lines are a program, in which `token = ask()` is a statement.
    let is_value = |found: &Match<'_>| !text.contains('\n') || found.as_str().starts_with(['"', '\'']);
    let named = matches(&IN_TEXT, text)
        .filter(is_value)
        .map(without_quotes)
        .filter(|part| is_secret(&text[part.clone()]));
    named.chain(in_urls(text)).collect()
}

/// The secrets that follow their names in any text, and those in URLs.
pub fn in_text(text: &str) -> Vec<&str> {
    matches(&IN_TEXT, text).map(|found| found.as_str()).collect()
}

/// The secrets that a file states with their names.
pub(crate) fn named_in_file<'a>(path: &Path, text: &'a str) -> Vec<&'a str> {
    let mut all = Vec::new();
    for line in text.lines().filter(|line| has_hint(line)) {
        // Outside of its strings, `token = ask()` is a statement.
        if is_source(path) {
            all.extend(in_text(line).into_iter().filter(|secret| secret.starts_with(['"', '\''])));
            all.extend(matches(&STRING, line).flat_map(|string| in_text(string.as_str())));
        } else {
            all.extend(in_text(line));
            all.extend(matches(&IN_SETTING, line).map(|found| found.as_str()));
        }
    }
    all.retain(|secret| is_literal(secret, text));
    all
}

/// These, and the words that may be keys.
pub fn in_file<'a>(path: &Path, text: &'a str) -> Vec<&'a str> {
    let mut all: Vec<&str> = if is_source(path) {
        let keys = matches(&STRING, text).flat_map(|string| keys(string.as_str()));
        keys.filter(|key| key.contains(|letter: char| letter.is_ascii_digit())).collect()
    } else {
        matches(&UNNAMED, text).map(|found| found.as_str()).collect()
    };
    all.retain(|secret| is_literal(secret, text));
    [named_in_file(path, text), all].concat()
}

/// Whether a value in a file is the secret itself, and no variable, command or path that leads to it.
fn is_literal(value: &str, file: &str) -> bool {
    let value = value.trim_matches(['"', '\'', '\\', ',', ';']);
    let is_variable = value.strip_prefix('$').is_some_and(|rest| {
        let (name, after) = rest.split_at(
            rest.find(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_').unwrap_or(rest.len()),
        );
        // A password may begin with `$` too.
        let is_set = !name.contains(|letter: char| letter.is_ascii_lowercase())
            || [format!("{name}="), format!("read {name}"), format!("read -r {name}")]
                .iter()
                .any(|assignment| file.contains(assignment));
        !name.is_empty() && is_set && !after.starts_with('$')
    });
    value != "=" && !is_variable && !is_path(value) && !NO_SECRET.is_match(value)
}

/// Reads these files, and those that they name. `seen` has the files to skip, and gets those that were read.
pub fn read_files(
    mut pending: Vec<PathBuf>,
    seen: &mut BTreeSet<PathBuf>,
    each: &mut dyn FnMut(&Path, &str),
) {
    while let Some(path) = pending.pop().filter(|_| seen.len() < FILES_MAX) {
        if fs::metadata(&path).is_ok_and(|file| file.is_file() && (1..FILE_BYTES_MAX).contains(&file.len()))
            && path.canonicalize().is_ok_and(|path| seen.insert(path))
            && let Some(bytes) = fs::read(&path).ok().filter(|bytes| !bytes.starts_with(b"\x7fELF"))
        {
            // Without its zero bytes, the ASCII of UTF-16 reads as usual.
            let text = String::from_utf8_lossy(&bytes).replace(['\0', '\u{feff}', '\u{fffd}'], "");
            each(&path, &text);
            pending.extend(paths_in(&text, path.parent().unwrap_or(&path)));
        }
    }
}

/// Every word of a text as a path, and the file that compose reads unasked.
pub fn paths_in(text: &str, folder: &Path) -> Vec<PathBuf> {
    let words: BTreeSet<&str> = words(text).chain([".env"]).collect();
    words.into_iter().map(|word| folder.join(word)).collect()
}

/// The words of a text that are as long as a key.
pub fn keys(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|word| word.len() >= KEY_CHARS_MIN)
}

/// Each line of a secret that can be searched for. A URL or a file may have it with escapes, and a log without.
pub fn spellings(secret: &str) -> Vec<String> {
    let lines = secret.lines().map(|line| line.trim_matches(['"', '\'', ' ', ',', ';']));
    let all = lines.flat_map(|line| {
        Unescaped::all(line.as_bytes())
            .flat_map(|plain| String::from_utf8(plain.bytes))
            .chain([line.to_owned()])
    });
    all.filter(|secret| is_distinct(secret)).collect()
}

/// Keys and values are often small numbers.
pub fn is_number(text: &str) -> bool {
    text.len() < CHARS_MIN && text.parse::<u16>().is_ok()
}

fn is_switch(value: &str) -> bool {
    SWITCHES.contains(&&*value.to_lowercase())
}

/// Whether a value can be told from ordinary text. Any other is hidden only after its name.
fn is_distinct(secret: &str) -> bool {
    let is_word = secret.len() > 1 && secret.contains(char::is_alphanumeric);
    (secret.len() >= CHARS_MIN || is_word) && !is_switch(secret)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn source_code_has_secrets_only_in_strings() {
        let code = "token = ask()\npassword = 'amber'\nurl = f'db://u:cedar@h' # secret: daisy\nexcept ConnectionRefusedError:";
        assert_eq!(in_file(Path::new("a.py"), code), ["'amber'", "cedar", "daisy"]);
    }

    #[test]
    fn generated_passwords_and_paths_are_no_secrets() {
        let script = r#"
start = 'db --password $PASSWORD --password-file /etc/db/word --token "$DATA/token"'
password=$(od -An -N8 -tx8 /dev/urandom | tr -d ' ')
echo "create user app with password '$password'"
echo "assay-export PASSWORD=$password"
token=`cat word`
secret_file = "./word"
"#;
        assert_eq!(in_file(Path::new("store.toml"), script), [""; 0]);
        assert_eq!(in_file(Path::new("db.conf"), "port 1\nrequirepass $uperb1"), ["$uperb1"]);
    }

    #[test]
    fn settings_are_told_from_secrets() {
        let is_secret = |assignment: &&str| {
            let (name, value) = assignment.split_once('=').unwrap();
            is_secret_by_name(name, value) || is_secret_by_shape(value)
        };
        let secrets =
            "PGPASSWORD=1 db.pass=root API_KEY=abc X=0123456789abcdef0123 X=made-Zq81xLm4 PW=/Zq81x";
        assert_eq!(secrets.split(' ').find(|secret| !is_secret(secret)), None);
        let settings = "AUTH=no KEYS=5 NUM_TOKEN=16 KEYSPACE=test PASSWORD= PASSWORD_ENCRYPTION=md5 TLS_KEY=/etc/db/a.pem \
                        GIT_AUTHOR=me BYPASS=1 IMAGE=redis:7 VERSION=v8.0.1-RC1-alpine HEAP=-XX-Use512mHeap";
        assert_eq!(settings.split(' ').find(is_secret), None);
    }
}
