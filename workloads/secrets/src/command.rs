//! Takes the secrets out of a command line. It reads words, not parsed flags, since the parser's errors quote them too.

use crate::known::{KNOWN, is_setting};
use crate::learn::add_option;
use crate::recognise::{in_addresses, in_options, in_urls, is_secret_by_name, is_secret_by_shape};
use crate::reference::{HANDED_OVER, Part, held, parts, refer};
use std::collections::BTreeMap;
use std::ops::Range;
use std::process::Command;

/// The variables for a login, and for a secret that has no name of its own.
const PASSWORD: &str = "ASSAY_PASSWORD";
const SECRET: &str = "ASSAY_SECRET";
/// The flag of the words for a program, which may also follow `--`.
const ARGUMENT: &str = "arg";
/// The flag whose value is the text of a scenario.
const STEPS: &str = "scenario-text";
/// Flags whose values are any text. Those of the others are paths, numbers, names and addresses.
const FREE: [&str; 10] =
    ["env", "vary", "vs", ARGUMENT, "model", "generator", STEPS, "url", "header", "body"];

/// A secret within a value, and the name for its variable.
type Found = (Range<usize>, String);

/// For each word, the flag whose value it may be, and the offset of that value.
fn values(words: &[String]) -> Vec<(&str, usize)> {
    let mut flag = "";
    let mut is_for_program = false;
    let mut all = Vec::new();
    for word in words {
        let before = std::mem::take(&mut flag);
        all.push(match word.strip_prefix("--") {
            _ if is_for_program => (ARGUMENT, 0),
            Some(rest) if !FREE.contains(&before) => {
                is_for_program = rest.is_empty();
                let (name, value) = rest.split_once('=').unwrap_or_else(|| {
                    flag = rest;
                    ("", "")
                });
                (name, word.len() - value.len())
            }
            Some(_) | None => (before, 0),
        });
    }
    all
}

/// The values that are any text, and those of `flags`.
pub(crate) fn free_texts<'a>(words: &'a [String], flags: &[&str]) -> Vec<&'a str> {
    let all = words.iter().zip(values(words));
    all.filter(|(_, (flag, _))| FREE.contains(flag) || flags.contains(flag))
        .map(|(word, (_, at))| &word[at..])
        .collect()
}

pub(crate) fn scenario_texts(words: &[String]) -> impl Iterator<Item = &str> {
    words.iter().zip(values(words)).filter(|(_, (flag, _))| *flag == STEPS).map(|(word, (_, at))| &word[at..])
}

/// The text of a scenario with references in the place of its secrets. The shell of a `run` step expands them.
pub fn conceal_text(text: &str) -> String {
    conceal(&[format!("--{STEPS}"), text.to_owned()]).swap_remove(1)
}

/// Learns the secrets of a command, and returns its words with references to variables in their place.
pub fn conceal(words: &[String]) -> Vec<String> {
    let values = values(words);
    let mut found = Vec::new();
    let mut argument = "";
    for (word, (flag, at)) in words.iter().zip(&values) {
        let value = &word[*at..];
        let mut secrets = in_value(flag, value);
        if *flag == ARGUMENT {
            let is_named = argument.starts_with('-') && !argument.contains('=') && !value.starts_with('-');
            secrets.extend(
                (is_named && is_secret_by_name(argument, value)).then(|| (0..value.len(), SECRET.into())),
            );
            argument = value;
        }
        secrets.retain(|(part, _)| !part.is_empty() && !has_reference(value, part));
        let known = &mut KNOWN.write();
        for (part, name) in &secrets {
            known.add_name(name);
            add_option(known, &value[part.clone()]);
        }
        if *flag == "user" && !secrets.is_empty() {
            // As basic authentication sends it. The pair is also told from other text if the password is weak.
            known.add(value);
        } else if secrets.is_empty() && !FREE.contains(flag) && !word.contains("${") {
            known.add_public(word);
        }
        found.push(secrets);
    }
    let mut concealed = Vec::new();
    for ((word, (flag, at)), mut secrets) in words.iter().zip(values).zip(found) {
        let value = &word[at..];
        if FREE.contains(&flag) {
            let repeated =
                KNOWN.read().find_verbatim(value).into_iter().filter(|part| !has_reference(value, part));
            secrets.extend(repeated.map(|part| {
                let name = variable_of(flag, value, &part);
                (part, name)
            }));
        }
        concealed.push(word[..at].to_owned() + &with_references(value, secrets));
    }
    concealed
}

