//! Every accepted write can be applied: each stored field gets extreme values, and the database must stay usable.
//!
//! The server's catalog lists the fields and relations, so a new column is covered without a change here. The server may
//! refuse a value. If it accepts one, it must return it, also after a rebuild and a restore.

use std::collections::BTreeMap;

use futures::TryStreamExt as _;
use tokio_postgres::Error;

use super::Failure;
use super::harness::ssim_file;
use super::schema::Table;
use crate::client::{LAST_CHANGE, TestClient, cells, sqlstate};
use crate::command;
use crate::files::{in_repository, read};
use crate::random::SplitMix;
use crate::server::Server;

/// The settings that are stored with a change.
const SETTINGS: [&str; 4] =
    ["application_name", "rotabase.note", "rotabase.correlation_id", "rotabase.idempotency_key"];

/// The columns that begin and end an interval of time.
const INTERVALS: [(&str, &str); 2] = [("departure_time", "arrival_time"), ("starts_at", "ends_at")];

/// The views that calculate with times. As in PostgreSQL, that can overflow.
const CALCULATING_VIEWS: [&str; 4] =
    ["airplane_legs", "block_hours", "flight_series", "ground_times"];

/// The sorted rows of each relation.
type Contents = BTreeMap<String, Vec<Vec<String>>>;

/// Returns SQL expressions for the extreme values of a type.
fn extremes(ty: &str) -> Vec<String> {
    let literals: &[&str] = match ty {
        "text" => &["", "Z", "ZZZ", "9999", "----------", "\"\\\n\u{10ffff}", "Pacific/Kiritimati"],
        "int4" => &[
            "-2147483648",
            "-32768",
            "-1439",
            "0",
            "99",
            "255",
            "1439",
            "9999",
            "32767",
            "2147483647",
        ],
        "int8" => &["-9223372036854775808", "0", "9223372036854775807"],
        "uuid" => &["00000000-0000-0000-0000-000000000000", "ffffffff-ffff-ffff-ffff-ffffffffffff"],
        "date" => {
            &["-infinity", "4714-11-24 BC", "0001-01-01", "9999-12-31", "5874897-12-31", "infinity"]
        }
        "timestamptz" => &[
            "-infinity",
            "4714-11-24 01:00Z BC",
            "0001-01-01 00:00Z",
            "9999-12-31 23:59:59.999999Z",
            "294276-12-31 22:59:59.999999Z",
            "infinity",
        ],
        "interval" => &[
            "1 microsecond",
            "100 years",
            "106751991 days",
            "2562047788:00:54.775807",
            "178000000 years",
            "-71582788 months +2147483647 days",
        ],
        "bool" => &["false", "true"],
        _ => panic!("the type {ty} needs extreme values"),
    };
    let lengths =
        [200, 10_000, 16_000, 65_516, 65_517, 1 << 20].into_iter().filter(|_| ty == "text");
    let literals = literals.iter().map(|it| format!("'{it}'::{ty}"));
    literals.chain(lengths.map(|it| format!("repeat('X', {it})"))).collect()
}

/// Tests every field of a new database. The seed selects the rows, the order of the values, and the values that stay.
pub async fn run(shards: u16, seed: u64) -> Result<(), Failure> {
    let mut server = Server::start_with_shards(shards);
    let mut session = Session::open(&server, seed).await;
    session.load_ssim().await;
    session.client.run(&read(&in_repository("tests/data/extremes/schedule.sql"))).await;
    for table in Table::ALL {
        let columns = session.writable_columns(table).await;
        for column in columns.keys() {
            session.test_column(table, &columns, column).await;
        }
    }
    session.test_settings().await;
    let expected = session.contents().await;
    if !session.failures.is_empty() || server.log().contains("panicked") {
        return Err(format!("{}\n{}", session.failures.join("\n"), server.log()));
    }
    let directory = tempfile::tempdir().expect("a temporary directory");
    let [backup, restored] = ["backup", "restored"].map(|it| directory.path().join(it));
    command::back_up(&server, &backup).expect_success();
    server.terminate();
    command::verify(server.data());
    command::rebuild(server.data());
    command::restore(&backup, &restored, &[]).expect_success();
    for (data, action) in [(server.data(), "rebuild"), (restored.as_path(), "restore")] {
        let server = Server::start_on(data, &[]);
        let actual = Session::open(&server, seed).await.contents().await;
        if let Some(name) = expected.keys().find(|it| actual.get(*it) != expected.get(*it)) {
            return Err(format!("{name} has other rows after a {action}"));
        }
    }
    Ok(())
}

