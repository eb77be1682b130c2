//! Limits the size of import cycles between the files of a crate.
//!
//! A *circle* is a set of files that import each other, directly or indirectly. A `mod.rs` that only declares and
//! re-exports modules is not counted: an import through it resolves to the file that defines the item.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::tidy::sources_of;

/// The maximum number of files in an import cycle.
const CIRCLE_FILES_MAX: usize = 15;

/// The path of a module within its crate.
type Module = Vec<String>;

#[derive(Debug, Default)]
struct File {
    text: String,
    /// The paths that its `use` declarations import, by local name.
    brought: BTreeMap<String, Module>,
    /// The paths that it re-exports, by name.
    reexports: BTreeMap<String, Module>,
    /// The modules that it imports with a glob.
    globs: Vec<Module>,
    /// All paths within the crate that it references.
    named: Vec<Module>,
}

/// Strips comments, strings and unit tests from source code.
fn code_of(text: &str) -> String {
    let text = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let mut code = String::with_capacity(text.len());
    for line in text.lines() {
        let parts = line.split("//").next().unwrap_or_default().split('"');
        parts.step_by(2).for_each(|part| code.push_str(part));
        code.push('\n');
    }
    code
}

/// Returns the module path of a file below `src`.
fn module_of(path: &Path) -> Module {
    let path = path.with_extension("");
    let parts = path.iter().map(|part| part.to_string_lossy().into_owned());
    let mut module: Module = parts.skip_while(|part| part != "src").skip(1).collect();
    if module.last().is_some_and(|last| ["mod", "lib"].contains(&last.as_str())) {
        module.pop();
    }
    module
}

/// Expands a use tree, such as `a::{b, c::d}` into `a::b` and `a::c::d`.
fn expanded(tree: &str) -> Vec<String> {
    let Some((head, rest)) = tree.split_once('{') else { return vec![tree.trim().to_owned()] };
    let body = &rest[..rest.rfind('}').unwrap_or(rest.len())];
    let (mut all, mut start, mut depth) = (Vec::new(), 0, 0);
    for (place, letter) in body.char_indices().chain([(body.len(), ',')]) {
        match letter {
            '{' => depth += 1,
            '}' => depth -= 1,
            ',' if depth == 0 => {
                let parts = expanded(&body[start..place]).into_iter().filter(|it| !it.is_empty());
                all.extend(parts.map(|part| format!("{}{part}", head.trim())));
                start = place + 1;
            }
            _ => {}
        }
    }
    all
}

/// Resolves a path relative to the crate root. Returns `None` for a path in another crate.
fn absolute(path: &str, module: &Module, files: &BTreeSet<Module>) -> Option<Module> {
    let mut parts = path.split("::").map(|part| part.trim().to_owned()).peekable();
    let mut base = module.clone();
    match parts.peek()?.as_str() {
        "crate" => base.clear(),
        "self" => {}
        "super" => {
            while parts.next_if(|part| part == "super").is_some() {
                base.pop();
            }
            return Some(base.into_iter().chain(parts).collect());
        }
        first => {
            let child: Module = base.iter().cloned().chain([first.to_owned()]).collect();
            return files.contains(&child).then(|| base.into_iter().chain(parts).collect());
        }
    }
    Some(base.into_iter().chain(parts.skip(1)).collect())
}

fn read(code: String, module: &Module, files: &BTreeSet<Module>) -> File {
    let mut file = File::default();
    let mut rest = String::new();
    for statement in code.split_inclusive(';') {
        let start = statement.rfind("use ").filter(|at| {
            let before = statement[..*at].trim_end();
            before.is_empty()
                || before.ends_with([';', '}', ']', '{', ')'])
                || before.ends_with("pub")
        });
        let Some(start) = start else {
            rest.push_str(statement);
            continue;
        };
        let is_public = statement[..start].trim_end().ends_with(['b', ')']);
        for import in expanded(statement[start + 4..].trim_end_matches(';')) {
            let (path, alias) = import.split_once(" as ").unwrap_or((&import, ""));
            let Some(mut path) = absolute(path, module, files) else { continue };
            match path.last().map(String::as_str) {
                Some("*") => {
                    path.pop();
                    file.globs.push(path);
                    continue;
                }
                Some("self") => drop(path.pop()),
                _ => {}
            }
            let name = if alias.is_empty() { path.last().cloned() } else { Some(alias.to_owned()) };
            if let Some(name) = name {
                if is_public {
                    file.reexports.insert(name.clone(), path.clone());
                }
                file.brought.insert(name, path.clone());
            }
            file.named.push(path);
        }
    }
    let is_of_path = |letter: char| letter.is_alphanumeric() || letter == '_' || letter == ':';
    for path in rest.split(|letter| !is_of_path(letter)).filter(|it| it.contains("::")) {
        let path = path.trim_matches(':');
        let (first, others) = path.split_once("::").unwrap_or((path, ""));
        let through = file.brought.get(first).map(|of| {
            of.iter().cloned().chain(others.split("::").map(str::to_owned)).collect::<Module>()
        });
        file.named.extend(through.or_else(|| absolute(path, module, files)));
    }
    file.text = rest;
    file
}

