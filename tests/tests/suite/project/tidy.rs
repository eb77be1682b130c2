//! Checks architecture and style rules by scanning the source files, like `src/tidy.zig` in `TigerBeetle`.
//!
//! `.ci/run` also compiles this file alone, so it may use only the standard library.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The workspace crates that each product crate may depend on.
const MAY_USE: &[(&str, &[&str])] = &[
    ("engine", &["rotabase-calendar", "rotabase-probe"]),
    ("engine/calendar", &[]),
    ("engine/probe", &[]),
    ("raft", &["rotabase-engine"]),
    ("queries/values", &["rotabase-calendar"]),
    ("queries/projection", &["rotabase-engine", "rotabase-values"]),
    ("queries/airports", &["rotabase-engine", "rotabase-values"]),
    (
        "queries/executor",
        &["rotabase-airports", "rotabase-engine", "rotabase-values", "rotabase-projection"],
    ),
    (
        "queries/sql",
        &["rotabase-engine", "rotabase-values", "rotabase-projection", "rotabase-executor"],
    ),
    ("queries", &["rotabase-values", "rotabase-projection", "rotabase-executor", "rotabase-sql"]),
    ("engine/backup", &["rotabase-engine"]),
    ("files/ssim", &["rotabase-calendar", "rotabase-engine"]),
    ("files/sheets", &["rotabase-airports", "rotabase-engine", "rotabase-ssim", "rotabase-values"]),
    (
        "files/merge",
        &[
            "rotabase-airports",
            "rotabase-engine",
            "rotabase-values",
            "rotabase-projection",
            "rotabase-executor",
            "rotabase-ssim",
        ],
    ),
    ("planning/solver", &[]),
    (
        "planning",
        &[
            "rotabase-airports",
            "rotabase-engine",
            "rotabase-values",
            "rotabase-projection",
            "rotabase-executor",
            "rotabase-solver",
            "rotabase-ssim",
        ],
    ),
    (
        "database",
        &[
            "rotabase-engine",
            "rotabase-merge",
            "rotabase-planning",
            "rotabase-sheets",
            "rotabase-ssim",
            "rotabase-raft",
            "rotabase-queries",
            "rotabase-backup",
        ],
    ),
    (
        "console",
        &[
            "rotabase-engine",
            "rotabase-merge",
            "rotabase-planning",
            "rotabase-sheets",
            "rotabase-queries",
            "rotabase-database",
        ],
    ),
    ("wire", &["rotabase-engine", "rotabase-raft", "rotabase-queries", "rotabase-database"]),
    (
        "server",
        &[
            "rotabase-engine",
            "rotabase-raft",
            "rotabase-queries",
            "rotabase-backup",
            "rotabase-sheets",
            "rotabase-database",
            "rotabase-console",
            "rotabase-wire",
        ],
    ),
];

/// The directories of the product's crates, from the top. A crate may depend only on its own and on later ones.
const CRATE_LAYERS: [&str; 9] =
    ["server", "wire", "console", "database", "planning", "files", "queries", "raft", "engine"];

/// The layers of `database/src`, from the top. Each may import only itself and later ones.
const DATABASE_LAYERS: [&str; 6] =
    ["api", "session", "statement", "transaction", "context", "node"];

/// The layers of `console/src`, from the top. Each may import only itself and later ones.
const CONSOLE_LAYERS: [&str; 9] =
    ["guard", "pages", "api", "exchange", "changes", "sessions", "files", "format", "error"];

/// The layers of `database/src/statement/copy`, from the top. Each may import only itself and later ones.
const COPY_LAYERS: [&str; 7] =
    ["copy_in", "schedule_file", "storing", "conversion", "commands", "export", "formats"];

/// The layers of `queries/projection/src`, from the top. Each may import only itself and later ones.
const PROJECTION_LAYERS: [&str; 16] = [
    "projections",
    "verify",
    "past",
    "follower",
    "uncommitted",
    "verdict",
    "fold",
    "violations",
    "lookup",
    "history",
    "rules",
    "statistics",
    "store",
    "packed",
    "layout",
    "resources",
];

/// The layers of `files/sheets/src`, from the top. Each may import only itself and later ones.
const SHEETS_LAYERS: [&str; 11] = [
    "rows", "checks", "columns", "headings", "report", "tables", "formats", "cells", "options",
    "budget", "error",
];

/// The calls that send commands to the shards, which only the layer `transaction` may contain.
const SUBMITTING_CALLS: [&str; 6] = [
    "node.begin(",
    "node().begin(",
    "node.execute",
    "node().execute",
    ".store_computed(",
    "unique_keys::execute(",
];

/// The number of lines in `database/src` that name a variant of `Target`. Lower it when you remove one.
const TABLE_NAMING_LINES_MAX: usize = 37;

