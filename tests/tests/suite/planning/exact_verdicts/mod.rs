//! Verdicts and causes equal the observed differences between violations, within the limits of a statement.

mod cases;
mod limits;
mod property;
pub(crate) mod seasons;

use rotabase_tests::client::TestClient;
use rotabase_tests::schedule::uuid;

const INSERT_LEGS: &str = "INSERT INTO legs (id, rotation_id, carrier, flight_number, day_of_origin, \
    departure_airport, arrival_airport, departure_time, arrival_time)";

/// A UUID literal.
fn id(number: u64) -> String {
    format!("'{}'", uuid(number))
}

/// A row for [`INSERT_LEGS`]. The times are minutes since the start of the day of origin.
fn leg_row(
    number: u64,
    rotation: Option<u64>,
    flight: u64,
    route: [&str; 2],
    times: [u64; 2],
) -> String {
    let rotation = rotation.map_or_else(|| "NULL".to_owned(), id);
    let [from, to] = route;
    let [departure, arrival] =
        times.map(|minutes| format!("timestamptz '2026-06-01Z' + interval '{minutes} minutes'"));
    let id = id(number);
    format!(
        "({id}, {rotation}, 'RB', {flight}, '2026-06-01', '{from}', '{to}', {departure}, {arrival})"
    )
}

/// Returns the effects of a change, as `effect|kind|count`.
async fn effects(session: &TestClient, change: &str) -> Vec<String> {
    let from = format!("violations_of_change('{change}')");
    session
        .rows(&format!("SELECT effect, kind, count(*) FROM {from} GROUP BY 1, 2 ORDER BY 1, 2"))
        .await
}

/// Returns the notices about violations since the last call.
fn verdicts(session: &TestClient) -> Vec<String> {
    let notices = session.notices().into_iter().map(|it| it.message().to_owned());
    // The summary of `COPY ssim` counts violations too.
    notices.filter(|it| it.contains("violation") && !it.contains(" legs: ")).collect()
}
