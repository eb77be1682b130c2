//! The statements that a write node accepts and refuses.

use std::path::PathBuf;
use std::process::Command;

use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::files::in_repository;
use rotabase_tests::tool;

use super::{
    QUERY, REFUSAL, WRITERS, assert_fails, insert_assignment, insert_leg, insert_rotation,
    rotation_id, run, wait_for_rows,
};

fn driver(name: &str) -> PathBuf {
    in_repository("tests/drivers").join(name)
}

/// Runs a client program with a new run number until no timeout interrupts it. Returns that number and the output.
fn run_client(
    mut runs: impl Iterator<Item = u32>,
    client: impl Fn(u32) -> Command,
) -> (u32, String) {
    eventually("the scenario completes", || {
        let number = runs.next().unwrap();
        let printed = tool::run(&mut client(number), "");
        if printed.err.contains("Nothing was stored") {
            return Err(printed.err);
        }
        Ok((number, printed.expect_success()))
    })
}

pub(super) fn reference_scenario_runs(cluster: &Cluster) {
    let assigned = |prefix: String| {
        format!(
            "SELECT count(DISTINCT a.registration), count(*) FROM airplane_rotations a \
             JOIN legs USING (rotation_id) WHERE a.registration LIKE '{prefix}%'"
        )
    };
    for (mode, node, runs) in [("extended", WRITERS[0], 100..), ("prepared", WRITERS[1], 500..)] {
        let (number, _) = run_client(runs, |number| {
            let mut pgbench = Command::new(tool::postgres_program("pgbench"));
            pgbench.args(["-n", "-c", "3", "-t", "1", "-M", mode, "-D", "legs=200"]);
            pgbench.args(["-D", &format!("run={number}"), "-f"]).arg(driver("write_scenario.sql"));
            pgbench.arg(cluster.node(node).conninfo());
            pgbench
        });
        assert_eq!(run(cluster.node(QUERY), &assigned(format!("PG-{number}"))), "3|600");
    }
    let (number, token) = run_client(100.., |number| {
        let mut python = Command::new(tool::python_with_drivers());
        python.arg(driver("write_scenario.py")).arg(cluster.node(WRITERS[2]).conninfo());
        python.arg(format!("PY-{number}"));
        python
    });
    let after_token = format!(
        "SET rotabase.consistency = session; SET rotabase.read_after = '{}'; {}",
        token.trim(),
        assigned(format!("PY-{number}"))
    );
    assert_eq!(run(cluster.node(QUERY), &after_token), "1|200");
}