/// The directories of `database/src` that all writes share, and that name no such variant.
const SHARED_WRITE_PATH: [&str; 3] = ["session", "statement/write", "transaction"];

/// The workspace crates that each test or benchmark crate may depend on. The black-box tests link no product code.
const TOOLS_MAY_USE: &[(&str, &[&str])] = &[
    ("tests", &[]),
    (
        "tests/simulation",
        &[
            "rotabase-engine",
            "rotabase-backup",
            "rotabase-raft",
            "rotabase-queries",
            "rotabase-planning",
            "rotabase-database",
            "rotabase-tests",
        ],
    ),
    (
        "tests/fuzz",
        &[
            "rotabase-database",
            "rotabase-engine",
            "rotabase-queries",
            "rotabase-raft",
            "rotabase-sheets",
            "rotabase-ssim",
            "rotabase-wire",
        ],
    ),
    ("tests/model", &["rotabase-engine"]),
    ("tests/size", &[]),
    ("tests/unify", &[]),
    ("benches", &["rotabase-tests"]),
];

/// The crates that may use each external library, and the path prefixes that reveal its use.
const HOMES: &[(&[&str], &[&str])] = &[
    (&["engine"], &["rocksdb::"]),
    (&["raft"], &["openraft::"]),
    (&["queries/sql"], &["sqlparser::"]),
    (&["engine/backup"], &["object_store::", "zstd::"]),
    (&["database"], &["tokio_postgres::"]),
    (&["files/sheets"], &["calamine::", "cfb::", "quick_xml::", "zip::"]),
    (&["console"], &["maud::", "tower_http::", "rust_xlsxwriter::"]),
    (&["console", "server"], &["axum::"]),
    (&["wire"], &["pgwire::", "postgres_protocol::"]),
    (&["server"], &["clap::"]),
];

/// The calls that block their thread, and the only paths in the asynchronous crates that may contain them. The code at
/// these paths runs on a thread of its own, is offloaded, or runs before a node serves.
/// See "Threads" in `docs/internals/failures.md`.
const BLOCKING_CALLS: &[(&[&str], &[&str])] = &[
    // The load driver paces its requests on a blocking thread.
    (&["thread::sleep"], &["server/src/cli/workload/scale/run.rs"]),
    (&[".blocking_lock", ".blocking_read", ".blocking_write"], &[]),
    // A function that waits runs on a thread that may block.
    (&["std::sync::mpsc"], &["database/src/node/feed_lag.rs"]),
    (&["block_in_place"], &["raft/src/offload.rs", "database/src/node/env.rs"]),
    (
        &["block_on("],
        &[
            "raft/src/cluster/log_repair.rs",
            "raft/src/net/fuzzing.rs",
            "raft/src/replica/storage_suite.rs",
            "raft/src/runtime.rs",
            "database/src/api/blocking.rs",
            "database/src/node/env.rs",
            "database/src/node/owner.rs",
            "database/src/node/replica/repair_source.rs",
            "server/src/cli",
        ],
    ),
    (
        &[".blocking_send(", ".blocking_recv("],
        &[
            "database/src/statement/copy/commands/sink.rs",
            "database/src/statement/copy/conversion/pipeline.rs",
            "database/src/statement/copy/export/ssim.rs",
            "console/src/exchange/workbook_writer.rs",
        ],
    ),
    (
        &["Condvar"],
        &[
            "raft/src/feed/mod.rs",
            "database/src/node/advisory_locks.rs",
            "database/src/node/watch.rs",
        ],
    ),
    (
        &["sync_all", "sync_data", "sync_directory("],
        &[
            "database/src/api/backup/promotion.rs",
            "database/src/api/backup/restore.rs",
            "database/src/node/cluster/log_repair.rs",
            "database/src/node/cluster/repair_directories.rs",
            "database/src/node/creation.rs",
            "database/src/node/replica/seeding.rs",
            "database/src/node/roles/mod.rs",
            "database/src/node/tls/cluster_key.rs",
            "server/src/cli",
        ],
    ),
];

/// The maximum length of a Rust file in lines. `MODULE_LINES_MAX` applies to JavaScript modules.
const FILE_LINES_MAX: usize = 1000;
const MODULE_LINES_MAX: usize = 400;

/// Browser APIs that interpret strings as markup or code. They are forbidden, so that data is always rendered as text.
const MARKUP: &[&str] =
    &["innerHTML", "outerHTML", "insertAdjacentHTML", "document.write", " eval(", "new Function"];

fn root() -> PathBuf {
    Path::new(&std::env::var("CARGO_MANIFEST_DIR").expect("cargo sets this variable"))
        .parent()
        .expect("a crate of the workspace")
        .to_owned()
}

fn sources(directory: &Path, found: &mut Vec<PathBuf>) {
    files(directory, &["rs"], found);
}

