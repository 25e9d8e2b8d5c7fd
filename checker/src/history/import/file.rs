//! Reads a history in any supported format, compressed or not. The first bytes tell the format.

use std::fmt;
use std::fs::{File, Metadata};
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use super::super::file::{ReadError, ReadErrorKind};
use super::super::{Header, History, Reader};
use super::dialect::Dialect;
use super::elements::Notation;
use super::events::EventReader;
use super::hints::{Author, Hints};
use super::line::Line;
use super::mapping::Mapping;
use super::pipeline::pipeline;
use super::readings::failures;
use super::sessions::{self, Style};
use super::table::{self, json_rows};
use super::{arguments, etcd, jepsen, log, porcupine, printed, proposal, unused, verbatim};
use crate::budget::{Budget, Stop};
use crate::text_file::{decoded, unsupported};

const BUFFER_BYTES: usize = 1 << 18;
/// Number of bytes from which a mapping is proposed.
const HEAD_BYTES: u64 = 1 << 15;
/// Number of files from which the mapping for a folder is proposed.
const SAMPLED_FILES_MAX: usize = 16;
const STDIN: &str = "-";
const GZIP: &[u8] = &[0x1f, 0x8b];
const ZSTD: &[u8] = &[0x28, 0xb5, 0x2f, 0xfd];

/// The formats of histories.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// This project's `history.jsonl`.
    Assay,
    /// Jepsen's `history.edn` and Porcupine's key-value logs.
    Edn,
    /// The same events as JSON, as a table, or as `name=value` pairs.
    Json,
    /// Events as printed by Jepsen: `history.txt`, `jepsen.log`, and its log of 2014.
    JepsenLog,
    /// Transactions by session, in the text formats of AWDIT and Plume.
    Sessions(Style),
}

impl fmt::Display for Form {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Form::Assay => "history.jsonl",
            Form::Edn => "EDN",
            Form::Json => "JSON",
            Form::JepsenLog => "Jepsen log",
            Form::Sessions(Style::Awdit) => "AWDIT text",
            Form::Sessions(Style::Plume) => "Plume text",
        })
    }
}

/// Reads a history from a file, which may be compressed with gzip or zstd. The path `-` stands for standard input.
///
/// # Errors
/// [`ReadError`] with the line, if the file cannot be read or parsed.
pub fn read(path: &Path) -> Result<(Form, History), ReadError> {
    read_within(path, &Budget::endless())
}

/// Reads a history like [`read`], within the time and memory of a budget.
///
/// # Errors
/// [`ReadError`] as for [`read`]. If the budget is exceeded, it holds an [`io::Error`] of the kind
/// [`OutOfMemory`](io::ErrorKind::OutOfMemory) or [`TimedOut`](io::ErrorKind::TimedOut).
pub(crate) fn read_within(path: &Path, budget: &Budget) -> Result<(Form, History), ReadError> {
    Mapping::default().read(path, budget)
}

/// Returns whether a folder is the report of one of etcd's robustness tests, which [`read`] reads as one history.
pub fn is_etcd_report(folder: &Path) -> bool {
    etcd::is_report(folder)
}

/// Returns whether a file has a history in a table, as spreadsheets save them.
pub fn is_table(path: &Path) -> bool {
    Mapping::default().is_table(path)
}

/// Reads a history whose events are in several files of the same format. In a file that names no clients, all calls are
/// those of one client, with the name of the file.
///
/// # Errors
/// [`ReadError`], if a file cannot be read, or if the order of the events is unknown.
pub fn read_joined(paths: &[impl AsRef<Path>], budget: &Budget) -> Result<(Form, History), ReadError> {
    Mapping::default().read_joined(paths, budget)
}

impl Mapping {
    /// Reads a history like [`read_within`], with this mapping.
    ///
    /// # Errors
    /// [`ReadError`] as for [`read_within`]. If other names of fields might help, its text ends with a mapping to try.
    pub fn read(&self, path: &Path, budget: &Budget) -> Result<(Form, History), ReadError> {
        self.read_among(path, &[], budget)
    }