pub(super) fn reads_are_refused(cluster: &Cluster) {
    let (query, writer) = (cluster.node(QUERY), cluster.node(WRITERS[0]));
    run(query, "CREATE VIEW own_view AS SELECT code FROM airports");
    wait_for_rows(writer, "SELECT count(*) FROM pg_views WHERE viewname = 'own_view'", "1");
    let relations = "SELECT relname FROM pg_class \
        WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'v')";
    let relations = run(writer, relations);
    assert!(relations.lines().count() > 20, "{relations}");
    let scans = relations.lines().flat_map(|name| {
        // Inside a data-modifying WITH, a view is refused only when its scan reads the snapshot.
        let with = "WITH r AS (INSERT INTO rotations (name) VALUES ('refused') RETURNING id)";
        [format!("SELECT count(*) FROM {name}"), format!("{with} SELECT * FROM {name}")]
    });
    let (id, leg) = (rotation_id(1), insert_leg(1, "FRA", 1));
    let others = [
        "SELECT * FROM rotabase.changes",
        "SELECT * FROM legs WHERE false",
        "SELECT * FROM airports FOR SYSTEM_TIME AS OF now()",
        "SELECT * FROM airports FOR UPDATE",
        &format!("SELECT * FROM violations_of_change('{id}')"),
        "EXPLAIN SELECT * FROM legs",
        "DECLARE c CURSOR WITH HOLD FOR SELECT * FROM legs",
        "UPDATE airports SET minimum_ground_time = '1 hour'",
        "DELETE FROM legs",
        "TRUNCATE legs",
        "COPY legs TO STDOUT",
        "COPY ssim TO STDOUT",
        "COPY (SUBSCRIBE TO events) TO STDOUT",
        "SELECT feed_lag(NULL)",
        "COPY (SUBSCRIBE TO open_legs) TO STDOUT",
        "COPY (SUBSCRIBE TO leg_changes WITH SNAPSHOT) TO STDOUT",
        &format!("CALL undo('{id}')"),
        "LISTEN schedule_violations",
        "INSERT INTO rotations (name) SELECT 'refused' FROM airports",
        "INSERT INTO rotations (name) VALUES ('refused') \
         RETURNING (SELECT count(*) FROM open_legs)",
        "INSERT INTO rotations (name) VALUES ('refused') ON CONFLICT DO NOTHING",
        "INSERT INTO airports (code, time_zone) VALUES ('REF', 'Europe/Berlin')",
        "INSERT INTO airplane_rotations (registration, rotation) VALUES ('PY-1', 'pgbench')",
        &format!("{} RETURNING last_arrival", insert_assignment("PY-1", 1)),
        &leg.replace("(rotation_id,", "(id, rotation_id,")
            .replace("VALUES (", &format!("VALUES ('{id}', ")),
        // psql treats the rest of its script as the input of this statement.
        "COPY airports (code) FROM STDIN",
    ]
    .map(str::to_owned);
    let statements: Vec<String> = scans.chain(others).collect();
    let printed = writer.psql_with(&["-v", "VERBOSITY=verbose"], &(statements.join(";\n") + ";\n"));
    assert_eq!(printed.out, "");
    for line in [
        &format!("ERROR:  0A000: {REFUSAL}\n"),
        "HINT:  Connect to a full node: node 1 on 127.0.0.1.\n",
    ] {
        assert_eq!(printed.err.matches(line).count(), statements.len(), "{}", printed.err);
    }
    assert_eq!(run(query, "SELECT count(*) FROM rotations WHERE name = 'refused'"), "0");
}

