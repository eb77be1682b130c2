//! Random histories, in which the oracle is `schedule_violations` before and after each change.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_test_size::sized;
use rotabase_tests::client::{LAST_CHANGE, TestClient, cells};
use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;

use super::{INSERT_LEGS, effects, id, leg_row, seasons, verdicts};

/// The statements of one history.
const STATEMENTS: usize = 120;

const AIRPORTS: [&str; 3] = ["FRA", "MUC", "LHR"];

/// The relations whose rows at a past time must equal the rows that were read at that time.
const RELATIONS: [&str; 11] = [
    "changes",
    "violation_causes()",
    "changes_since('2000-01-02')",
    "schedule_violations",
    "maintenance_periods",
    "ground_time_rules",
    "events",
    "leg_history",
    "rotation_history",
    "airplane_history",
    "airport_history",
];

/// The identity of a violation `v`: its kind and legs, or its kind and leg with its designator or period. Each
/// airplane has at most one period at a time.
const IDENTITY: &str = "concat_ws(' ', v.kind, v.leg_id, CASE v.kind WHEN 'designator' \
    THEN split_part(v.detail, 'designator', 2) WHEN 'maintenance' THEN v.registration ELSE v.other_leg_id::text END)";

/// The remaining columns of a violation `v`.
const DESCRIPTION: &str = "concat_ws('|', v.rotation_id, v.other_leg_id, v.detail, v.registration)";

/// For each identity, the descriptions of its rows. A violation can have one row for each airplane.
type Violations = BTreeMap<String, BTreeSet<String>>;

async fn violations(session: &TestClient) -> Violations {
    let mut violations = Violations::new();
    let sql = format!("SELECT {IDENTITY}, {DESCRIPTION} FROM schedule_violations v");
    for row in cells(&session.0, &sql, "-").await.unwrap() {
        violations.entry(row[0].clone()).or_default().insert(row[1].clone());
    }
    violations
}

/// A change, and the violations that were observed around it.
struct Observed {
    sql: String,
    id: String,
    before: Violations,
    after: Violations,
}

impl Observed {
    fn only(&self, effect: &str) -> Violations {
        let (own, other) = match effect {
            "appeared" => (&self.after, &self.before),
            _ => (&self.before, &self.after),
        };
        own.clone().into_iter().filter(|(identity, _)| !other.contains_key(identity)).collect()
    }

    fn notice(&self) -> String {
        let (appeared, ended) = (self.only("appeared").len(), self.only("ended").len());
        format!(
            "{appeared} violation{} appeared, {ended} ended",
            if appeared == 1 { "" } else { "s" }
        )
    }

    async fn check(&self, session: &TestClient, context: &str) {
        let Self { sql, id, .. } = self;
        let from = format!("violations_of_change('{id}') v");
        let query = format!("SELECT effect, {IDENTITY}, {DESCRIPTION} FROM {from} ORDER BY 1, 2");
        let rows = cells(&session.0, &query, "-").await.unwrap();
        for effect in ["appeared", "ended"] {
            let mut expected = self.only(effect);
            for row in rows.iter().filter(|row| row[0] == effect) {
                let descriptions = expected.remove(&row[1]).unwrap_or_default();
                assert!(
                    descriptions.contains(&row[2]),
                    "{context}: {sql}: {row:?} not in {descriptions:?}"
                );
            }
            assert!(expected.is_empty(), "{context}: {sql}: not {effect}: {expected:?}");
        }
    }
}

fn leg_statement(random: &SplitMix) -> String {
    let (number, rotation) = (random.below(12), 100 + random.below(5));
    let one = format!("WHERE id = {}", id(number));
    let airport = random.pick(&AIRPORTS);
    match random.below(16) {
        0..=5 => {
            let (route, departure) = ([*airport, *random.pick(&AIRPORTS)], 45 * random.below(16));
            let rotation = random.chance(800).then_some(rotation);
            let row =
                leg_row(number, rotation, random.below(3) + 1, route, [departure, departure + 30]);
            format!("{INSERT_LEGS} VALUES {row}")
        }
        6..=8 => format!("UPDATE legs SET rotation_id = {} {one}", id(rotation)),
        9 => format!("UPDATE legs SET rotation_id = NULL {one}"),
        10 | 11 => format!("UPDATE legs SET flight_number = {} {one}", random.below(3) + 1),
        12 => format!("UPDATE legs SET arrival_airport = '{airport}' {one}"),
        13 => format!("CALL delay_leg({}, '{} minutes')", id(number), random.pick(&[-90, 20, 200])),
        14 => format!(
            "UPDATE legs SET rotation_id = {} WHERE rotation_id = {} AND id >= {}",
            id(rotation),
            id(100 + random.below(5)),
            id(number)
        ),
        _ => format!("DELETE FROM legs {one}"),
    }
}