struct Session {
    client: TestClient,
    random: SplitMix,
    /// The field that is being tested.
    field: String,
    failures: Vec<Failure>,
}

impl Session {
    async fn open(server: &Server, seed: u64) -> Self {
        let client = TestClient::strong(server).await;
        client.run("SET TimeZone = 'UTC'").await;
        Self { client, random: SplitMix::new(seed), field: String::new(), failures: Vec::new() }
    }

    /// Returns the type of each column that a statement can set.
    async fn writable_columns(&self, table: Table) -> BTreeMap<String, String> {
        let sql = format!(
            "SELECT column_name, udt_name FROM information_schema.columns \
             WHERE table_name = '{}' AND is_generated = 'NEVER'",
            table.name()
        );
        let rows = cells(&self.client.0, &sql, "").await.expect("the catalog is readable");
        assert!(!rows.is_empty(), "{sql} returned no rows");
        rows.into_iter().map(|row| (row[0].clone(), row[1].clone())).collect()
    }

    /// Writes all extreme values to a column, in the plan or through a scenario, and usually undoes that afterwards.
    async fn test_column(
        &mut self,
        table: Table,
        columns: &BTreeMap<String, String>,
        column: &str,
    ) {
        self.field = format!("{}.{column}", table.name());
        self.client.run("CALL create_scenario('extremes')").await;
        let start = self.client.one("SELECT clock_timestamp()").await;
        let in_scenario = self.random.chance(250);
        if in_scenario {
            self.client.run("SET rotabase.scenario = 'extremes'").await;
        }
        let mut values = extremes(&columns[column]);
        while !values.is_empty() {
            let value = values.swap_remove(self.random.index(values.len()));
            self.write(table, columns, column, &value).await;
        }
        if in_scenario {
            self.attempt("SELECT * FROM scenario_changes('extremes')").await;
            self.client.run("RESET rotabase.scenario").await;
            self.attempt("CALL merge_scenario('extremes')").await;
        }
        self.run_operations(&start).await;
        self.contents().await;
        if self.random.chance(900) {
            let sql = format!("SELECT array_agg(id) FROM changes WHERE changed_at > '{start}'");
            let changes = self.client.one(&sql).await;
            self.attempt(&format!("CALL undo(VARIADIC '{changes}'::uuid[])")).await;
        }
        self.client.run("CALL drop_scenario('extremes')").await;
    }

    /// Sets a column in a random row, or in a copy of it if the column cannot be updated to a chosen value.
    async fn write(
        &mut self,
        table: Table,
        columns: &BTreeMap<String, String>,
        column: &str,
        value: &str,
    ) {
        let name = table.name();
        let order = if table == Table::Legs {
            "flight_number, leg_sequence"
        } else {
            table.columns()[0].name()
        };
        let count = self.client.one(&format!("SELECT count(*) FROM {name}")).await;
        let offset = self.random.below(count.parse().expect("a count"));
        let row = format!("FROM {name} ORDER BY {order} LIMIT 1 OFFSET {offset}");
        let is_key = |column: &str| table.key_columns().iter().any(|it| it.name() == column);
        let sql = if is_key(column) || column == "revision" {
            let source = |other: &String| match other.as_str() {
                _ if other == column => value.to_owned(),
                "id" => format!("'{}'::uuid", self.random.uuid()),
                "rotation_id" if table == Table::Legs => "NULL::uuid".to_owned(),
                _ if column == "revision"
                    && table.key_columns().last().is_some_and(|it| it.name() == other) =>
                {
                    format!("'AA' || chr({})", 65 + self.random.below(26))
                }
                _ => other.clone(),
            };
            let (targets, sources): (Vec<_>, Vec<_>) =
                columns.keys().map(|it| (it.clone(), source(it))).unzip();
            format!(
                "INSERT INTO {name} ({}) SELECT {} {row}",
                targets.join(", "),
                sources.join(", ")
            )
        } else {
            let other_end = match INTERVALS.iter().find(|it| it.0 == column || it.1 == column) {
                Some(_) if self.random.chance(600) => String::new(),
                Some((start, end)) if *start == column => format!(", {end} = {value} + '1 hour'"),
                Some((start, _)) => format!(", {start} = {value} - interval '1 hour'"),
                None => String::new(),
            };
            format!(
                "UPDATE {name} SET {column} = {value}{other_end} WHERE ctid = (SELECT ctid {row})"
            )
        };
        let written = self.attempt(&format!("{sql} RETURNING {column}")).await;
        let stored = self.client.rows(&format!("SELECT {column} FROM {name}")).await;
        if written.iter().any(|row| !stored.contains(&row[0])) {
            self.failures.push(format!("{sql} succeeded, but no row has the value"));
        }
    }

