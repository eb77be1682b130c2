//! Recomputes the connections that no airplane can make, and compares them with the reported violations.

use std::collections::BTreeMap;

use rotabase_tests::client::TestClient;

use super::leg::{StoredLegs, assert_same};

/// The minimum ground time of every airport, in minutes.
pub(super) const GROUND_TIME: i64 = 30;

/// A time in which an airplane cannot fly.
pub(super) struct Breakdown {
    pub(super) registration: String,
    pub(super) times: [i64; 2],
}

/// Returns the ids of each airplane's legs, in the order of departure.
pub(super) async fn routes(
    client: &TestClient,
    legs: &StoredLegs,
) -> BTreeMap<String, Vec<String>> {
    let query =
        "SELECT registration, id::text FROM legs JOIN airplane_rotations USING (rotation_id)";
    let mut routes = BTreeMap::<String, Vec<String>>::new();
    for row in client.0.query(query, &[]).await.unwrap() {
        routes.entry(row.get(0)).or_default().push(row.get(1));
    }

    for route in routes.values_mut() {
        route.sort_by_key(|id| legs[id].times);
    }
    routes
}

/// Asserts that the server reports exactly the impossible connections and the grounded legs. Returns their number.
pub(super) async fn check(
    client: &TestClient,
    legs: &StoredLegs,
    breakdowns: &[Breakdown],
    step: &str,
) -> usize {
    let routes = routes(client, legs).await;
    let mut expected = Vec::new();
    for pair in routes.values().flat_map(|route| route.windows(2)) {
        let (leg, next) = (&legs[&pair[0]], &legs[&pair[1]]);
        if leg.airports[1] != next.airports[0] || leg.times[1] + GROUND_TIME > next.times[0] {
            expected.push(pair.join("|"));
        }
    }

    for Breakdown { registration, times: [start, end] } in breakdowns {
        let route = routes.get(registration).into_iter().flatten();
        let grounded = route.filter(|id| legs[*id].times[0] < *end && *start < legs[*id].times[1]);
        expected.extend(grounded.map(|id| format!("{id}|")));
    }
    expected.sort();
    expected.dedup();

    let query = "SELECT DISTINCT leg_id, other_leg_id FROM schedule_violations
        WHERE kind <> 'designator'";
    assert_same(&expected, &client.rows(query).await, &format!("{step}: schedule_violations"));
    expected.len()
}
