//! Runs the scripts in `tests/psql/` on Rotabase and PostgreSQL 15, and compares rows, command tags, notices and
//! errors.

use rotabase_tests::files::in_repository;
use rotabase_tests::postgres::Postgres;
use rotabase_tests::server::Server;
use rotabase_tests::tool::ProgramOutput;

const SCHEMA: &str = include_str!("../../../slt/postgres/schema.sql");

/// psql settings that continue after errors and print them verbosely.
const SETTINGS: &str = "SET timezone = 'UTC';\n\\set ON_ERROR_STOP off\n\\set VERBOSITY verbose\n\\pset tuples_only off\n";

/// Returns the output and error lines, without PostgreSQL's source locations and Rotabase's hints that list relations.
fn said(printed: &ProgramOutput) -> (Vec<&str>, Vec<&str>) {
    let is_both = |line: &&str| {
        !line.starts_with("LOCATION:") && !line.starts_with("HINT:  Available relations ")
    };
    let errors = printed.err.lines().filter(is_both);
    (printed.out.lines().collect(), errors.collect())
}

/// Panics at the first differing line, showing the lines before it.
fn assert_same(ours: &[&str], theirs: &[&str], script: &str) {
    let same = ours.iter().zip(theirs).take_while(|(ours, theirs)| ours == theirs).count();
    if same < ours.len().max(theirs.len()) {
        let shown = |lines: &[&str]| lines[same..lines.len().min(same + 3)].join("\n  ");
        let before = ours[same.saturating_sub(6)..same].join("\n  ");
        let (ours, theirs) = (shown(ours), shown(theirs));
        panic!("{script}, after\n  {before}\nRotabase prints\n  {ours}\nPostgreSQL\n  {theirs}");
    }
}

#[test]
fn psql_output_matches_postgresql() {
    let postgres = Postgres::start();
    let directory = in_repository("tests/psql");
    for script in ["cursors", "truncate", "definitions", "temporary_tables"] {
        let text = std::fs::read_to_string(directory.join(script).with_extension("sql")).unwrap();
        let text = format!("{SETTINGS}{text}");
        let server = Server::start();
        postgres.run(SCHEMA);
        let (ours, theirs) = (server.psql(&text), postgres.psql(&text));
        let (ours, theirs) = (said(&ours), said(&theirs));
        assert_same(&ours.1, &theirs.1, script);
        assert_same(&ours.0, &theirs.0, script);
    }
}
