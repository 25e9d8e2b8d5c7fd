//! Hides the possible secrets of a run in a finding. It goes to strangers, so this hides more than a run does: also weak
//! passwords, words that look like keys, and the values of all variables.

use external::Model;
use regex_lite::Captures;
use run::request::{Request, flags_of};
use run::runner::may_be_secret;
use secrets::recognise::{
    IN_TEXT, in_file, in_text, is_number, is_path, keys, paths_in, read_files, spellings,
};
use secrets::{CHARS_MIN, Forms};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

pub(crate) const HIDDEN: &str = "<hidden>";
/// The places in a line of a history that hold Assay's own words. A weak password may equal one.
const OWN_WORDS: [&str; 8] =
    ["/type", "/f", "/node", "/scenario", "/clock", "/level", "/value/fault", "/error/kind"];
/// From this length on, the value of any variable is hidden.
const VARIABLE_CHARS_MIN: usize = 8;

#[derive(Default)]
pub(super) struct Secrets {
    /// Values that have the name or the shape of a secret.
    likely: Forms,
    /// These, and the other long values of the environment. Most of them are harmless, so they are hidden only in the store's text.
    possible: Forms,
}

impl Secrets {
    /// Searches the request of a run, the files that it names, the files that those name, and the environment. The variables
    /// with `revealed` names are no secrets.
    pub(super) fn gather(
        request: &Request,
        variables: impl Iterator<Item = (String, String)>,
        revealed: &[String],
    ) -> Secrets {
        let mut secrets = Secrets::default();
        let public =
            flags_of(&with_free_texts(request, &|_| String::new())).into_iter().filter_map(|flag| flag.value);
        let public = public.collect::<Vec<_>>().join(" ");
        let command = request.command();
        for (name, value) in variables.filter(|(name, _)| !revealed.contains(name)) {
            // These two are no passwords, despite their names.
            let is_folder = ["PWD", "OLDPWD"].contains(&&*name) && value.starts_with('/');
            if !is_folder && is_suspect(&name, &value) {
                secrets.add(&value);
            } else if value.len() >= VARIABLE_CHARS_MIN
                && !command.contains(&value)
                && !public.contains(&value)
            {
                spellings(&value).into_iter().for_each(|text| secrets.possible.add(&text));
            }
            in_text(&value).into_iter().for_each(|secret| secrets.add(secret));
        }
        let mut request = request.clone();
        request.store.env.retain(|(name, _)| !revealed.contains(name));
        if let Some((_, password)) =
            request.running.access.user.as_deref().and_then(|user| user.split_once(':'))
        {
            secrets.add(password);
        }
        for (_, value) in request.store.env.iter().filter(|(name, value)| is_suspect(name, value)) {
            secrets.add(value);
        }
        // A flag of the program and its value must stand side by side.
        let of_program = std::mem::take(&mut request.maelstrom.arguments);
        let arguments = [request.command(), of_program].concat();
        let line = arguments.join(" ");
        in_text(&line).into_iter().for_each(|secret| secrets.add(secret));
        let paths = arguments.iter().flat_map(|word| word.split('=')).map(PathBuf::from);
        secrets.add_files(paths.chain(paths_in(&line, Path::new("."))).collect());
        secrets
    }

    pub(super) fn add_files(&mut self, paths: Vec<PathBuf>) {
        read_files(paths, &mut BTreeSet::new(), &mut |path, text| {
            in_file(path, text).into_iter().for_each(|secret| self.add(secret));
        });
    }

    fn add(&mut self, secret: &str) {
        for text in spellings(secret) {
            self.likely.add(&text);
            self.possible.add(&text);
        }
    }

    /// Whether a file has a secret of its own, or repeats one. A weak password may stand in any text by chance, so it counts only
    /// in the place of a value.
    pub(super) fn are_in(&self, path: &Path, text: &str) -> bool {
        in_file(path, text).into_iter().any(|secret| !spellings(secret).is_empty())
            || self.are_repeated_in(text)
    }

    pub(super) fn are_repeated_in(&self, text: &str) -> bool {
        let is_chance = |word: &str| {
            let is_weak = word.len() < CHARS_MIN || word.len() <= VARIABLE_CHARS_MIN && is_plain(word);
            let places =
                [format!("\"{word}\""), format!("'{word}'"), format!("={word}"), format!("-p{word}")];
            is_number(word) || is_weak && !places.iter().any(|place| text.contains(place))
        };
        self.likely.replace(text, HIDDEN, &is_chance) != text
    }

    /// For text of the store, such as a log.
    pub(super) fn hide(&self, text: &str) -> String {
        hide(&self.possible, text, &|_| false)
    }

