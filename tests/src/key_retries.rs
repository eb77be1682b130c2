//! Sends each idempotency key and each chosen leg id to several nodes, which may run different releases.

use futures::future::join_all;

use crate::client::{TestClient, sqlstate};
use crate::server::Server;

/// The number of new keys in a round, and of new leg ids.
const KEYS_PER_ROUND: usize = 8;

/// The number of attempts after which a write without a definite result fails the test.
const ATTEMPTS_MAX: usize = 20;

/// The writes that have been sent so far. Each inserts a leg of the carrier ZK.
#[derive(Debug, Default)]
pub struct KeyRetries {
    sent: usize,
}

impl KeyRetries {
    /// Sends new writes to all servers at once, and all earlier ones again.
    pub async fn run_round(&mut self, servers: impl Iterator<Item = &Server>) {
        let clients = join_all(servers.map(TestClient::to)).await;
        let earlier = self.sent;
        self.sent += 2 * KEYS_PER_ROUND;

        for number in (0..self.sent).rev() {
            let attempts = clients.iter().zip(1..).map(|(it, flight)| store(it, number, flight));
            let stored = join_all(attempts).await.into_iter().filter(|it| *it).count();
            assert!(stored <= usize::from(number >= earlier), "write {number}: {stored} attempts");
        }
    }

    /// Asserts that each write is stored once, and deletes the legs. That would reveal one with a duplicate id.
    pub async fn check_and_remove(self, server: &Server) {
        let client = TestClient::strong(server).await;
        let count = "SELECT count(*) FROM legs WHERE carrier = 'ZK'";
        assert_eq!(client.one(count).await, self.sent.to_string());

        client.run("DELETE FROM legs WHERE carrier = 'ZK'").await;
        assert_eq!(client.one(count).await, "0");
    }
}

/// Returns whether this attempt has stored the write. Even writes have an idempotency key, and odd ones a chosen id. Rivals
/// use different flights, so that only the key is in conflict.
async fn store(client: &TestClient, number: usize, flight: usize) -> bool {
    let (key, id) = if number.is_multiple_of(2) {
        (format!("retry-{number}"), "DEFAULT".to_owned())
    } else {
        (String::new(), format!("'00000000-0000-4000-a000-{number:012}'"))
    };
    let insert = format!(
        "INSERT INTO legs (id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
                           departure_time, arrival_time)
         VALUES ({id}, 'ZK', {flight}, '2026-11-02', 'FRA', 'MUC', '2026-11-02 08:00Z', '2026-11-02 09:00Z')"
    );

    let mut errors = Vec::new();
    while errors.len() < ATTEMPTS_MAX {
        client.run(&format!("SET rotabase.idempotency_key = '{key}'")).await;
        let Err(error) = client.0.batch_execute(&insert).await else { return true };
        match sqlstate(&error) {
            "23505" => return false,
            // A write node accepts no chosen ids.
            "0A000" if key.is_empty() => return false,
            "08007" | "57P03" => errors.push(error),
            _ => panic!("write {number}: {error:?}"),
        }
    }
    panic!("write {number} has no definite result: {errors:?}");
}
