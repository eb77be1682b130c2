//! Tests of flights that change airplanes at a stop, and must not continue before they have arrived.

use super::timetable::{DAY, Timetable, leg_id};

const TWO_AIRPLANES: [&str; 2] =
    ["A: 9 MUC FRA 0600 0700, 1 FRA VIE 0800 0920", "B: 1 VIE ATH 1000 1200"];

const CAUTION: &str = "NOTICE:  a flight now continues before it has arrived";

const STOPS: &str = "SELECT kind, severity FROM schedule_findings WHERE kind LIKE '%stop'";

fn delay(number: &str, departure: &str, by: &str) -> String {
    format!("delay_leg({}, '{by}')", leg_id(number, departure))
}

/// Returns the findings about stops after a delay of the first leg of flight 1.
fn stops_after(plan: &Timetable, by: &str) -> String {
    plan.run(&format!("BEGIN; CALL {}; {STOPS}; ROLLBACK", delay("1", "0800", by)))
}

#[test]
fn impossible_stop_is_one_finding_with_or_without_sequence_numbers() {
    let plan = Timetable::of(&TWO_AIRPLANES);
    for change in ["aircraft_type = '321'", "leg_sequence = 2", "arrival_airport = 'FRA'"] {
        plan.run(&format!("UPDATE legs SET {change} WHERE departure_airport = 'VIE'"));
        assert_eq!(stops_after(&plan, "40 minutes"), "", "{change}");
        for by in ["41 minutes", "2 hours", "3 hours", "20 hours"] {
            assert_eq!(stops_after(&plan, by), "impossible_stop|warning", "{change}, {by}");
        }
    }

    plan.run("UPDATE legs SET rotation_id = NULL WHERE departure_airport = 'VIE'");
    assert_eq!(stops_after(&plan, "1 hour"), "through_stop|violation");
}

#[test]
fn circular_flight_does_not_continue_with_its_first_leg() {
    let plan =
        Timetable::of(&["A: 1 FRA VIE 0800 0900", "B: 1 VIE MUC 1000 1100, 1 MUC FRA 1200 1300"]);
    assert_eq!(plan.run(STOPS), "");

    let notice = plan.check(&delay("1", "1200", "1 hour"), "1A 1B 1B+60", &[]);
    assert!(!notice.contains(CAUTION), "{notice}");
}

#[test]
fn flight_can_continue_as_that_of_the_next_day() {
    let plan =
        Timetable::of(&["A: 1 FRA VIE 0800 2330", "B: 1 VIE ATH 0010 0200, 1 VIE ATH 2410 2600"]);
    plan.run("UPDATE legs SET day_of_origin = departure_time::date");
    assert_eq!(plan.run(STOPS), "");
    assert_eq!(stops_after(&plan, "1 hour"), "impossible_stop|warning");

    let repair = format!("repair_routing({DAY}, NULL, '1 hour', ARRAY['D-A'])");
    plan.with_period("A 0800 0900").check(&repair, "1B 1- 1B", &[]);
}

#[test]
fn delay_warns_about_the_stops_of_all_legs_that_it_moves() {
    let plan = Timetable::of(&TWO_AIRPLANES);
    let notice = [CAUTION, "FRA-VIE arrives 20 minutes after leg RB1/02NOV26 VIE-ATH departs."];
    plan.check(&delay("1", "0800", "1 hour"), "1A+60 1B 9A", &notice);
    plan.check(&delay("9", "0600", "90 minutes"), "1A+60 1B 9A+90", &notice);
    plan.check(&delay("1", "1000", "-1 hour"), "1A 1B+-60 9A", &notice);
    let unpropagated = format!("delay_leg({}, '1 hour', false)", leg_id("1", "0800"));
    plan.check(&unpropagated, "1A+60 1B 9A", &notice);

    plan.run("UPDATE legs SET rotation_id = (SELECT id FROM rotations WHERE name = 'A')");
    let notice = plan.check(&delay("1", "0800", "1 hour"), "1A+60 1A+50 9A", &[]);
    assert!(!notice.contains(CAUTION), "{notice}");
}

#[test]
fn no_fix_or_repair_makes_a_stop_impossible() {
    let plan = Timetable::of(&TWO_AIRPLANES).with_period("A 0600 0710");
    let fixes = format!(
        "SELECT fix FROM suggest_fixes('maintenance', {}, '2 hours') WHERE action = 'delay'",
        leg_id("9", "0600")
    );
    let apply = format!("apply_fix('{}')", plan.run(&fixes));
    let repair = format!("repair_routing({DAY}, max_delay => '2 hours')");
    plan.check(&apply, "1A+40 1B 9A+70", &[]);
    plan.check(&repair, "1A+40 1B 9A+70", &[]);

    plan.run(&format!("CALL {}", delay("1", "1000", "-1 minute")));
    assert_eq!(plan.run(&fixes), "");
    plan.check(&apply, "", &["has changed since the fix", "arrives 1 minute after"]);
    plan.check(&repair, "1- 1B+-1 9A+70", &[]);

    // A stop that is already impossible does not get worse.
    plan.run(&format!("CALL {}", delay("1", "1000", "-1 hour")));
    assert_eq!(plan.run(&fixes), "");
    plan.check(&repair, "1- 1B+-61 9A+70", &[]);
}