    /// Reads one of several `files` like [`Mapping::read`]. Files of one layout get the same mapping to try.
    ///
    /// # Errors
    /// [`ReadError`] as for [`Mapping::read`].
    pub fn read_among(
        &self,
        path: &Path,
        files: &[PathBuf],
        budget: &Budget,
    ) -> Result<(Form, History), ReadError> {
        let file = path.metadata();
        if file.as_ref().is_ok_and(Metadata::is_dir) && is_etcd_report(path) {
            let history = without_mapping(etcd::read(path, |file| open(file, budget))?, self);
            return Ok((Form::Json, with_choices(history, self)));
        }
        if path == Path::new(STDIN) || file.as_ref().is_ok_and(|file| !file.is_file() && !file.is_dir()) {
            // A pipe can be read only once.
            return read_once(open(path, budget)?, path, self, &[]);
        }
        // Nearly all files have their events in order, so first try without keeping them in memory for sorting.
        match read_text(open(path, budget)?, path, Lines::AsTheyStand, self) {
            Ok(Some(read)) => Ok(read),
            Ok(None) => read_once(open(path, budget)?, path, self, files),
            Err(error) => Err(match open(path, budget).and_then(|mut input| head(&mut input, path)) {
                Ok(head) => with_proposal(error, &head, self, files),
                Err(_) => error,
            }),
        }
    }

    /// Like [`is_table`], with this mapping.
    pub fn is_table(&self, path: &Path) -> bool {
        let (mut start, budget) = (Vec::new(), Budget::endless());
        let read = open(path, &budget)
            .is_ok_and(|input| decoded(input).take(1 << 12).read_to_end(&mut start).is_ok());
        read && table::separator(&start, self).is_some()
    }

    /// Reads a history like [`read_joined`], with this mapping.
    ///
    /// # Errors
    /// [`ReadError`] as for [`read_joined`].
    pub fn read_joined(
        &self,
        paths: &[impl AsRef<Path>],
        budget: &Budget,
    ) -> Result<(Form, History), ReadError> {
        self.join(&paths.iter().map(AsRef::as_ref).collect::<Vec<_>>(), budget)
    }

    /// Not generic, so that it is optimised with this crate.
    fn join(&self, paths: &[&Path], budget: &Budget) -> Result<(Form, History), ReadError> {
        let first = paths.first().copied().unwrap_or(Path::new(""));
        let mut lines = Vec::new();
        let mut dialect = Dialect::new(self);
        let mut first_form = None;
        for (file, path) in paths.iter().enumerate() {
            let (form, text) = text(open(path, budget)?, path, self)?;
            if !matches!(form, Form::Edn | Form::Json) {
                return read_once(concatenated(paths, budget)?, first, self, &[]);
            }
            first_form.get_or_insert(form);
            let events = EventReader::new(text, path, notation(form), self);
            let mut events = events.with_client(name_of(paths, file)).after(dialect);
            while let Some((number, line)) = events.next()? {
                lines.push((number, Line { list: file as u32, ..line }));
            }
            dialect = events.into_dialect();
        }
        let mut lines = lines.into_iter();
        let form = first_form.unwrap_or(Form::Json);
        let history = jepsen::in_order(move || Ok(lines.next()), first, self, notation(form))?;
        Ok((form, with_choices(jepsen::with_notes(history, &dialect, first, self)?, self)))
    }
}

/// Returns the name of a file without its folder and extension, or the whole path if another file has the same name.
fn name_of(paths: &[&Path], file: usize) -> String {
    let path = paths[file];
    let is_shared = paths.iter().filter(|other| other.file_stem() == path.file_stem()).count() > 1;
    let name = path.file_stem().filter(|_| !is_shared).unwrap_or(path.as_os_str());
    name.to_string_lossy().into_owned()
}

fn concatenated<'a>(paths: &[&Path], budget: &'a Budget) -> Result<Box<dyn Read + 'a>, ReadError> {
    let mut input: Box<dyn Read + 'a> = Box::new(io::empty());
    for path in paths {
        let text = decoded(open(path, budget)?);
        input = Box::new(input.chain(text).chain(&b"\n"[..]));
    }
    Ok(input)
}

