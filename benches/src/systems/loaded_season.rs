//! Loads one generated season into Rotabase and PostgreSQL, so that statements can be compared on the same rows.

use std::path::Path;
use std::process::Command;

use rotabase_tests::postgres::Postgres;
use rotabase_tests::server::Server;
use tempfile::TempDir;

use super::season::{Season, TARGETS};
use super::{postgres, rules};
use crate::connection::Connection;
use crate::options::Options;
use crate::process;

/// The tables that are copied from Rotabase to PostgreSQL, each with the order that clusters it.
const TABLES: [(&str, &str); 5] = [
    ("airports", "code"),
    ("rotations", "name"),
    ("airplanes", "registration"),
    ("airplane_rotations", "registration"),
    ("legs", "day_of_origin, departure_airport, departure_time"),
];

/// Sessions on three databases with the same season, in which each airplane has one rotation.
pub(crate) struct LoadedSeason {
    pub(crate) rotabase: Connection,
    pub(crate) postgres: Connection,
    /// PostgreSQL with triggers that maintain the violations.
    pub(crate) with_triggers: Connection,
    // The servers stop when they are dropped, after the connections.
    pub(crate) server: Server,
    _postgres_server: Postgres,
}

impl LoadedSeason {
    /// Starts and loads the systems, and waits until they are idle.
    pub(crate) fn load(options: &Options) -> Self {
        let postgres_server = postgres::start_single(options, None);
        let server = Season::with_long_rotations(options.legs).start_server();
        let rotabase = Connection::open(&server.conninfo());

        let postgres = Connection::open(&postgres_server.conninfo());
        postgres::create_schema(&postgres, || {
            for (table, order) in TABLES {
                let clauses = format!("ORDER BY {order}");
                postgres::copy_from_rotabase(&rotabase, &postgres, table, &clauses);
            }
        });
        postgres::run_script(&postgres, "search_indexes");
        postgres.query("VACUUM FULL rotations");
        postgres.query("VACUUM ANALYZE");

        let conninfo = postgres::copy_with_violations(&postgres_server, &postgres);
        rules::assert_same(&rotabase, &Connection::open(&conninfo));

        let with_triggers = Connection::open(&conninfo);
        with_triggers.query("VACUUM");
        postgres::prewarm(&postgres);
        postgres::prewarm(&with_triggers);
        process::flush_disk();
        process::settle(server.pid());
        Self { rotabase, postgres, with_triggers, server, _postgres_server: postgres_server }
    }

    /// Returns the sessions in the order of the fields.
    pub(crate) fn sessions(&self) -> [&Connection; 3] {
        [&self.rotabase, &self.postgres, &self.with_triggers]
    }
}

/// A session on another build of Rotabase, with the season of a [`LoadedSeason`].
pub(crate) struct Baseline {
    // Field order matters: the server stops after the connection, and before its directory is deleted.
    pub(crate) session: Connection,
    pub(crate) server: Server,
    _directory: TempDir,
}

impl Baseline {
    /// Imports the season with `binary`, so that each build reads data that it has stored itself.
    pub(crate) fn load(options: &Options, binary: &Path) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let data = directory.path().join("data");
        let server = Server::try_launch(Command::new(binary), "127.0.0.1", 0, &data, &[]);
        let server = server.unwrap_or_else(|log| panic!("the baseline did not start: {log}"));

        Season::with_long_rotations(options.legs).load(&server, &TARGETS);
        process::flush_disk();
        Self { session: Connection::open(&server.conninfo()), server, _directory: directory }
    }
}
