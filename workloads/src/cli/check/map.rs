//! The arguments of `--map`: settings, and files with a setting on each line.

use checker::history::import::Mapping;
use checker::text_file;
use std::path::Path;

pub(super) const HELP: &str = "\
Say how to read the file instead of letting Assay guess: a setting NAME=VALUE, or a file with one on each line. Repeat \
the flag for more.

Fields, with paths such as request.args.0 for nested ones:
  process, function, key, value, result, type, outcome, error, time, start, end, duration, index, id = FIELD
  expected (of cas), from, to, amount (of transfer and add) = FIELD
  ignore=FIELD,...
Words:
  function.read=GET,HEAD  and so for write, cas, delete, add, enqueue, ..., ignore
  outcome.ok=200          and so for invoke, return, fail, info, absent; * stands for all other outcomes
  result.absent=-1
Readings:
  values=exact            answers count as they stand: no word means nothing or a refusal, and no text is a number
  doubts=none             no other reading of the file makes the verdict unknown
Times:
  unit=ms  duration-unit=us  decimal=,  thousands=,  date=dmy  zone=+01:00  zone.CET=+01:00";

/// Joins the arguments to one mapping. Later settings override earlier ones.
pub(super) fn mapping(arguments: &[String]) -> Result<Mapping, String> {
    let mut mapping = Mapping::default();
    for argument in arguments {
        if argument.contains('=') && !Path::new(argument).is_file() {
            mapping.set(argument).map_err(|why| format!("--map {argument}: {why}"))?;
            continue;
        }
        let text = text_file::read_configuration(Path::new(argument))
            .map_err(|error| format!("--map {argument}: {error}; name a file, or write NAME=VALUE"))?;
        for (number, line) in (1..).zip(text.lines().map(str::trim)) {
            if !line.is_empty() && !line.starts_with('#') {
                let setting = line.split(" #").next().unwrap_or(line);
                mapping.set(setting).map_err(|why| format!("{argument}:{number}: {why}"))?;
            }
        }
    }
    Ok(mapping)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn file_has_the_same_settings_as_flags() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log.map");
        let of_file = |text: &str| {
            fs::write(&path, text).unwrap();
            mapping(&[path.display().to_string()])
        };
        let flags = mapping(&["process=who".to_owned(), "decimal=,".to_owned()]).unwrap();
        let parsed = of_file("\u{feff}# Our log\r\n\r\n Process = \"who\" # a name\r\ndecimal = \",\"\r\n");
        assert_eq!(parsed, Ok(flags));
        for (text, why) in [
            ("\nclient=who", "log.map:2: there is no setting `client`; there are process, "),
            ("process who", "log.map:1: `process who` is no setting"),
            ("unit=days", "unit is one of ns, us, ms, s, min, h and d, not `days`"),
            ("function.fetch=GET", "there is no function `fetch`; there are read, "),
            ("zone.CET=Berlin", "zone.CET is an offset"),
        ] {
            assert!(of_file(text).is_err_and(|found| found.contains(why)), "{text}");
        }
        assert!(mapping(&["no-such.map".to_owned()]).is_err_and(|why| why.contains("or write NAME=VALUE")));
    }
}
