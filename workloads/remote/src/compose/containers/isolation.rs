//! Keeps the containers of a run from reaching anything outside their project: other machines, this one, and docker.
//!
//! A service may have the address of the user's real database in its settings, or manage containers through docker's socket.

use super::copies::resolved;
use super::mapping::remove;
use super::mounts::{self, Mount};
use serde_json::{Value, json};
use std::os::unix::fs::FileTypeExt;
use std::path::{Path, PathBuf};

/// Follows the reason for which a service has failed.
pub(super) const REMEDY: &str =
    "the containers reach nothing outside their project; if a service must, add --allow-outside";

/// The places of docker's socket on the daemon's machine, which need not be this one.
const USUAL_SOCKETS: [&str; 2] = ["/var/run/docker.sock", "/run/docker.sock"];

/// Takes from each service the sockets of this machine, and its name servers. `docker` is the socket of the daemon, and `empty` a
/// folder without content.
pub(super) fn close_services(project: &mut Value, docker: &Path, empty: &Path, notes: &mut Vec<String>) {
    let sockets: Vec<PathBuf> = USUAL_SOCKETS.iter().map(Path::new).chain([docker]).map(resolved).collect();
    let volumes = project["volumes"].clone();
    for (name, service) in project["services"].as_object_mut().into_iter().flatten() {
        // Docker's name server then refuses other names at once. Otherwise each lookup of a killed node would wait for a timeout.
        if service["networks"].is_object() && service["dns"].is_null() {
            service["dns"] = json!(["127.0.0.1"]);
        }
        let mut closed = Vec::new();
        if service["use_api_socket"] == true {
            remove(service, &["use_api_socket"]);
            closed.push(docker.display().to_string());
        }
        for mount in Mount::all_of(service).collect::<Vec<_>>() {
            let device =
                || volumes[mount.source.as_ref()?]["driver_opts"]["device"].as_str().map(str::to_owned);
            let Some(source) = mount.path().or_else(device) else { continue };
            let path = resolved(Path::new(&source));
            if sockets.contains(&path) || path.metadata().is_ok_and(|found| found.file_type().is_socket()) {
                mounts::bind_read_only(service, Path::new("/dev/null"), &mount.target);
            } else if sockets.iter().any(|socket| socket.starts_with(&path)) {
                mounts::bind_read_only(service, empty, &mount.target);
            } else {
                continue;
            }
            closed.push(source);
        }
        notes.extend(closed.iter().map(|source| {
            format!("the service `{name}` runs without {source}, which leads out of the project; --allow-outside mounts it")
        }));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::net::UnixListener;

    #[test]
    fn sockets_and_the_folders_of_dockers_are_not_mounted() {
        let temporary = tempfile::tempdir().unwrap();
        let top = temporary.path().canonicalize().unwrap();
        let _other = UnixListener::bind(top.join("other.sock")).unwrap();
        std::fs::create_dir(top.join("run")).unwrap();
        std::os::unix::fs::symlink(top.join("run"), top.join("link")).unwrap();
        let at = |name: &str| format!("{}/{name}", top.display());
        let volumes = ["run/docker.sock:/a", "other.sock:/b:ro", "link:/c:ro", "plain:/d"].map(at);
        let mut project = json!({
            "services": { "db": { "volumes": volumes }, "ui": { "volumes": ["named:/e:ro"], "use_api_socket": true } },
            "volumes": { "named": { "driver_opts": { "device": at("run") } } },
        });
        let mut notes = Vec::new();
        close_services(&mut project, &top.join("run/docker.sock"), Path::new("/empty"), &mut notes);
        let sources = |name: &str| -> Vec<String> {
            Mount::all_of(&project["services"][name]).filter_map(|mount| mount.source).collect()
        };
        assert_eq!(sources("db"), [&at("plain"), "/dev/null", "/dev/null", "/empty"]);
        assert_eq!(sources("ui"), ["/empty"]);
        assert!(project["services"]["ui"]["use_api_socket"].is_null());
        assert_eq!(notes.len(), 5, "{notes:?}");
    }
}
