//! Reloads a schedule every week, with manual edits in between. After each load, the legs, rotations and violations
//! must match a simple model of the merge rules.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use rotabase_test_size::sized;
use rotabase_tests::server::Server;
use rotabase_tests::ssim::{self, Record};

const FLIGHTS: u32 = 600;
const ROTATIONS: u32 = 60;
const DAYS: u32 = 167;
const WEEKS: u32 = 10;
/// The block time of every leg, in minutes.
const BLOCK: u32 = 60;

/// A flight number and a day of the season, counted from 0.
type Key = (u32, u32);

/// The values of a leg that an SSIM file specifies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct FiledValues {
    departure: u32,
    aircraft_type: &'static str,
}

/// A leg in the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Leg {
    said: FiledValues,
    rotation: Option<u32>,
}

impl Leg {
    /// Returns the departure time in minutes since the start of the season.
    fn start(self, (_, day): Key) -> u32 {
        day * 1440 + self.said.departure
    }
}

/// A deterministic pseudo-random number generator.
struct Rng(u64);

impl Rng {
    fn below(&mut self, limit: u32) -> u32 {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        u32::try_from(self.0 >> 33).unwrap() % limit
    }

    fn index(&mut self, limit: u32) -> usize {
        usize::try_from(self.below(limit)).unwrap()
    }

    fn leg(&mut self) -> Key {
        (1 + self.below(FLIGHTS), self.below(DAYS))
    }
}

/// The calendar date of a day of the season.
fn date(mut day: u32) -> (u32, usize, u32) {
    for (year, month, days) in
        [(2026, 11, 30), (2026, 12, 31), (2027, 1, 31), (2027, 2, 28), (2027, 3, 31), (2027, 4, 30)]
    {
        if day < days {
            return (year, month, day + 1);
        }
        day -= days;
    }
    panic!("the season is shorter");
}

fn iso(day: u32) -> String {
    let (year, month, day) = date(day);
    format!("{year}-{month:02}-{day:02}")
}

/// Returns a flight's route. Odd flights go to Munich, and even flights return.
fn airports(flight: u32) -> (&'static str, &'static str) {
    if flight % 2 == 1 { ("FRA", "MUC") } else { ("MUC", "FRA") }
}

fn first_said(flight: u32) -> FiledValues {
    FiledValues { departure: if flight % 2 == 1 { 480 } else { 600 }, aircraft_type: "320" }
}

/// Builds the SSIM file of a plan. Consecutive days with equal values form one record, and records are numbered in date
/// order.
fn file(plan: &BTreeMap<Key, FiledValues>) -> String {
    let mut runs: Vec<(u32, u32, u32, FiledValues)> = Vec::new();
    for ((flight, day), said) in plan {
        match runs.last_mut() {
            Some((of, _, last, same)) if of == flight && *last + 1 == *day && same == said => {
                *last = *day;
            }
            _ => runs.push((*flight, *day, *day, *said)),
        }
    }
    let dates: Vec<(String, String)> = runs
        .iter()
        .map(|(_, first, last, _)| (ssim::date(date(*first)), ssim::date(date(*last))))
        .collect();
    let weekdays: Vec<String> =
        runs.iter().map(|(_, first, last, _)| days(*first, *last)).collect();
    let mut variation = 0;
    let mut before = 0;
    let mut records = Vec::new();
    for ((&(flight, _, _, said), (from, to)), days) in runs.iter().zip(&dates).zip(&weekdays) {
        variation = if flight == before { variation + 1 } else { 1 };
        before = flight;
        records.push(Record {
            flight,
            variation,
            sequence: 1,
            period: (from, to, days),
            airports: airports(flight),
            minutes: (said.departure, said.departure + BLOCK),
            aircraft_type: said.aircraft_type,
        });
    }
    ssim::file("WK", &ssim::date(date(0)), &ssim::date(date(DAYS - 1)), &records)
}

/// Returns the SSIM days of operation for a range of days. The season begins on a Sunday.
fn days(first: u32, last: u32) -> String {
    let there: BTreeSet<u32> = (first..=last).take(7).map(|day| (day + 6) % 7 + 1).collect();
    (1..=7).map(|day| if there.contains(&day) { day.to_string() } else { " ".to_owned() }).collect()
}

/// Applies the carrier's random changes to the plan for the next file.
fn change(plan: &mut BTreeMap<Key, FiledValues>, dice: &mut Rng) {
    for _ in 0..60 {
        let key = dice.leg();
        match (dice.below(5), plan.get_mut(&key)) {
            (0 | 1, Some(said)) => said.departure = [490, 540, 600, 660][dice.index(4)],
            (2, Some(said)) => {
                said.aircraft_type = if said.aircraft_type == "321" { "320" } else { "321" }
            }
            (3, Some(_)) => drop(plan.remove(&key)),
            (_, Some(_)) => {}
            (_, None) => drop(plan.insert(key, first_said(key.0))),
        }
    }
    // Shift both flights of one rotation by two hours on all days.
    let line = 1 + 2 * dice.below(ROTATIONS);
    for ((flight, _), said) in plan.iter_mut() {
        if (line..line + 2).contains(flight) {
            said.departure += 120;
        }
    }
}