fn files(directory: &Path, kinds: &[&str], found: &mut Vec<PathBuf>) {
    let Ok(entries) = std::fs::read_dir(directory) else { return };
    for entry in entries.map(|entry| entry.expect("a readable directory").path()) {
        if entry.is_dir() {
            files(&entry, kinds, found);
        } else if entry.extension().is_some_and(|it| kinds.iter().any(|kind| it == *kind)) {
            found.push(entry);
        }
    }
    found.sort();
}

fn sources_of(crate_name: &str) -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    sources(&root().join(crate_name).join("src"), &mut found);
    assert!(!found.is_empty(), "{crate_name} has sources");
    found
        .into_iter()
        .map(|path| (path.clone(), std::fs::read_to_string(path).expect("UTF-8")))
        .collect()
}

#[test]
fn dependencies_point_one_way() {
    for (name, may_use) in MAY_USE.iter().chain(TOOLS_MAY_USE) {
        let manifest =
            std::fs::read_to_string(root().join(name).join("Cargo.toml")).expect("a manifest");
        let dependencies = manifest.split("[dev-dependencies]").next().unwrap_or_default();
        for line in dependencies.lines() {
            let dependency = line.split(['.', ' ', '=']).next().unwrap_or_default();
            let allowed = !dependency.starts_with("rotabase") || may_use.contains(&dependency);
            assert!(allowed, "{name} must not depend on {dependency}");
        }
    }
}

/// A rule in `MAY_USE` cannot permit a dependency that points upward in the directory tree.
#[test]
fn dependency_rules_follow_the_directories() {
    let manifest = std::fs::read_to_string(root().join("Cargo.toml")).expect("a manifest");
    let layer = |directory: &str| {
        let layer = CRATE_LAYERS.iter().position(|it| Path::new(directory).starts_with(it));
        layer.unwrap_or_else(|| panic!("{directory} is in no layer"))
    };
    for (directory, may_use) in MAY_USE {
        for dependency in *may_use {
            let declaration = format!("{dependency} = {{ path = \"");
            let rest = manifest.lines().find_map(|line| line.strip_prefix(&declaration));
            let (used, _) = rest.and_then(|it| it.split_once('"')).expect("a workspace crate");
            assert!(layer(used) >= layer(directory), "{directory} depends upward on {used}");
        }
    }
}

#[test]
fn every_crate_has_a_dependency_rule() {
    let manifest = std::fs::read_to_string(root().join("Cargo.toml")).expect("a manifest");
    let members = manifest.lines().find(|line| line.starts_with("members")).expect("a workspace");
    for member in members.split('"').skip(1).step_by(2) {
        let has_rule = MAY_USE.iter().chain(TOOLS_MAY_USE).any(|(name, _)| *name == member);
        assert!(has_rule, "{member} is missing from MAY_USE");
    }
}

/// The crates for SSIM and for sheets convert between bytes and rows. Their callers do the I/O.
#[test]
fn file_format_crates_use_only_domain_types() {
    for (path, text) in ["files/ssim", "files/sheets"].into_iter().flat_map(sources_of) {
        let text = text.replace("rotabase_engine::schedule", "");
        for word in ["rotabase_engine::", "std::fs", "std::net"] {
            assert!(!text.contains(word), "{} names {word}", path.display());
        }
    }
}

#[test]
fn external_libraries_are_confined_to_their_crates() {
    for (name, _) in MAY_USE {
        for (path, text) in sources_of(name) {
            for (home, words) in HOMES.iter().filter(|(home, _)| !home.contains(name)) {
                for word in *words {
                    assert!(
                        !text.contains(word),
                        "{} names {word}, which belongs to {home:?}",
                        path.display()
                    );
                }
            }
        }
    }
    for (path, text) in sources_of("engine") {
        let at_home = path.parent().is_some_and(|it| it.ends_with("db"));
        assert!(
            at_home || !text.contains("rocksdb::"),
            "{} names rocksdb; only db does",
            path.display()
        );
    }
}

#[test]
fn database_layers_import_downward() {
    for (path, text) in sources_of("database").iter().filter(|(path, _)| !path.ends_with("lib.rs"))
    {
        let within: Vec<_> =
            path.strip_prefix(root().join("database/src")).expect("a source").iter().collect();
        let layer = DATABASE_LAYERS.iter().position(|layer| within[0] == *layer);
        let layer = layer.unwrap_or_else(|| panic!("{} is in no layer", path.display()));
        // Unit tests may use any layer.
        let text = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        let code: String =
            text.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
        for rest in code.split("crate::").skip(1).filter(|_| layer > 0) {
            let module = rest.split(|it: char| !it.is_alphanumeric() && it != '_').next();
            let is_below = module.is_some_and(|it| DATABASE_LAYERS[layer..].contains(&it));
            assert!(is_below, "{} imports crate::{}", path.display(), module.unwrap_or_default());
        }
        let to_root = "super::".repeat(within.len() - usize::from(path.ends_with("mod.rs")));
        assert!(
            !code.contains(&format!("use {to_root}")),
            "{} leaves its layer with super",
            path.display()
        );
        let code: String = code.split_whitespace().collect();
        for call in SUBMITTING_CALLS.iter().filter(|_| within[0] != "transaction") {
            assert!(!code.contains(call), "{} bypasses submit with {call}", path.display());
        }
    }
}

