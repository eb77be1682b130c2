//! Exported messages leave a partner with all fields of the sender's legs, or the sender gets a warning.

use std::fmt::Write as _;

use rotabase_tests::schedule::shift;
use rotabase_tests::server::Server;

use super::round_trip::deliver;
use super::{
    apply, copy_in, copy_out, load_file, mark, schedule, unsent, with_airports, with_flight,
};

const EXPORT: &str = "COPY ssim TO STDOUT";
const REROUTE: &str = "UPDATE legs SET arrival_airport = 'LHR' WHERE leg_sequence = 2";

/// Returns a sorted line for each dated leg of an SSIM file, with all of its fields and segment data except the numbers
/// of the leg and its variation. A line starts with the flight number.
pub(super) fn dated_records(file: &str) -> Vec<String> {
    let records: Vec<&str> = file.lines().filter(|it| it.starts_with(['3', '4'])).collect();
    let mut lines = Vec::new();
    for records in records.chunk_by(|_, next| next.starts_with('4')) {
        let leg = records[0];
        let mut segments: Vec<&str> =
            records[1..].iter().map(|it| it[30..194].trim_end()).collect();
        segments.sort_unstable();
        let fields = [&leg[1..5], &leg[13..14], &leg[36..127], &leg[128..192]].concat();

        let first = day_number(&leg[14..21]);
        for day in first..=day_number(&leg[21..28]) {
            let is_skipped_week = &leg[35..36] == "2" && (day - first) / 7 % 2 == 1;
            if leg.as_bytes()[28 + day % 7] != b' ' && !is_skipped_week {
                lines.push(format!("{} {day} {fields} {segments:?}", leg[5..9].trim()));
            }
        }
    }
    lines.sort();
    lines
}

/// Converts a date such as `02NOV26` into days since Monday, 1 January 2001.
fn day_number(date: &str) -> usize {
    const DAYS_BEFORE: [usize; 12] = [0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334];
    let [day, year] = [&date[..2], &date[5..]].map(|it| it.parse::<usize>().unwrap());
    let month = "JANFEBMARAPRMAYJUNJULAUGSEPOCTNOVDEC".find(&date[2..5]).unwrap() / 3;
    let leap_days = (year - usize::from(month < 2)) / 4;
    (year - 1) * 365 + leap_days + DAYS_BEFORE[month] + day - 1
}

/// Returns a file with `values` at their positions in each leg record.
pub(super) fn with_fields(file: &str, values: &[(usize, &str)]) -> String {
    let mut edited = String::new();
    for mut record in file.lines().map(str::to_owned) {
        if record.starts_with('3') {
            for &(first, value) in values {
                record.replace_range(first - 1..first - 1 + value.len(), value);
            }
        }
        writeln!(edited, "{record}").unwrap();
    }
    edited
}

/// Runs `change` and delivers its messages, as ASMs for the first day. Returns the notices of the export.
fn publish(sender: &Server, partner: &Server, change: impl FnOnce() -> String) -> String {
    let since = mark(sender);
    change();
    let export =
        format!("COPY schedule_messages TO STDOUT (SINCE '{since}', ASM_UNTIL '2026-11-02')");
    let printed = sender.psql(&format!("\\set QUIET on\n{export};"));
    assert!(printed.success, "{}", printed.err);
    assert!(printed.out.lines().all(|line| line.len() <= 69), "{}", printed.out);

    let notices = deliver(partner, &printed.out);
    assert!(!notices.contains("WARNING") && !notices.contains("overrules"), "{notices}");
    printed.err
}

#[track_caller]
fn assert_agree(sender: &Server, partner: &Server) {
    assert_eq!(schedule(partner), schedule(sender));
    let [sent, received] = [sender, partner].map(|it| dated_records(&copy_out(it, EXPORT)));
    assert_eq!(received, sent);
}

#[test]
#[ignore = "slow"]
fn amended_and_replaced_flights_keep_their_fields() {
    let (sender, partner) = (with_airports(), with_airports());
    apply(&sender, "SSM|NEW|RB100|02NOV26 03NOV26 12|J 320 Y|FRA0800 MUC0900|MUC1000 FCO1130");
    let file = copy_out(&sender, EXPORT);
    load_file(&partner, &file, "");

    let cases: [&[(usize, &str)]; 6] = [
        &[(40, "0850"), (53, "1"), (129, "ZZ"), (138, "RB  101"), (149, "S")],
        &[(129, "ZZ"), (76, "DCBAI")],
        &[(129, "ZZ"), (149, "X")],
        &[(149, "Z"), (71, "2")],
        &[(40, "0850"), (62, "1300"), (111, "AAABBBCCC"), (129, "AAABBBCCCAAA10001A")],
        &[],
    ];
    for values in cases {
        let reload = || load_file(&sender, &with_fields(&file, values), "with (overwrite)");
        let reroute = || sender.rows(REROUTE);
        let changes: [&dyn Fn() -> String; 3] = [&reload, &reroute, &reload];
        for change in changes {
            let notices = publish(&sender, &partner, change);
            assert!(!notices.contains("WARNING"), "{values:?}: {notices}");
            assert_agree(&sender, &partner);
        }
    }
}

