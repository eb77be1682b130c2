//! Tests of the delays in `repair_routing`, and of `delay_leg` without propagation.

use super::timetable::{DAY, Timetable, at, leg_id};

const TWO_TRIPS: &str =
    "A: 1 FRA MUC 0800 0900, 2 MUC FRA 0938 1038, 3 FRA HAM 1200 1300, 4 HAM FRA 1330 1430";

fn repair(max_delay: &str) -> String {
    format!("repair_routing({DAY}, max_delay => '{max_delay}')")
}

#[test]
fn short_breakdown_delays_flights_instead_of_losing_them() {
    let plan = Timetable::of(&[TWO_TRIPS]).with_period("A 0800 0820");
    let lost = ["0 legs moved, 2 opened, 0 assigned; 0 violations remain", "HINT:", "max_delay"];
    plan.check(&format!("repair_routing({DAY})"), "1- 2- 3A 4A", &lost);
    plan.check(
        &repair("19 minutes"),
        "1- 2- 3A 4A",
        &["0 delayed by 0 min;", "a longer max_delay"],
    );
    let notice = [
        "0 legs moved, 0 opened, 0 assigned, 2 delayed by 32 min; 0 violations remain",
        "delayed: leg RB1/02NOV26 FRA-MUC by 20 min\ndelayed: leg RB2/02NOV26 MUC-FRA by 12 min",
    ];
    plan.check(&repair("20 minutes"), "1A+20 2A+12 3A 4A", &notice);
    assert_eq!(
        plan.violations_after(&format!("repair_routing({DAY}, NULL, '1 hour', ARRAY['D-A'], 500)")),
        ""
    );
    let kept = "SELECT DISTINCT arrival_time - departure_time, day_of_origin FROM legs";
    assert_eq!(plan.run(kept), "01:00:00|2026-11-02");
}

#[test]
fn cheaper_swap_is_preferred_and_total_minutes_are_not_grouped() {
    let plan = Timetable::of(&[TWO_TRIPS, "B:"]).with_period("A 0800 0820");
    plan.check(&repair("1 hour"), "1B 2B 3A 4A", &["2 legs moved"]);
    let tight = "A: 1 FRA MUC 0800 0900, 2 MUC VIE 0930 1030, 3 VIE HAM 1100 1200";
    let plan = Timetable::of(&[tight]).with_period("A 0000 1400");
    plan.check(&repair("12 hours"), "1A+360 2A+360 3A+360", &["3 delayed by 1080 min;"]);
}

#[test]
fn leg_may_depart_after_the_window_if_the_next_one_stays_reachable() {
    let plan =
        Timetable::of(&["A: 1 FRA MUC 0800 0900, 2 MUC FRA 1000 1100"]).with_period("A 0800 0830");
    let call = format!("repair_routing({}, {}, max_delay => '1 hour')", at("0800"), at("0810"));
    plan.check(&call, "1A+30 2A", &["0 violations remain"]);
    let plan = plan.with_period("A 0830 0831");
    plan.check(&call, "1- 2A", &["D-A has no time to fly from FRA to MUC", "a later to_time"]);
}

#[test]
fn delayed_legs_change_order_and_join_rotations_by_their_new_departure() {
    let plan = Timetable::of(&[
        "A: 9 MUC FRA 0500 0600, 1 FRA MUC 0800 0900, 2 MUC FRA 0930 1030",
        "A2: 3 FRA HAM 1100 1130, 4 HAM FRA 1200 1230",
    ])
    .with_period("A 0800 1100");
    plan.check(&repair("6 hours"), "1A+300 2A+300 3A 4A 9A", &[]);
    assert_eq!(plan.violations_after(&repair("6 hours")), "");
    let rotations = "SELECT string_agg(name, ' ' ORDER BY flight_number) FROM legs JOIN rotations r ON r.id = rotation_id";
    assert_eq!(plan.run(rotations), "A2 A2 A2 A2 A");
}

#[test]
fn through_flight_keeps_one_airplane_with_different_delays() {
    let plan =
        Timetable::of(&["A: 1 FRA MUC 0800 0900, 1 MUC VIE 0940 1040", "B: 9 FRA MUC -0300 -0200"]);
    plan.with_period("A 0800 0830").check(&repair("1 hour"), "1A+30 1A+20 9B", &[]);
    // The second leg has no airplane, and the first must still arrive before it departs.
    let plan = Timetable::of(&["A: 1 FRA MUC 0800 0900", "-: 1 MUC VIE 0920 1040"]);
    let call = format!("repair_routing({}, {}, max_delay => '1 hour')", at("0800"), at("0810"));
    plan.with_period("A 0800 0830").check(&call, "1- 1-", &[]);
}

#[test]
fn offsets_follow_a_delay_across_a_change_of_clocks() {
    let plan = Timetable::of(&["A: 1 FRA MUC 0800 0900"]);
    plan.run(
        "INSERT INTO airports (code, time_zone) VALUES ('FRA', 'Europe/Berlin'), ('MUC', 'Europe/Berlin');
         UPDATE legs SET departure_time = '2026-10-25 00:50Z', arrival_time = '2026-10-25 01:50Z', day_of_origin = '2026-10-25';
         INSERT INTO maintenance_periods (registration, starts_at, ends_at) VALUES ('D-A', '2026-10-25 00:50Z', '2026-10-25 01:10Z')",
    );
    let after = |call: &str| {
        plan.run(&format!(
            "BEGIN; CALL {call}; SELECT departure_time, departure_utc_offset FROM legs; ROLLBACK"
        ))
    };
    let delayed = after(&format!("delay_leg({}, '20 minutes')", leg_id("1", "0800")));
    assert!(delayed.ends_with("|60"), "{delayed}");
    assert_eq!(
        after("repair_routing('2026-10-25Z', '2026-10-26Z', max_delay => '1 hour')"),
        delayed
    );
}

#[test]
fn delay_without_propagation_opens_the_missed_flights_as_a_whole() {
    let plan = Timetable::of(&[
        "A: 1 FRA MUC 0800 0900, 1 MUC VIE 0940 1040, 2 VIE FRA 1110 1210",
        "A2: 3 FRA HAM 1240 1340, 3 HAM OSL 1410 1510, 4 OSL FRA 1600 1700",
    ]);
    let delay =
        |by: &str| format!("delay_leg({}, '{by}', propagate => false)", leg_id("1", "0800"));
    plan.check(&delay("10 minutes"), "1A+10 1A 2A 3A 3A 4A", &[]);
    plan.check(&delay("40 minutes"), "1A+40 1A+30 2A 3A 3A 4A", &["0 legs opened"]);
    plan.check(&delay("-5 minutes"), "1A+-5 1A 2A 3A 3A 4A", &["earlier"]);
    let notice =
        ["3 legs opened", "opened: leg RB2/02NOV26 VIE-FRA", "opened: leg RB3/02NOV26 HAM-OSL"];
    plan.check(&delay("131 minutes"), "1A+131 1A+121 2- 3- 3- 4A", &notice);
    let propagated = format!("delay_leg(leg_id => {}, by => '40 minutes')", leg_id("1", "0800"));
    plan.check(&propagated, "1A+40 1A+30 2A+30 3A+30 3A+30 4A+10", &["propagated to 5 legs"]);
    assert_eq!(plan.violations_after(&delay("131 minutes")), "continuity");
}
