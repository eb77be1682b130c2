//! Tests of the procedures and relations of scenarios, and of entries that the model does not cover.

use rotabase_tests::server::Server;
use rotabase_tests::ssim::{self, Record};

use super::super::routing::{TAILS, hour, id, period, undo_last_change};
use super::{HOURS, PLANNED, plan_and_scenario, shift};

const CONFLICTS: &str =
    "SELECT conflict FROM scenario_changes('test') WHERE conflict IS NOT NULL ORDER BY key";

#[tokio::test]
async fn procedures_check_their_arguments() {
    let server = Server::start();
    let (plan, scenario) = plan_and_scenario(&server).await;
    let long = format!("CALL create_scenario('{}')", "é".repeat(32));
    for (sql, sqlstate) in [
        ("CALL create_scenario('')", "22023"),
        ("CALL create_scenario(NULL)", "22023"),
        (&long, "22023"),
        ("CALL create_scenario('test')", "42710"),
        ("CALL drop_scenario('Test')", "42704"),
        ("CALL merge_scenario('other')", "42704"),
        ("SELECT * FROM scenario_changes('other')", "42704"),
        ("CALL drop_scenario_change('test', 'legs', 'x')", "P0002"),
        ("CALL merge_scenario('test', 7)", "55000"),
        ("DELETE FROM scenarios", "55000"),
    ] {
        plan.refused(sql, sqlstate).await;
    }
    scenario.run(&shift(1, 5)).await;
    let listed = "SELECT name, comment, created_by, changed_at > created_at, changes, version FROM scenarios";
    assert_eq!(plan.one(listed).await, "test|A comment|rotabase|t|1|2");
    plan.run("BEGIN; CALL drop_scenario('test'); CALL create_scenario('test'); COMMIT").await;
    assert_eq!(plan.one("SELECT changes, version FROM scenarios").await, "0|4");
    assert_eq!(scenario.one(HOURS).await, PLANNED);
    let many = (1..1000).map(|number| format!("CALL create_scenario('s{number}');"));
    plan.run(&many.collect::<Vec<_>>().concat()).await;
    plan.refused("CALL create_scenario('too_many')", "54000").await;
}

#[tokio::test]
async fn revisions_count_the_edits_of_the_scenario_and_of_the_plan() {
    let server = Server::start();
    let (plan, scenario) = plan_and_scenario(&server).await;
    plan.run(
        &(period("D-A", "NULL", [1, 2])
            + "INSERT INTO ground_time_rules VALUES ('FRA', '320', '0')"),
    )
    .await;
    for (table, own, other, key) in [
        (
            "legs",
            "arrival_time = arrival_time + '1 minute'",
            "aircraft_type = '321'",
            "flight_number = 1",
        ),
        (
            "airplanes",
            "minimum_ground_time = minimum_ground_time + '1 minute'",
            "aircraft_type = '321'",
            "registration = 'D-A'",
        ),
        (
            "airports",
            "minimum_ground_time = minimum_ground_time + '1 minute'",
            "time_zone = 'UTC'",
            "code = 'FRA'",
        ),
        (
            "maintenance_periods",
            "ends_at = ends_at + '1 minute'",
            "starts_at = starts_at - interval '1 hour'",
            "true",
        ),
    ] {
        let revision = async || {
            scenario
                .one(&format!("SELECT revision FROM {table} WHERE {key}"))
                .await
                .parse::<i64>()
                .unwrap()
        };
        let first = revision().await;
        for (step, (client, set)) in
            (1..).zip([(&scenario, own), (&scenario, own), (&plan, other), (&scenario, own)])
        {
            client.run(&format!("UPDATE {table} SET {set} WHERE {key}")).await;
            assert_eq!(revision().await, first + step, "{table}, step {step}");
        }
    }
    assert_eq!(plan.one(CONFLICTS).await, "");
}

#[tokio::test]
async fn conflicts_spread_through_a_rotation_and_end_by_themselves() {
    let server = Server::start();
    let (plan, scenario) = plan_and_scenario(&server).await;
    scenario.run(&[shift(2, 120), shift(1, 120), shift(5, 10)].concat()).await;
    plan.run(&shift(3, -90)).await;
    assert_eq!(scenario.one(HOURS).await, "1@08:00 2@10:00 3@12:30 4@16:00 5@13:10 6@15:00");
    let conflicts = plan.rows(CONFLICTS).await;
    assert_eq!(
        conflicts,
        [
            "In its rotation, leg RB1/02NOV26 FRA-MUC would overlap leg RB2/02NOV26 MUC-FRA.",
            "In its rotation, leg RB2/02NOV26 MUC-FRA would overlap leg RB3/02NOV26 FRA-HAM."
        ]
    );
    let refused = server.psql("CALL merge_scenario('test')").err;
    assert!(refused.contains(&conflicts.join("\n")), "{refused}");
    undo_last_change(&plan).await;
    let merged = "1@10:00 2@12:00 3@14:00 4@16:00 5@13:10 6@15:00";
    plan.run("BEGIN; CALL merge_scenario('test')").await;
    assert_eq!(plan.one(HOURS).await, merged);
    plan.run("ROLLBACK; CALL merge_scenario('test', 4)").await;
    assert_eq!(plan.one(HOURS).await, merged);
    undo_last_change(&plan).await;
    assert_eq!(scenario.one(HOURS).await, PLANNED);
    assert_eq!(plan.one("SELECT changes FROM scenarios").await, "0");
}

