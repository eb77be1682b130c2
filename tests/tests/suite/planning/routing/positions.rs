//! Tests of the airplanes' positions, periods and turn times in repairs and fixes, and of ferry flights.

use super::timetable::{DAY, Timetable, at, leg_id};

const ROUND_TRIP: &str = "A: 9 MUC FRA -0300 -0200, 1 FRA MUC 0800 0900, 2 MUC FRA 0930 1030";

fn repair(more: &str) -> String {
    format!("repair_routing({DAY}{more})")
}

#[test]
fn airplane_starts_where_its_first_leg_departs() {
    for first in ["B: 3 JFK FRA 1800 2300", "B: 3 JFK FRA 3000 3700"] {
        let plan = Timetable::of(&[ROUND_TRIP, first]).with_period("A 0700 1200");
        plan.check(&repair(", ferry_cost => 500"), "1- 2- 3B 9A", &["0 violations remain"]);
    }
    // Before it, no leg of another airplane may lead there either.
    let plan = Timetable::of(&["A: 1 FRA JFK 0800 1500", "B: 3 JFK FRA 1800 2300"])
        .with_period("A 0700 1200");
    plan.check(&repair(""), "1- 3B", &[]);
    let fixes = format!("SELECT action FROM suggest_fixes('maintenance', {})", leg_id("1", "0800"));
    assert_eq!(plan.run(&fixes), "open");
}

#[test]
fn spare_starts_anywhere_unless_a_past_period_records_its_position() {
    let plan = Timetable::of(&[ROUND_TRIP, "B:"]).with_period("A 0700 1200");
    plan.check(&repair(""), "1B 2B 9A", &["assumed position: airplane D-B starts at FRA"]);
    let fixes =
        format!("SELECT description FROM suggest_fixes('maintenance', {})", leg_id("1", "0800"));
    assert!(plan.run(&fixes).contains("to D-B, which is assumed to be at MUC"));
    let plan = plan.with_period("B -0900 -0800 JFK");
    plan.check(&repair(", ferry_cost => 1"), "1- 2- 9A", &[]);
    let plan = plan.with_period("B -0500 -0400 FRA");
    let notice = plan.check(&repair(", ferry_cost => 1"), "1B 2B 9A", &[]);
    assert!(!notice.contains("assumed"), "{notice}");
}

#[test]
fn repair_that_opens_legs_names_the_idle_airplanes_within_reach() {
    let plan = Timetable::of(&[
        ROUND_TRIP,
        "B: 3 FRA HAM -0300 -0200",
        "C:",
        // These are too far away, needed for a leg, and in maintenance.
        "D: 4 FRA SIN -1400 -0200",
        "E: 5 FRA HAM -0300 -0200, 6 HAM OSL 1000 1100",
        "F: 7 FRA HAM -0300 -0200",
    ]);
    let plan = plan.with_period("A 0700 1200").with_period("C -0500 -0400 OSL");
    let plan = plan.with_period("F 0000 1200");

    let idle = [
        "idle: airplane D-B at HAM could be ferried to leg RB1/02NOV26 FRA-MUC",
        "idle: airplane D-C at OSL",
    ];
    for more in ["", ", NULL, '1 hour', ARRAY['D-A']"] {
        let notice = plan.check(&repair(more), "1- 2- 3B 4D 5E 6E 7F 9A", &idle);
        assert_eq!(notice.matches("idle:").count(), 2, "{notice}");
    }
}

#[test]
fn hint_for_the_status_of_an_airplane_names_maintenance_periods() {
    let Timetable(server) = Timetable::of(&["A:"]);
    for (sql, hint) in [
        ("UPDATE airplanes SET status = 'AOG';", "maintenance_periods"),
        ("SELECT status FROM airplanes a;", "maintenance_periods"),
        ("UPDATE legs SET status = 'late';", "delay_leg"),
    ] {
        let error = server.psql(sql).err;
        assert!(error.contains(hint), "{error}");
    }
}

#[test]
fn fitting_names_the_assumed_position_of_a_spare() {
    let plan = Timetable::of(&["A:", "-: 1 MUC FRA 0800 0900, 2 FRA HAM 1200 1300"]);
    plan.check(&format!("fit_open_legs({DAY})"), "1A 2A", &["airplane D-A starts at MUC"]);
}