/// Reads a history from an uncompressed input; `path` appears in error messages.
///
/// # Errors
/// [`ReadError`] with the line, if the input cannot be read or parsed.
pub fn read_plain(input: impl Read, path: &Path) -> Result<(Form, History), ReadError> {
    read_once(input, path, &Mapping::default(), &[])
}

fn read_once(
    mut input: impl Read,
    path: &Path,
    mapping: &Mapping,
    files: &[PathBuf],
) -> Result<(Form, History), ReadError> {
    let head = head(&mut input, path)?;
    match read_text(head.as_slice().chain(input), path, Lines::InAnyOrder, mapping) {
        Ok(read) => Ok(read.expect("lines in any order are put in order")),
        Err(error) => Err(with_proposal(error, &head, mapping, files)),
    }
}

fn head(input: &mut impl Read, path: &Path) -> Result<Vec<u8>, ReadError> {
    let mut head = Vec::new();
    let read = input.take(HEAD_BYTES).read_to_end(&mut head);
    read.map(|_| head).map_err(|error| ReadError::new(path, 0, ReadErrorKind::Io(error)))
}

/// Adds a mapping to try to the refusal of a file that begins with `start`, and is one of `files`.
fn with_proposal(mut error: ReadError, start: &[u8], mapping: &Mapping, files: &[PathBuf]) -> ReadError {
    let ReadErrorKind::Foreign(why) = &mut error.kind else { return error };
    // The cause names the setting that helps.
    if why.contains("--map ") || why.contains("`jq ") {
        return error;
    }
    let budget = Budget::endless();
    // A pipe can be read only once.
    let others = files
        .iter()
        .filter(|file| file.is_file())
        .take(SAMPLED_FILES_MAX)
        .filter_map(|file| columns_of(&head(&mut open(file, &budget).ok()?, file).ok()?, file, mapping));
    let columns = columns_of(start, &error.path, mapping).map(|own| proposal::joined(own, others));
    why.extend(columns.and_then(|columns| proposal::text(&columns, mapping)));
    error
}

fn columns_of(head: &[u8], path: &Path, mapping: &Mapping) -> Option<Vec<proposal::Column>> {
    let any_names = Mapping { takes_any_names: true, ..mapping.clone() };
    [mapping, &any_names].into_iter().find_map(|mapping| {
        let (form, text) = text(head, path, mapping).ok()?;
        let columns = proposal::columns(text, notation(form), &any_names);
        (matches!(form, Form::Edn | Form::Json) && !columns.is_empty()).then_some(columns)
    })
}

/// Whether the events of a file are assumed to be in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Lines {
    AsTheyStand,
    InAnyOrder,
}

/// Opens a file and decompresses it if necessary.
fn open<'a>(path: &Path, budget: &'a Budget) -> Result<Box<dyn Read + 'a>, ReadError> {
    let io = |error| ReadError::new(path, 0, ReadErrorKind::Io(error));
    let file: Box<dyn Read> = if path == Path::new(STDIN) {
        Box::new(io::stdin())
    } else {
        Box::new(File::open(path).map_err(io)?)
    };
    let mut input = BufReader::with_capacity(BUFFER_BYTES, file);
    let start = input.fill_buf().map_err(io)?;
    Ok(if start.starts_with(GZIP) {
        Box::new(BudgetedReader { input: flate2::bufread::MultiGzDecoder::new(input), budget })
    } else if start.starts_with(ZSTD) {
        let frames = ruzstd::decoding::StreamingDecoder::new(input);
        Box::new(BudgetedReader { input: frames.map_err(|error| io(io::Error::other(error)))?, budget })
    } else {
        Box::new(BudgetedReader { input, budget })
    })
}

/// Fails when a budget is exceeded. All formats are parsed while they are read, so this covers the parsed events too.
struct BudgetedReader<'a, R> {
    input: R,
    budget: &'a Budget,
}

