//! Generates the reference tables from the built server and fails when a page is stale.
//!
//! A comment `<!-- generated: SOURCE -->` marks the table below it. The server supplies the set of rows and every
//! column except the last. The page supplies the order of the rows and their descriptions, so one source can fill
//! several tables. A new row starts with the server's own description. It is added only if its source has one table,
//! because the server does not know the sections of a page.

use std::collections::BTreeMap;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use rotabase_tests::cluster::free_port;
use rotabase_tests::server::{Server, binary};
use rotabase_tests::tool;

use super::page::{Page, files, root};

/// The cells of a table row. The first is the key and the last is the description.
type Row = Vec<String>;

/// The rows of a page's generated tables, by source.
type Sources = BTreeMap<String, Vec<Row>>;

/// Formats a cell as code; an empty cell stays empty.
fn code(text: &str) -> String {
    if text.is_empty() { String::new() } else { format!("`{}`", text.replace('|', "\\|")) }
}

fn render(row: &[String]) -> String {
    format!("| {} |", row.join(" | "))
}

/// Returns the lines of a page with its generated tables brought up to date.
fn regenerate(page: &Page, mut sources: Sources) -> Vec<String> {
    let (mut lines, mut ends) = (Vec::new(), BTreeMap::new());
    let mut source = None;
    for line in &page.lines {
        if let Some(name) = line.strip_prefix("<!-- generated: ") {
            source = Some(name.trim_end_matches(" -->"));
        } else if !line.starts_with('|') {
            source = None;
        }
        match source {
            Some(name) if line.starts_with("| `") => {
                let rows = sources.get_mut(name).unwrap_or_else(|| panic!("no source {name}"));
                let is_same = |row: &Row| line.starts_with(&format!("| {} |", row[0]));
                if let Some(index) = rows.iter().position(is_same) {
                    let mut row = rows.remove(index);
                    row.pop();
                    row.extend(line.rsplit('|').nth(1).map(|cell| cell.trim().to_owned()));
                    lines.push(render(&row));
                }
            }
            _ => lines.push(line.clone()),
        }
        if let Some(name) = source {
            ends.insert(name, lines.len());
        }
    }
    let mut additions = BTreeMap::new();
    for (name, rows) in sources.iter().filter(|(_, rows)| !rows.is_empty()) {
        let end = ends.get(name.as_str());
        let end = end.unwrap_or_else(|| panic!("{} has no table for \"{name}\"", page.name));
        let marker = format!("<!-- generated: {name} -->");
        assert!(
            page.lines.iter().filter(|line| **line == marker).count() == 1,
            "{}: add each of these rows to the section that fits it:\n{}",
            page.name,
            rows.iter().map(|row| render(row)).collect::<Vec<_>>().join("\n")
        );
        additions.insert(*end, rows);
    }
    for (end, rows) in additions.into_iter().rev() {
        lines.splice(end..end, rows.iter().map(|row| render(row)));
    }
    lines
}

fn check(name: &str, sources: Sources) {
    let page = Page::read(name);
    if let Some(problem) = page.check_or_update(&regenerate(&page, sources)) {
        panic!("{problem}");
    }
}

#[test]
#[should_panic(expected = "the section that fits it:\n| `memory` | Bytes. |")]
fn a_new_row_does_not_default_to_the_last_of_several_sections() {
    let lines = ["<!-- generated: settings -->", "", "<!-- generated: settings -->"];
    let page = Page { name: "settings.md".to_owned(), lines: lines.map(str::to_owned).into() };
    let row = vec![code("memory"), "Bytes.".to_owned()];
    regenerate(&page, [("settings".to_owned(), vec![row])].into());
}

/// Runs a query and formats its first `code_cells` columns as code.
fn query(server: &Server, code_cells: usize, sql: &str) -> Vec<Row> {
    let output = server.psql_with(&["-v", "ON_ERROR_STOP=1", "-At", "-F", "\t"], sql);
    let cell = |(index, text): (usize, &str)| {
        if index < code_cells { code(text) } else { text.to_owned() }
    };
    let row = |line: &str| line.split('\t').enumerate().map(cell).collect();
    output.expect_success().lines().map(row).collect()
}

#[test]
fn settings_page_is_current() {
    const SERVER: &str = "SELECT name, default_setting, CASE WHEN needs_restart THEN 'restart' ELSE 'reload' END, \
        description FROM rotabase.settings WHERE name NOT IN (SELECT name FROM pg_settings);";
    const SESSION: &str =
        "SELECT name, boot_val, short_desc FROM pg_settings WHERE name LIKE 'rotabase.%';";
    let server = Server::start();
    let sources = [("server", SERVER), ("session", SESSION)]
        .map(|(name, sql)| (format!("{name} settings"), query(&server, 2, sql)));
    check("docs/reference/settings.md", sources.into());
}

