//! Checks two laws for random writes. `MODE_SEEDS=A..B` selects other seeds.
//!
//! 1. Autocommit, REPEATABLE READ, READ COMMITTED, a query string and a merged scenario give the same rows and SQLSTATEs.
//! 2. A session without rivals never gets 40001.

use std::collections::BTreeSet;
use std::ops::Range;

use rotabase_tests::client::{TestClient, cells, sqlstate};
use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;

use super::REPEATABLE;

const STATEMENTS_PER_SEED: usize = 6;

const IDS: &[&str] = &["#1", "#2", "#3"];
const OPTIONAL_IDS: &[&str] = &["#1", "#2", "#3", "NULL"];
const AIRPORTS: &[&str] = &["'FRA'", "'MUC'", "'HAM'"];
const AIRPLANES: &[&str] = &["'A'", "'B'", "'C'"];
const TYPES: &[&str] = &["'320'", "'321'"];
const NAMES: &[&str] = &["'one'", "'two'"];
const DURATIONS: &[&str] = &["'1 hour'", "'2 hours'"];
const STARTS: &[&str] = &["'2026-03-01 01:00Z'", "'2026-03-01 03:00Z'"];
const ENDS: &[&str] = &["'2026-03-01 02:00Z'", "'2026-03-01 04:00Z'", "'2026-03-01 05:00Z'"];