/// Whether a file contains only module declarations and re-exports.
fn only_lists(file: &File) -> bool {
    let words = file.text.split(|letter: char| letter.is_whitespace() || letter == ';');
    let mut in_attribute = false;
    words.filter(|word| !word.is_empty()).all(|word| {
        in_attribute |= word.starts_with("#[");
        let counts = !in_attribute;
        in_attribute &= !word.ends_with(']');
        !counts
            || word == "mod"
            || word.starts_with("pub")
            || word.chars().all(|it| it.is_lowercase() || it == '_')
    })
}

/// Returns the module that defines an item, following re-exports.
fn definition(path: &[String], files: &BTreeMap<Module, File>, steps: usize) -> Option<Module> {
    if steps > 8 {
        return None;
    }
    let length = (0..=path.len()).rev().find(|length| files.contains_key(&path[..*length]))?;
    let (module, item) = path.split_at(length);
    let (Some(name), Some(file)) = (item.first(), files.get(module)) else { return None };
    let further = |of: &Module| {
        let path: Module = of.iter().chain(&item[1..]).cloned().collect();
        definition(&path, files, steps + 1)
    };
    if let Some(of) = file.reexports.get(name) {
        return further(of);
    }
    let through = file.globs.iter().find_map(|glob| files.get(glob)?.reexports.get(name));
    through.map_or_else(|| Some(module.to_vec()), further)
}

/// Returns the direct imports of each file of a crate.
fn imports(name: &str) -> BTreeMap<Module, BTreeSet<Module>> {
    let sources: Vec<(Module, String)> = sources_of(name)
        .into_iter()
        .map(|(path, text)| (module_of(&path), code_of(&text)))
        .collect();
    let modules: BTreeSet<Module> = sources.iter().map(|(module, _)| module.clone()).collect();
    let files: BTreeMap<Module, File> = sources
        .into_iter()
        .map(|(module, code)| (module.clone(), read(code, &module, &modules)))
        .collect();
    let of = |(module, file): (&Module, &File)| {
        let named = file.named.iter().filter(|_| !only_lists(file));
        let mut found: BTreeSet<Module> =
            named.filter_map(|path| definition(path, &files, 0)).collect();
        found.remove(module);
        (module.clone(), found)
    };
    files.iter().map(of).collect()
}

/// Returns the transitive imports of a file.
fn reached(from: &Module, imports: &BTreeMap<Module, BTreeSet<Module>>) -> BTreeSet<Module> {
    let (mut reached, mut left) = (BTreeSet::new(), vec![from]);
    while let Some(next) = left.pop() {
        let new = imports[next].iter().filter(|it| reached.insert((*it).clone()));
        left.extend(new);
    }
    reached
}

#[test]
fn import_cycles_stay_small() {
    for name in ["engine/ssim", "queries/values", "queries", "database", "wire"] {
        let imports = imports(name);
        assert!(imports.values().any(|it| !it.is_empty()), "{name} has files that import others");
        let reached: BTreeMap<&Module, BTreeSet<Module>> =
            imports.keys().map(|module| (module, reached(module, &imports))).collect();
        for (module, others) in &reached {
            let circle = others.iter().filter(|other| reached[*other].contains(*module));
            let circle: Vec<String> = circle.map(|module| module.join("::")).collect();
            assert!(
                circle.len() <= CIRCLE_FILES_MAX,
                "{} files of {name} import each other: {}",
                circle.len(),
                circle.join(", ")
            );
        }
    }
}