impl<R: Read> Read for BudgetedReader<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.budget.go_on().map_err(|stop| {
            let (kind, why) = match stop {
                Stop::Memory => {
                    (io::ErrorKind::OutOfMemory, "needs more memory than allowed; raise the limit")
                }
                Stop::Time => (io::ErrorKind::TimedOut, "takes longer than allowed; raise the time limit"),
                Stop::States | Stop::Cancelled | Stop::Ambiguous => (io::ErrorKind::Other, "was cancelled"),
            };
            io::Error::new(kind, format!("reading the history {why}"))
        })?;
        self.input.read(buffer)
    }
}

type Text<'a> = BufReader<FullReader<Box<dyn Read + 'a>>>;

/// Decodes the text of a file, and determines its format.
fn text<'a>(input: impl Read + 'a, path: &Path, mapping: &'a Mapping) -> Result<(Form, Text<'a>), ReadError> {
    let io = |error| ReadError::new(path, 0, ReadErrorKind::Io(error));
    let input: Box<dyn Read + 'a> = Box::new(decoded(input));
    let mut input = BufReader::with_capacity(BUFFER_BYTES, FullReader(input));
    let start = input.fill_buf().map_err(io)?;
    if let Some(packed) = packed(start) {
        let why = format!(
            "this is {packed}; unpack it, and check the files in it (gzip and zstd need no unpacking)"
        );
        return Err(ReadError::new(path, 0, ReadErrorKind::Foreign(why)));
    }
    if let Some(cause) = unsupported(start) {
        return Err(ReadError::new(path, 0, ReadErrorKind::Foreign(cause.to_owned())));
    }
    // The head of Jepsen's log may have any text, also that of another format.
    let is_of_jepsen = printed::has_logger(start);
    if !is_of_jepsen && let Some(separator) = table::separator(start, mapping) {
        let rows: Box<dyn Read + 'a> = Box::new(json_rows(input, separator, mapping));
        return Ok((Form::Json, BufReader::with_capacity(BUFFER_BYTES, FullReader(rows))));
    }
    if !is_of_jepsen && log::is_log(start, mapping) && form(start) != Form::JepsenLog {
        let lines: Box<dyn Read + 'a> = Box::new(log::json_lines(input, mapping));
        return Ok((Form::Json, BufReader::with_capacity(BUFFER_BYTES, FullReader(lines))));
    }
    let form = if is_of_jepsen { Form::JepsenLog } else { form(start) };
    match form {
        form if mapping.is_empty() || start.is_empty() => Ok((form, input)),
        form @ (Form::Edn | Form::Json) => Ok((form, input)),
        // An event may begin with a field `v`, as a header does.
        Form::Assay if !contains(start, b"\"scenario\"") => Ok((Form::Json, input)),
        Form::JepsenLog if mapping.suits_fixed_columns() => Ok((form, input)),
        form if mapping.suits_fixed_names() => Ok((form, input)),
        form => {
            let why = format!("this is {form}, whose fields have fixed names; leave out --map");
            Err(ReadError::new(path, 0, ReadErrorKind::Foreign(why)))
        }
    }
}

fn notation(form: Form) -> Notation {
    if form == Form::Json { Notation::Json } else { Notation::Edn }
}

/// Reads a history; `None` if its lines are not in order although `lines` assumes that.
fn read_text(
    input: impl Read,
    path: &Path,
    lines: Lines,
    mapping: &Mapping,
) -> Result<Option<(Form, History)>, ReadError> {
    let (form, mut input) = text(input, path, mapping)?;
    let history = match form {
        Form::Assay => {
            let mut history = History::read(Reader::new(input, path)?.accept_torn())?;
            history.origin_mut().unknown_fields.retain(|name| !mapping.ignores(name));
            if !mapping.is_empty() {
                history
                    .operations_mut()
                    .iter_mut()
                    .for_each(|operation| arguments::strip(&mut operation.value, mapping));
            }
            unused::note_version(&mut history, mapping);
            Some(history)
        }
        Form::Edn | Form::Json => {
            let notation = notation(form);
            let mut events = EventReader::new(input, path, notation, mapping);
            let history = match lines {
                Lines::AsTheyStand => pipeline(
                    || events.next(),
                    |lines| jepsen::as_it_stands(|| lines.next(), path, mapping, notation),
                )?,
                Lines::InAnyOrder => Some(jepsen::in_order(|| events.next(), path, mapping, notation)?),
            };
            history
                .map(|history| jepsen::with_notes(history, &events.into_dialect(), path, mapping))
                .transpose()?
        }
        Form::JepsenLog if is_of_2014(&mut input, path)? => {
            let history = without_mapping(porcupine::read(input, path)?, mapping);
            Some(if mapping.is_verbatim { verbatim::restore_log(history) } else { history })
        }
        Form::JepsenLog => Some(printed::read(input, path, mapping)?),
        Form::Sessions(style) => Some(without_mapping(sessions::read(input, path, style)?, mapping)),
    };
    Ok(history.map(|history| (form, with_choices(history, mapping))))
}

