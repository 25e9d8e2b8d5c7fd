//! Derives the volumes and mounted folders of a run, so that it writes to none of the user's.

use super::copies::{Copies, Source, has_addresses};
use super::mapping::entries;
use super::networks;
use serde_json::{Map, Value, json};
use std::path::Path;

/// The sections whose entries may name a `file` of this machine.
const FILE_SECTIONS: [&str; 2] = ["configs", "secrets"];

/// An entry in `volumes` of a service.
#[derive(Clone, Debug)]
pub(super) struct Mount {
    /// A path of this machine, or the key of a volume. An anonymous volume has none.
    pub(super) source: Option<String>,
    pub(super) target: String,
    pub(super) is_writable: bool,
}

impl Mount {
    /// Reads the short or the long syntax.
    pub(super) fn of(entry: &Value) -> Mount {
        let (source, target, is_writable) =
            match entry.as_str().map(|text| text.split(':').collect::<Vec<_>>()).as_deref() {
                Some([target]) => (None, Some(*target), true),
                Some([source, target, options @ ..]) => (
                    Some(*source),
                    Some(*target),
                    options.iter().flat_map(|list| list.split(',')).all(|option| option != "ro"),
                ),
                Some([]) | None => (
                    entry["source"].as_str(),
                    entry["target"].as_str(),
                    entry["read_only"] != true && entry["type"] != "tmpfs",
                ),
            };
        Mount {
            source: source.map(str::to_owned),
            target: target.unwrap_or_default().to_owned(),
            is_writable,
        }
    }

    pub(super) fn all_of(service: &Value) -> impl Iterator<Item = Mount> {
        service["volumes"].as_array().into_iter().flatten().map(Mount::of)
    }

    /// The source, if it is a path of this machine.
    pub(super) fn path(&self) -> Option<String> {
        // Compose writes a dollar sign twice.
        self.source.as_ref().filter(|source| source.starts_with('/')).map(|source| source.replace("$$", "$"))
    }

    /// The mount in the form of the engine's API.
    pub(super) fn described(&self) -> Value {
        let kind = if self.path().is_some() { "bind" } else { "volume" };
        json!({ "Type": kind, "Source": self.source, "Destination": self.target, "RW": self.is_writable })
    }
}

fn all(project: &Value) -> impl Iterator<Item = Mount> {
    entries(&project["services"]).flat_map(|(_, service)| Mount::all_of(service))
}

/// The paths of this machine that services may write to, and those with addresses that may have to change.
pub(super) fn paths_to_copy(project: &Value) -> Vec<String> {
    let prefixes = networks::fixed_prefixes(project);
    let mounted = all(project).filter_map(|mount| Some((mount.path()?, mount.is_writable)));
    let of_files = FILE_SECTIONS.iter().flat_map(|section| entries(&project[section]));
    let named = of_files.filter_map(|(_, entry)| Some((file_of(entry)?, false)));
    let needed =
        mounted.chain(named).filter(|(path, is_written)| *is_written || has_addresses(path, &prefixes));
    needed.map(|(path, _)| path).collect()
}

fn file_of(entry: &Value) -> Option<String> {
    Some(entry["file"].as_str()?.replace("$$", "$"))
}

/// Makes every volume an empty one of the project, except those from elsewhere that no service can write to.
pub(super) fn replace_volumes(project: &mut Value, user_project: &str, notes: &mut Vec<String>) {
    let mut volumes = Map::new();
    for (key, volume) in entries(&project["volumes"]) {
        let mounts: Vec<Mount> = all(project).filter(|mount| mount.source.as_ref() == Some(key)).collect();
        let is_written = mounts.iter().any(|mount| mount.is_writable);
        let is_external = !matches!(volume["external"], Value::Null | Value::Bool(false));
        let has_device = !volume["driver_opts"].is_null() && volume["driver_opts"]["type"] != "tmpfs";
        let is_named = volume["name"].as_str().is_some_and(|name| name != format!("{user_project}_{key}"));
        let own = if mounts.is_empty() {
            continue;
        } else if is_external && !is_written {
            volume.clone()
        } else if !volume["driver_opts"].is_null() && (!has_device || !is_written) {
            json!({ "driver": volume["driver"].as_str().unwrap_or("local"), "driver_opts": volume["driver_opts"] })
        } else {
            if is_external || has_device || is_named {
                notes.push(format!("the run has an empty volume in place of `{key}`"));
            }
            json!({})
        };
        volumes.insert(key.clone(), own);
    }
    project["volumes"] = volumes.into();
}

