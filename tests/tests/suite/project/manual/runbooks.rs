//! Causes each failure that the recovery page has commands for, runs those commands, and checks the data.

use rotabase_tests::walk::{page_commands, section_commands};

use super::walkthroughs::run;

const PAGE: &str = "docs/operations/recovery.md";

const QUORUM_LOSS: &str = "Recover from quorum loss";
const PROMOTION: &str = "Promote a read replica";
const DELETED_ROWS: &str = "Copy deleted rows from a backup";
const FAULTY_CHANGE: &str = "A change cannot be applied";

/// Shell functions for setups and checks. They export nothing, so a runbook cannot depend on their environment.
const FUNCTIONS: &str = r#"
    sql() { psql "host=127.0.0.1 port=$1 user=rotabase dbname=rotabase" -Atc "$2"; }
    ready() { until pg_isready -q -h 127.0.0.1 -p $1; do sleep 0.1; done; }
    airports() { ready $1; sql $1 "SELECT string_agg(code, ',' ORDER BY code) FROM airports"; }
    start() {
        name=$1 port=$2 http=$3; shift 3
        rotabase start --data $name --listen 127.0.0.1:$port --http 127.0.0.1:$http "$@" > $name.log 2>&1 &
        echo $! > $name.pid
        ready $port
    }
    stop() { kill -$1 $(cat $2.pid); wait $(cat $2.pid) || true; rm $2.pid; }
"#;

/// Runs a runbook's commands between a setup and a check, and returns the output of all three.
fn follow(setup: &str, runbook: &str, check: &str) -> String {
    run(&[FUNCTIONS, setup, runbook, check].join("\n"))
}

#[test]
fn every_command_belongs_to_a_tested_runbook() {
    let tested = [QUORUM_LOSS, PROMOTION, DELETED_ROWS, FAULTY_CHANGE];
    assert_eq!(tested.map(|section| section_commands(PAGE, section)).concat(), page_commands(PAGE));
}

#[test]
fn a_surviving_node_becomes_a_cluster_of_three() {
    let setup = r#"
        rotabase init --data node1 --shards 2
        start node1 7432 7480 --peer 127.0.0.1:7433
        start node2 7442 7490 --peer 127.0.0.1:7443 --join 127.0.0.1:7433
        start node3 7452 7500 --peer 127.0.0.1:7453 --join 127.0.0.1:7433
        until rotabase cluster status --peer 127.0.0.1:7433 | grep -c ' 1,2,3$' | grep -qx 2; do sleep 1; done
        until sql 7442 "INSERT INTO airports (code) VALUES ('FRA') ON CONFLICT DO NOTHING"; do sleep 1; done
        until airports 7452 | grep -x FRA; do sleep 0.1; done
        stop KILL node1; stop KILL node2; stop TERM node3
    "#;
    let check = r#"
        until sql 7462 "INSERT INTO airports (code) VALUES ('MUC') ON CONFLICT DO NOTHING"; do sleep 1; done
        until airports 7472 | grep MUC; do sleep 0.1; done
    "#;
    // A dry run exits with an error, which would end the script.
    let runbook = section_commands(PAGE, QUORUM_LOSS)
        .replace("recover --data node3\n", "recover --data node3 || true\n");

    let output = follow(setup, &runbook, check);
    assert!(output.contains("newest event: "), "{output}");
    assert!(output.contains("nothing was changed"), "{output}");
    assert!(output.ends_with("\nFRA,MUC\n"), "{output}");
}

#[test]
fn a_promoted_replica_keeps_its_rows_and_accepts_writes() {
    let setup = r#"
        start plan 7432 7480
        start replica 7532 7580 --replica-of 127.0.0.1:7432
        sql 7432 "INSERT INTO airports (code) VALUES ('FRA')"
        until airports 7532 | grep -x FRA; do sleep 0.1; done
        stop KILL plan; stop TERM replica
    "#;
    let check = r#"
        ready 7532
        sql 7532 "INSERT INTO airports (code) VALUES ('MUC')"
        airports 7532
    "#;

    let output = follow(setup, &section_commands(PAGE, PROMOTION), check);
    assert!(output.ends_with("\nFRA,MUC\n"), "{output}");
}

#[test]
fn deleted_rows_return_from_a_restored_backup() {
    let setup = r#"
        start plan 7432 7480
        sql 7432 "INSERT INTO rotations (name) VALUES ('Monday north')"
        sql 7432 "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin,
                departure_airport, arrival_airport, departure_time, arrival_time)
            SELECT id, 'XX', 70, '2027-03-01', 'MUC', 'HAM', '2027-03-01 06:00Z', '2027-03-01 07:15Z' FROM rotations"
        before=$(sql 7432 "SELECT now()")
        sql 7432 "DELETE FROM legs; DELETE FROM rotations"
        rotabase backup --from "host=127.0.0.1 port=7432 user=rotabase" --to backups
        rotabase restore --from backups --data restored --until "$before"
        start restored 7532 7580
    "#;
    let check = "sql 7432 'SELECT name, legs FROM rotations'";

    let output = follow(setup, &section_commands(PAGE, DELETED_ROWS), check);
    assert!(output.ends_with("\nMonday north|1\n"), "{output}");
}

#[test]
fn a_stopped_node_is_restored_to_the_time_before_a_change() {
    // MUC represents the faulty change, and `before` the target that the server would log.
    let setup = r#"
        start plan 7432 7480
        sql 7432 "INSERT INTO airports (code) VALUES ('FRA')"
        before=$(sql 7432 "SELECT now()")
        sql 7432 "INSERT INTO airports (code) VALUES ('MUC')"
        stop KILL plan
    "#;
    let check = "start restored 7532 7580; airports 7532";

    let output = follow(setup, &section_commands(PAGE, FAULTY_CHANGE), check);
    assert!(output.ends_with("\nFRA\n"), "{output}");
}