#[tokio::test]
async fn entries_have_the_form_of_the_histories_even_before_their_commit() {
    let server = Server::start();
    let (plan, scenario) = plan_and_scenario(&server).await;
    let entries = "SELECT relation, key, before, after FROM scenario_changes('test')";
    scenario.run("BEGIN; DELETE FROM airplane_rotations WHERE registration = 'D-A'; INSERT INTO ground_time_rules VALUES ('FRA', '320', '1 hour')").await;
    let uncommitted = scenario.one(entries).await;
    assert_eq!(plan.one(entries).await, "");
    scenario.run("COMMIT").await;
    assert_eq!(plan.one(entries).await, uncommitted);
    plan.run("CALL merge_scenario('test')").await;
    let histories = "SELECT 'ground_time_rules', 'FRA,320', before, after FROM airport_history WHERE event_type = 'GroundTimeRuleAdded'
        UNION ALL SELECT 'airplanes', registration, before, after FROM airplane_history WHERE event_type = 'RotationUnassigned'";
    assert_eq!(plan.one(histories).await, uncommitted);
}

#[tokio::test]
async fn a_repair_can_be_tried_and_has_no_causes() {
    let server = Server::start();
    let (plan, scenario) = plan_and_scenario(&server).await;
    scenario.run(&period("D-A", "NULL", [12, 20])).await;
    assert_eq!(
        scenario.one("SELECT kind, change_id FROM violation_causes()").await,
        "maintenance|\nmaintenance|"
    );
    let own = "SELECT kind, leg_id FROM schedule_violations
        EXCEPT SELECT kind, leg_id FROM schedule_violations FOR SYSTEM_TIME AS OF 'infinity'";
    assert_eq!(scenario.rows(own).await.len(), 2);
    assert_ne!(
        scenario
            .one(&format!("SELECT count(*) FROM suggest_fixes('maintenance', {})", id(3)))
            .await,
        "0"
    );
    scenario.run(&format!("CALL repair_routing({}, {})", hour(0), hour(24))).await;
    assert_eq!(scenario.one(own).await, "");
    assert_eq!(plan.one(TAILS).await, "1A 2A 3A 4A 5B 6B");
    let repaired = scenario.one(TAILS).await;
    plan.run("CALL merge_scenario('test')").await;
    assert_eq!(plan.one(TAILS).await, repaired);
}

/// Returns the script that imports a week of round trips. `late` lists the flights that depart ten minutes later.
fn import(flights: std::ops::Range<u32>, late: &[u32]) -> String {
    let (first, last) = (ssim::date((2027, 3, 1)), ssim::date((2027, 3, 7)));
    let record = |flight: u32| {
        let departure = 300 + 120 * (flight % 4) + if late.contains(&flight) { 10 } else { 0 };
        Record {
            flight,
            variation: 1,
            sequence: 1,
            period: (&first, &last, "1234567"),
            airports: if flight.is_multiple_of(2) { ("FRA", "MUC") } else { ("MUC", "FRA") },
            minutes: (departure, departure + 60),
            aircraft_type: "320",
        }
    };
    let file = ssim::file("RB", &first, &last, &flights.map(record).collect::<Vec<_>>());
    format!("COPY ssim FROM STDIN (REPLACE);\n{file}\\.\n")
}

#[test]
fn imports_and_procedures_give_the_rows_of_a_second_database() {
    const SHOWN: &str = "SELECT l.id, flight_number, departure_time, r.name, registration
        FROM legs l LEFT JOIN rotations r ON r.id = l.rotation_id LEFT JOIN airplane_rotations USING (rotation_id) ORDER BY 1;
        SELECT * FROM filed_legs ORDER BY flight_number, day_of_origin; SELECT kind, detail FROM schedule_violations ORDER BY 1, 2;";
    let (first, second) = (Server::start_sharded(), Server::start());
    let steps = [
        "INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-A', '320'); CALL chain_open_legs(); CALL assign_open_rotations();".to_owned(),
        "DELETE FROM legs WHERE flight_number = 101 AND day_of_origin = '2027-03-03';".to_owned(),
        import(101..105, &[102]),
        "SELECT id FROM legs WHERE flight_number = 102 AND day_of_origin = '2027-03-02' \\gset\nCALL delay_leg(:'id', '3 hours');".to_owned(),
        import(100..104, &[102, 103]),
    ];
    let plan = import(100..104, &[]);
    first.run(&format!("{plan} CALL create_scenario('test');"));
    let planned = first.run(SHOWN);
    second.run(&plan);
    for step in steps {
        let [one, other] = [(&first, "SET rotabase.scenario = test;"), (&second, "RESET ALL;")]
            .map(|(server, set)| server.psql_with(&["-q"], &format!("{set}\n{step}\n{SHOWN}")));
        assert_eq!(
            (one.err.clone(), one.expect_success()),
            (other.err.clone(), other.expect_success()),
            "{step}"
        );
    }
    assert_eq!(first.run(SHOWN), planned);
    first.run("BEGIN; CALL drop_scenario_change('test', 'filed_legs', 'RB103'); ROLLBACK; CALL merge_scenario('test')");
    assert_eq!(first.run(SHOWN), second.run(SHOWN));
}

#[tokio::test]
async fn a_scenario_refuses_more_than_fifty_thousand_entries() {
    let server = Server::start();
    let (plan, scenario) = plan_and_scenario(&server).await;
    let insert = |rows: u32| {
        format!("INSERT INTO rotations (name) SELECT NULL FROM generate_series(1, {rows})")
    };
    scenario.refused(&insert(50_001), "54000").await;
    scenario.run(&insert(3000)).await;
    let changes = "SELECT count(*), max(rotations) FROM changes WHERE changed_at > (SELECT created_at FROM scenarios)";
    assert_eq!(plan.one(changes).await, "0|");
    plan.run("CALL merge_scenario('test')").await;
    assert_eq!(plan.one(changes).await, "1|3000");
}
