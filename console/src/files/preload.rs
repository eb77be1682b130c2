//! Finds the JavaScript modules that a page needs at startup. Preloading them saves one round trip per level of imports.

use std::collections::BTreeSet;

/// Returns the entry modules and every module that they import statically, directly or indirectly. A module that is
/// only loaded with `import()` is omitted. Paths are relative to the asset directory.
pub(crate) fn static_imports<S: AsRef<[u8]>>(
    entries: &[&str],
    read: impl Fn(&str) -> Option<S>,
) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    let mut pending: Vec<String> = entries.iter().map(|&entry| entry.to_owned()).collect();
    while let Some(path) = pending.pop() {
        if found.contains(&path) {
            continue;
        }
        let Some(source) = read(&path) else { continue };
        let source = String::from_utf8_lossy(source.as_ref());
        pending.extend(source.lines().filter_map(specifier).map(|it| resolve(&path, it)));
        found.insert(path);
    }
    found
}

/// Returns the module specifier if the line ends a static `import` or `export … from` declaration.
fn specifier(line: &str) -> Option<&str> {
    if line.trim_start().starts_with(['/', '*']) {
        return None;
    }
    let (declaration, specifier) = line.strip_suffix("';")?.rsplit_once('\'')?;
    let is_import = declaration == "import " || declaration.ends_with(" from ");
    (is_import && specifier.starts_with('.')).then_some(specifier)
}

/// Resolves a relative specifier against the path of the importing module.
fn resolve(importer: &str, specifier: &str) -> String {
    let mut segments: Vec<&str> = importer.split('/').collect();
    segments.pop();
    for segment in specifier.split('/') {
        match segment {
            "." => {}
            ".." => {
                segments.pop();
            }
            name => segments.push(name),
        }
    }
    segments.join("/")
}
