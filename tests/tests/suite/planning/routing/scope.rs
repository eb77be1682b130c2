//! Tests of the calls that tolerate violations: `repair_routing` with `registrations`, and `fit_open_legs`.

use super::timetable::{DAY, TWO_DAYS, Timetable};

const ROUND_TRIP: &str = "A: 1 FRA MUC 0800 0900, 2 MUC FRA 0930 1030";

/// A round trip on the second day, whose turn is five minutes short.
const SHORT_TURN: &str = "B: 3 FRA HAM 3200 3300, 4 HAM FRA 3325 3425";

#[test]
fn scope_ends_only_the_violations_of_its_airplanes() {
    let others = ["C: 5 VIE OSL 0800 0900, 6 RIX VIE 1200 1300", "-: 7 FRA LHR 4000 4100"];
    let plan = Timetable::of(&[ROUND_TRIP, SHORT_TURN, others[0], others[1]]);
    let plan =
        plan.with_period("A 0700 1200").with_period("C 1200 1210").with_period("B 9000 9100 LHR");
    let call = format!("repair_routing({TWO_DAYS}, registrations => ARRAY['D-A'])");
    let notice =
        ["2 legs moved, 0 opened, 0 assigned; 0 violations remain", "tolerated: 4 violations"];
    plan.check(&call, "1B 2B 3B 4B 5C 6C 7-", &notice);
    assert_eq!(plan.violations_after(&call), "continuity ground_time maintenance maintenance");
}

#[test]
fn tolerated_turn_is_delayed_as_a_whole_and_other_fleets_stay() {
    let tight = "B: 3 FRA HAM 1050 1150, 4 HAM FRA 1215 1315";
    let plan = Timetable::of(&[ROUND_TRIP, tight, "C: 5 FRA VIE 0800 0900, 6 VIE FRA 0905 1005"]);
    let plan = plan.with_period("A 0700 2000");
    plan.run("UPDATE airplanes SET aircraft_type = '321' WHERE registration = 'D-C'");
    let call = format!("repair_routing({DAY}, NULL, '1 hour', ARRAY['D-A'])");
    plan.check(&call, "1B 2B 3B+10 4B+10 5C 6C", &["0 violations remain"]);
}

#[test]
fn fitting_a_new_flight_leaves_unrelated_short_turns_alone() {
    let new = "-: 7 FRA LHR 1200 1300, 8 LHR FRA 1330 1430, 9 JFK SFO 1200 1800";
    let plan = Timetable::of(&[&format!("B: 1 MUC FRA 0600 0700, {}", &SHORT_TURN[2..]), new]);
    let call = format!("fit_open_legs({TWO_DAYS})");
    plan.check(&call, "1B 3B 4B 7B 8B 9-", &["2 legs assigned, 0 moved; 1 leg remains open"]);
    plan.check(
        &format!("fit_open_legs({TWO_DAYS}, ARRAY['321'])"),
        "1B 3B 4B 7- 8- 9-",
        &["no airplane has type 321"],
    );
    assert_eq!(plan.violations_after(&call), "ground_time");
}

#[test]
fn fitting_moves_legs_to_make_room_but_opens_none() {
    let long = "-: 7 FRA LHR 0700 0800, 8 LHR OSL 0830 0930, 9 OSL FRA 1000 1100";
    let plan =
        Timetable::of(&[ROUND_TRIP, "B: 5 VIE FRA -0300 -0200", long]).with_period("B 0600 0800");
    let call = "fit_open_legs(to_time => '2026-11-03Z', from_time => '2026-11-02Z')".to_owned();
    plan.check(&call, "1B 2B 5B 7A 8A 9A", &["3 legs assigned, 2 moved; 0 legs remain open"]);
    plan.with_period("B 0800 0801").check(&call, "1A 2A 5B 7- 8- 9-", &["3 legs remain open"]);
}

#[test]
fn fitting_may_lead_to_a_first_leg_but_adds_no_violation() {
    let plan = Timetable::of(&[ROUND_TRIP, "-: 7 JFK FRA 0000 0700, 8 FRA LHR 1200 1300"]);
    plan.check(&format!("repair_routing({DAY})"), "1A 2A 7- 8A", &[]);
    plan.with_period("A 24000 24800 FRA").check(
        &format!("fit_open_legs({DAY})"),
        "1A 2A 7A 8-",
        &[],
    );
}

#[test]
fn fitting_splits_a_window_above_the_limit_of_a_repair() {
    let plan = Timetable::of(&[ROUND_TRIP]);
    // 499 airplanes times 604 legs exceed the limit, which falls between the legs of a round trip.
    plan.run(
        "INSERT INTO airplanes (registration, aircraft_type) SELECT 'N' || g, '320' FROM generate_series(1, 498) g;
         INSERT INTO maintenance_periods (registration, starts_at, ends_at)
             SELECT registration, '-infinity', 'infinity' FROM airplanes WHERE registration <> 'D-A';
         INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time, aircraft_type)
         SELECT CASE WHEN g >= 600 THEN (SELECT id FROM rotations) END, 'RB', 10 + g % 2, at::date, (ARRAY['FRA', 'MUC'])[1 + g % 2],
             (ARRAY['MUC', 'FRA'])[1 + g % 2], at, at + interval '1 hour', '320'
         FROM generate_series(0, 601) g, LATERAL (SELECT timestamptz '2026-11-02 19:00Z' + g / 2 * interval '1 day' + g % 2 * interval '2 hours' AS at) t",
    );
    assert_eq!(plan.violations_after("fit_open_legs('-infinity', 'infinity')"), "");
    assert_eq!(plan.run("SELECT count(*) FROM open_legs"), "0");
}
