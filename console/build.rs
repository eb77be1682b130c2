//! Embeds every file in `assets/` by writing the expression `assets.rs`, a list of paths and contents.

use std::path::Path;
use std::{env, fs, io};

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=assets");
    let mut entries = Vec::new();
    collect("", &mut entries)?;
    // The order determines the checksum in the URLs of the assets.
    entries.sort();
    let out = env::var_os("OUT_DIR").ok_or_else(|| io::Error::other("OUT_DIR is not set"))?;
    fs::write(Path::new(&out).join("assets.rs"), format!("&[{}]", entries.concat()))
}

/// Adds an entry for each file below `directory`, which is empty or ends in a slash. Hidden files are omitted.
fn collect(directory: &str, entries: &mut Vec<String>) -> io::Result<()> {
    for entry in fs::read_dir(Path::new("assets").join(directory))? {
        let entry = entry?;
        let path = format!("{directory}{}", entry.file_name().display());
        if entry.file_name().as_encoded_bytes().starts_with(b".") {
            continue;
        }
        if entry.path().is_dir() {
            collect(&format!("{path}/"), entries)?;
        } else {
            entries.push(format!("({path:?}, b\"{}\"),\n", fs::read(entry.path())?.escape_ascii()));
        }
    }
    Ok(())
}
