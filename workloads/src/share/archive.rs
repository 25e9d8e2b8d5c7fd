//! The archive of a finding. Of the run's folder, it takes only files of known kinds.

use super::redaction::Secrets;
use super::{FOLDER, Finding, PAGE, files, image};
use checker::render::without_colours;
use flate2::Compression;
use flate2::write::GzEncoder;
use run::runner::{IMAGE, SCENARIO};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::path::{Component, Path};

pub(super) fn write(finding: &Finding<'_>, path: &Path) -> io::Result<()> {
    let Finding { run, results, ref secrets, .. } = *finding;
    let temporary = tempfile::tempdir_in(run)?;
    let folder = &temporary.path().join(FOLDER);
    finding.files.copy_to(&folder.join(files::FOLDER))?;
    finding.plan.write(folder)?;
    let logs: Vec<_> = results.nodes.iter().filter_map(|node| node.log.clone()).collect();
    // An adapter's log may have the errors of the store's client library.
    let of_adapters = logs.iter().map(|log| log.with_extension("adapter.log"));
    let of_adapters = Vec::from_iter(of_adapters.filter(|log| run.join(log).is_file()));
    for file in results.workloads.iter().map(|workload| &workload.history).chain(&logs).chain(&of_adapters) {
        copy(run, file, folder, secrets).map_err(|error| {
            io::Error::new(error.kind(), format!("{}: {error}", run.join(file).display()))
        })?;
    }
    for (name, text) in finding.request.store.ready_store().iter().flat_map(|store| store.files) {
        create(&folder.join("store").join(name))?.write_all(text.as_bytes())?;
    }
    if let Some(text) = finding.scenario() {
        fs::write(folder.join(SCENARIO), secrets.hide(&text))?;
    }
    let image = if finding.files.lacking.contains_key(Path::new(IMAGE)) { None } else { image::of(run) };
    if let Some(image) = &image {
        let [manifest, history] = image::RECORDS.map(Path::new);
        copy(image, history, &folder.join(IMAGE), secrets)?;
        fs::copy(image.join(manifest), folder.join(IMAGE).join(manifest))?;
    }
    fs::copy(run.join(PAGE), folder.join(PAGE))?;
    let mut tar = tar::Builder::new(GzEncoder::new(File::create(path)?, Compression::default()));
    // Without owners and times.
    tar.mode(tar::HeaderMode::Deterministic);
    tar.append_dir_all(FOLDER, folder)?;
    if let Some(image) = image {
        // A link among the store's files may lead to any file of this machine.
        tar.follow_symlinks(false);
        tar.append_dir_all(Path::new(FOLDER).join(IMAGE).join(image::DATA), image.join(image::DATA))?;
    }
    tar.into_inner()?.finish().map(drop)
}

fn create(path: &Path) -> io::Result<File> {
    path.parent().into_iter().try_for_each(fs::create_dir_all)?;
    File::create(path)
}

fn copy(from: &Path, file: &Path, to: &Path, secrets: &Secrets) -> io::Result<()> {
    let source = from.join(file).canonicalize()?;
    let is_plain = file.components().all(|part| matches!(part, Component::Normal(_)));
    if !is_plain || !source.starts_with(from.canonicalize()?) {
        return Err(io::Error::other("it lies outside the run's folder"));
    }
    let is_json = file.extension().is_some_and(|ending| ending == "jsonl");
    let mut out = BufWriter::new(create(&to.join(file))?);
    for line in BufReader::new(File::open(source)?).split(b'\n') {
        // A colour between a name and its value would keep a secret from being recognised.
        let line = without_colours(&String::from_utf8_lossy(&line?)).into_owned();
        writeln!(out, "{}", if is_json { secrets.hide_in_json(&line) } else { secrets.hide(&line) })?;
    }
    out.flush()
}
