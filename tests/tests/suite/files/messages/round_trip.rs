//! The defining property of exported messages: the SSIM export of one point in time, plus the messages since then,
//! equals the current schedule. Random flights cross the date line and clock changes, and get random edits. The
//! receiver applies one message at a time. `MESSAGE_SEEDS` selects a number or a range of seeds, such as `60..80`.

use std::collections::BTreeSet;
use std::ops::Range;

use rotabase_test_size::sized;
use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;
use rotabase_tests::tool::ProgramOutput;

use super::details::dated_records;
use super::{copy_in, copy_out, load_file, mark, unsent, with_airports};

const AIRPORTS: [&str; 8] = ["FRA", "MUC", "LHR", "DEL", "JFK", "AKL", "HNL", "SYD"];
const TYPES: [&str; 4] = ["'320'", "'359'", "'789'", "NULL"];
const FLIGHTS: u64 = 24;
const DAYS: u64 = 16;

/// The elements of a flight line and the segment lines with which the sender's flights get their details.
const DETAILS: [(&str, &str); 9] = [
    ("6/RB007", "QQQQQQ 99/1"),
    ("6/RB1234D/1 9/WL", "QQQQQQ 98/2F"),
    ("1/RB/ZZ 4/ZZ 5/WL", "QQQQQQ 10/ZZ900/WL012"),
    ("2/NIL 3/WL", "QQQQQQ 50/NIL|QQQQQQ 127/NIL"),
    ("9/X 3/WL", "QQQQQQ 127/CPB/CORPORATE EXPRESS"),
    ("2/X", "QQQQQQ 127//ISLAND AIR"),
    ("2/ZZ", "QQQQQQ 50/ZZ123"),
    ("1/NIL 4/NIL 6/NIL", "QQQQQQ 10/NIL|QQQQQQ 99/NIL"),
    ("5/NIL", "QQQQQQ 505/ET"),
];
const CABINS: [&str; 4] = ["CY.C12Y150", "DCBAI", "C8Y100", "JCDIZRYBHKMLVSNQOGXEUT/N.Y180"];

/// First days of periods that contain a clock change in Europe, America or the Pacific.
const STARTS: [&str; 4] = ["2026-10-20", "2027-03-20", "2026-09-22", "2027-03-08"];

/// Returns a statement that inserts a flight of up to three legs, at a fixed local time.
fn insert(random: &SplitMix, flight: u64, start: &str) -> String {
    let days = if random.chance(200) { 1 } else { DAYS };
    let step = *random.pick(&[1, 1, 1, 2, 7]);
    // Most departures are near midnight or the hour of the clock change, in local time or UTC.
    let hour =
        if random.chance(600) { *random.pick(&[0, 1, 2, 13, 19, 23]) } else { random.below(24) };
    let local = hour * 60 + random.below(4) * 15;
    let mut from = random.index(AIRPORTS.len());
    let (origin, mut elapsed, mut legs) = (AIRPORTS[from], 0, Vec::new());
    for sequence in 1..=1 + random.below(3) {
        let to = (from + 1 + random.index(AIRPORTS.len() - 1)) % AIRPORTS.len();
        let arrival = elapsed + 45 + random.below(48) * 15;
        legs.push(format!(
            "({sequence}, '{}', '{}', {elapsed}, {arrival})",
            AIRPORTS[from], AIRPORTS[to]
        ));
        (from, elapsed) = (to, arrival + 60);
    }
    format!(
        "INSERT INTO legs (carrier, flight_number, day_of_origin, leg_sequence, departure_airport, arrival_airport,
             departure_time, arrival_time, aircraft_type)
         SELECT 'RB', {flight}, day, sequence, board, off, first + leaves * interval '1 minute',
             first + lands * interval '1 minute', {}
         FROM (SELECT day, (day + interval '{local} minutes') AT TIME ZONE time_zone
               FROM (SELECT date '{start}' + n FROM generate_series(0, {days} - 1, {step}) n) days (day), airports
               WHERE code = '{origin}') departures (day, first),
             (VALUES {}) route (sequence, board, off, leaves, lands);\n",
        random.pick(&TYPES),
        legs.join(", ")
    )
}

/// Returns a statement that sets the cabin and some data elements of a flight, if it operates.
fn set_details(random: &SplitMix, flight: u64) -> String {
    let (elements, segments) = random.pick(&DETAILS);
    let (days, cabin) = (random.pick(&["1234567", "135"]), random.pick(&CABINS));
    let message = format!(
        "SSM|LT|CON|RB{flight:03} {elements}|00XXX00 00XXX00 {days}|J 320 {cabin}|{segments}"
    );
    // The message conflicts with an earlier edit that has renumbered a leg of the flight.
    let answer = if flight.is_multiple_of(2) { "KEEP" } else { "ACCEPT" };
    copy_in(&message, &format!("(ON_ERROR ignore, {answer} 'all')"))
}

