//! Tries every PostgreSQL keyword in every position where an identifier can appear. The column names or the SQLSTATE
//! must match PostgreSQL 15.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use rotabase_test_size::sized;
use rotabase_tests::client::connect;
use rotabase_tests::postgres::Postgres;
use rotabase_tests::server::Server;
use tokio_postgres::Client;

const SCHEMA: &str = include_str!("../../../slt/postgres/schema.sql");

/// Statement templates, with `?` in place of the keyword.
const PLACES: &[&str] = &[
    "SELECT 1 AS ?",
    "SELECT 1 ?",
    "SELECT 1 ?, 2 ?",
    "SELECT 'a' ?",
    "SELECT 1::int ?",
    "SELECT count(*) ?",
    "SELECT (SELECT 1 ?) AS ?",
    "SELECT code ? FROM airports",
    "SELECT code AS ? FROM airports",
    "SELECT code IS NULL ? FROM airports ORDER BY 1",
    "SELECT CASE WHEN true THEN 1 END ?",
    "SELECT 1 ? UNION SELECT 2",
    "SELECT a.? FROM (SELECT 1 AS ?) a",
    "SELECT ? FROM (SELECT 1 AS ?) a",
    "SELECT ?, 2 FROM (SELECT 1 AS ?) a",
    "SELECT ? AS x, ? + 1, - ?, ?::text, coalesce(?, 1), (?) FROM (SELECT 1 AS ?) a",
    "SELECT 1 FROM (SELECT 1 AS ?) a WHERE ? = 1 AND ? IS NOT NULL",
    "SELECT 1 FROM (SELECT 1 AS ?) a WHERE 1 IN (?, 2) OR ? BETWEEN 1 AND ?",
    "SELECT 1 FROM (SELECT 1 AS ?) a GROUP BY ? ORDER BY ? DESC",
    "SELECT max(?) OVER (PARTITION BY ? ORDER BY ?) FROM (SELECT 1 AS ?) a",
    "SELECT ?.code FROM airports ?",
    "SELECT ?.* FROM airports AS ?",
    "SELECT 1 FROM airports ?",
    "SELECT 1 FROM airports AS ? WHERE true",
    "SELECT 1 FROM airports ? WHERE true",
    "SELECT 1 FROM airports ?, legs",
    "SELECT 1 FROM airports ? JOIN legs ON true",
    "SELECT 1 FROM airports a JOIN legs ? ON ?.carrier = a.code",
    "SELECT 1 FROM airports a LEFT JOIN (legs ? JOIN airports b ON ?.carrier = b.code) ON true",
    "SELECT 1 FROM (SELECT 1) ?",
    "SELECT 1 FROM (SELECT 1) AS ?, legs",
    "SELECT * FROM airports AS a (?)",
    "SELECT * FROM airports a (b, ?)",
    "SELECT * FROM generate_series(1, 2) AS a (?)",
    "SELECT * FROM generate_series(1, 2) ?",
    "SELECT * FROM (SELECT 1 AS ?) a JOIN (SELECT 1 AS ?) b USING (?)",
    "SELECT * FROM unnest(ARRAY[1]) WITH ORDINALITY AS ? (a, b)",
    "WITH ? AS (SELECT 1) SELECT * FROM ?",
    "WITH a AS (SELECT 1), ? AS (SELECT 2) TABLE ?",
    "WITH a (?) AS (SELECT 1) SELECT ? FROM a",
    "SELECT sum(1) OVER ? FROM airports WINDOW ? AS ()",
    "SELECT sum(1) OVER (? ORDER BY code) FROM airports WINDOW ? AS ()",
    "UPDATE airports ? SET code = code",
    "UPDATE airports AS ? SET code = ?.code",
    "DELETE FROM airports ?",
    "DELETE FROM airports AS ? WHERE ?.code = ''",
    "DELETE FROM airports USING legs ? WHERE ?.carrier = code",
    "INSERT INTO airports AS ? (code) VALUES ('FRA')",
    "INSERT INTO airports (code) SELECT 'FRA' ? RETURNING code",
    "INSERT INTO airports (code) VALUES ('FRA') RETURNING code ?",
    "INSERT INTO airports (code) VALUES ('FRA') RETURNING code AS ?, 1",
    "INSERT INTO airports (?) VALUES ('FRA')",
    "UPDATE airports SET ? = 1",
    "SELECT * FROM ?",
    "SELECT * FROM public.?",
    "SELECT ?",
    "SELECT public.?(1)",
];

/// Whether Rotabase accepts a word that PostgreSQL rejects: `leading` is a valid column name, and `SELECT INTO` is
/// rejected later.
fn is_taken(place: &str, word: &str) -> bool {
    word == "leading" || word == "into" && place.starts_with("SELECT ?")
}

/// Whether the word forms unsupported syntax: a type written as `int ARRAY`, or `FROM current_date` and similar.
fn is_not_offered(place: &str, word: &str) -> bool {
    place == "SELECT 1::int ?" && word == "array"
        || place == "SELECT * FROM ?"
            && (word.starts_with("current_")
                || word.starts_with("localtime")
                || word.ends_with("user"))
}

/// Prepares a statement and returns its column names or its SQLSTATE.
async fn outcome(client: &Client, sql: &str) -> String {
    match client.prepare(sql).await {
        Ok(statement) => statement
            .columns()
            .iter()
            .map(tokio_postgres::Column::name)
            .collect::<Vec<_>>()
            .join(", "),
        Err(error) => match error.code() {
            Some(code) => format!("ERROR {}", code.code()),
            None => panic!("{sql}: {error:?}"),
        },
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn keywords_are_identifiers_where_postgresql_allows_them() {
    let (server, postgres) = (Server::start(), Postgres::start());
    postgres.run(SCHEMA);
    let (ours, theirs) = (connect(&server.conninfo()).await, connect(&postgres.conninfo()).await);
    let words = theirs.query("SELECT word FROM pg_get_keywords()", &[]).await.unwrap();
    let mut words: Vec<String> = words.iter().map(|row| row.get(0)).collect();
    assert!(words.len() > 400);
    words = words.into_iter().step_by(sized(5, 1)).collect();
    // Words that other dialects reserve.
    words.extend(
        ["top", "qualify", "sort", "pivot", "date", "convert", "semi", "div"].map(String::from),
    );
    let mut differing: BTreeMap<(usize, String, String), Vec<&str>> = BTreeMap::new();
    for (number, place) in PLACES.iter().enumerate() {
        for word in
            words.iter().filter(|word| !is_not_offered(place, word) && !is_taken(place, word))
        {
            let sql = place.replace('?', word);
            let (found, expected) = (outcome(&ours, &sql).await, outcome(&theirs, &sql).await);
            if found != expected {
                let name = |outcome: String| outcome.replace(word.as_str(), "?");
                differing.entry((number, name(expected), name(found))).or_default().push(word);
            }
        }
    }
    let mut report = String::new();
    for ((number, expected, found), words) in &differing {
        let (place, words) = (PLACES[*number], words.join(" "));
        let _ = writeln!(report, "{place}\n  expected {expected}\n  found {found}\n  {words}");
    }
    assert!(differing.is_empty(), "{report}");
}