fn statement(random: &SplitMix, history: &[Observed]) -> String {
    let (airport, airplane) = (random.pick(&AIRPORTS), random.pick(&["D-A", "D-B", "D-C"]));
    let (rotation, minutes) = (id(100 + random.below(5)), random.pick(&[0, 20, 70, 200]));
    let upsert = |table: &str, key: &str, value: &str| {
        format!(
            "INSERT INTO {table} ({key}, minimum_ground_time) VALUES ('{value}', '{minutes} minutes') \
             ON CONFLICT ({key}) DO UPDATE SET minimum_ground_time = excluded.minimum_ground_time"
        )
    };
    let (start, place) = (40 * random.below(20), random.pick(&["NULL", "'FRA'", "'MUC'"]));
    match random.below(49) {
        40..=43 => format!(
            "INSERT INTO maintenance_periods (registration, id, airport, starts_at, ends_at) \
             SELECT '{airplane}', {}, {place}, t, t + interval '{minutes} minutes' \
             FROM (SELECT timestamptz '2026-06-01Z' + interval '{start} minutes' AS t) s \
             ON CONFLICT (registration, id) DO UPDATE SET airport = excluded.airport, \
                 starts_at = excluded.starts_at, ends_at = excluded.ends_at",
            id(200)
        ),
        44 => format!("DELETE FROM maintenance_periods WHERE registration = '{airplane}'"),
        45 | 46 => format!(
            "INSERT INTO ground_time_rules VALUES ('{airport}', '320', '{minutes} minutes') \
             ON CONFLICT (airport, aircraft_type) DO UPDATE SET minimum_ground_time = excluded.minimum_ground_time"
        ),
        47 => format!("DELETE FROM ground_time_rules WHERE airport = '{airport}'"),
        48 => format!(
            "UPDATE legs SET aircraft_type = nullif('320', aircraft_type) WHERE id >= {}",
            id(random.below(12))
        ),
        0..=2 => upsert("airports", "code", airport),
        3 => format!("DELETE FROM airports WHERE code = '{airport}'"),
        4..=6 => upsert("airplanes", "registration", airplane),
        7 => format!("DELETE FROM airplanes WHERE registration = '{airplane}'"),
        8..=13 => format!(
            "INSERT INTO airplane_rotations (registration, rotation_id) VALUES ('{airplane}', {rotation})"
        ),
        14 => format!("DELETE FROM airplane_rotations WHERE rotation_id = {rotation}"),
        15 => format!(
            "DELETE FROM rotations WHERE id = {rotation}; INSERT INTO rotations (id) VALUES ({rotation})"
        ),
        16 | 17 if !history.is_empty() => {
            let recent = &history[history.len().saturating_sub(3)..];
            format!("CALL undo('{}')", random.pick(recent).id)
        }
        // One implicit transaction, whose intermediate states must not count.
        18..=20 => format!("{}; {}", statement(random, &[]), statement(random, &[])),
        _ => leg_statement(random),
    }
}

async fn dump(session: &TestClient) -> Vec<Vec<String>> {
    let mut dump = Vec::new();
    for relation in RELATIONS {
        dump.push(session.rows(&format!("SELECT t::text FROM {relation} t ORDER BY 1")).await);
    }
    dump
}

/// Returns the statements that create the rotations and airplanes of [`statement`].
fn one_day() -> String {
    let rotations: Vec<String> = (100..105).map(|number| format!("({})", id(number))).collect();
    format!(
        "INSERT INTO rotations (id) VALUES {}; INSERT INTO airplanes (registration) VALUES ('D-A'), ('D-B'), ('D-C')",
        rotations.join(", ")
    )
}

