//! Compares a COPY of a season's legs with PostgreSQL, and times an SSIM import and a rebuild of the projections.

use std::process::Command;
use std::time::Instant;

use rotabase_tests::server::{Server, binary};
use rotabase_tests::tool;

use crate::connection::Connection;
use crate::options::Options;
use crate::process;
use crate::report::figures::{count, quantity, spread};
use crate::report::{RELATIVE, Section, WITH_TRIGGERS, table};
use crate::statistics::{median, quotients};
use crate::systems::postgres;
use crate::systems::rules::{POSTGRES_VIOLATIONS, ROTABASE_VIOLATIONS};
use crate::systems::season::{Season, WRITABLE_COLUMNS};

/// The tables and columns that are loaded before the time starts.
const FLEET: [(&str, &str); 3] = [
    ("airports", "code, minimum_ground_time, time_zone"),
    ("rotations", "id, name"),
    ("airplanes", "registration, aircraft_type, minimum_ground_time, rotation_id"),
];

pub(super) fn run(options: &Options) -> Section {
    let season = Season::with_long_rotations(options.legs);
    let start = Instant::now();
    let source = season.start_server();
    let ssim_seconds = start.elapsed().as_secs_f64();

    let session = Connection::open(&source.conninfo());
    let export = Export::of(&session);
    let events = session.count("events");
    drop(session);
    let replay_seconds = replay(source);

    let [mut ours, mut plain, mut validated] = [const { Vec::new() }; 3];
    for _ in 0..options.rounds {
        ours.push(export.load_rotabase());
        let [stored, checked] = export.load_postgres(options);
        plain.push(stored);
        validated.push(checked);
    }

    let workload = format!("COPY of {} legs with their rotations", count(options.legs));
    let ratios = [plain, validated].map(|theirs| spread(&quotients(&theirs, &ours)));
    let uncompared = |label, seconds| [label, quantity(seconds), String::new(), String::new()];
    let rows = [
        [workload, quantity(median(&ours)), ratios[0].clone(), ratios[1].clone()],
        uncompared("The same season from SSIM and CSV files".to_owned(), ssim_seconds),
        uncompared(
            format!("Rebuilding the projections from {} events", count(events)),
            replay_seconds,
        ),
    ];
    table(["Operation", "Time (s)", RELATIVE, WITH_TRIGGERS], &rows).into()
}

/// A season in COPY's text format.
struct Export {
    fleet: [Vec<u8>; FLEET.len()],
    legs: Vec<u8>,
    violations: Vec<Vec<Option<String>>>,
}

impl Export {
    fn of(source: &Connection) -> Self {
        let copy = |query: String| source.copy_out(&format!("COPY ({query}) TO STDOUT"));
        Self {
            fleet: FLEET.map(|(table, columns)| copy(format!("SELECT {columns} FROM {table}"))),
            legs: copy(format!(
                "SELECT {WRITABLE_COLUMNS} FROM legs ORDER BY rotation_id, departure_time"
            )),
            violations: source.query(ROTABASE_VIOLATIONS).rows,
        }
    }

    /// Returns the seconds until a new server returns the violations of the legs.
    fn load_rotabase(&self) -> f64 {
        let server = Server::start();
        let session = Connection::open(&server.conninfo());
        self.load_fleet(&session);

        let start = Instant::now();
        session.copy_in(&format!("COPY legs ({WRITABLE_COLUMNS}) FROM STDIN"), &self.legs);
        assert_eq!(session.query(ROTABASE_VIOLATIONS).rows, self.violations);
        start.elapsed().as_secs_f64()
    }

    /// Returns the seconds until a new server has committed the legs, and until it has also stored their violations.
    fn load_postgres(&self, options: &Options) -> [f64; 2] {
        let server = postgres::start_single(options, None);
        let session = Connection::open(&server.conninfo());

        let start = postgres::create_schema(&session, || {
            self.load_fleet(&session);
            let start = Instant::now();
            session.copy_in(
                &format!("COPY legs ({WRITABLE_COLUMNS}) FROM STDIN (FREEZE)"),
                &self.legs,
            );
            start
        });
        let stored = start.elapsed();

        // A small sample suffices to plan the checks.
        session.query("SET default_statistics_target = 10");
        session.query("ANALYZE airports, rotations, legs (rotation_id, departure_time)");
        postgres::maintain_violations(&session);
        assert_eq!(session.query(POSTGRES_VIOLATIONS).rows, self.violations);
        [stored, start.elapsed()].map(|it| it.as_secs_f64())
    }

    fn load_fleet(&self, session: &Connection) {
        for ((table, columns), rows) in FLEET.iter().zip(&self.fleet) {
            session.copy_in(&format!("COPY {table} ({columns}) FROM STDIN"), rows);
        }
        process::flush_disk();
    }
}

/// Deletes all derived data, and returns the seconds until a restarted server has all legs again.
fn replay(mut server: Server) -> f64 {
    let legs = Connection::open(&server.conninfo()).count("legs");
    server.terminate();
    tool::run(Command::new(binary()).args(["rebuild", "--data"]).arg(server.data()), "")
        .expect_success();

    let start = Instant::now();
    let rebuilt = Server::start_on(server.data(), &[]);
    assert_eq!(Connection::open(&rebuilt.conninfo()).count("legs"), legs, "all events are applied");
    start.elapsed().as_secs_f64()
}
