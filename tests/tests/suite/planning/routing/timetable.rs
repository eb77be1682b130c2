//! Small schedules in a compact notation, for the tests of delays, scopes and fitting.

use std::fmt::Write as _;

use rotabase_tests::server::Server;

/// The first two arguments of a call for the first day, and for the first two days.
pub(super) const DAY: &str = "'2026-11-02Z', '2026-11-03Z'";
pub(super) const TWO_DAYS: &str = "'2026-11-02Z', '2026-11-04Z'";

/// Lists each leg's flight number, the last letter of its airplane or `-`, and its delay in minutes, as in `1A+20`.
const LEGS: &str = "SELECT string_agg(flight_number || coalesce(right(registration, 1), '-') || coalesce('+' || nullif(late, 0), ''), ' '
        ORDER BY flight_number, planned)
    FROM (SELECT *, (extract(epoch FROM departure_time - timestamptz '2026-11-02Z') / 60)::int8 + 10000 - planned AS late
        FROM (SELECT *, substr(id::text, 25, 6)::int8 AS planned FROM legs) l) l
    LEFT JOIN airplane_rotations USING (rotation_id)";

/// A server with airplanes of type 320, which need 30 minutes on the ground.
pub(super) struct Timetable(pub(super) Server);

/// Parses a time such as `0820` into minutes. Hours from 24 are on later days, and `-0200` is on the day before.
fn minutes(time: &str) -> i64 {
    let time: i64 = time.parse().unwrap();
    time / 100 * 60 + time % 100
}

/// Returns the SQL for a time such as `0820`.
pub(super) fn at(time: &str) -> String {
    format!("timestamptz '2026-11-02Z' + interval '{} minutes'", minutes(time))
}

/// Returns the id of the leg with this flight number and planned departure.
pub(super) fn leg_id(number: &str, departure: &str) -> String {
    format!("'00000000-0000-4000-9000-{:06}{number:0>6}'", minutes(departure) + 10_000)
}

impl Timetable {
    /// Stores rotations such as `A: 1 FRA MUC 0800 0900, 2 MUC FRA 0930 1030`. The first letter of a rotation's name gives
    /// its airplane, here `D-A`. The legs of `-` are open.
    pub(super) fn of(rotations: &[&str]) -> Self {
        let mut sql = String::new();
        for (name, legs) in rotations.iter().map(|it| it.split_once(':').unwrap()) {
            if name != "-" {
                let airplane = &name[..1];
                let _ = write!(
                    sql,
                    "INSERT INTO airplanes (registration, aircraft_type, minimum_ground_time)
                         VALUES ('D-{airplane}', '320', '30 minutes') ON CONFLICT DO NOTHING;
                     INSERT INTO rotations (name) VALUES ('{name}');
                     INSERT INTO airplane_rotations (registration, rotation) \
                     VALUES ('D-{airplane}', '{name}');"
                );
            }
            for leg in legs.split_terminator(',') {
                let [number, from, to, departure, arrival] =
                    leg.split_whitespace().collect::<Vec<_>>().try_into().unwrap();
                let _ = write!(
                    sql,
                    "INSERT INTO legs (id, rotation_id, carrier, flight_number, day_of_origin, \
                         departure_airport, arrival_airport,
                         departure_time, arrival_time, aircraft_type)
                     VALUES ({}, (SELECT id FROM rotations WHERE name = '{name}'), 'RB', \
                         {number}, '2026-11-02', '{from}', '{to}', {}, {}, '320');",
                    leg_id(number, departure),
                    at(departure),
                    at(arrival)
                );
            }
        }
        let timetable = Self(Server::start());
        timetable.run(&sql);
        timetable
    }

    /// Adds a period such as `A 0800 0820`, or `A 0800 0820 FRA` with an airport.
    pub(super) fn with_period(self, period: &str) -> Self {
        let fields: Vec<&str> = period.split(' ').collect();
        let airport = fields.get(3).map_or("NULL".to_owned(), |code| format!("'{code}'"));
        self.run(&format!(
            "INSERT INTO maintenance_periods (registration, airport, starts_at, ends_at) \
             VALUES ('D-{}', {airport}, {}, {})",
            fields[0],
            at(fields[1]),
            at(fields[2])
        ));
        self
    }

    /// Runs statements, and returns their rows.
    pub(super) fn run(&self, sql: &str) -> String {
        let printed = self.0.psql_with(&["-qAt", "-v", "ON_ERROR_STOP=1"], &format!("{sql};"));
        assert!(printed.success, "{sql}: {}", printed.err);
        printed.out.trim_end().to_owned()
    }

    /// Checks the legs after a call and the parts of its notice, rolls it back, and returns the notice.
    #[track_caller]
    pub(super) fn check(&self, call: &str, legs: &str, notice: &[&str]) -> String {
        let printed = self.0.psql_with(
            &["-qAt", "-v", "ON_ERROR_STOP=1"],
            &format!("BEGIN; CALL {call}; {LEGS}; ROLLBACK;"),
        );
        assert_eq!(printed.out.trim_end(), legs, "{call}: {}", printed.err);
        assert!(notice.iter().all(|it| printed.err.contains(it)), "{call}: {}", printed.err);
        printed.err
    }

    /// Stores a call, checks that it is one change, and returns the kinds of all violations afterwards.
    #[track_caller]
    pub(super) fn violations_after(&self, call: &str) -> String {
        let changes = self.run("SELECT count(*) + 1 FROM changes");
        self.run(&format!("CALL {call}"));
        assert_eq!(self.run("SELECT count(*) FROM changes"), changes);
        self.run("SELECT string_agg(kind, ' ' ORDER BY kind) FROM schedule_violations")
    }
}