/// Checks a history of random statements, which starts with a `schedule` without violations.
async fn check_history(
    server: &Server,
    seed: u64,
    schedule: &str,
    statement: fn(&SplitMix, &[Observed]) -> String,
) {
    let (random, session) = (SplitMix::new(seed), TestClient::to(server).await);
    session.run(schedule).await;
    session.run("SET rotabase.verdict = on").await;
    let (mut history, mut dumps) = (Vec::<Observed>::new(), Vec::new());
    let (mut before, mut causes) = (Violations::new(), BTreeMap::new());
    let mut last = session.one(LAST_CHANGE).await;
    for step in 0..STATEMENTS {
        let (sql, context) = (statement(&random, &history), format!("seed {seed}, step {step}"));
        // Many random statements are refused, and then store nothing.
        let _ = session.0.simple_query(&sql).await;
        let change = session.one(LAST_CHANGE).await;
        if change == last {
            assert_eq!(verdicts(&session), [""; 0], "{context}: {sql}");
            continue;
        }
        let after = violations(&session).await;
        let observed = Observed { sql, id: change.clone(), before, after: after.clone() };
        assert_eq!(verdicts(&session), [observed.notice()], "{context}: {}", observed.sql);
        observed.check(&session, &context).await;
        causes.retain(|identity, _| after.contains_key(identity));
        causes.extend(observed.only("appeared").into_keys().map(|it| (it, change.clone())));
        let rows = cells(
            &session.0,
            &format!("SELECT {IDENTITY}, change_id FROM violation_causes() v"),
            "-",
        )
        .await
        .unwrap();
        let found: BTreeMap<_, _> =
            rows.iter().map(|row| (row[0].clone(), row[1].clone())).collect();
        assert_eq!(found, causes, "{context}: {}", observed.sql);
        history.push(observed);
        if history.len() % 20 == 0 {
            let now = session.one("SELECT clock_timestamp()").await;
            dumps.push((now, history.len(), dump(&session).await));
        }
        (before, last) = (after, change);
    }
    assert!(history.len() > STATEMENTS / 4, "seed {seed} stores too few changes");
    // Neither later changes nor uncommitted ones alter the effects of a change.
    session.run("BEGIN; DELETE FROM legs; DELETE FROM airplanes; DELETE FROM airports").await;
    for observed in &history {
        observed.check(&session, &format!("seed {seed}, at the end")).await;
    }
    session.run("ROLLBACK").await;
    for (time, changes, expected) in dumps {
        let context = format!("seed {seed}, as of change {changes}");
        session.run(&format!("SET rotabase.as_of = '{time}'")).await;
        for ((relation, rows), expected) in RELATIONS.iter().zip(dump(&session).await).zip(expected)
        {
            assert_eq!(rows, expected, "{context}: {relation}");
        }
        for observed in history[..changes].iter().step_by(4) {
            observed.check(&session, &context).await;
        }
        for observed in history.iter().skip(changes).take(3) {
            assert_eq!(effects(&session, &observed.id).await, [""; 0], "{context}");
        }
    }
}

/// The seeds of a test: `VERDICT_SEEDS` of them, or three.
fn seeds(first: u64) -> std::ops::Range<u64> {
    first..first + std::env::var("VERDICT_SEEDS").map_or(sized(1, 3), |it| it.parse().unwrap())
}

#[tokio::test]
async fn verdicts_and_causes_equal_observed_differences() {
    for seed in seeds(0) {
        check_history(&Server::start(), seed, &one_day(), statement).await;
    }
}

#[tokio::test]
async fn verdicts_and_causes_equal_observed_differences_across_shards() {
    for seed in seeds(1_000_000) {
        check_history(&Server::start_sharded(), seed, &one_day(), statement).await;
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn verdicts_and_causes_equal_observed_differences_across_seasons() {
    for seed in seeds(0) {
        let schedule = seasons::schedule();
        check_history(&Server::start(), seed, &schedule, |it, _| seasons::statement(it)).await;
    }
}