/// Starts a server with random flights. Two thirds have details, and one has passenger times around midnight.
fn with_flights(random: &SplitMix, start: &str) -> Server {
    let server = with_airports();
    let dates =
        format!("SELECT to_char(date '{start}' + n, 'DDMONYY') FROM (VALUES (0), ({DAYS})) v (n)");
    let period = server.rows(&dates).replace('\n', " ");
    let legs = "FRA2345/2335 LHR2355/0005|LHR0400/1/0350 JFK0700/1";

    let mut script = copy_in(&format!("SSM|LT|NEW|RB001|{period} 1234567|J 320 Y|{legs}"), "");
    script.extend((2..=FLIGHTS).map(|flight| insert(random, flight, start)));
    script.extend((1..=FLIGHTS * 2 / 3).map(|flight| set_details(random, flight)));
    server.rows(&script);
    server
}

/// Applies each message of an export in its own statement, as a mailbox delivers them. Returns the notices.
#[track_caller]
pub(super) fn deliver(server: &Server, messages: &str) -> String {
    let messages = messages.replace('|', "\n");
    let script: String = messages.split("\n\n").map(|it| copy_in(it, "")).collect();
    let printed = server.psql(&script);
    assert!(printed.success, "{}\n{messages}", printed.err);
    printed.err
}

/// Returns the messages and the notices of an export.
fn export(sender: &Server, options: &str) -> ProgramOutput {
    let script = format!("\\set QUIET on\nCOPY schedule_messages TO STDOUT ({options});");
    let printed = sender.psql(&script);
    assert!(printed.success, "{}", printed.err);
    printed
}

/// The legs of a server, and their published details.
struct Published {
    legs: Vec<String>,
    file: String,
}

impl Published {
    /// Reads a server's schedule after the statements in `prelude`.
    fn by(server: &Server, prelude: &str) -> Self {
        let query = "SELECT carrier, flight_number, suffix, day_of_origin, departure_airport,
            departure_time, arrival_airport, arrival_time, departure_utc_offset, arrival_utc_offset,
            service_type, aircraft_type, operating_carrier
            FROM legs ORDER BY 1, 2, 3, 4, 5, 6, 7, 8, 11, 12, 13";
        Self {
            legs: server.rows(&format!("{prelude} {query}")).lines().map(str::to_owned).collect(),
            file: copy_out(server, &format!("{prelude} COPY ssim TO STDOUT")),
        }
    }

    /// Asserts that the receiver has the same legs, and that the export has warned of each difference in their details.
    #[track_caller]
    fn assert_received(&self, received: &Self, export: &ProgramOutput, subject: &str) {
        let compared = if self.legs == received.legs {
            unsent::compare([&self.file, &received.file], &export.err)
        } else {
            Err(unsent::differences(&self.legs, &received.legs))
        };
        if let Err(differences) = compared {
            panic!("{subject}:\n{differences}\n{}\n{}", export.err, export.out);
        }
    }
}

/// Returns a statement that edits some dates and legs of one flight.
fn edit(random: &SplitMix, start: &str) -> String {
    let flight = 1 + random.below(FLIGHTS);
    let first = format!("date '{start}' + {}", random.below(DAYS));
    let dates = match random.below(4) {
        0 => "true".to_owned(),
        1 => format!("day_of_origin >= {first}"),
        2 => format!(
            "extract(isodow FROM day_of_origin) IN ({}, {})",
            1 + random.below(7),
            1 + random.below(7)
        ),
        _ => format!("day_of_origin = {first}"),
    };
    let legs = if random.chance(400) {
        format!("leg_sequence = {}", 1 + random.below(2))
    } else {
        "true".to_owned()
    };
    let shift =
        format!("interval '{} minutes'", random.pick(&[-200, -60, -15, 5, 30, 60, 90, 600]));
    let assignment = match random.below(14) {
        0 => {
            return format!(
                "DELETE FROM legs WHERE flight_number = {flight} AND {dates} AND {legs};\n"
            );
        }
        1 => return insert(random, 1 + random.below(2 * FLIGHTS), start),
        2 => format!("aircraft_type = {}", random.pick(&TYPES)),
        3 => format!("service_type = '{}'", random.pick(&["J", "C", "F"])),
        4 => format!("operating_carrier = {}", random.pick(&["'ZZ'", "NULL"])),
        5 => format!("flight_number = {}", 1 + random.below(3 * FLIGHTS)),
        6 => format!(
            "{} = '{}'",
            random.pick(&["departure_airport", "arrival_airport"]),
            random.pick(&AIRPORTS)
        ),
        7 => format!("suffix = '{}'", random.pick(&["", "D"])),
        8 | 9 => return set_details(random, flight),
        _ => format!(
            "departure_time = departure_time + {shift}, arrival_time = arrival_time + {shift}"
        ),
    };
    // SSIM cannot represent a departure more than a day before the day of origin.
    format!(
        "UPDATE legs SET {assignment} WHERE flight_number = {flight} AND {dates} AND {legs}
         AND departure_time > day_of_origin - interval '8 hours';\n"
    )
}