#[test]
fn broken_airplane_never_flies_even_if_that_costs_more() {
    let plan =
        Timetable::of(&["A: 9 MUC FRA -0300 -0200, 1 FRA MUC 0800 0900, 2 MUC FRA 3000 3100"]);
    let ferry = "ferry: airplane D-A from FRA to MUC, free from 2026-11-02T14:00";
    plan.with_period("A 0800 1400").check(&repair(""), "1- 2A 9A", &["1 violation remains", ferry]);
}

#[test]
fn substitute_needs_the_larger_of_both_turn_times() {
    let plan = Timetable::of(&[ROUND_TRIP, "B:"]).with_period("A 0700 1200");
    plan.run(
        "UPDATE airplanes SET aircraft_type = '321' WHERE registration = 'D-B'; INSERT INTO airports (code) VALUES ('MUC');
         INSERT INTO ground_time_rules VALUES ('MUC', '321', '45 minutes')",
    );
    let pooled = repair(", ARRAY['320', '321'], '1 hour'");
    plan.check(&pooled, "1B 2B+15 9A", &[]);
    plan.run("INSERT INTO ground_time_rules VALUES ('MUC', '320', '50 minutes')");
    plan.check(&pooled, "1B 2B+20 9A", &[]);
}

#[test]
fn another_airplane_continues_a_through_flight_after_a_breakdown_at_its_stop() {
    let plan =
        Timetable::of(&["A: 1 FRA MUC 0800 0900, 1 MUC VIE 0940 1040", "B: 9 FRA MUC 0500 0600"]);
    let call = format!("repair_routing({}, {})", at("0900"), at("2400"));
    plan.with_period("A 0900 1500").check(&call, "1A 1B 9B", &["1 leg moved, 0 opened"]);
}

#[test]
fn through_flight_within_the_window_is_split_only_if_it_would_be_lost() {
    let through = "A: 1 FRA MUC 0800 0900, 1 MUC VIE 0940 1040";
    let call = repair(", ferry_cost => 500");
    for period in ["A 0900 1500", "A 0900 1500 MUC"] {
        let plan = Timetable::of(&[through, "B: 9 FRA MUC -0300 -0200"]).with_period(period);
        plan.check(&call, "1A 1B 9B", &["1 leg moved, 0 opened", "0 violations remain"]);
    }
    let plan = Timetable::of(&[through, "B: 9 MUC FRA -0300 -0200"]).with_period("A 0900 1500");
    plan.check(&call, "1B 1B 9B", &[]);
}

#[test]
fn stranded_airplane_rejoins_its_flights_with_an_early_ferry_flight() {
    let plan = Timetable::of(&[
        "A: 9 MUC FRA -0300 -0200, 1 FRA HAM 0800 0900, 2 HAM VIE 1400 1500, 3 VIE HAM 1530 1630,
            4 HAM VIE 1800 1900, 5 VIE HAM 1930 2030, 6 HAM VIE 3000 3100",
    ])
    .with_period("A 0000 1200");
    let call = repair(", ferry_cost => 500");
    let ferry = "ferry: airplane D-A from FRA to HAM, free from 2026-11-02T12:00";
    plan.check(&call, "1- 2A 3A 4A 5A 6A 9A", &["1 violation remains", ferry]);
    plan.check(&repair(""), "1- 2- 3- 4- 5- 6A 9A", &["1 violation remains", "a lower ferry_cost"]);
    // One hour is too short for the ferry flight and its turn.
    let plan = plan.with_period("A 1200 1300");
    plan.check(&call, "1- 2- 3A 4A 5A 6A 9A", &["from FRA to VIE"]);
    assert_eq!(plan.violations_after(&call), "continuity");
}

#[test]
fn ferry_cost_limits_the_flights_given_up_for_a_distant_check() {
    let shuttle = |number: i32| {
        let route = if number % 2 == 1 { "FRA MUC" } else { "MUC FRA" };
        format!("{number} {route} {:02}00 {:02}00", 2 * number, 2 * number + 1)
    };
    let legs = (2..=7).map(shuttle).collect::<Vec<_>>().join(",");
    let plan = Timetable::of(&[&format!("A: 1 FRA LHR 0000 0100, 8 LHR MUC 0200 0300, {legs}")]);
    let plan = plan.with_period("A 24000 24800 LHR");
    plan.check(&repair(""), "1A 2- 3- 4- 5- 6- 7- 8-", &["0 violations remain"]);
    let ferry = "ferry: airplane D-A from MUC to LHR, free from 2026-11-02T15:00:00Z to 2026-11-12T00:00:00Z";
    plan.check(
        &repair(", ferry_cost => 500"),
        "1A 2A 3A 4A 5A 6A 7A 8A",
        &["1 violation remains", ferry],
    );
    plan.check(&repair(", ferry_cost => 701"), "1A 2- 3- 4- 5- 6- 7- 8-", &[]);
}