/// Mounts the copies in place of the user's folders and files.
pub(super) fn use_copies(project: &mut Value, copies: &Copies) -> std::io::Result<()> {
    for (_, service) in project["services"].as_object_mut().into_iter().flatten() {
        for entry in service.get_mut("volumes").and_then(Value::as_array_mut).into_iter().flatten() {
            let mount = Mount::of(entry);
            let Some(path) = mount.path() else { continue };
            match copies.source(Path::new(&path))? {
                Source::Copy(copy) => set_source(entry, &copy),
                Source::ReadOnly if entry.is_object() => entry["read_only"] = true.into(),
                Source::ReadOnly => {
                    *entry = format!("{}:{}:ro", mount.source.unwrap_or_default(), mount.target).into()
                }
                Source::Unchanged => {}
            }
        }
    }
    for section in FILE_SECTIONS {
        for (_, entry) in project.get_mut(section).and_then(Value::as_object_mut).into_iter().flatten() {
            // Compose reports a missing file.
            let Some(file) = file_of(entry).filter(|file| Path::new(file).exists()) else { continue };
            if let Source::Copy(copy) = copies.source(Path::new(&file))? {
                entry["file"] = copy.to_string_lossy().replace('$', "$$").into();
            }
        }
    }
    Ok(())
}

fn set_source(entry: &mut Value, source: &Path) {
    let source = source.to_string_lossy().replace('$', "$$");
    match entry.as_str().and_then(|text| text.split_once(':')) {
        Some((_, rest)) => *entry = format!("{source}:{rest}").into(),
        None => entry["source"] = source.into(),
    }
}

/// Mounts a folder of this machine at `target`, instead of what is there.
pub(super) fn bind(service: &mut Value, source: &Path, target: &str) {
    replace(service, target, json!({ "type": "bind", "source": source, "target": target }));
}

/// The same with a folder or file that the container cannot change.
pub(super) fn bind_read_only(service: &mut Value, source: &Path, target: &str) {
    let source = source.to_string_lossy().replace('$', "$$");
    replace(
        service,
        target,
        json!({ "type": "bind", "source": source, "target": target, "read_only": true }),
    );
}

fn replace(service: &mut Value, target: &str, mount: Value) {
    let mut all = service["volumes"].as_array().cloned().unwrap_or_default();
    all.retain(|entry| Path::new(&Mount::of(entry).target) != Path::new(target));
    all.push(mount);
    service["volumes"] = all.into();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_volumes_that_are_not_written_stay_the_users() {
        let text = "{services: {a: {volumes: ['old:/a', 'named:/b', 'folder:/c', 'keys:/d:ro', 'plain:/e']}}, volumes: {\
                    old: {external: true}, named: {name: n}, folder: {driver_opts: {device: /x}}, keys: {external: true}, \
                    plain: {name: shop_plain}, unused: {external: true}}}";
        let mut project: Value = serde_yaml_ng::from_str(text).unwrap();
        let mut notes = Vec::new();
        replace_volumes(&mut project, "shop", &mut notes);
        let wanted =
            json!({ "old": {}, "named": {}, "folder": {}, "keys": { "external": true }, "plain": {} });
        assert_eq!((&project["volumes"], notes.len()), (&wanted, 3));
    }

    #[test]
    fn disk_replaces_the_mount_at_its_place() {
        let mut service = json!({ "volumes": ["v:/data/:rw", "/a:/b:ro"] });
        bind(&mut service, Path::new("/disk"), "/data");
        assert_eq!(
            service["volumes"],
            json!(["/a:/b:ro", { "type": "bind", "source": "/disk", "target": "/data" }])
        );
    }
}