/// Applies the settings that hold in every format.
fn with_choices(mut history: History, mapping: &Mapping) -> History {
    Hints::edit(&mut history, |hints, _| {
        hints.has_no_doubts = mapping.has_no_doubts;
        if hints.author == Author::Run {
            hints.author = Author::Tool;
        }
    });
    if mapping.has_exact_values {
        history.tell_texts_from_numbers();
    }
    failures::apply(&mut history, mapping);
    history
}

/// Notes that the format of a history has no use for a mapping.
fn without_mapping(mut history: History, mapping: &Mapping) -> History {
    if !mapping.suits_any_format() {
        history
            .origin_mut()
            .unjudged
            .push("the settings of --map, since this format has fixed fields".to_owned());
    }
    history
}

fn is_of_2014(input: &mut impl BufRead, path: &Path) -> Result<bool, ReadError> {
    let start = input.fill_buf().map_err(|error| ReadError::new(path, 0, ReadErrorKind::Io(error)))?;
    Ok(porcupine::is_of_2014(start))
}

/// Fills each buffer completely if possible, because a decoder may return single bytes.
struct FullReader<R>(R);

impl<R: Read> Read for FullReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut filled = 0;
        while filled < buffer.len() {
            match self.0.read(&mut buffer[filled..]) {
                Ok(0) => break,
                Ok(read) => filled += read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(filled)
    }
}

/// Returns the kind of a file that contains other files, or is compressed in an unsupported way.
fn packed(start: &[u8]) -> Option<&'static str> {
    /// Position of this text in a tar archive.
    const USTAR: usize = 257;
    match start {
        [b'P', b'K', 3 | 5, 4 | 6, ..] => Some("a zip archive"),
        [0xfd, b'7', b'z', b'X', b'Z', ..] => Some("compressed with xz"),
        [b'B', b'Z', b'h', b'1'..=b'9', b'1', b'A', ..] => Some("compressed with bzip2"),
        _ => start.get(USTAR..)?.starts_with(b"ustar").then_some("a tar archive"),
    }
}

fn form(start: &[u8]) -> Form {
    let first_line = start.split(|byte| *byte == b'\n').next().unwrap_or_default();
    if serde_json::from_slice::<Header>(first_line).is_ok() {
        return Form::Assay;
    }
    if let Some(style) = sessions::style(start) {
        return Form::Sessions(style);
    }
    let mut rest = start;
    let mut in_list = false;
    loop {
        match rest {
            [b' ' | b'\t' | b'\r' | b'\n' | b',', after @ ..] => rest = after,
            [b';', ..] | [b'#', b' ' | b'!', ..] | [b'/', b'/', ..] | [b'`', b'`', ..] => {
                let end = rest.iter().position(|byte| *byte == b'\n').unwrap_or(rest.len());
                rest = &rest[end..];
            }
            [b'[', after @ ..] => (rest, in_list) = (after, true),
            [b'{', after @ ..] => {
                let field = after.iter().find(|byte| !byte.is_ascii_whitespace());
                // An empty map is valid in both notations. A header that cannot be parsed is reported as a broken
                // header.
                return match field {
                    Some(b'"') if !in_list && first_line.starts_with(b"{\"v\":") => Form::Assay,
                    Some(b'"') => Form::Json,
                    Some(_) | None => Form::Edn,
                };
            }
            [b'(' | b'#' | b']', ..] => return Form::Edn,
            // An empty file is reported by the reader of `history.jsonl`.
            [] => return Form::Assay,
            [..] if printed::is_printed(&String::from_utf8_lossy(start)) => {
                return Form::JepsenLog;
            }
            [..] => return Form::Edn,
        }
    }
}