#[test]
fn meals_and_restrictions_survive_or_cause_a_warning() {
    let (sender, partner) = (with_flight(), with_airports());
    let plain = copy_out(&sender, EXPORT);
    let file = with_fields(&plain, &[(101, "B"), (138, "RB  101"), (151, "A")]);
    load_file(&partner, &plain, "");

    let notices = publish(&sender, &partner, || load_file(&sender, &file, ""));
    assert!(notices.contains("meals of 56 legs, such as RB100"), "{notices}");
    load_file(&partner, &file, "with (overwrite)");

    let edits =
        shift(5, "true") + "; UPDATE legs SET aircraft_type = '321', operating_carrier = 'ZZ'";
    let notices = publish(&sender, &partner, || sender.rows(&edits));
    assert!(!notices.contains("WARNING"), "{notices}");
    assert_agree(&sender, &partner);

    let notices = publish(&sender, &partner, || sender.rows(REROUTE));
    assert!(notices.contains("NOTICE:  messages cannot carry"), "{notices}");
    assert!(notices.contains("traffic restrictions of 56 legs"), "{notices}");
    assert_eq!(partner.rows("SELECT count(onward_flight) FROM leg_details"), "56");
}

#[test]
fn an_owner_or_disclosure_that_messages_overwrite_causes_a_warning() {
    let amend = |elements: &str, segment: &str| {
        copy_in(&format!("SSM|ADM|RB100 {elements}|02NOV26 03NOV26 12|{segment}"), "")
    };
    let repeat_route = "UPDATE legs SET departure_airport = 'FRA', arrival_airport = 'MUC'
        WHERE leg_sequence = 2 AND day_of_origin <= '2026-11-03'";
    let cases = [
        // An ADM for any segment data repeats the operating carrier, which replaces the owner.
        (amend("9/WL", "") + &amend("", "FRAMUC 50/ZZ123"), amend("", "FRAMUC 99/1")),
        // No segment line can name the operating carrier of only one leg on a repeated route.
        (amend("2/X 3/WL", "FRAMUC 127/ZZ/ISLAND AIR"), repeat_route.to_owned()),
    ];

    let mut failures = Vec::new();
    for (details, change) in cases {
        let (sender, partner) = (with_flight(), with_airports());
        sender.run(&details);
        load_file(&partner, &copy_out(&sender, EXPORT), "");

        let notices = publish(&sender, &partner, || sender.run(&change));
        let [sent, received] = [&sender, &partner].map(|it| copy_out(it, EXPORT));
        failures.extend(unsent::compare([&sent, &received], &notices).err());
    }
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

#[test]
fn change_of_a_former_flight_leaves_its_renumbered_legs_unchanged() {
    let (sender, partner) = (with_airports(), with_airports());
    let period = "02NOV26 03NOV26 12";
    let send = |message: &str| sender.run(&copy_in(message, "(KEEP 'all')"));

    // The ids of RB100's legs encode that flight. After the FLT, those of RB300 encode RB200.
    for flight in [100, 200] {
        send(&format!("SSM|NEW|RB{flight}|{period}|J 320 Y.Y180|FRA0800 MUC0900"));
    }
    send(&format!("SSM|FLT|RB200|{period}|RB300"));
    sender.rows("UPDATE legs SET flight_number = flight_number + 1");
    load_file(&partner, &copy_out(&sender, EXPORT), "");

    let changes = [
        format!("SSM|CON|RB100 6/RB007|{period}|J 320 CY.C12Y150|FRAMUC 99/1"),
        format!("SSM|CON|RB300|{period}|J 320 Y.Y100"),
        format!("SSM|CNL|RB100|{period}"),
    ];
    for message in changes {
        publish(&sender, &partner, || send(&message));
        assert_agree(&sender, &partner);
        assert_eq!(partner.rows("SELECT sum(seats) FROM leg_details"), "720", "{message}");
    }
}

#[test]
fn renumbered_legs_do_not_take_the_details_of_another_route() {
    let (sender, partner, next_week) = (with_airports(), with_airports(), with_airports());
    let flight = "SSM|NEW|RB100|02NOV26 03NOV26 12";
    apply(&sender, &format!("{flight}|J 320 Y.Y170|FRA0800 MUC0900"));
    apply(&sender, "SSM|EQT|RB100|02NOV26 03NOV26 12|J 320 Y.Y180");
    sender.rows("UPDATE legs SET flight_number = 101");
    load_file(&partner, &copy_out(&sender, EXPORT), "");
    let details = "SELECT sum(seats), count(onward_flight) FROM leg_details
        JOIN legs ON id = leg_id WHERE flight_number = 101";

    for route in ["FRA0800 FCO1000", "LHR0800 FCO1000"] {
        next_week.rows("TRUNCATE legs");
        apply(&next_week, &format!("{flight}|J 320 Y.Y99|{route} 6/RB007"));
        publish(&sender, &partner, || {
            load_file(&sender, &copy_out(&next_week, EXPORT), "(KEEP 'RB100')");
            String::new()
        });

        assert_agree(&sender, &partner);
        assert_eq!(partner.rows(details), "360|0", "{route}");
    }

    let then = sender.rows("SELECT now()");
    sender.rows("TRUNCATE legs");
    assert_eq!(sender.rows(&format!("SET rotabase.as_of = '{then}'; {details}")), "360|0");
}

#[test]
fn renumbered_and_rerouted_legs_keep_their_details() {
    let (sender, partner) = (with_airports(), with_airports());
    apply(&sender, "SSM|NEW|RB100|02NOV26 03NOV26 12|J 320 Y.Y180|FRA0800 MUC0900");
    let seats = "SELECT count(seats) FROM leg_details";

    sender.rows(
        "UPDATE legs SET flight_number = 101, arrival_airport = 'FCO',
         departure_time = departure_time + interval '5 minutes'",
    );
    load_file(&partner, &copy_out(&sender, EXPORT), "");
    assert_eq!(partner.rows(seats), "2");

    let notices =
        publish(&sender, &partner, || sender.rows("UPDATE legs SET departure_airport = 'MUC'"));
    assert_eq!(partner.rows(seats), "2");
    assert!(!notices.contains("WARNING"), "{notices}");
}

#[test]
fn removal_of_all_details_is_sent_with_a_renumbering() {
    let (sender, partner) = (with_airports(), with_airports());
    for server in [&sender, &partner] {
        apply(server, "SSM|NEW|RB100|02NOV26 03NOV26 12|J 320 Y.Y180|FRA0800 MUC0900 6/RB007");
    }

    publish(&sender, &partner, || {
        apply(&sender, "SSM|CON|RB100 6/NIL|02NOV26 03NOV26 12|J 320 Y");
        sender.rows("UPDATE legs SET flight_number = 101")
    });
    assert_agree(&sender, &partner);
}

#[test]
fn segment_data_of_a_leg_does_not_reach_a_longer_segment_between_its_airports() {
    let (sender, partner) = (with_airports(), with_airports());
    let flights = "SSM|NEW|RB100|02NOV26 03NOV26 12|J 320 Y|FRA0800 MUC0900|MUC1000 FCO1130|\
        |SSM|NEW|RB200|02NOV26 03NOV26 12|J 320 DCBAI|FRA1400 FCO1600|FRAFCO 99/1|FRAFCO 505/ET";
    apply(&sender, flights);
    load_file(&partner, &copy_out(&sender, EXPORT), "");

    let join = || sender.rows("UPDATE legs SET flight_number = 100");
    let amend = || apply(&sender, "SSM|ADM|RB200|02NOV26 03NOV26 12|FRAFCO 99/2").to_string();
    let changes: [&dyn Fn() -> String; 2] = [&join, &amend];
    for change in changes {
        let notices = publish(&sender, &partner, change);
        assert_agree(&sender, &partner);
        assert!(!notices.contains("WARNING"), "{notices}");
    }
}

#[test]
fn classes_of_a_repeated_route_arrive_or_cause_a_warning() {
    let (sender, partner) = (with_airports(), with_airports());
    // An ASM needs a segment line for DCBAI, which resembles a registration.
    let schedule_with = |last_classes: &str| {
        let legs = format!("FRA0800 MUC0900|MUC1000 FRA1100|J 320 {last_classes}|FRA1200 MUC1300");
        apply(&sender, &format!("SSM|NEW|RB100|02NOV26 02NOV26 1|J 320 DCBAI|{legs}")).to_string()
    };

    let notices = publish(&sender, &partner, || schedule_with("DCBAI"));
    assert!(!notices.contains("WARNING"), "{notices}");
    assert_agree(&sender, &partner);

    let notices = publish(&sender, &partner, || schedule_with("Y"));
    assert!(notices.contains("booking classes of RB100"), "{notices}");
}

#[test]
fn segment_without_its_off_point_causes_a_warning_and_keeps_the_operator() {
    let (sender, partner) = (with_flight(), with_flight());
    for server in [&sender, &partner] {
        apply(server, "SSM|ADM|RB100|03NOV26 03NOV26 2|FRAFCO 50/ZZ900");
    }

    let notices = publish(&sender, &partner, || sender.rows(REROUTE));
    assert!(notices.contains("segment data of RB100"), "{notices}");
    assert_eq!(schedule(&partner), schedule(&sender));
}