fn check_round_trip(seed: u64) {
    let random = SplitMix::new(seed);
    let start = STARTS[usize::try_from(seed).unwrap() % STARTS.len()];
    let sender = with_flights(&random, start);
    let mut actions = BTreeSet::new();
    // The second round starts from a schedule that the edits of the first have made irregular.
    for (file_mode, mode) in [("local", "utc"), ("utc", "local"), ("utc", "utc")] {
        let file = copy_out(&sender, &format!("COPY ssim TO STDOUT (TIME_MODE {file_mode})"));
        let since = mark(&sender);
        let edits: String = (0..30).map(|_| edit(&random, start)).collect();
        sender.rows(&edits);
        let options = format!(
            "SINCE '{since}', TIME_MODE {mode}, ASM_UNTIL '{}'",
            day_after(&sender, start, random.below(DAYS))
        );
        let export = export(&sender, &options);

        let receiver = with_airports();
        load_file(&receiver, &file, "");
        deliver(&receiver, &export.out);
        let [sent, received] = [&sender, &receiver].map(|it| Published::by(it, ""));
        sent.assert_received(&received, &export, &format!("seed {seed}, {mode}"));

        let messages = export.out.split("\n\n");
        actions.extend(messages.filter_map(|it| it.lines().nth(2)).map(str::to_owned));
    }
    assert!(actions.len() >= 5, "seed {seed} exercises only {actions:?}");
}

fn day_after(server: &Server, start: &str, days: u64) -> String {
    server.rows(&format!("SELECT date '{start}' + {days}"))
}

/// One receiver applies every export, while two planners edit the sender's schedule.
fn check_successive_exports(seed: u64) {
    let random = SplitMix::new(seed);
    let start = STARTS[usize::try_from(seed).unwrap() % STARTS.len()];
    let (sender, receiver) = (with_flights(&random, start), with_airports());
    let mut since = sender.rows("SELECT now()");
    load_file(
        &receiver,
        &copy_out(&sender, &format!("SET rotabase.as_of = '{since}'; COPY ssim TO STDOUT")),
        "",
    );
    for round in 0..8 {
        let scripts: [String; 2] =
            std::array::from_fn(|_| (0..8).map(|_| edit(&random, start)).collect());
        let options = format!(
            "TIME_MODE {}, ASM_UNTIL '{}'",
            random.pick(&["utc", "local"]),
            day_after(&sender, start, 2 * round)
        );
        let (until, export) = std::thread::scope(|scope| {
            for script in &scripts {
                scope.spawn(|| sender.psql(script));
            }
            let until = sender
                .rows(&format!("SELECT clock_timestamp() FROM pg_sleep(0.0{})", random.below(9)));
            let export = export(&sender, &format!("SINCE '{since}', UNTIL '{until}', {options}"));
            (until, export)
        });
        let notices = deliver(&receiver, &export.out);
        assert!(
            !notices.contains("WARNING"),
            "seed {seed}, round {round}: {notices}\n{}",
            export.out
        );

        let sent = Published::by(&sender, &format!("SET rotabase.as_of = '{until}';"));
        let received = Published::by(&receiver, "");
        sent.assert_received(&received, &export, &format!("seed {seed}, round {round}"));

        // The warning advises a file. Without one, its differences would remain in the later rounds.
        if dated_records(&sent.file) != dated_records(&received.file) {
            receiver.run("TRUNCATE legs;");
            load_file(&receiver, &sent.file, "");
        }
        since = until;
    }
}

fn seeds(full_size: u64) -> Range<u64> {
    let Ok(seeds) = std::env::var("MESSAGE_SEEDS") else { return 0..sized(1, full_size) };
    let (first, end) = seeds.split_once("..").unwrap_or(("0", &seeds));
    first.parse().unwrap()..end.parse().unwrap()
}

#[test]
#[ignore = "slow"]
fn receiver_of_many_exports_under_concurrent_writes_does_not_drift() {
    seeds(20).for_each(check_successive_exports);
}

#[test]
#[ignore = "slow"]
fn an_export_plus_the_messages_since_equals_the_schedule() {
    seeds(100).for_each(check_round_trip);
}