/// Gives a child process the values of the references in concealed words.
pub fn hand_over(command: &mut Command, words: &[String]) {
    let mut values = BTreeMap::new();
    for part in words.iter().flat_map(|word| parts(word)) {
        if let Part::Reference { name, .. } = part {
            values.extend(held(name).map(|value| (name, value)));
        }
    }
    if values.is_empty() {
        command.env_remove(HANDED_OVER);
    } else {
        command.env(HANDED_OVER, serde_json::json!(values).to_string());
    }
}

fn in_value(flag: &str, value: &str) -> Vec<Found> {
    let named = |parts: Vec<Range<usize>>, name: &str| {
        parts.into_iter().map(|part| (part, name.to_owned())).collect()
    };
    match (flag, value.split_once('=')) {
        ("user", _) => named(value.find(':').map(|at| at + 1..value.len()).into_iter().collect(), PASSWORD),
        ("password", _) => vec![(0..value.len(), PASSWORD.to_owned())],
        ("env", Some((name, rest))) => in_variable(name, rest, name.len() + 1),
        ("vary", Some((name, list))) => {
            items(list, name.len() + 1).flat_map(|(at, item)| in_variable(name, item, at)).collect()
        }
        ("vs", _) if value.starts_with("env:") => {
            let variables = items(&value["env:".len()..], "env:".len());
            let variables = variables.filter_map(|(at, item)| Some((at, item.split_once('=')?)));
            variables.flat_map(|(at, (name, rest))| in_variable(name, rest, at + name.len() + 1)).collect()
        }
        ("vs", _) if value.starts_with("url:") => in_value("url", value),
        ("vs", _) if value.starts_with("endpoints:") => {
            let shift = |part: Range<usize>| part.start + "endpoints:".len()..part.end + "endpoints:".len();
            let found = in_value("endpoints", &value["endpoints:".len()..]);
            found.into_iter().map(|(part, name)| (shift(part), name)).collect()
        }
        ("endpoints", _) => named([in_urls(value), in_addresses(value)].concat(), PASSWORD),
        ("header", _) => named(in_header(value), SECRET),
        ("url" | "body", _) => {
            let parts = in_options(value).into_iter().map(|part| {
                let next_field = value[part.clone()].find('&').filter(|_| value[..part.start].ends_with('='));
                part.start..next_field.map_or(part.end, |at| part.start + at)
            });
            named(parts.filter(|part| !value[part.clone()].contains("${")).collect(), SECRET)
        }
        (ARGUMENT | "model" | "generator" | "env", _) => named(in_options(value), SECRET),
        _ => named(in_urls(value), SECRET),
    }
}

/// The value of an HTTP header that is a secret, without its scheme. A value with a placeholder is drawn, as an idempotency key is.
fn in_header(header: &str) -> Vec<Range<usize>> {
    let Some((name, value)) = header.split_once(':') else { return Vec::new() };
    let value = value.trim_start();
    let has_scheme = name.to_ascii_lowercase().ends_with("authorization");
    let secret = value.split_once(' ').filter(|_| has_scheme).map_or(value, |(_, rest)| rest).trim_start();
    let is_secret = (is_secret_by_name(name, secret) || is_secret_by_shape(secret)) && !secret.contains("${");
    is_secret.then(|| header.len() - secret.len()..header.len()).into_iter().collect()
}

/// The items of a list that begins at the offset `at`, each with its own offset.
fn items(list: &str, mut at: usize) -> impl Iterator<Item = (usize, &str)> {
    list.split(',').map(move |item| {
        at += item.len() + 1;
        (at - item.len() - 1, item)
    })
}

/// `at` is the offset of the value.
fn in_variable(name: &str, value: &str, at: usize) -> Vec<Found> {
    let within = [in_options(value), in_addresses(value)].concat();
    let within = within.into_iter().map(|part| (at + part.start..at + part.end, format!("{name}_SECRET")));
    let is_secret = (is_secret_by_name(name, value) || is_secret_by_shape(value)) && !is_setting(name, value);
    is_secret.then(|| (at..at + value.len(), name.to_owned())).into_iter().chain(within).collect()
}

