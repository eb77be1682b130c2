//! A race of inserts with changes of a time zone. The transcript `local_time` has the other tests of UTC offsets.

use rotabase_tests::schedule::leg;
use rotabase_tests::server::Server;

/// An INSERT normally does not wait for the projections, but it must see acknowledged time zone changes.
#[tokio::test]
async fn insert_sees_time_zones_acknowledged_to_other_sessions() {
    let server = Server::start();
    let (planner, other) = (server.connect().await, server.connect().await);
    let airports = "INSERT INTO airports (code, time_zone) VALUES ('FRA', 'Europe/Berlin'), ('JFK', 'America/New_York')";
    planner.batch_execute(airports).await.unwrap();
    for round in 1..=40 {
        let (zone, offset) = [("Asia/Tokyo", 540), ("Asia/Kolkata", 330)][round % 2];
        let set = format!("UPDATE airports SET time_zone = '{zone}' WHERE code = 'FRA'");
        planner.batch_execute(&set).await.unwrap();
        let insert = leg(None, round, 8, "FRA", "JFK") + " RETURNING departure_utc_offset";
        let row = other.query_one(&insert, &[]).await.unwrap();
        assert_eq!(row.get::<_, i32>(0), offset, "round {round}");
    }
}
