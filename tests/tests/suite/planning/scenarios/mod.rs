//! Tests of scenarios. The model-based test covers ordinary statements, conflicts and merges.

mod durability;
mod entries;
mod isolation;
mod merge_rules;

use rotabase_tests::client::TestClient;
use rotabase_tests::server::Server;

use super::routing::{id, two_airplanes};

/// The departure hours of all legs, by flight number.
const HOURS: &str = "SELECT string_agg(flight_number || '@' || to_char(departure_time, 'HH24:MI'), ' ' ORDER BY flight_number) FROM legs";

/// The result of [`HOURS`] in the initial plan.
const PLANNED: &str = "1@08:00 2@10:00 3@14:00 4@16:00 5@13:00 6@15:00";

fn shift(number: u32, minutes: i32) -> String {
    format!(
        "UPDATE legs SET departure_time = departure_time + interval '{minutes} minutes',
        arrival_time = arrival_time + interval '{minutes} minutes' WHERE id = {};",
        id(number)
    )
}

/// Connects to the scenario `test`.
async fn in_scenario(server: &Server) -> TestClient {
    let client = TestClient::to(server).await;
    client.run("SET rotabase.scenario = 'test'").await;
    client
}

/// Stores a plan and the empty scenario `test`, and returns a client in each.
async fn plan_and_scenario(server: &Server) -> (TestClient, TestClient) {
    let plan = two_airplanes(server).await;
    plan.run("CALL create_scenario('test', 'A comment')").await;
    (plan, in_scenario(server).await)
}
