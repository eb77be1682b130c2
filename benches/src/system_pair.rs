//! Loads one generated season into Rotabase and PostgreSQL, so that statements can be compared on the same rows.
//!
//! PostgreSQL gets `postgres/schema.sql`, all of Rotabase's columns (`postgres/columns.sql`), and further indexes
//! (`postgres/indexes.sql`). For writes, it also rejects overlaps and records history (`postgres/writes.sql`).

use rotabase_tests::postgres::Postgres;
use rotabase_tests::server::Server;
use tempfile::TempDir;

use crate::connection::Connection;
use crate::process::{self, read_own_file};
use crate::season::Season;
use crate::{Options, baseline};

/// PostgreSQL's settings for a schedule that fits in memory. JIT compilation costs more than it saves at this size.
/// Callers run VACUUM between measurements, so that autovacuum cannot run during one.
const POSTGRES_SETTINGS: [&str; 7] = [
    "shared_buffers=1GB",
    "work_mem=64MB",
    "max_wal_size=8GB",
    "random_page_cost=1.1",
    "jit=off",
    "autovacuum=off",
    "timezone=UTC",
];

/// The tables that are copied from Rotabase to PostgreSQL.
const TABLES: [&str; 5] = ["airports", "rotations", "airplanes", "airplane_rotations", "legs"];

/// Rotabase and PostgreSQL with the same season, in which each airplane has one rotation.
pub(crate) struct SystemPair {
    /// A session on Rotabase.
    pub(crate) rotabase: Connection,
    /// A session on PostgreSQL.
    pub(crate) postgres: Connection,
    /// A session on the binary of `--baseline`, which has the same season.
    pub(crate) baseline: Option<Connection>,
    // The servers stop when they are dropped, after the connections.
    _servers: (Server, Postgres, Option<(Server, TempDir)>),
}

impl SystemPair {
    /// Starts and loads both systems, and waits until they are idle. Returns `None` if PostgreSQL is not installed.
    pub(crate) fn load(options: &Options) -> Option<Self> {
        let postgres_server = options.start_postgres(&POSTGRES_SETTINGS)?;
        let server = options.start_server();
        let season = Season::with_long_rotations(options.medium_legs());
        season.load(&server);
        let baseline_node = options.baseline.as_deref().map(baseline::start);
        let baseline = baseline_node.as_ref().map(|(server, _)| {
            season.load(server);
            process::settle(server.pid());
            Connection::open(&options.conninfo(server))
        });
        let rotabase = Connection::open(&options.conninfo(&server));
        let postgres = Connection::open(&options.conninfo_of(&postgres_server));
        run_script(&postgres, "postgres/schema.sql");
        run_script(&postgres, "postgres/columns.sql");
        // Rotabase has checked the foreign keys, so the load skips their triggers.
        postgres.query("SET session_replication_role = replica");
        for table in TABLES {
            let columns = postgres.query(&format!("SELECT * FROM {table}")).columns.join(", ");
            let rows =
                rotabase.copy_out(&format!("COPY (SELECT {columns} FROM {table}) TO STDOUT"));
            postgres.copy_in(&format!("COPY {table} FROM STDIN"), &rows);
        }
        postgres.query("RESET session_replication_role");
        run_script(&postgres, "postgres/indexes.sql");
        postgres.query("VACUUM ANALYZE");
        postgres.query("CHECKPOINT");
        process::settle(server.pid());
        Some(Self {
            rotabase,
            postgres,
            baseline,
            _servers: (server, postgres_server, baseline_node),
        })
    }

    /// Makes PostgreSQL reject overlapping legs and write a history row per changed leg, as Rotabase does. This is a
    /// separate step, because reads do not need the constraint and its index takes long to build.
    pub(crate) fn prepare_for_writes(&self) {
        run_script(&self.postgres, "postgres/writes.sql");
        self.postgres.query("CHECKPOINT");
    }
}

fn run_script(connection: &Connection, name: &str) {
    connection.query(&read_own_file(name));
}
