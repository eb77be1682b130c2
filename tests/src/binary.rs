//! Selects the server binary under test, and builds it if necessary.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{LazyLock, OnceLock};

use crate::tool;

/// The environment variable that names another server binary. A relative path starts at the workspace's root.
pub const VARIABLE: &str = "ROTABASE";

/// The error is kept too, so that a failing build runs once and not once per test.
static BINARY: OnceLock<Result<PathBuf, String>> = OnceLock::new();

/// Returns the path of the server: the one that [`VARIABLE`] names, or else the workspace's in the Cargo profile of
/// this program. If Cargo started this program, the first call rebuilds the workspace's server, so it is never stale.
pub fn binary() -> PathBuf {
    let selected = BINARY.get_or_init(|| select(&profile_directory()));
    selected.clone().unwrap_or_else(|error| panic!("{error}"))
}

/// Selects the server that [`binary`] returns, in an optimised Cargo profile instead of that of this program.
pub fn select_profile(profile: &str) -> Result<PathBuf, String> {
    let selected = select(&target_directory().join(profile));
    BINARY.set(selected.clone()).expect("no server has been selected yet");
    selected
}

/// Returns whether the server is a development build, which is several times slower than a release.
pub fn is_development_build() -> bool {
    static IS_DEVELOPMENT: LazyLock<bool> = LazyLock::new(|| {
        let version = tool::run(Command::new(binary()).arg("--version"), "").expect_success();
        version.contains("development build")
    });
    *IS_DEVELOPMENT
}

/// Links the server into `directory` as `rotabase`, and returns a value for `PATH` that finds it there.
pub fn search_path(directory: &Path) -> OsString {
    let link = directory.join("rotabase");
    if !link.exists() {
        std::os::unix::fs::symlink(binary(), link).expect("a writable directory");
    }
    let paths = std::env::var_os("PATH").unwrap_or_default();
    let paths = std::iter::once(directory.to_owned()).chain(std::env::split_paths(&paths));
    std::env::join_paths(paths).expect("plain paths")
}

/// Returns Cargo's target directory.
pub fn target_directory() -> PathBuf {
    profile_directory().parent().expect("target/<profile>").to_owned()
}

fn select(profile_directory: &Path) -> Result<PathBuf, String> {
    // Cargo sets this variable to the directory of a member, which is `tests` or `benches`.
    let workspace = std::env::var_os("CARGO_MANIFEST_DIR").map(|it| Path::new(&it).join(".."));
    if let Some(named) = std::env::var_os(VARIABLE).filter(|it| !it.is_empty()) {
        let path = workspace.unwrap_or_default().join(&named);
        let found = path.canonicalize().ok().filter(|path| path.is_file());
        return found
            .ok_or_else(|| format!("{VARIABLE} names {}, which is not a file", named.display()));
    }
    let path = profile_directory.join("rotabase");
    match workspace {
        Some(workspace) => build(&workspace, profile_directory).map(|()| path),
        None if path.is_file() => Ok(path),
        None => Err(format!("{} does not exist: build it, or set {VARIABLE}", path.display())),
    }
}

/// Returns `target/<profile>`, which contains a program directly, and a test in `build/<package>/<hash>/out`.
fn profile_directory() -> PathBuf {
    let own = std::env::current_exe().expect("a program knows its path");
    let directory = own.parent().expect("a directory");
    let depth = if directory.ends_with("out") { 4 } else { 0 };
    directory.ancestors().nth(depth).expect("a directory of Cargo").to_owned()
}

fn build(workspace: &Path, profile_directory: &Path) -> Result<(), String> {
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo.args(["build", "--bin", "rotabase", "--target-dir"]).arg(target_directory());
    if let Some(profile) = profile_directory.file_name().filter(|name| *name != "debug") {
        cargo.arg("--profile").arg(profile);
    }
    // Cargo sets these variables for this program. Build scripts that watch them would run again.
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            cargo.env_remove(&name);
        }
    }
    match cargo.current_dir(workspace).status() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(format!("could not build the server: cargo ended with {status}")),
        Err(error) => Err(format!("could not run cargo to build the server: {error}")),
    }
}
