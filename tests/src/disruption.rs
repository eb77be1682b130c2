//! Generates a fleet with a valid routing, and breakdowns that disrupt it.

use std::fmt::Write as _;

use crate::random::SplitMix;

/// The start of the first day.
const START: &str = "timestamptz '2026-11-02 00:00Z'";

const DAY: u64 = 24 * 60;

const HUBS: [&str; 2] = ["FRA", "MUC"];

/// The airports that the hubs serve, with their block times in minutes.
const SPOKES: [(&str, u64); 8] = [
    ("HAM", 65),
    ("VIE", 85),
    ("LHR", 100),
    ("WAW", 110),
    ("FCO", 115),
    ("BCN", 125),
    ("MAD", 155),
    ("LIS", 185),
];

/// The query for the cost that `repair_routing` minimises, without the moved legs: the violations and the open legs.
pub const VIOLATIONS_AND_OPEN_LEGS: &str =
    "SELECT (SELECT count(*) FROM schedule_violations), (SELECT count(*) FROM open_legs)";

/// A generated instance. Its airplanes fly round trips from two hubs, and each has one overnight check.
#[derive(Clone, Copy, Debug)]
pub struct Disruption {
    /// The seed that determines the legs and the periods.
    pub seed: u64,
    /// The number of airplanes, all of one type.
    pub airplanes: u64,
    /// The days of the window. The schedule has one more day before and after it.
    pub days: u64,
    /// The number of airplanes that break down on the window's first day.
    pub breakdowns: u64,
}

fn time(minutes: u64) -> String {
    format!("{START} + interval '{minutes} minutes'")
}

impl Disruption {
    /// Returns the SQL that stores the schedule, which has no violation.
    pub fn schedule(self) -> String {
        let random = SplitMix::new(self.seed);
        let mut sql = "BEGIN;\n".to_owned();
        for code in HUBS.into_iter().chain(SPOKES.map(|it| it.0)) {
            let insert = "INSERT INTO airports (code, minimum_ground_time) VALUES";
            let _ = writeln!(sql, "{insert} ('{code}', '35 minutes');");
        }
        for airplane in 0..self.airplanes {
            self.add_airplane(airplane, &random, &mut sql);
        }
        sql + "COMMIT;\n"
    }

    fn add_airplane(self, airplane: u64, random: &SplitMix, sql: &mut String) {
        let rotation = format!("'00000000-0000-4000-8000-{airplane:012}'");
        let (home, check) = (HUBS[usize::from(airplane % 3 == 2)], random.below(self.days + 1));
        let mut legs = Vec::new();
        for day in 0..self.days + 2 {
            let (mut minutes, mut number) = (day * DAY + 300 + 5 * random.below(36), airplane * 20);
            while minutes < day * DAY + 17 * 60 {
                let (spoke, block) = *random.pick(&SPOKES);
                for (from, to) in [(home, spoke), (spoke, home)] {
                    number += 1;
                    let id = format!("00000000-0000-4000-9000-{:012}", day * 10_000 + number);
                    let (departure, arrival) = (time(minutes), time(minutes + block));
                    legs.push(format!(
                        "('{id}', {rotation}, 'RB', {number}, date '2026-11-02' + {day}, '{from}', '{to}', {departure}, {arrival}, '320')"
                    ));
                    minutes += block + 35 + 5 * random.below(12);
                }
            }
        }
        let (starts, ends) = (time((check + 1) * DAY + 90), time((check + 1) * DAY + 270));
        let _ = writeln!(
            sql,
            "INSERT INTO rotations (id) VALUES ({rotation});
             INSERT INTO airplanes (registration, aircraft_type, rotation_id) \
             VALUES ('N{airplane:03}', '320', {rotation});
             INSERT INTO legs (id, rotation_id, carrier, flight_number, day_of_origin, \
                 departure_airport, arrival_airport,
                 departure_time, arrival_time, aircraft_type) VALUES {};
             INSERT INTO maintenance_periods (registration, airport, starts_at, ends_at)
                 VALUES ('N{airplane:03}', '{home}', {starts}, {ends});",
            legs.join(", ")
        );
    }

    /// Returns the SQL that adds the breakdowns.
    pub fn breakdowns(self) -> String {
        let random = SplitMix::new(!self.seed);
        let row = |_| {
            let (airplane, starts) =
                (random.below(self.airplanes), DAY + 240 + 60 * random.below(10));
            format!(
                "('N{airplane:03}', {}, {})",
                time(starts),
                time(starts + 60 * (4 + random.below(20)))
            )
        };
        let rows: Vec<String> = (0..self.breakdowns).map(row).collect();
        format!(
            "INSERT INTO maintenance_periods (registration, starts_at, ends_at) VALUES {};\n",
            rows.join(", ")
        )
    }

    /// Returns the call that repairs the window.
    pub fn repair(self) -> String {
        self.repair_with("")
    }

    /// Returns that call with further arguments, each preceded by a comma.
    pub fn repair_with(self, arguments: &str) -> String {
        format!(
            "CALL repair_routing({}, {}{arguments})",
            time(DAY + 60),
            time((self.days + 1) * DAY + 60)
        )
    }
}
