//! A dated leg, as every party to the job can describe it.

use std::collections::BTreeMap;
use std::fmt::Debug;

use rotabase_tests::client::TestClient;

/// The minutes of a day.
pub(super) const DAY: i64 = 1440;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Leg {
    /// The carrier, number and suffix, such as `RB7A`.
    pub(super) flight: String,
    /// The departure and the arrival, in minutes since 1970 in UTC.
    pub(super) times: [i64; 2],
    pub(super) airports: [String; 2],
    pub(super) aircraft_type: String,
}

impl Leg {
    pub(super) fn delayed(&self, minutes: i64) -> Self {
        Self { times: self.times.map(|time| time + minutes), ..self.clone() }
    }
}

/// Legs by id.
pub(super) type StoredLegs = BTreeMap<String, Leg>;

pub(super) async fn stored_legs(client: &TestClient) -> StoredLegs {
    let query = "SELECT id::text, carrier || flight_number || suffix,
        extract(epoch FROM departure_time)::int8 / 60, extract(epoch FROM arrival_time)::int8 / 60,
        departure_airport, arrival_airport, aircraft_type FROM legs";

    let mut legs = StoredLegs::new();
    for row in client.0.query(query, &[]).await.unwrap() {
        let leg = Leg {
            flight: row.get(1),
            times: [row.get(2), row.get(3)],
            airports: [row.get(4), row.get(5)],
            aircraft_type: row.get(6),
        };
        legs.insert(row.get(0), leg);
    }
    legs
}

/// Asserts that both lists have each item equally often.
#[track_caller]
pub(super) fn assert_same<T: Ord + Debug>(
    expected: impl IntoIterator<Item = T>,
    actual: impl IntoIterator<Item = T>,
    subject: &str,
) {
    let mut surplus = BTreeMap::<T, i32>::new();
    for item in expected {
        *surplus.entry(item).or_default() -= 1;
    }
    for item in actual {
        *surplus.entry(item).or_default() += 1;
    }

    surplus.retain(|_, count| *count != 0);
    let first: Vec<String> =
        surplus.iter().take(10).map(|(item, count)| format!("{count:+} {item:?}")).collect();
    assert!(first.is_empty(), "{subject} has {} differences:\n{}", surplus.len(), first.join("\n"));
}