pub(super) fn statements_without_tables_work(cluster: &Cluster) {
    let (query, writer) = (cluster.node(QUERY), cluster.node(WRITERS[1]));
    assert!(run(writer, "\\d legs").contains("departure_airport"));
    assert_eq!(run(writer, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1 + 1; COMMIT"), "2");
    let with = "WITH r AS (INSERT INTO rotations (name) VALUES ('with') RETURNING id) \
        INSERT INTO airplanes (registration, rotation_id) SELECT 'D-WITH', id FROM r RETURNING lower(registration)";
    assert_eq!(run(writer, with), "d-with");
    let name = "SELECT rotation FROM airplane_rotations WHERE registration = 'D-WITH'";
    assert_eq!(run(query, name), "with");
    run(writer, "BEGIN; CREATE ROLE loader; INSERT INTO airports (code) VALUES ('ROL'); COMMIT");
    let both = "SELECT count(*) FROM pg_roles, airports WHERE rolname = 'loader' AND code = 'ROL'";
    wait_for_rows(query, both, "1");
    assert_fails(writer, "SET ROLE loader; INSERT INTO airports (code) VALUES ('DEN')", &["42501"]);
}

pub(super) fn transactions_are_decided_at_commit(cluster: &Cluster) {
    let (query, writer) = (cluster.node(QUERY), cluster.node(WRITERS[3]));
    let count = |rotation| {
        let id = rotation_id(rotation);
        run(query, &format!("SELECT count(*), sum(legs) FROM rotations WHERE id = '{id}'"))
    };
    let [first, second, third] = [1, 2, 3].map(|hour| insert_leg(10, "FRA", hour));
    let rotation = insert_rotation(10);
    run(writer, &format!("BEGIN; {rotation}; {first}; ROLLBACK"));
    // The division shows that the overlap is not reported before COMMIT.
    let overlapping = format!("BEGIN; {rotation}; {first}; {first};");
    assert_fails(writer, &format!("{overlapping} SELECT 1 / 0"), &["22012"]);
    assert_fails(writer, &format!("{overlapping} COMMIT"), &["23P01"]);
    let checked = format!("{overlapping} SET CONSTRAINTS ALL IMMEDIATE; SELECT 1 / 0");
    assert_fails(writer, &checked, &["23P01"]);
    assert_eq!(count(10), "0|");
    let savepoints = format!(
        "BEGIN ISOLATION LEVEL SERIALIZABLE; {rotation}; {first}; SAVEPOINT s; {first}; {second}; ROLLBACK TO s; \
         {third} RETURNING version; COMMIT"
    );
    assert_eq!(run(writer, &savepoints), "3");
    assert_eq!(count(10), "1|2");
    assert_eq!(run(writer, &format!("BEGIN; {second} RETURNING version; COMMIT")), "4");
    // Statements in one query string form an implicit transaction.
    assert_fails(writer, &format!("{} \\; {first}", insert_rotation(11)), &["23P01"]);
    assert_eq!(count(11), "0|");
}

pub(super) fn time_zone_changes_reach_write_nodes(cluster: &Cluster) {
    let query = cluster.node(QUERY);
    run(query, &insert_rotation(20));
    let mut hours = 0..24;
    for (change, offset) in [
        ("INSERT INTO airports (code, time_zone) VALUES ('BZE', 'Europe/Berlin')", "60"),
        ("UPDATE airports SET time_zone = 'Asia/Tokyo' WHERE code = 'BZE'", "540"),
        // The zone in `known_airports` then applies.
        ("DELETE FROM airports WHERE code = 'BZE'", "-360"),
        ("CALL undo('LAST')", "540"),
    ] {
        let deleted = "SELECT transaction_id FROM airport_history WHERE code = 'BZE' ORDER BY version DESC LIMIT 1";
        run(query, &change.replace("LAST", &run(query, deleted)));
        for node in WRITERS {
            let leg = insert_leg(20, "BZE", hours.next().unwrap());
            let derived = format!("{leg} RETURNING departure_utc_offset");
            assert_eq!(run(cluster.node(node), &derived), offset);
        }
    }
    let id = rotation_id(20);
    let offsets = format!(
        "SELECT departure_utc_offset, count(*) FROM legs WHERE rotation_id = '{id}' GROUP BY 1 ORDER BY 1"
    );
    assert_eq!(run(query, &offsets), "-360|4\n60|4\n540|8");
}

pub(super) fn status_shows_node_types(cluster: &Cluster) {
    let (query, writer) = (cluster.node(QUERY), cluster.node(WRITERS[0]));
    for server in [query, writer] {
        let nodes =
            "SELECT string_agg(role || ' ' || node_type, ',' ORDER BY node) FROM rotabase.nodes";
        wait_for_rows(server, nodes, &format!("learner full{}", ",voter write".repeat(4)));
        wait_for_rows(server, "SELECT count(*) FROM rotabase.replicas WHERE node = 2", "3");
        eventually("the node is ready", || {
            let (status, body) = server.http("/readyz?max_lag=30");
            status.contains("200").then_some(()).ok_or(body)
        });
    }
    let setting = "SELECT setting, default_setting FROM rotabase.settings WHERE name = 'node_type'";
    assert_eq!([query, writer].map(|it| run(it, setting)), ["full|full", "write|full"]);
    assert_eq!(run(writer, "SELECT count(*) FROM rotabase.projections"), "0");
    assert!(!writer.data().join("projections").exists());
    assert!(writer.http("/").0.contains("404"), "a write node serves no console");
    let status = cluster.command(WRITERS[0], &["status"]).expect_success();
    let count = |suffix| status.lines().filter(|line| line.ends_with(suffix)).count();
    assert_eq!((count(" full"), count(" write")), (1, 4), "{status}");
    let removed = cluster.command(WRITERS[0], &["remove", "1"]);
    assert!(!removed.success && removed.err.contains("last full node"), "{removed:?}");
}
