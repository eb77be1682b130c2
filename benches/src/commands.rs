//! Measures durable one-leg commands and lookups by key, with varying numbers of clients.

use rotabase_tests::postgres::Postgres;
use rotabase_tests::server::Server;

use crate::bare::{StubServer, StubWorkload};
use crate::process::own_file;
use crate::report::Report;
use crate::{Options, pgbench};

/// The client counts for the command benchmark.
const COMMANDS: [u32; 3] = [1, 16, 64];

/// The client counts for the lookup benchmark.
const LOOK_UPS: [u32; 4] = [1, 8, 16, 32];

/// The report label for the figures of [`StubServer`].
pub(crate) const MOST: &str = "  upper bound for any server";

/// The number of rotations per client.
const ROTATIONS: u64 = 1000;

/// Runs the selected command and lookup benchmarks.
pub(crate) fn run(options: &Options, report: &mut Report) {
    if !pgbench::is_installed() {
        report.note("commands and lookups", "skipped: no pgbench");
        return;
    }
    let (server, postgres) = (options.start_server(), Postgres::find());
    prepare(&server, postgres.as_ref());
    if options.begin("commands", report) {
        report.define(
            "durable one-leg commands",
            "pgbench -M prepared, each client adds legs one by one to 1,000 rotations of its own, in the order of \
             time (pgbench/add_leg.sql); PostgreSQL stores the event, refuses overlaps and keeps the current state \
             in one transaction (postgres/schema.sql)",
        );
        // The next free time slot. It increases across runs, so that legs never overlap.
        let mut slot = 0;
        for clients in COMMANDS {
            commands(options, report, &server, postgres.as_ref(), clients, &mut slot);
        }
    }
    if options.begin("lookup", report) {
        report.define(
            "lookups by key",
            "pgbench -M prepared, a rotation by its id, one of 64,000 at random (pgbench/look_up.sql)",
        );
        for clients in LOOK_UPS {
            look_ups(options, report, &server, postgres.as_ref(), clients);
        }
    }
}

fn prepare(server: &Server, postgres: Option<&Postgres>) {
    let script =
        std::fs::read_to_string(own_file("pgbench/prepare_add_leg.sql")).expect("a script");
    server.psql_with(&["-v", "ON_ERROR_STOP=1", "-v", "clients=64"], &script).expect_success();
    let Some(postgres) = postgres else { return };
    let schema = std::fs::read_to_string(own_file("postgres/schema.sql")).expect("a script");
    postgres.psql(&schema).expect_success();
    let script =
        std::fs::read_to_string(own_file("postgres/prepare_add_leg.sql")).expect("a script");
    postgres.psql(&format!("\\set clients 64\n{script}")).expect_success();
}

fn commands(
    options: &Options,
    report: &mut Report,
    server: &Server,
    postgres: Option<&Postgres>,
    clients: u32,
    slot: &mut u64,
) {
    let bare = StubServer::start(StubWorkload::Command);
    let (mut ours, mut theirs, mut most) = (Vec::new(), Vec::new(), Vec::new());
    for _ in 0..options.rounds {
        let before = legs(&server.psql("SELECT count(*) FROM legs").expect_success());
        let run = pgbench::run(
            &options.conninfo(server),
            &own_file("pgbench/add_leg.sql"),
            clients,
            options.seconds,
            &[("slot", *slot)],
        );
        let after = legs(&server.psql("SELECT count(*) FROM legs").expect_success());
        assert_eq!(after - before, run.transactions, "exactly the acknowledged legs are stored");
        *slot += run.transactions + 1;
        ours.push(run.tps);
        let script = own_file("pgbench/add_leg.sql");
        let run = pgbench::run(&bare.conninfo(), &script, clients, options.seconds, &[("slot", 0)]);
        most.push(run.tps);
        let Some(postgres) = postgres else { continue };
        let before = legs(&postgres.psql("SELECT count(*) FROM legs").expect_success());
        let run = pgbench::run(
            &options.conninfo_of(postgres),
            &own_file("postgres/add_leg.pgbench"),
            clients,
            options.seconds,
            &[],
        );
        let after = legs(&postgres.psql("SELECT count(*) FROM legs").expect_success());
        assert_eq!(after - before, run.transactions, "the same for PostgreSQL");
        theirs.push(run.tps);
    }
    report.rate(
        &format!("durable one-leg commands, {}", client_count(clients)),
        "commands/s",
        ours,
        postgres.map(|_| theirs.clone()),
    );
    report.rate(MOST, "commands/s", most, postgres.map(|_| theirs));
}

fn look_ups(
    options: &Options,
    report: &mut Report,
    server: &Server,
    postgres: Option<&Postgres>,
    clients: u32,
) {
    let variables = [("rotations", ROTATIONS * 64)];
    let run = |conninfo: &str, script: &str| {
        pgbench::run(conninfo, &own_file(script), clients, options.seconds, &variables).tps
    };
    let bare = StubServer::start(StubWorkload::LookUp);
    let (mut ours, mut theirs, mut most) = (Vec::new(), Vec::new(), Vec::new());
    for _ in 0..options.rounds {
        ours.push(run(&options.conninfo(server), "pgbench/look_up.sql"));
        most.push(run(&bare.conninfo(), "pgbench/look_up.sql"));
        theirs.extend(postgres.map(|it| run(&options.conninfo_of(it), "postgres/look_up.sql")));
    }
    report.rate(
        &format!("lookups by key, prepared, {}", client_count(clients)),
        "queries/s",
        ours,
        postgres.map(|_| theirs.clone()),
    );
    report.rate(MOST, "queries/s", most, postgres.map(|_| theirs));
}

fn client_count(clients: u32) -> String {
    if clients == 1 { "1 client".to_owned() } else { format!("{clients} clients") }
}

fn legs(out: &str) -> u64 {
    out.trim().parse().expect("a count")
}
