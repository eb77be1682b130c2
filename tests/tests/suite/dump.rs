//! Checks that PostgreSQL 15 can restore the output of `pg_dump` on Rotabase.

use std::process::Command;

use rotabase_tests::postgres::Postgres;
use rotabase_tests::schedule;
use rotabase_tests::server::Server;
use rotabase_tests::tool::{postgres_program, run};

const VIEWS: &str = "CREATE VIEW unassigned AS SELECT id, carrier FROM legs WHERE rotation_id IS NULL;
    CREATE VIEW a_count (airline, legs) AS SELECT carrier, count(*) FROM unassigned GROUP BY carrier;
    CREATE VIEW berlin AS SELECT * FROM known_airports WHERE code = 'BER';";

const SHOWN: &str = "SET TimeZone = 'UTC'; TABLE airports ORDER BY 1; TABLE airplanes ORDER BY 1;
    TABLE rotations ORDER BY 1; TABLE legs ORDER BY 1; TABLE a_count ORDER BY 1; TABLE berlin;";

fn dump(server: &Server) -> String {
    let mut command = Command::new(postgres_program("pg_dump"));
    command.args(["--no-owner", "--dbname", &server.conninfo()]);
    run(&mut command, "").expect_success()
}

#[test]
fn postgresql_restores_a_dump() {
    let (server, postgres) = (Server::start(), Postgres::start());
    server.run(&schedule::insert_script(3, 4, 1));
    server.run(VIEWS);
    postgres.run(&dump(&server));
    let restored = postgres.run(SHOWN);
    assert_eq!(restored, server.run(SHOWN));
    let names = "SELECT airline, legs FROM a_count ORDER BY 1";
    assert_eq!(postgres.run(names), server.run(names));
    let keys = "SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint
        WHERE conrelid = 'public.legs'::regclass ORDER BY 1";
    assert_eq!(postgres.run(keys), server.run(keys));
}