    /// For a text of Assay that quotes parts of `source`. Plain words that the source lacks are Assay's own.
    pub(super) fn hide_quotes(&self, text: &str, source: &str) -> String {
        hide(&self.possible, text, &|word| is_plain(word) && !source.contains(word) || is_number(word))
    }

    /// The request without likely secrets. The name of a file stays.
    pub(super) fn hide_in_request(&self, request: &Request, is_file: &dyn Fn(&str) -> bool) -> Request {
        with_free_texts(request, &|text| self.likely.replace(text, HIDDEN, &|_| is_file(text)))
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
            if is_field || is_number(&text) || is_own(&text) {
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

fn hide(known: &Forms, text: &str, is_spared: &dyn Fn(&str) -> bool) -> String {
    let text = known.replace(text, HIDDEN, is_spared);
    let without_secret = |found: &Captures<'_>| {
        let secret = found.iter().flatten().last().map_or("", |secret| secret.as_str());
        let (before, after) = found[0].rsplit_once(secret).unwrap_or_default();
        format!("{before}{}{after}", if is_spared(secret) { secret } else { HIDDEN })
    };
    IN_TEXT.replace_all(&text, without_secret).into_owned()
}

/// Changes the texts of a request that may hold secrets. The others are paths, numbers, names and Assay's own words.
fn with_free_texts(request: &Request, change: &dyn Fn(&str) -> String) -> Request {
    let is_compound = |text: &str| text.contains([' ', ':']);
    request.with(|Request { store, maelstrom, running, guarantee, .. }| {
        let values = store.env.iter_mut().map(|(_, value)| value).chain(&mut maelstrom.arguments);
        let addresses =
            running.endpoints.iter_mut().chain(&mut running.access.user).filter(|text| is_compound(text));
        values.chain(addresses).for_each(|text| *text = change(text));
        for model in guarantee
            .model
            .iter_mut()
            .chain(&mut guarantee.generator)
            .filter(|model| is_compound(model.text()))
        {
            *model = Model::new(&change(model.text()), Path::new(""));
        }
    })
}

/// The shape of a short value, of a path and of a list of options says nothing, so only its name counts.
fn is_suspect(name: &str, value: &str) -> bool {
    let is_setting = ["/", "./", "-"].iter().any(|start| value.starts_with(start))
        && value.chars().all(|letter| letter.is_alphanumeric() || " ./_-=:,".contains(letter))
        && keys(value).next().is_none();
    !is_path(value) && may_be_secret(name, if value.len() < CHARS_MIN || is_setting { "" } else { value })
}

fn is_plain(text: &str) -> bool {
    text.chars().all(|letter| letter.is_ascii_alphabetic() || " -".contains(letter))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    fn request(line: &str) -> Request {
        Request::of_command(&report::shell::unquote(line)).unwrap()
    }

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
            &request(&command),
            variables.into_iter().map(|(name, value)| (name.into(), value.into())),
            &[],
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
    fn own_words_and_the_replay_stay_whole() {
        let line = "run --program /home/ci/job/node --faults partition-one --workload lin-kv --env 'ARGS=--sync no' \
                    --env DIR=/home/ci/job --env SHOWN_TOKEN=ash --env TOKEN=elder --arg=--password --arg=birch";
        let variables =
            [("JOB", "partition"), ("PWD", "/home/ci/job"), ("PASSWORD", "lin-kv"), ("TOKEN", "stale")];
        let variables = variables.into_iter().map(|(name, value)| (name.into(), value.into()));
        let secrets = Secrets::gather(&request(line), variables, &["SHOWN_TOKEN".into()]);
        let want = line.replace("elder", HIDDEN).replace("birch", HIDDEN);
        assert_eq!(secrets.hide_in_request(&request(line), &|_| false), request(&want));
        assert_eq!(
            secrets.hide_quotes(
                "a stale read of elder with token: 7 after the partition",
                "elder, partition, 7"
            ),
            "a stale read of <hidden> with token: 7 after the partition"
        );
    }

    #[test]
    fn weak_secrets_are_hidden_and_histories_keep_their_structure() {
        let variables = ["ok", "read", "value", "12", "x7!", "db://u:p%40ss@h", "no"];
        let secrets = Secrets::gather(
            &Request::default(),
            variables.into_iter().map(|value| ("PASSWORD".into(), value.into())),
            &[],
        );
        assert_eq!(secrets.hide("no token for x7! or p@ss"), "no token for <hidden> or <hidden>");
        assert_eq!(secrets.hide("Authorization: Basic dTpw"), "Authorization: Basic <hidden>");
        let line = r#"{"type":"ok","f":"read","key":"12","value":[1.10,18446744073709551617,{"x7!":"x7!"}]}"#;
        assert_eq!(secrets.hide_in_json(line), line.replace("x7!", HIDDEN));
    }
}