/// A table's rules belong in its module under `queries/executor/src/tables`, behind `Target` and `WriteRules`.
#[test]
fn shared_code_names_no_writable_table() {
    let names_table = |line: &&str| {
        line.match_indices("Target::").any(|(at, path)| {
            let mut variant = line[at + path.len()..].chars();
            !line[..at].ends_with(char::is_alphanumeric)
                && variant.next().is_some_and(|it| it == '*' || it == '{' || it.is_uppercase())
                && !variant.next().is_some_and(char::is_uppercase)
        })
    };

    let (source, mut total) = (root().join("database/src"), 0);
    for (path, text) in sources_of("database") {
        let lines = text.lines().filter(names_table).count();
        let is_shared = SHARED_WRITE_PATH.iter().any(|it| path.starts_with(source.join(it)));
        assert!(lines == 0 || !is_shared, "{} names a table; use its rules", path.display());
        total += lines;
    }
    assert!(total <= TABLE_NAMING_LINES_MAX, "{total} lines name a table; use its rules");
}

/// Returns the code of each module below a crate's root by its path, without comments and unit tests.
fn modules_of(crate_name: &str) -> BTreeMap<Vec<String>, String> {
    let mut modules = BTreeMap::new();
    for (path, text) in sources_of(crate_name).iter().filter(|it| !it.0.ends_with("lib.rs")) {
        let path = path
            .strip_prefix(root().join(crate_name).join("src"))
            .expect("a source")
            .with_extension("");
        let names = path.iter().map(|it| it.display().to_string()).filter(|it| it != "mod");
        let text = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        let code = text.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
        modules.insert(names.collect(), code);
    }
    modules
}

/// Returns the paths from the crate's root that the code of `module` names with `crate` or `super`.
fn named_paths(module: &[String], code: &str) -> Vec<Vec<String>> {
    let mut paths = Vec::new();
    for (at, _) in code.match_indices("crate::").chain(code.match_indices("super::")) {
        let end = code[at..].find(|it: char| !it.is_alphanumeric() && !"_:".contains(it));
        let (prefix, rest) = code[at..].split_at(end.unwrap_or_default());
        let group = rest.strip_prefix('{').and_then(|it| it.split(';').next()).unwrap_or_default();
        for item in
            group.split([',', '}']).map(str::trim).filter(|it| group.is_empty() || !it.is_empty())
        {
            let mut path = module.to_vec();
            for name in format!("{prefix}{item}").split("::") {
                match name {
                    "crate" => path.clear(),
                    "super" => _ = path.pop(),
                    _ => path.push(name.to_owned()),
                }
            }
            paths.push(path);
        }
    }
    paths
}

#[test]
fn console_modules_import_downward_and_form_no_cycle() {
    assert_layered("console", &[], &CONSOLE_LAYERS);
}

#[test]
fn copy_modules_import_downward_and_form_no_cycle() {
    assert_layered("database", &["statement", "copy"], &COPY_LAYERS);
}

#[test]
fn projection_layers_import_downward() {
    assert_imports_downward("queries/projection", &PROJECTION_LAYERS);
}

#[test]
fn sheets_layers_import_downward() {
    assert_imports_downward("files/sheets", &SHEETS_LAYERS);
}

/// Calling a method needs no import, so a lower layer could use one that an upper layer has added to its type.
#[test]
fn sheets_types_have_their_methods_in_their_own_layer() {
    let (mut declared, mut implemented) = (BTreeSet::new(), BTreeSet::new());
    for (path, text) in sources_of("files/sheets") {
        let within = path.strip_prefix(root().join("files/sheets/src")).expect("a source");
        let layer = within.iter().next().expect("a file name").display().to_string();
        let entry = |text: &str| {
            let name = text.split(|it: char| !it.is_alphanumeric()).next().unwrap_or_default();
            (name.to_owned(), layer.clone())
        };
        for line in text.lines().map(str::trim_start).filter(|line| !line.starts_with("//")) {
            if line.starts_with("impl ") || line.starts_with("impl<") {
                // The line ends with `Type {` or `Type<'a, T> {`.
                let head = line.trim_end_matches([' ', '{', '}']);
                let head =
                    head.rsplit_once('<').filter(|_| head.ends_with('>')).map_or(head, |it| it.0);
                implemented.extend(head.rsplit([' ', ':']).next().map(entry));
            } else if let Some((_, rest)) = line.split_once("struct ").or(line.split_once("enum "))
            {
                declared.insert(entry(rest));
            }
        }
    }
    for (name, layer) in implemented.difference(&declared) {
        let home = declared.iter().find(|(other, _)| other == name);
        assert!(home.is_none(), "{layer} adds methods to {home:?}");
    }
}

