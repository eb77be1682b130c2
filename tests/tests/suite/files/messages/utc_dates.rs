//! Exports in UTC name the right flight when flights move across midnight, in each single message.

use rotabase_tests::schedule::shift;
use rotabase_tests::server::Server;

use super::export::messages_for;
use super::round_trip::deliver;
use super::{apply, copy_out, load_file, schedule, with_airports};

const AD_HOC: &str = ", ASM_UNTIL '2026-12-31')";

/// Starts a sender and a partner with a flight from 2 to 5 November in UTC.
fn with_legs(legs: &str) -> [Server; 2] {
    std::array::from_fn(|_| {
        let server = with_airports();
        apply(&server, &format!("SSM|UTC|NEW|RB100|02NOV26 05NOV26 1234|J 320 Y|{legs}"));
        server
    })
}

/// Edits the sender's schedule, and returns the messages once they have given the partner the same one.
#[track_caller]
fn publish([sender, partner]: &[Server; 2], edit: &str, options: &str) -> String {
    let messages = messages_for(sender, edit, options);
    deliver(partner, &messages);
    assert_eq!(schedule(partner), schedule(sender), "{messages}");
    messages
}

#[test]
fn retiming_to_the_previous_local_day_cancels_first() {
    let edit = shift(-20, "true") + "; UPDATE legs SET day_of_origin = day_of_origin - 1";
    for options in [")", AD_HOC] {
        let messages = publish(&with_legs("FRA2310 MUC0010/1"), &edit, options);
        assert!(messages[3..].starts_with("|LT|CNL|"), "{messages}");
    }
}

#[test]
#[ignore = "slow"]
fn nights_that_one_input_retimes_across_midnight_keep_their_legs() {
    for (legs, minutes, days) in
        [("FRA2250 MUC2350", 20, 1), ("FRA2310 MUC0010/1|MUC0100/1 FCO0200/1", -20, -1)]
    {
        for options in [")", AD_HOC] {
            let [sender, partner] = with_legs(legs);
            let edit = format!(
                "{}; UPDATE legs SET day_of_origin = day_of_origin + {days}",
                shift(minutes, "true")
            );
            let ids = "SELECT id FROM legs ORDER BY departure_time";
            let before = partner.rows(ids);

            let messages = messages_for(&sender, &edit, options);
            apply(&partner, &messages);

            assert_eq!(schedule(&partner), schedule(&sender), "{messages}");
            assert_eq!(partner.rows(ids), before, "{messages}");
        }
    }
}

#[test]
fn delayed_flights_are_not_named_by_their_new_utc_date() {
    let servers = with_legs("FRA2340 MUC0040/1");
    let first = "day_of_origin = '2026-11-03'";
    let delay = publish(&servers, &shift(40, first), AD_HOC);
    assert_eq!(delay, "ASM|UTC|TIM|RB100/02NOV26|FRA030020 MUC030120");

    // Once all flights are delayed, only their histories show that each date was another day's.
    publish(&servers, &shift(40, &format!("NOT {first}")), AD_HOC);
    publish(&servers, &shift(5, first), AD_HOC);
    publish(&servers, &format!("DELETE FROM legs WHERE NOT {first}"), AD_HOC);
    let cancellation = publish(&servers, "DELETE FROM legs", AD_HOC);
    assert_eq!(cancellation, "ASM|LT|CNL|RB100/03NOV26");
}

#[test]
fn flight_without_its_first_leg_keeps_its_identity() {
    let servers = with_legs("FRA2200 MUC2300|MUC0030/1 FCO0200/1");
    publish(&servers, &shift(5, "true"), AD_HOC);
    let cancellations = publish(&servers, "DELETE FROM legs WHERE leg_sequence = 1", AD_HOC);
    assert!(cancellations.starts_with("ASM|UTC|CNL|RB100/02NOV26 FRA/MUC"), "{cancellations}");
    let rest = publish(&servers, "DELETE FROM legs WHERE day_of_origin = '2026-11-03'", AD_HOC);
    assert_eq!(rest, "ASM|LT|CNL|RB100/03NOV26");
}

#[test]
#[ignore = "slow"]
fn flights_without_a_time_zone_leave_a_date_before_others_move_onto_it() {
    let [source, _] = with_legs("LHR2340 MUC0040/1");
    let file = copy_out(&source, "COPY ssim TO STDOUT").replace("MUC", "XXA");
    let servers = [with_airports(), with_airports()];
    for server in &servers {
        load_file(server, &file, "");
    }

    let edit =
        shift(40, "true") + "; " + &shift(5, "day_of_origin IN ('2026-11-02', '2026-11-04')");
    publish(&servers, &edit, ")");
    publish(&servers, &shift(-40, "true"), ")");
}

#[test]
fn new_flight_in_the_repeated_hour_keeps_the_flight_before_local_midnight() {
    // Both flights depart on 24 October in UTC. The new one arrives at the first 02:30, which needs UTC.
    let insert = "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport,
            arrival_airport, departure_time, arrival_time)
        VALUES ('RB', 100, '2026-10-25', 'FRA', 'MUC', '2026-10-24 23:30Z', '2026-10-25 00:30Z')";

    for options in [")", AD_HOC] {
        let [sender, partner] = [with_airports(), with_airports()];
        for server in [&sender, &partner] {
            apply(server, "SSM|LT|NEW|RB100|24OCT26 24OCT26 6|J 320 Y|FRA2000 MUC2100");
        }

        let messages = messages_for(&sender, insert, options);
        let notices = deliver(&partner, &messages);
        assert!(messages[3..].starts_with("|UTC|NEW|"), "{messages}");
        assert_eq!(schedule(&partner), schedule(&sender), "{messages}");
        assert!(!notices.contains("WARNING") && !notices.contains("SI KEEP"), "{notices}");
    }
}

#[test]
fn misplaced_remark_is_reported_as_ignored() {
    let server = with_airports();
    for message in [
        "SSM|UTC|NEW|RB100|24OCT26 24OCT26 6|J 320 Y|FRA2000 MUC2100|//",
        "SSM|UTC|TIM|RB100|24OCT26 24OCT26 6|FRA2010 MUC2110",
    ] {
        let notices = deliver(&server, &format!("{message}|SI KEEP OTHER LOCAL DATES"));
        assert!(notices.contains("SI KEEP OTHER LOCAL DATES"), "{notices}");
    }

    let notices = deliver(&server, "ASM|UTC|CNL|RB100/24OCT26|SI LEGS OVERLAP AS PLANNED");
    assert!(notices.contains("SI LEGS OVERLAP AS PLANNED"), "{notices}");
}
