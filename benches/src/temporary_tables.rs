//! Compares loading a CSV file into a temporary table, and joining it with `legs`, with PostgreSQL.

use std::time::Instant;

use crate::Options;
use crate::connection::Connection;
use crate::report::Report;
use crate::system_pair::SystemPair;

const EXPORT: &str =
    "COPY (SELECT id, carrier, flight_number, day_of_origin, departure_airport, flight_number % 180
    FROM legs ORDER BY id LIMIT 100000) TO STDOUT (FORMAT csv)";
const CREATE: &str = "CREATE TEMP TABLE bookings
    (id uuid, carrier text, flight_number int, day_of_origin date, departure_airport text, passengers int)";
const JOIN_COLUMNS: [&str; 2] = ["id", "carrier, flight_number, day_of_origin, departure_airport"];
const FIGURES: [&str; 3] = ["load 100,000 rows", "join by id", "join by designator"];

pub(crate) fn run(options: &Options, report: &mut Report) {
    let Some(pair) = SystemPair::load(options) else {
        return report.note("temporary tables", "skipped, because PostgreSQL is not installed");
    };
    let csv = pair.postgres.copy_out(EXPORT);
    let (ours, theirs): (Vec<_>, Vec<_>) = (0..options.rounds)
        .map(|_| (round(&pair.rotabase, &csv), round(&pair.postgres, &csv)))
        .unzip();
    for (index, figure) in FIGURES.into_iter().enumerate() {
        let column = |rounds: &[[f64; 3]]| rounds.iter().map(|times| times[index]).collect();
        report.cost(figure, "ms", column(&ours), Some(column(&theirs)));
    }
}

/// Returns the milliseconds of each of the [`FIGURES`].
fn round(connection: &Connection, csv: &[u8]) -> [f64; 3] {
    let start = Instant::now();
    connection.query(CREATE);
    connection.copy_in("COPY bookings FROM STDIN (FORMAT csv)", csv);
    let load = start.elapsed().as_secs_f64() * 1000.0;
    connection.query("ANALYZE bookings");
    let [by_id, by_designator] = JOIN_COLUMNS.map(|columns| {
        let join = format!(
            "SELECT arrival_airport, sum(passengers) FROM bookings JOIN legs USING ({columns}) \
             GROUP BY 1"
        );
        connection.milliseconds(&[join])
    });
    connection.query("DROP TABLE bookings");
    [load, by_id, by_designator]
}