/// Checks the imports among the `layers` of a crate. The modules within a layer may import each other.
fn assert_imports_downward(crate_name: &str, layers: &[&str]) {
    let layer = |path: &[String]| {
        let layer = layers.iter().position(|layer| path[0] == *layer);
        layer.unwrap_or_else(|| panic!("{} is in no layer", path.join("::")))
    };
    // Unit tests may use any layer.
    let mut modules = modules_of(crate_name);
    modules.retain(|path, _| !path.iter().any(|name| name.ends_with("tests")));
    for (module, code) in &modules {
        let own = layer(module);
        for path in named_paths(module, code) {
            assert!(layer(&path) >= own, "{module:?} imports {path:?}");
        }
    }
}

/// The network calls the checks of data directories, which reach it only through their own traits.
#[test]
fn trust_does_not_import_the_network() {
    for (module, code) in modules_of("raft").iter().filter(|(module, _)| module[0] == "trust") {
        for path in named_paths(module, code) {
            assert!(path[0] != "net", "{module:?} imports {path:?}");
        }
    }
}

/// Checks the imports among the modules below the module `parent`, whose children are the `layers`.
fn assert_layered(crate_name: &str, parent: &[&str], layers: &[&str]) {
    let is_inside = |path: &[String]| path.len() > parent.len() && path[..parent.len()] == *parent;
    let mut modules = modules_of(crate_name);
    modules.retain(|path, _| is_inside(path));
    assert!(!modules.is_empty(), "{parent:?} has submodules");
    let layer = |path: &[String]| {
        let layer = layers.iter().position(|layer| path[parent.len()] == *layer);
        layer.unwrap_or_else(|| panic!("{} is in no layer", path.join("::")))
    };
    let mut imports = BTreeMap::new();
    for (module, code) in &modules {
        // A module depends on its submodules, so they must not import its own items.
        let mut used: BTreeSet<_> = modules.keys().filter(|it| it.starts_with(module)).collect();
        for path in named_paths(module, code).into_iter().filter(|it| is_inside(it)) {
            assert!(layer(&path) >= layer(module), "{module:?} imports {path:?}");
            used.extend(modules.keys().rfind(|it| path.starts_with(it)));
        }
        used.remove(module);
        imports.insert(module, used);
    }
    // Only the modules in a cycle, and those that import them, never become leaves.
    while let Some(leaf) = imports.iter().find(|it| it.1.is_empty()).map(|it| *it.0) {
        imports.remove(leaf);
        for used in imports.values_mut() {
            used.remove(leaf);
        }
    }
    assert!(imports.is_empty(), "these imports contain a cycle: {imports:#?}");
}

/// A literal address would leave the request's scenario, and a second COMMIT would bypass the check of the preview.
#[test]
fn console_builds_links_and_commits_in_one_place() {
    let homes = [
        (
            ["format", "address"],
            &["Redirect::", "href=\"/", "href={ \"/", "action=\"/", "action={ \"/"][..],
        ),
        (["changes", "save"], &["\"COMMIT"]),
    ];
    for (module, code) in modules_of("console") {
        for (home, words) in homes.iter().filter(|(home, _)| module != home) {
            let word = words.iter().find(|word| code.contains(**word));
            assert!(word.is_none(), "{module:?} has {word:?}, which belongs to {home:?}");
        }
    }
}

/// The embeddable library must not depend on server libraries or accept client connections.
#[test]
fn database_crate_has_no_server_code() {
    let manifest = root().join("database/Cargo.toml");
    let manifest = std::fs::read_to_string(manifest).expect("a manifest");
    for library in ["axum", "clap", "pgwire", "socket2", "toml"] {
        assert!(!manifest.contains(&format!("\n{library}.")), "the database links {library}");
    }
    for (path, text) in sources_of("database") {
        // Only the cluster module listens, for connections between nodes.
        let is_for_nodes = path.components().any(|it| it.as_os_str() == "cluster");
        for word in ["TcpListener", "UnixListener", "UnixStream"] {
            assert!(is_for_nodes || !text.contains(word), "{} names {word}", path.display());
        }
    }
}

#[test]
fn schedule_module_does_not_use_storage() {
    for (path, text) in sources_of("engine") {
        if path.components().any(|it| it.as_os_str() == "schedule") {
            for word in ["crate::db", "crate::log", "crate::writer", "std::fs", "std::time"] {
                assert!(!text.contains(word), "{} names {word}", path.display());
            }
        }
    }
}