    /// Stores extreme texts as the metadata of changes.
    async fn test_settings(&mut self) {
        for setting in SETTINGS {
            setting.clone_into(&mut self.field);
            for value in extremes("text") {
                self.attempt(&format!("SELECT set_config('{setting}', {value}, false)")).await;
                self.attempt("INSERT INTO rotations DEFAULT VALUES").await;
            }
            self.client.run(&format!("RESET {setting}")).await;
        }
    }

    /// Runs exports, history functions and procedures, and rolls their changes back.
    async fn run_operations(&mut self, start: &str) {
        let change = self.client.one(LAST_CHANGE).await;
        let legs =
            self.client.rows("SELECT id FROM legs ORDER BY flight_number, leg_sequence").await;
        let operations = read(&in_repository("tests/data/extremes/operations.sql"));
        for line in operations.lines().filter(|line| !line.starts_with("--")) {
            let sql = line
                .replace(":start", &format!("'{start}'"))
                .replace(":change", &format!("'{change}'"))
                .replace(":leg", &format!("'{}'", self.random.pick(&legs)));
            if sql.starts_with("COPY") {
                let copy =
                    async { self.client.0.copy_out(&sql).await?.try_collect::<Vec<_>>().await };
                let result = copy.await;
                self.judge(&sql, result);
            } else {
                self.attempt(&format!("BEGIN; {sql}")).await;
                self.client.run("ROLLBACK").await;
            }
        }
        self.client.run("BEGIN").await;
        self.load_ssim().await;
        self.client.run("ROLLBACK").await;
    }

    async fn load_ssim(&mut self) {
        let sql = "COPY ssim FROM STDIN WITH (OVERWRITE)";
        let result = self.client.copy(sql, &ssim_file(1)).await;
        self.judge(sql, result);
    }

    /// Reads all relations that depend on the stored data.
    async fn contents(&mut self) -> Contents {
        let names = "SELECT table_name FROM information_schema.tables \
                     WHERE table_schema = 'public' AND table_name <> 'known_airports'";
        let mut contents = Contents::new();
        for name in self.client.rows(names).await {
            // Only the content of an event must survive a restore.
            let columns =
                if name == "events" { "aggregate_id, version, payload, metadata" } else { "*" };
            match cells(&self.client.0, &format!("SELECT {columns} FROM {name}"), "null").await {
                Ok(mut rows) => {
                    rows.sort();
                    contents.insert(name, rows);
                }
                Err(error)
                    if sqlstate(&error) == "22008"
                        && CALCULATING_VIEWS.contains(&name.as_str()) => {}
                Err(error) => self.failures.push(format!("{}: {name}: {error:?}", self.field)),
            }
        }
        contents
    }

    /// Runs SQL that may be refused, and returns its rows.
    async fn attempt(&mut self, sql: &str) -> Vec<Vec<String>> {
        let result = cells(&self.client.0, sql, "").await;
        self.judge(sql, result).unwrap_or_default()
    }

    /// Records an error as a failure, unless it refuses a value or a state.
    fn judge<T>(&mut self, sql: &str, result: Result<T, Error>) -> Option<T> {
        const REFUSALS: [&str; 6] = ["0A", "22", "23", "54", "55", "P0"];
        if let Err(error) = &result
            && !REFUSALS.iter().any(|class| sqlstate(error).starts_with(class))
        {
            self.failures.push(format!("{}: {sql}: {error:?}", self.field));
        }
        result.ok()
    }
}