/// The third key of each table is free.
const RESET: &str = "TRUNCATE airports, airplanes, legs, rotations CASCADE;
    INSERT INTO airports (code) VALUES ('FRA'), ('MUC');
    INSERT INTO ground_time_rules VALUES ('FRA', '320', '1 hour'), ('MUC', '321', '1 hour');
    INSERT INTO rotations (id, name) VALUES (#1, 'one'), (#2, 'two');
    INSERT INTO airplanes (registration, rotation_id) VALUES ('A', #1), ('B', #2);
    INSERT INTO airplane_rotations VALUES ('B', #1);
    INSERT INTO maintenance_periods (registration, id, starts_at, ends_at)
        VALUES ('A', #1, '2026-03-01 01:00Z', '2026-03-01 04:00Z');
    INSERT INTO legs (id, rotation_id, flight_number, departure_time, arrival_time, carrier,
        day_of_origin, departure_airport, arrival_airport) VALUES
        (#1, #1, 1, '2026-03-01 01:00Z', '2026-03-01 02:00Z', 'LH', '2026-03-01', 'FRA', 'MUC'),
        (#2, NULL, 2, '2026-03-01 03:00Z', '2026-03-01 04:00Z', 'LH', '2026-03-01', 'FRA', 'MUC')";

/// A column with the values that statements give it. There are few, so that writes meet.
type Column = (&'static str, &'static [&'static str]);

struct Table {
    name: &'static str,
    key: &'static [Column],
    others: &'static [Column],
}

/// Neighbours refer to each other, except the second and the third.
const TABLES: [Table; 7] = [
    Table {
        name: "ground_time_rules",
        key: &[("airport", AIRPORTS), ("aircraft_type", TYPES)],
        others: &[("minimum_ground_time", DURATIONS)],
    },
    Table {
        name: "airports",
        key: &[("code", AIRPORTS)],
        others: &[("minimum_ground_time", DURATIONS)],
    },
    Table {
        name: "maintenance_periods",
        key: &[("registration", AIRPLANES), ("id", IDS)],
        others: &[("starts_at", STARTS), ("ends_at", ENDS)],
    },
    Table {
        name: "airplanes",
        key: &[("registration", AIRPLANES)],
        others: &[("rotation_id", OPTIONAL_IDS), ("aircraft_type", TYPES)],
    },
    Table {
        name: "airplane_rotations",
        key: &[("registration", AIRPLANES), ("rotation_id", IDS)],
        others: &[],
    },
    Table { name: "rotations", key: &[("id", IDS)], others: &[("name", NAMES)] },
    Table {
        name: "legs",
        key: &[("id", IDS)],
        others: &[
            ("rotation_id", OPTIONAL_IDS),
            ("flight_number", &["1", "2", "3"]),
            ("departure_time", STARTS),
            ("arrival_time", ENDS),
            ("carrier", &["'LH'"]),
            ("day_of_origin", &["'2026-03-01'"]),
            ("departure_airport", &["'FRA'"]),
            ("arrival_airport", &["'MUC'"]),
        ],
    },
];

fn names(columns: &[Column]) -> String {
    columns.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(", ")
}

impl Table {
    /// Returns two expressions: a row's values, and its revision.
    fn output(&self) -> String {
        let Self { name, key, others } = *self;
        let revision = if others.is_empty() { "0::int8" } else { "revision" };
        format!("concat_ws(' ', '{name}', {}), {revision}", names(&[key, others].concat()))
    }

    fn write(&self, random: &SplitMix) -> String {
        let name = self.name;
        let (column, values) = random.pick(self.key);
        let filter = match random.below(3) {
            0 => String::new(),
            _ => format!("WHERE {name}.{column} = {}", random.pick(values)),
        };

        let write = match random.below(9) {
            0..2 => format!("DELETE FROM {name} {filter}"),
            2..4 => format!("UPDATE {name} SET {} {filter}", self.assignment(random)),
            4 => self.insert(random),
            5..7 => format!("{} ON CONFLICT DO NOTHING", self.insert(random)),
            _ => format!(
                "{} ON CONFLICT ({}) DO UPDATE SET {} {filter}",
                self.insert(random),
                names(self.key),
                self.assignment(random)
            ),
        };
        format!("{write} RETURNING {}", self.output())
    }

    fn insert(&self, random: &SplitMix) -> String {
        let mut columns = [self.key, self.others].concat();
        if self.name == "airplane_rotations" && random.chance(400) {
            columns[1] = ("rotation", NAMES);
        }

        let row = |_| {
            let values: Vec<_> = columns.iter().map(|(_, values)| *random.pick(values)).collect();
            format!("({})", values.join(", "))
        };
        let rows: Vec<_> = (0..=u8::from(random.chance(250))).map(row).collect();
        format!("INSERT INTO {} ({}) VALUES {}", self.name, names(&columns), rows.join(", "))
    }

    fn assignment(&self, random: &SplitMix) -> String {
        let name = self.name;
        let variable: Vec<_> = self.others.iter().filter(|(_, values)| values.len() > 1).collect();
        if variable.is_empty() {
            return format!("{0} = {name}.{0}", self.key[0].0);
        }
        if random.chance(100) {
            return format!("revision = {name}.revision + 1");
        }

        let (column, values) = random.pick(&variable);
        format!("{column} = {}", random.pick(values))
    }
}

/// Returns one write, or a `WITH` of up to three on the same or nearby tables.
fn statement(random: &SplitMix) -> String {
    let first = random.index(TABLES.len());
    let write = || TABLES[(first + random.pick(&[0, 0, 0, 1, 1, 2])) % TABLES.len()].write(random);
    expand(&match random.below(6) {
        0..2 => write(),
        2..5 => format!("WITH a AS ({}), b AS ({}) TABLE a UNION ALL TABLE b", write(), write()),
        _ => format!("WITH a AS ({}), b AS ({}) {}", write(), write(), write()),
    })
}

/// Replaces `#1` with a UUID.
fn expand(text: &str) -> String {
    (1..=3).fold(text.to_owned(), |text, number| {
        text.replace(&format!("#{number}"), &format!("'00000000-0000-4000-8000-{number:012}'"))
    })
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    Autocommit,
    RepeatableRead,
    ReadCommitted,
    QueryString,
    Scenario,
}

type Rows = Vec<Vec<String>>;

/// A statement's rows or SQLSTATE, and the rows of all tables afterwards.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Outcome {
    returned: Result<Rows, String>,
    stored: Rows,
}

impl Outcome {
    /// Removes the values in which `mode` may differ from autocommit.
    fn comparable_in(mut self, mode: Mode) -> Self {
        if mode == Mode::Scenario {
            for row in self.returned.iter_mut().flatten().chain(&mut self.stored) {
                row.truncate(1);
            }
        }
        self
    }
}

async fn sorted_rows(talk: &TestClient, sql: &str) -> Result<Rows, String> {
    let mut rows = cells(&talk.0, sql, "").await.map_err(|error| sqlstate(&error).to_owned())?;
    rows.sort();
    Ok(rows)
}

async fn run(talk: &TestClient, mode: Mode, sql: &str) -> Outcome {
    let (before, suffix, after): (&[&str], _, &[&str]) = match mode {
        Mode::Autocommit => (&[], "", &[]),
        Mode::RepeatableRead => (&[REPEATABLE], "", &["COMMIT"]),
        Mode::ReadCommitted => (&["BEGIN"], "", &["COMMIT"]),
        Mode::QueryString => (&[], "; SELECT WHERE false", &[]),
        Mode::Scenario => (
            &["SET rotabase.scenario = 'trial'"],
            "",
            &["RESET rotabase.scenario", "CALL merge_scenario('trial')"],
        ),
    };

    talk.run_all(before).await;
    let mut returned = sorted_rows(talk, &format!("{sql}{suffix}")).await;
    for ending in after {
        returned = sorted_rows(talk, ending).await.and(returned);
    }

    let tables = TABLES.map(|table| format!("SELECT {} FROM {}", table.output(), table.name));
    Outcome { returned, stored: sorted_rows(talk, &tables.join(" UNION ALL ")).await.unwrap() }
}

/// Checks both laws for one seed, and returns its SQLSTATEs.
async fn check_seed(talk: &TestClient, seed: u64) -> Vec<String> {
    let random = SplitMix::new(seed);
    let statements: Vec<_> = (0..STATEMENTS_PER_SEED).map(|_| statement(&random)).collect();
    let script = |last: usize| format!("seed {seed}:\n{}", statements[..=last].join(";\n"));

    talk.run(&expand(RESET)).await;
    let mut expected = Vec::new();
    for (index, sql) in statements.iter().enumerate() {
        let outcome = run(talk, Mode::Autocommit, sql).await;
        if let Err(state) = &outcome.returned {
            let is_refusal =
                state.starts_with("23") || ["21000", "55000", "0A000"].contains(&&**state);
            assert!(is_refusal, "{state} in {}", script(index));
        }
        expected.push(outcome);
    }

    for mode in [Mode::RepeatableRead, Mode::ReadCommitted, Mode::QueryString, Mode::Scenario] {
        talk.run(&expand(RESET)).await;
        for (index, sql) in statements.iter().enumerate() {
            let outcome = run(talk, mode, sql).await.comparable_in(mode);
            let expected = expected[index].clone().comparable_in(mode);
            assert_eq!(outcome, expected, "{mode:?} and autocommit differ in {}", script(index));
        }
    }
    expected.into_iter().map(|it| it.returned.err().unwrap_or_else(|| "00000".to_owned())).collect()
}

fn chosen_seeds() -> Option<Range<u64>> {
    let seeds = std::env::var("MODE_SEEDS").ok()?;
    let (from, to) = seeds.split_once("..").expect("MODE_SEEDS is a range such as 0..100");
    Some(from.parse().unwrap()..to.parse().unwrap())
}

#[tokio::test]
async fn random_writes_mean_the_same_in_every_mode() {
    let server = Server::start_sharded();
    let talk = TestClient::to(&server).await;
    talk.run("CALL create_scenario('trial')").await;

    let mut states = BTreeSet::new();
    for seed in chosen_seeds().unwrap_or(0..30) {
        states.extend(check_seed(&talk, seed).await);
    }

    for state in ["00000", "21000", "23503", "23505"] {
        assert!(chosen_seeds().is_some() || states.contains(state), "no statement gave {state}");
    }
}
