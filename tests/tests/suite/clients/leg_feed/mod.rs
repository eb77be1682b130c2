//! Tests of `COPY (SUBSCRIBE TO leg_changes …) TO STDOUT`, and of positions from another history.

mod consumer;
mod cut_off;
mod foreign_positions;
mod killed_consumers;
mod rows;
mod writers;

use std::path::Path;

use rotabase_tests::command::init;
use rotabase_tests::server::Server;

fn start_with_16_shards(data: &Path) -> Server {
    init(data, 16);
    Server::start_on(data, &[])
}

/// Returns a statement that inserts an open leg for each number from `first` to `last`. The number selects the flight
/// and the hour of departure, so the legs never overlap.
fn insert_legs(first: u64, last: u64) -> String {
    format!(
        "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time) \
         SELECT 'XX', 1 + n % 9999, (timestamp '2027-01-01' + n * interval '1 hour')::date, 'FRA', 'MUC', \
           timestamptz '2027-01-01 00:00Z' + n * interval '1 hour', timestamptz '2027-01-01 00:30Z' + n * interval '1 hour' \
         FROM generate_series({first}, {last}) n;"
    )
}