/// Merges the file `next` into the model, given the previous file `last`.
fn load(
    legs: &mut BTreeMap<Key, Leg>,
    last: &BTreeMap<Key, FiledValues>,
    next: &BTreeMap<Key, FiledValues>,
) {
    let mut retimed = BTreeSet::new();
    for (key, said) in next {
        let Some(before) = last.get(key) else {
            legs.insert(*key, Leg { said: *said, rotation: None });
            continue;
        };
        let Some(leg) = legs.get_mut(key) else { continue };
        if before.departure != said.departure {
            if leg.said.departure != said.departure {
                retimed.insert(*key);
            }
            leg.said.departure = said.departure;
        }
        if before.aircraft_type != said.aircraft_type {
            leg.said.aircraft_type = said.aircraft_type;
        }
    }
    for key in last.keys().filter(|key| !next.contains_key(key)) {
        legs.remove(key);
    }
    let mut order: Vec<(u32, Key)> =
        retimed.iter().map(|key| (legs[key].start(*key), *key)).collect();
    order.sort_unstable();
    let mut placed: BTreeSet<Key> =
        legs.keys().filter(|key| !retimed.contains(key)).copied().collect();
    for (start, key) in order {
        let rotation = legs[&key].rotation;
        let days = key.1.saturating_sub(1)..=key.1 + 1;
        let others = days.flat_map(|day| partners(key.0).map(move |flight| (flight, day)));
        let overlaps =
            others.filter(|other| *other != key && placed.contains(other)).any(|other| {
                legs[&other].rotation == rotation
                    && legs[&other].start(other).abs_diff(start) < BLOCK
            });
        if rotation.is_some() && overlaps {
            legs.get_mut(&key).unwrap().rotation = None;
        }
        placed.insert(key);
    }
}

/// Returns the two flights of the rotation that `flight` belongs to.
fn partners(flight: u32) -> [u32; 2] {
    let first = flight - 1 + flight % 2;
    [first, first + 1]
}

/// Retimes, cancels and changes the type of random legs in the model, and returns the equivalent SQL.
fn edit_randomly(legs: &mut BTreeMap<Key, Leg>, dice: &mut Rng) -> String {
    let mut script = String::new();
    for _ in 0..30 {
        let (flight, day) = dice.leg();
        let which = format!(
            "carrier = 'WK' AND flight_number = {flight} AND day_of_origin = '{}'",
            iso(day)
        );
        let Some(leg) = legs.get_mut(&(flight, day)) else { continue };
        match dice.below(3) {
            0 if leg.rotation.is_none() => {
                leg.said.departure += 20;
                writeln!(
                    script,
                    "UPDATE legs SET departure_time = departure_time + interval '20 minutes', \
                     arrival_time = arrival_time + interval '20 minutes' WHERE {which};"
                )
                .unwrap();
            }
            1 => {
                legs.remove(&(flight, day));
                writeln!(script, "DELETE FROM legs WHERE {which};").unwrap();
            }
            _ => {
                leg.said.aircraft_type = "32N";
                writeln!(script, "UPDATE legs SET aircraft_type = '32N' WHERE {which};").unwrap();
            }
        }
    }
    script
}

/// Formats the model's legs as `LEGS` returns them: `flight|day|departure in minutes|type|rotation`.
fn expected_legs(legs: &BTreeMap<Key, Leg>) -> String {
    let mut lines = String::new();
    for ((flight, day), leg) in legs {
        let rotation = leg.rotation.map_or_default(|it| format!("R{it}"));
        let FiledValues { departure, aircraft_type } = leg.said;
        writeln!(lines, "{flight}|{}|{departure}|{aircraft_type}|{rotation}", iso(*day)).unwrap();
    }
    lines
}

const LEGS: &str = "SELECT flight_number, day_of_origin, \
    extract(epoch FROM departure_time - day_of_origin::timestamp AT TIME ZONE 'UTC')::int / 60 + 60, aircraft_type, name \
    FROM legs LEFT JOIN rotations ON rotations.id = rotation_id ORDER BY 1, 2;";

/// Formats the model's violations as `kind|rotation|flight|day` of their first leg.
fn expected_violations(legs: &BTreeMap<Key, Leg>) -> String {
    let mut rotations: BTreeMap<u32, Vec<(u32, Key)>> = BTreeMap::new();
    for (key, leg) in legs {
        if let Some(rotation) = leg.rotation {
            rotations.entry(rotation).or_default().push((leg.start(*key), *key));
        }
    }
    let mut violations = BTreeSet::new();
    for (rotation, mut legs) in rotations {
        legs.sort_unstable();
        for pair in legs.windows(2) {
            let [(start, key), (next_start, next)] = [pair[0], pair[1]];
            let (_, arrival) = airports(key.0);
            if arrival != airports(next.0).0 {
                violations.insert(("continuity", format!("R{rotation}"), key.0, iso(key.1)));
            }
            let minimum = if arrival == "MUC" { 45 } else { 30 };
            if next_start - start - BLOCK < minimum {
                violations.insert(("ground_time", format!("R{rotation}"), key.0, iso(key.1)));
            }
        }
    }
    violations.into_iter().fold(String::new(), |mut lines, (kind, rotation, flight, day)| {
        writeln!(lines, "{kind}|{rotation}|{flight}|{day}").unwrap();
        lines
    })
}