#[test]
fn only_the_projection_crate_decodes_its_keys() {
    let readers =
        ["queries/executor", "queries/sql", "files/merge", "planning", "database", "console"];
    for (path, text) in readers.into_iter().flat_map(sources_of) {
        for word in ["Fields(key", "Fields(&key", "Fields::at(key", "Fields::at(&key"] {
            assert!(!text.contains(word), "{} decodes a key; use `encoded`", path.display());
        }
    }
}

/// The values crate must not reference relations, snapshots or plans.
#[test]
fn values_crate_does_not_use_relations() {
    for (path, text) in sources_of("queries/values") {
        // The examples in its documentation import the crate itself.
        let text = text.replace("rotabase_values", "").replace("rotabase_calendar", "");
        for word in ["rotabase_", "Snapshot", "Relation", "Projection", "PlanNode", "ExecContext"] {
            assert!(!text.contains(word), "{} names {word}", path.display());
        }
    }
}

#[test]
fn time_and_randomness_are_passed_in() {
    let read_side = MAY_USE
        .iter()
        .map(|(name, _)| *name)
        .filter(|it| ["planning", "files", "queries"].iter().any(|top| it.starts_with(top)));
    for name in read_side.chain(["engine", "raft"]) {
        for (path, text) in sources_of(name) {
            // tokio's clock is allowed, because the simulation controls it.
            let text = text.replace("tokio::time::Instant::now", "");
            for word in
                ["SystemTime::now", "Instant::now", "Uuid::new_v4", "Uuid::now_v7", "getrandom::"]
            {
                assert!(!text.contains(word), "{} names {word}", path.display());
            }
        }
    }
}

/// Clippy forbids an `await` under a blocking lock. Without `block_on`, a lock's holder therefore cannot wait for the
/// runtime.
#[test]
fn blocking_calls_stay_off_runtime_workers() {
    for (path, text) in
        ["raft", "database", "console", "wire", "server"].into_iter().flat_map(sources_of)
    {
        let text = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        let code: String =
            text.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
        for (calls, homes) in BLOCKING_CALLS {
            let is_home = homes.iter().any(|home| path.starts_with(root().join(home)));
            let call = calls.iter().find(|call| !is_home && code.contains(**call));
            assert!(call.is_none(), "{} may block a worker with {call:?}", path.display());
        }
    }
}

/// The directories whose tasks and threads all belong to one statement.
const STATEMENT_DIRECTORIES: [&str; 2] = ["database/src/statement/", "queries/executor/"];

/// The other files that spawn without naming a supervisor, each with the number of such calls and the reason.
const UNSUPERVISED_SPAWNS: &[(&str, usize, &str)] = &[
    ("console/src/changes/disconnect.rs", 1, "part of a request"),
    ("console/src/sessions/work.rs", 2, "part of a request"),
    ("database/src/api/database.rs", 1, "part of a call, like a statement"),
    ("database/src/api/embedded/connection.rs", 1, "a client connection"),
    ("database/src/api/embedded/read_model.rs", 1, "a timer"),
    ("database/src/node/feed_lag.rs", 1, "part of a statement"),
    ("database/src/node/owner.rs", 1, "only opens and closes the database"),
    ("database/src/node/panic_handler.rs", 1, "implements supervision"),
    ("database/src/node/running.rs", 1, "part of a statement"),
    ("database/src/transaction/unique_keys.rs", 1, "part of a statement"),
    ("engine/src/supervision.rs", 1, "implements supervision"),
    ("raft/src/runtime.rs", 2, "implements supervision"),
    ("server/src/cli/check/supervisor.rs", 1, "starts a process, and waits for it"),
    ("server/src/cli/demo/child.rs", 1, "starts a process, which the demo polls"),
    ("server/src/cli/signals.rs", 1, "reads standard input before a database is open"),
    ("server/src/cli/workload/scale/run.rs", 3, "the clients and the pacer of a load test"),
    ("wire/src/server.rs", 1, "a client connection"),
];

/// A panic in a task or thread without a supervisor would leave the node running without that work.
/// See "Panics" in `docs/internals/failures.md`.
#[test]
fn background_work_is_supervised() {
    for (path, text) in MAY_USE.iter().flat_map(|(name, _)| sources_of(name)) {
        let path = path.strip_prefix(root()).expect("a source").display().to_string();
        if STATEMENT_DIRECTORIES.iter().any(|directory| path.starts_with(directory)) {
            continue;
        }
        let text = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        let code: String = text.split_whitespace().collect();
        let calls = code.match_indices("::spawn(").chain(code.match_indices(".spawn("));
        let unsupervised = calls.filter(|(at, call)| {
            let (before, argument) = (&code[..*at], &code[at + call.len()..]);
            // The raft crate's runtime supervises its tasks, and a scope passes panics to its caller.
            let is_raft = path.starts_with("raft/") && before.ends_with("runtime");
            let wrapper = argument.split(['(', ')']).next().unwrap_or_default();
            !(is_raft || before.ends_with("scope") || wrapper.contains("supervis"))
        });
        let allowed = UNSUPERVISED_SPAWNS.iter().find(|it| it.0 == path).map_or(0, |it| it.1);
        assert_eq!(unsupervised.count(), allowed, "spawns without a supervisor in {path}");
    }
}