fn contains(bytes: &[u8], wanted: &[u8]) -> bool {
    bytes.windows(wanted.len()).any(|window| window == wanted)
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;
    use crate::Options;

    const EDN: &str = "{:type :invoke :process 1 :f :read} {:type :ok :process 1 :f :read :value 3}";

    #[test]
    fn format_is_detected_from_the_first_bytes() {
        let header = "{\"v\":1,\"seed\":7,\"scenario\":\"kv\",\"system\":\"s\",\"nodes\":3,\"clock\":\"monotonic_ns\"}\n";
        for (start, want) in [
            (header, Form::Assay),
            ("{\"v\":1,\"seed\":\"x\"}\n", Form::Assay),
            ("", Form::Assay),
            ("{:type :invoke}", Form::Edn),
            ("; a comment\n[{:type", Form::Edn),
            ("({:type", Form::Edn),
            ("#jepsen.history.Op{:type", Form::Edn),
            ("[\n {\"type\": ", Form::Json),
            ("{\"type\":\"invoke\"}", Form::Json),
            ("INFO  jepsen.util - 9\t:invoke\t:write\t1\n", Form::JepsenLog),
            ("0\t:invoke\t:read\tnil\n", Form::JepsenLog),
            ("12:00:01 INFO [worker 0] jepsen.util: 0\t:invoke\t:read\tnil\n", Form::JepsenLog),
            ("{:type\t:invoke\t:f\t:read}", Form::Edn),
            ("nonsense", Form::Edn),
        ] {
            assert_eq!(form(start.as_bytes()), want, "{start}");
        }
    }

    #[test]
    fn truncated_gzip_is_an_error() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("h.edn.gz");
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(EDN.as_bytes()).expect("writes");
        let bytes = encoder.finish().expect("ends");
        std::fs::write(&path, &bytes).expect("writes");
        let (form, history) = read(&path).expect("reads");
        assert_eq!((form, history.operations().len()), (Form::Edn, 1));
        std::fs::write(&path, &bytes[..bytes.len() - 12]).expect("writes");
        assert!(read(&path).is_err());
    }

    #[test]
    fn archives_are_refused() {
        let mut tar = [b"history.edn".as_slice(), &[0; 246], b"ustar"].concat();
        tar.extend_from_slice(EDN.as_bytes());
        for (bytes, kind) in [
            (tar.as_slice(), "a tar archive"),
            (b"PK\x03\x04\x14", "a zip archive"),
            (b"\xfd7zXZ\0", "compressed with xz"),
            (b"BZh91AY", "compressed with bzip2"),
        ] {
            let error = read_plain(bytes, Path::new("h")).expect_err("a refusal").to_string();
            assert!(error.contains(kind) && error.contains("unpack it"), "{error}");
        }
    }

    #[test]
    fn a_history_beyond_the_memory_limit_is_refused() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("h.edn");
        std::fs::write(&path, EDN).expect("writes");
        // More than the limit is held, as if the history had been read in part.
        let budget = Budget::new(&Options { memory_max: Some(1 << 20), ..Options::default() });
        let held = std::hint::black_box(vec![1_u8; 512 << 20]);
        let error = read_within(&path, &budget).expect_err("a refusal");
        drop(held);
        let ReadErrorKind::Io(error) = error.kind else { panic!("{error}") };
        assert_eq!(error.kind(), io::ErrorKind::OutOfMemory);
        assert!(read_within(&path, &Budget::endless()).is_ok());
    }

    #[test]
    fn zstd_is_decompressed() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("h.edn.zst");
        let bytes =
            ruzstd::encoding::compress_to_vec(EDN.as_bytes(), ruzstd::encoding::CompressionLevel::Fastest);
        std::fs::write(&path, bytes).expect("writes");
        let (form, history) = read(&path).expect("reads");
        assert_eq!((form, history.operations().len()), (Form::Edn, 1));
    }
}