#[test]
fn tables_page_is_current() {
    const TABLES: [&str; 7] = [
        "airports",
        "airplanes",
        "rotations",
        "airplane_rotations",
        "legs",
        "maintenance_periods",
        "ground_time_rules",
    ];
    let server = Server::start();
    let mut sources = Sources::new();
    for table in TABLES {
        let sql = format!(
            "SELECT column_name, udt_name, col_description('{table}'::regclass, ordinal_position::int) \
             FROM information_schema.columns WHERE table_schema = 'public' AND table_name = '{table}';"
        );
        sources.insert(format!("columns of {table}"), query(&server, 2, &sql));
    }
    let sql = format!(
        "SELECT replace(table_schema || '.' || table_name, 'public.', ''), \
                string_agg('`' || column_name || ' ' || regexp_replace(udt_name, '^_(.*)', '\\1[]') || '`', ', ' \
                           ORDER BY ordinal_position), '' \
         FROM information_schema.columns WHERE table_schema IN ('public', 'rotabase') \
         AND table_name NOT IN ('{}') GROUP BY 1 ORDER BY 1;",
        TABLES.join("', '")
    );
    sources.insert("views".to_owned(), query(&server, 1, &sql));
    check("docs/reference/tables.md", sources);
}

#[test]
fn events_page_is_current() {
    let mut newest = BTreeMap::new();
    for file in files(&root().join("engine/tests/golden")) {
        let name = file.file_name().unwrap().to_str().unwrap();
        let (event, version) = name.split_once(".v").expect("a name like LegAdded.v1");
        let known: &mut u16 = newest.entry(code(event)).or_default();
        *known = version.parse::<u16>().expect("a schema version").max(*known);
    }
    let rows = newest.into_iter().map(|(event, it)| vec![event, it.to_string(), String::new()]);
    check("docs/reference/events.md", [("events".to_owned(), rows.collect())].into());
}

#[test]
fn metrics_page_is_current() {
    // Some metrics appear only on a cluster node, with a certificate, after an error, or after a backup.
    let data = tempfile::tempdir().unwrap();
    rotabase_tests::certificates::make(data.path(), "ca", "node");
    let settings = "tls_certificate = 'node.crt'\ntls_key = 'node.key'";
    std::fs::write(data.path().join("rotabase.toml"), settings).unwrap();
    rotabase_tests::command::init(data.path(), 1);
    let server = Server::start_on(data.path(), &["--peer", &format!("127.0.0.1:{}", free_port())]);
    assert!(!server.psql("SELECT 1/0;").success);
    let backups = tempfile::tempdir().unwrap();
    let mut backup = Command::new(binary());
    backup.args(["backup", "--from", &server.conninfo(), "--to"]).arg(backups.path());
    tool::run(&mut backup, "").expect_success();

    let (_, text) = server.http("/metrics");
    let row = |declaration: &str| {
        let (name, kind) = declaration.split_once(' ').expect("a name and a type");
        let after = |prefix: String| text.lines().find_map(|line| line.strip_prefix(&prefix));
        let label = after(format!("{name}{{")).and_then(|labels| labels.split('=').next());
        let help = after(format!("# HELP {name} ")).unwrap_or_default();
        vec![code(name), kind.to_owned(), code(label.unwrap_or_default()), help.to_owned()]
    };
    let rows = text.lines().filter_map(|line| line.strip_prefix("# TYPE ")).map(row).collect();
    check("docs/reference/metrics.md", [("metrics".to_owned(), rows)].into());
}

/// Returns the entries of one section of `--help` output, each as a name and a description.
fn help_entries(help: &str, section: &str) -> Vec<(String, String)> {
    let lines = help.lines().skip_while(|line| *line != section).skip(1);
    let mut entries: Vec<(String, String)> = Vec::new();
    for line in lines.take_while(|line| line.is_empty() || line.starts_with(' ')) {
        let text = line.trim();
        // Names are indented by at most six spaces, and wrapped descriptions by more.
        if text.is_empty() || line.starts_with("       ") {
            entries.last_mut().expect("a name comes first").1.extend([" ", text]);
        } else {
            let (name, description) = text.split_once("  ").unwrap_or((text, ""));
            entries.push((name.to_owned(), description.to_owned()));
        }
    }
    entries.retain(|(name, _)| !["help", "-h, --help", "-V, --version"].contains(&name.as_str()));
    entries
}

fn help(command: &str) -> String {
    let mut program = Command::new(binary());
    // The usage lines contain the program's name, and `ROTABASE` can name a file with another one.
    program.arg0("rotabase").args(command.split(' ').skip(1)).arg("--help");
    tool::run(&mut program, "").expect_success()
}

/// Returns the rows of a command and its subcommands.
fn command_rows(command: &str, summary: &str) -> Vec<Row> {
    let help = help(command);
    let usage = help.lines().find_map(|line| line.strip_prefix("Usage: ")).expect("a usage line");
    let mut rows = vec![vec![code(usage), summary.trim().to_owned()]];
    for (name, summary) in help_entries(&help, "Commands:") {
        rows.extend(command_rows(&format!("{command} {name}"), &summary));
    }
    rows
}

fn option_rows(command: &str) -> Vec<Row> {
    let mut rows = Vec::new();
    for (name, text) in help_entries(&help(command), "Options:") {
        let tag = |tag: &str| {
            let value = text.split_once(tag).and_then(|(_, rest)| rest.split([']', '=']).next());
            let value = value.unwrap_or_default().trim();
            // A default with spaces is a description, not a literal value.
            if value.contains(' ') { value.to_owned() } else { code(value) }
        };
        rows.push(vec![code(&name), tag("[default:"), tag("[env:"), text.trim().to_owned()]);
    }
    rows
}

#[test]
fn command_line_page_is_current() {
    let sources = [
        ("commands".to_owned(), command_rows("rotabase", "")),
        ("options of rotabase start".to_owned(), option_rows("rotabase start")),
    ];
    check("docs/reference/command-line.md", sources.into());
}
