//! Locates the files of the repository that tests read.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::tool;

/// Returns the location of a path that is relative to the repository's root. Without Cargo, the current directory must
/// be that root.
pub fn in_repository(path: &str) -> PathBuf {
    let member = std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or_else(|| "tests".into());
    Path::new(&member).join("..").join(path)
}

/// Reads a text file.
pub fn read(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Returns the files of a directory that have this extension, sorted by name. A missing directory has none.
pub fn with_extension(directory: &Path, extension: &str) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).into_iter().flatten();
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.expect("an entry").path()).collect();
    paths.retain(|path| path.extension().is_some_and(|it| it == extension));
    paths.sort();
    paths
}

/// Unpacks an archive of `tests/data/released/`.
pub fn unpack(archive: &str, to: &Path) {
    unpack_members(archive, &[], to);
}

/// Unpacks the named directories of such an archive, or all if `members` is empty.
pub fn unpack_members(archive: &str, members: &[&str], to: &Path) {
    let mut tar = Command::new("tar");
    tar.arg("xf").arg(in_repository("tests/data/released").join(archive));
    tool::run(tar.arg("-C").arg(to).args(members), "").expect_success();
}

/// Returns the content of every file below a directory, by relative path.
pub fn contents(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for entry in std::fs::read_dir(directory).expect("a directory").flatten() {
        let (path, name) = (entry.path(), PathBuf::from(entry.file_name()));
        if path.is_dir() {
            files.extend(
                contents(&path).into_iter().map(|(below, bytes)| (name.join(below), bytes)),
            );
        } else {
            files.insert(name, std::fs::read(path).expect("a file"));
        }
    }
    files
}

/// Replaces the directory `to` with a copy of `from`.
pub fn copy_directory(from: &Path, to: &Path) {
    let _ = std::fs::remove_dir_all(to);
    tool::run(Command::new("cp").arg("-a").args([from, to]), "").expect_success();
}