#[test]
fn airplane_that_breaks_before_its_first_leg_rejoins_its_flights() {
    for period in ["A 0000 1200", "A -0100 1200 FRA"] {
        let plan = Timetable::of(&[
            "A: 1 FRA HAM 0800 0900, 2 HAM VIE 1400 1500, 3 VIE HAM 1530 1630, 4 HAM VIE 3000 3100",
        ]);
        let ferry = "ferry: airplane D-A from FRA to HAM, free from 2026-11-02T12:00:00Z to 2026-11-02T14:00";
        let notice = ["; 1 ferry flight needed\n", ferry];
        plan.with_period(period).check(&repair(", ferry_cost => 500"), "1- 2A 3A 4A", &notice);
    }
}

#[test]
fn airplane_without_an_earlier_leg_rejoins_its_flights_by_default() {
    let plan = Timetable::of(&[
        "A: 1 FRA HAM 0800 0900, 2 HAM VIE 1400 1500, 3 VIE HAM 1530 1630, 4 HAM VIE 1700 1800,
            5 VIE HAM 1830 1930, 6 HAM VIE 2000 2100, 7 VIE HAM 2130 2230",
    ])
    .with_period("A 0000 1200");
    let notice = plan.check(&repair(""), "1- 2A 3A 4A 5A 6A 7A", &["; 1 ferry flight needed\n"]);
    assert!(!notice.contains("ferry_cost"), "{notice}");
    plan.check(&repair(", ferry_cost => 10001"), "1- 2- 3- 4- 5- 6- 7-", &["a lower ferry_cost"]);
}

#[test]
fn airplane_keeps_the_flight_that_replaces_a_ferry_flight() {
    let plan = Timetable::of(&[
        "A: 9 MUC FRA -0300 -0200, 1 FRA HAM 0800 0900, 2 HAM FRA 1200 1300, 3 FRA MUC 1500 1600,
            4 MUC FRA 1700 1800, 5 FRA MUC 3000 3100",
    ])
    .with_period("A 1000 1230 HAM");
    let notice = ["; 1 ferry flight needed\n", "ferry: airplane D-A from HAM to FRA"];
    plan.check(&repair(", ferry_cost => 500"), "1A 2- 3A 4A 5A 9A", &notice);
}

#[test]
fn check_gets_ferry_flights_only_with_time_for_both_ways() {
    // Only an open leg of another day has the block time to London.
    let plan =
        Timetable::of(&["A: 9 MUC FRA -0100 0000, 1 FRA MUC 0800 0900", "-: 7 LHR FRA 9000 9200"]);
    let (plan, call) = (plan.with_period("A 0300 0530 LHR"), repair(", ferry_cost => 50"));
    plan.check(&call, "1A 7- 9A", &["; 2 ferry flights needed\n"]);
    for shift in ["-1 minute", "2 minutes"] {
        plan.run(&format!(
            "UPDATE maintenance_periods SET starts_at = starts_at + '{shift}', ends_at = ends_at + '{shift}'"
        ));
        let advice = ["D-A has no time for a detour from FRA to LHR", "move the check"];
        let notice = plan.check(&call, "1A 7- 9A", &advice);
        assert!(!notice.contains("ferry"), "{notice}");
    }
}

#[test]
fn ferry_flight_bypasses_a_check_that_is_out_of_reach() {
    let plan =
        Timetable::of(&["A: 9 MUC FRA -0300 -0200, 1 FRA HAM 0800 0900, 2 HAM FRA 3000 3100"]);
    let ferry = "ferry: airplane D-A from FRA to HAM, free from 2026-11-02T14:00";
    let notice = ["; 1 ferry flight needed; 1 check or departure out of reach", ferry];
    let plan = plan.with_period("A 0000 1200").with_period("A 1230 1400 MUC");
    plan.check(&repair(""), "1- 2A 9A", &notice);
}
