//! Finds the fixed addresses of a project in its mounted files, and changes them in the copies if their subnet has moved.

use super::networks::Move;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// A larger file is taken for data, and not for settings.
const TEXT_BYTES_MAX: u64 = 1 << 20;

/// The plain files at or below a path. Links are not followed, since they may lead out of a copy.
fn files(top: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut open = vec![top.to_owned()];
    while let Some(path) = open.pop() {
        match fs::symlink_metadata(&path) {
            Ok(kind) if kind.is_dir() => {
                open.extend(fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path()));
            }
            Ok(kind) if kind.is_file() && kind.len() <= TEXT_BYTES_MAX => found.push(path),
            Ok(_) | Err(_) => {}
        }
    }
    found
}

fn text(file: &Path) -> Option<String> {
    fs::read_to_string(file).ok().filter(|text| !text.contains('\0'))
}

/// Whether a text at or below the path has an address that begins with one of the `prefixes`.
pub(super) fn are_in(path: &Path, prefixes: &[String]) -> bool {
    let mut texts = files(path).into_iter().filter_map(|file| text(&file));
    texts.any(|text| prefixes.iter().any(|prefix| text.contains(&format!("{prefix}."))))
}

/// Gives each text in a copy the content of its original, with the new addresses. So a later call replaces an earlier one.
pub(super) fn change(original: &Path, copy: &Path, moves: &[Move]) -> io::Result<()> {
    for file in files(copy) {
        let below = file.components().skip(copy.components().count());
        let Some(old) = text(&original.components().chain(below).collect::<PathBuf>()) else { continue };
        let new = moves.iter().fold(old.clone(), |text, moved| moved.apply_to_text(&text));
        if new != old {
            let permissions = fs::metadata(&file)?.permissions();
            fs::set_permissions(&file, PermissionsExt::from_mode(permissions.mode() | 0o200))?;
            fs::write(&file, new)?;
            fs::set_permissions(&file, permissions)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::super::host::Subnet;
    use super::super::copies::{Copies, Source};
    use super::super::networks;
    use super::*;
    use serde_json::json;

    #[tokio::test]
    async fn copy_gets_the_new_addresses_and_the_original_keeps_its_own() {
        let temporary = tempfile::tempdir().unwrap();
        let folder = temporary.path().canonicalize().unwrap().join("settings");
        fs::create_dir(&folder).unwrap();
        fs::write(folder.join("peers"), "10.1.2.3 110.1.2.3").unwrap();
        fs::write(folder.join("log"), "10.1.2.3\0").unwrap();
        let mut project = json!({
            "services": {"db": {"networks": {"own": {"ipv4_address": "10.1.2.3"}}}},
            "networks": {"own": {"external": true}},
        });
        assert!(are_in(&folder, &networks::fixed_prefixes(&project)));
        assert!(!are_in(&folder, &["10.9.9".to_owned()]));

        let used = Subnet::parse("10.1.2.0/24").into_iter().collect();
        let moves = networks::derive(&mut project, &["db"], used, 7).unwrap();
        let paths = [folder.display().to_string()];
        let copies = Copies::make(folder.with_file_name("copies"), &paths, &mut Vec::new()).await.unwrap();
        copies.move_addresses(&moves).unwrap();
        let Ok(Source::Copy(copy)) = copies.source(&folder) else { panic!("it has a copy") };
        copies.renew(&copy, &moves).await.unwrap();
        let read = |path: PathBuf| fs::read_to_string(path).unwrap();
        assert_eq!(read(copy.join("peers")), "10.213.7.3 110.1.2.3");
        assert_eq!(read(copy.join("log")), "10.1.2.3\0");
        assert_eq!(read(folder.join("peers")), "10.1.2.3 110.1.2.3");
    }
}