/// The name for a secret from elsewhere that a value repeats.
fn variable_of(flag: &str, value: &str, part: &Range<usize>) -> String {
    match value.split_once('=') {
        Some(_) if flag != "env" => SECRET.to_owned(),
        Some((name, _)) if *part == (name.len() + 1..value.len()) => name.to_owned(),
        Some((name, _)) if part.start > name.len() => format!("{name}_SECRET"),
        Some(_) | None => SECRET.to_owned(),
    }
}

fn has_reference(value: &str, part: &Range<usize>) -> bool {
    let mut end = 0;
    parts(value).into_iter().any(|one| {
        let (Part::Text(text) | Part::Reference { written: text, .. }) = one;
        end += text.len();
        matches!(one, Part::Reference { .. }) && part.start < end && end - text.len() < part.end
    })
}

/// Secrets that overlap share one reference.
fn with_references(value: &str, mut secrets: Vec<Found>) -> String {
    secrets.sort_by_key(|(part, _)| (part.start, std::cmp::Reverse(part.end)));
    let mut secrets = secrets.into_iter().peekable();
    let mut text = String::new();
    let mut done = 0;
    while let Some((mut part, name)) = secrets.next() {
        while let Some((next, _)) = secrets.next_if(|(next, _)| next.start < part.end) {
            part.end = part.end.max(next.end);
        }
        text += &value[done..part.start];
        done = part.end;
        text += &refer(&name, &value[part]);
    }
    text + &value[done..]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{masked, restore_handed_over};

    #[test]
    fn secrets_of_http_requests_are_found() {
        for (flag, value, expected) in [
            ("header", "Authorization: Bearer gorse-77", Some("gorse-77")),
            ("header", "X-Api-Key:gorse-77", Some("gorse-77")),
            ("header", "Cookie: id=gorse-77; a=b", Some("id=gorse-77; a=b")),
            ("header", "Idempotency-Key: a${unique}", None),
            ("header", "Accept: text/html", None),
            ("url", "http://h/?token=gorse-77&id=${key}", Some("gorse-77")),
            ("url", "http://u:gorse-77@h/", Some("gorse-77")),
            ("body", r#"{"password": "gorse-77"}"#, Some("gorse-77")),
        ] {
            let found = in_value(flag, value);
            assert_eq!(found.first().map(|(part, _)| &value[part.clone()]), expected, "{value}");
        }
    }

    fn words(line: &str) -> Vec<String> {
        line.split(' ').map(|word| word.replace('~', " ")).collect()
    }

    #[test]
    fn secrets_become_references_and_come_back() {
        let typed = words(
            "run --env DB_PASSWORD=1 --env=URL=db://u:amber-11@h/x --env ARGS=--requirepass~birch-22~--sync --user root:cedar-33 \
             --env COPY=cedar-33 --vs env:A=1,DB_PASSWORD=daisy-44 --endpoints u:elder-55@h:1 -- --password root --token=ferns-66",
        );
        let concealed = conceal(&typed);
        let want = "run --env DB_PASSWORD=<DB_PASSWORD> --env=URL=db://u:<URL_SECRET>@h/x --env ARGS=--requirepass~<ARGS_SECRET>~--sync \
                    --user root:<ASSAY_PASSWORD> --env COPY=<COPY> --vs env:A=1,DB_PASSWORD=<DB_PASSWORD_2> \
                    --endpoints u:<ASSAY_PASSWORD_2>@h:1 -- --password <ASSAY_SECRET> --token=<ASSAY_SECRET_2>";
        assert_eq!(concealed, words(&want.replace('<', "${").replace('>', ":?unset}")));
        assert_eq!(conceal(&concealed), concealed);
        assert_eq!(conceal(&typed), concealed);
        assert_eq!(concealed.iter().map(|word| restore_handed_over(word)).collect::<Vec<_>>(), typed);
        assert_eq!(masked("1 amber-11 birch-22 ferns-66"), "1 ******** ******** ********");
    }

    #[test]
    fn settings_stay() {
        let typed = words(
            "run --auth --key client.key --env AUTH=no --env DIR=/opt/db --env IMAGE=db:7@sha256:0 --on ssh:me@h --user root \
             --fault-at log:token=next --env PASSWORD= --arg=--tokens=5 --env SCRIPT=${A:?}",
        );
        assert_eq!(conceal(&typed), typed);
    }
}