/// Product code refers to an SQLSTATE by its constant. Test expectations may spell out the code.
/// Returns the path and the name of each unsigned constant of a crate, outside its tests.
fn unsigned_constants(crate_name: &str) -> Vec<(String, String)> {
    let mut constants = Vec::new();
    for (path, text) in sources_of(crate_name) {
        let path = path.strip_prefix(root()).expect("a workspace file").display().to_string();
        if path.contains("tests") {
            continue;
        }
        for line in text.lines().take_while(|line| !line.ends_with("mod tests {")) {
            let words: Vec<_> =
                line.split_whitespace().skip_while(|it| it.starts_with("pub")).collect();
            if let ["const", name, "usize" | "u64" | "u32" | "u16", ..] = words[..] {
                constants.push((path.clone(), name.trim_end_matches(':').to_owned()));
            }
        }
    }
    constants
}

#[test]
fn simulation_can_shrink_every_threshold() {
    const LIST: &str = "tests/simulation/fixed_constants.txt";
    let crates = ["engine", "engine/backup", "raft", "queries/projection"];
    let mut unlisted: Vec<_> = crates.into_iter().flat_map(unsigned_constants).collect();
    let list = std::fs::read_to_string(root().join(LIST)).expect("the list exists");
    for line in list.lines().filter(|line| !line.starts_with('#')) {
        let words: Vec<_> = line.split_whitespace().collect();
        let Some((start, names)) = words.split_first() else { continue };
        let is_covered = |(path, name): &mut (String, String)| {
            path.starts_with(start) && (names.is_empty() || names.contains(&name.as_str()))
        };
        let covered: BTreeSet<_> =
            unlisted.extract_if(.., is_covered).map(|(_, name)| name).collect();
        assert!(covered.len() >= names.len().max(1), "{LIST} has an outdated line: {line}");
    }
    assert!(
        unlisted.is_empty(),
        "declare each as a `Threshold`, or add it to {LIST}: {unlisted:?}"
    );
}

#[test]
fn sqlstates_are_defined_in_one_table() {
    const TABLE: &str = "queries/values/src/error.rs";
    for (name, _) in MAY_USE {
        for (path, text) in sources_of(name).iter().filter(|(path, _)| !path.ends_with(TABLE)) {
            let has_literal = text.contains("SqlState(");
            assert!(!has_literal, "{} must use an SqlState constant from {TABLE}", path.display());
        }
    }
}

#[test]
fn files_are_short() {
    for (name, _) in MAY_USE {
        for (path, text) in sources_of(name) {
            let lines = text.lines().count();
            assert!(lines <= FILE_LINES_MAX, "{} has {lines} lines", path.display());
        }
    }
}

/// Browsers run the files in `assets/` with the privileges of the logged-in role.
#[test]
fn console_assets_use_no_raw_markup_or_external_hosts() {
    let mut found = Vec::new();
    files(&root().join("console/assets"), &["js", "css", "svg"], &mut found);
    assert!(!found.is_empty(), "the console has files for browsers");
    for path in found {
        let (text, path) = (std::fs::read_to_string(&path).expect("UTF-8"), path.display());
        for word in MARKUP {
            assert!(!text.contains(word), "{path} has {word}");
        }
        // XML namespace names look like URLs but are never fetched.
        let text = text.replace("http://www.w3.org/", "");
        for (place, _) in text.match_indices("://") {
            let host = text[place + 3..].chars().next();
            assert!(!host.is_some_and(char::is_alphanumeric), "{path} names another host");
        }
    }
    let mut modules = Vec::new();
    files(&root().join("console/assets"), &["js"], &mut modules);
    for path in modules {
        let lines = std::fs::read_to_string(&path).expect("UTF-8").lines().count();
        assert!(lines <= MODULE_LINES_MAX, "{} has {lines} lines", path.display());
    }
    for (path, text) in sources_of("console") {
        assert!(!text.contains("PreEscaped"), "{} shows text as markup", path.display());
    }
}