const VIOLATIONS: &str = "SELECT kind, name COLLATE \"C\", flight_number, day_of_origin FROM schedule_violations v \
    JOIN legs ON legs.id = leg_id JOIN rotations ON rotations.id = v.rotation_id ORDER BY 1, 2, 3, 4;";

/// Compares two outputs and reports only the first differing line.
fn assert_same(found: &str, expected: &str, what: &str) {
    let differs = found.lines().zip(expected.lines()).find(|(found, expected)| found != expected);
    assert_eq!(differs, None, "{what}");
    assert_eq!(found.lines().count(), expected.lines().count(), "{what}");
}

#[test]
fn fully_deleted_schedule_reloads_in_full() {
    let server = Server::start();
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("week.ssim");
    let plan: BTreeMap<Key, FiledValues> = (0..20).map(|day| ((1, day), first_said(1))).collect();
    std::fs::write(&path, file(&plan)).unwrap();
    let copy = format!("\\copy ssim from '{}'\n", path.display());
    for rest in ["", "WHERE day_of_origin > '2026-11-10'"] {
        assert_eq!(server.run(&copy), "COPY 20\n");
        let count = server.run("SELECT count(*) FROM legs;");
        assert_eq!(count, "20\n");
        server.run(&format!("DELETE FROM legs {rest};"));
    }
    // Some legs remain, so the deleted ones count as cancelled by planners and are not reloaded.
    server.run(&copy);
    assert_eq!(server.run("SELECT count(*) FROM legs;"), "10\n");
    let in_transaction =
        format!("BEGIN;\n\\copy ssim from '{}' with (overwrite)\nROLLBACK;\n", path.display());
    let printed = server.psql(&in_transaction);
    assert!(printed.err.contains("20 legs: 10 new, 0 re-timed"), "{}", printed.err);
    assert_eq!(server.run("SELECT count(*) FROM legs;"), "10\n");
    let filed =
        "SELECT count(*) FROM filed_legs f WHERE NOT EXISTS (SELECT FROM legs WHERE id = leg_id);";
    assert_eq!(server.run(filed), "10\n");
    let of_flight = "SELECT count(*), min(departure_time) FROM filed_legs WHERE carrier = 'WK' AND flight_number = 1;";
    assert_eq!(server.run(of_flight), "20|2026-11-01 07:00:00+00\n");
}

#[test]
#[ignore = "slow"]
fn weekly_reloads_with_manual_edits_match_the_model() {
    let server = Server::start();
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("week.ssim");
    let mut dice = Rng(7);
    let mut plan: BTreeMap<Key, FiledValues> = (1..=FLIGHTS)
        .flat_map(|flight| (0..DAYS).map(move |day| ((flight, day), first_said(flight))))
        .collect();
    let mut last = BTreeMap::new();
    let mut legs = BTreeMap::new();
    server.run("INSERT INTO airports VALUES ('FRA', '30 minutes'), ('MUC', '45 minutes');");
    for week in 0..sized(3, WEEKS) {
        std::fs::write(&path, file(&plan)).unwrap();
        let copy = format!("\\copy ssim from '{}' with (replace)\n", path.display());
        let printed = server.psql(&copy);
        assert!(printed.err.contains(" unchanged; "), "{}", printed.err);
        assert_eq!(printed.expect_success(), format!("COPY {}\n", plan.len()));
        load(&mut legs, &last, &plan);
        if week == 0 {
            let assign = format!(
                "INSERT INTO rotations (name) SELECT 'R' || n FROM generate_series(1, {ROTATIONS}) n; \
                 UPDATE legs SET rotation_id = rotations.id FROM rotations \
                 WHERE name = 'R' || (flight_number + 1) / 2;"
            );
            server.run(&assign);
            for ((flight, _), leg) in &mut legs {
                leg.rotation = Some(flight.div_ceil(2)).filter(|rotation| *rotation <= ROTATIONS);
            }
        }
        assert_same(&server.run(LEGS), &expected_legs(&legs), &format!("legs of week {week}"));
        let violations = server.run(VIOLATIONS);
        assert_same(
            &violations,
            &expected_violations(&legs),
            &format!("violations of week {week}"),
        );
        server.run(&edit_randomly(&mut legs, &mut dice));
        last = std::mem::take(&mut plan);
        plan.clone_from(&last);
        change(&mut plan, &mut dice);
    }
}