/// Several checkouts may share a target directory, and Cargo reuses a binary across them while the sources match. A
/// binary must therefore not embed the path at which it was compiled.
#[test]
fn manifest_directory_is_read_at_run_time() {
    let mut found = Vec::new();
    let crates = MAY_USE.iter().map(|(name, _)| *name).chain(["benches", "tests"]);
    crates.for_each(|name| sources(&root().join(name), &mut found));
    let word = concat!("env!(\"CARGO_MANIFEST", "_DIR\")");
    for path in found {
        let text = std::fs::read_to_string(&path).expect("UTF-8");
        assert!(!text.contains(word), "{} depends on its compile-time path", path.display());
    }
}

/// `scripts/test_selection.sh` reads the reasons, and skips every test whose name contains that of a skipped test.
#[test]
fn ignored_tests_have_a_known_reason_and_a_distinct_name() {
    let mut found = Vec::new();
    for name in CRATE_LAYERS.into_iter().chain(["benches", "tests"]) {
        sources(&root().join(name), &mut found);
    }
    let mut tests = Vec::new();
    for path in found {
        let (mut is_test, mut reason) = (false, None);
        for line in std::fs::read_to_string(path).expect("UTF-8").lines().map(str::trim_start) {
            if let Some(rest) = line.strip_prefix("#[ignore") {
                reason = Some(rest.split('"').nth(1).unwrap_or_default().to_owned());
            } else if line == "#[test]" || line.starts_with("#[tokio::test") {
                is_test = true;
            } else if is_test && let Some((_, rest)) = line.split_once("fn ") {
                tests.push((rest.split('(').next().unwrap_or_default().to_owned(), reason.take()));
                is_test = false;
            }
        }
    }
    for (name, reason) in &tests {
        let Some(text) = reason else { continue };
        let need = text.trim_start_matches("slow, ");
        let is_known =
            text == "slow" || need == "needs root" || need.starts_with("needs $SAMPLE_FILES/");
        assert!(is_known, "{name} is ignored for an unknown reason: {text:?}");
        let other = tests.iter().find(|other| other.1 != *reason && other.0.contains(name));
        assert_eq!(other, None, "skipping {name} would skip another test");
    }
}

/// Returns the sources of a crate's library and executables whose tables in its manifest contain `setting`.
fn sources_with(crate_name: &str, setting: &str) -> Vec<(PathBuf, String)> {
    let directory = root().join(crate_name);
    let manifest = std::fs::read_to_string(directory.join("Cargo.toml")).expect("a manifest");
    let mut found = Vec::new();
    for table in manifest.split("\n[").filter(|table| table.lines().any(|line| line == setting)) {
        let is_selected = |path: &Path| match table.split_once("\npath = \"") {
            Some((_, rest)) => path.ends_with(rest.split('"').next().unwrap_or_default()),
            None => !path.starts_with(directory.join("src/bin")),
        };
        found.extend(sources_of(crate_name).into_iter().filter(|(path, _)| is_selected(path)));
    }
    found
}

/// With `test = false`, Cargo would never run an inline test, or shrink a limit for one.
#[test]
fn crates_without_a_test_build_have_no_inline_tests() {
    let crates = MAY_USE.iter().chain(TOOLS_MAY_USE);
    let sources: Vec<_> = crates.flat_map(|(name, _)| sources_with(name, "test = false")).collect();
    assert!(!sources.is_empty(), "some crates have no test build");

    for (path, text) in sources {
        for line in text.lines().map(str::trim_start).filter(|line| !line.starts_with("//")) {
            // The text within quotes and after a comment sign is no code.
            let code: String = line.split('"').step_by(2).collect();
            let code = code.split("//").next().unwrap_or_default();
            let is_marked = ["#[", "#![", "cfg!("].iter().any(|it| code.contains(it));
            let mut words = code.split(|it: char| !it.is_alphanumeric() && it != '_');
            let names_test = words.any(|word| ["test", "property_test"].contains(&word));
            assert!(!(is_marked && names_test), "{} has no test build: {line}", path.display());
        }
    }
}

/// With `doctest = false`, Cargo would never compile an example.
#[test]
fn crates_without_doc_tests_have_no_examples() {
    let crates = MAY_USE.iter().chain(TOOLS_MAY_USE);
    for (path, text) in crates.flat_map(|(name, _)| sources_with(name, "doctest = false")) {
        let fences = text.lines().filter_map(|line| {
            let comment = line.trim_start().strip_prefix("//")?.strip_prefix(['/', '!'])?;
            comment.trim_start().strip_prefix("```")
        });
        for language in fences.step_by(2) {
            let is_data = ["text", "json", "sql", "sh", "toml"].contains(&language);
            assert!(is_data, "{} has an example that would never run", path.display());
        }
    }
}

#[test]
fn sources_have_no_todo_markers() {
    for (name, _) in MAY_USE {
        for (path, text) in sources_of(name) {
            for word in ["todo!(", "unimplemented!(", "FIXME"] {
                assert!(!text.contains(word), "{} has {word}", path.display());
            }
        }
    }
}
