//! Tests of the view `known_airports`.

use rotabase_tests::client::TestClient;
use rotabase_tests::server::Server;

const FRANKFURT: &str = "SELECT * FROM known_airports WHERE code = 'FRA'";
const ROW: &str = "FRA|EDDF|Europe/Berlin";
const MAY_READ: &str = "SELECT has_table_privilege('known_airports', 'SELECT')";

#[tokio::test]
async fn every_known_airport_can_be_registered() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    client
        .run("INSERT INTO airports (code, time_zone) SELECT code, time_zone FROM known_airports")
        .await;
    let equal = "SELECT count(*) > 7000 AND count(*) = (SELECT count(*) FROM known_airports)
        FROM airports JOIN known_airports USING (code, time_zone)";
    assert_eq!(client.one(equal).await, "t");
    for (condition, codes) in [
        ("code IN ('MUC', 'fra', 'XXA', '', 'FRAX', NULL)", ["MUC"]),
        ("code > 'FRA' ORDER BY code LIMIT 1", ["FRB"]),
        ("icao = 'KJFK'", ["JFK"]),
        ("icao IS NULL AND code = 'OCA'", ["OCA"]),
    ] {
        let query = format!("SELECT code FROM known_airports WHERE {condition}");
        assert_eq!(client.rows(&query).await, codes, "{condition}");
    }
}

#[tokio::test]
async fn the_list_is_the_same_in_scenarios_and_in_the_past() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    client.run("INSERT INTO airports (code, time_zone) VALUES ('FRA', 'Asia/Tokyo')").await;
    let then = client.one("SELECT clock_timestamp()").await;
    let past = FRANKFURT.replace("WHERE", &format!("FOR SYSTEM_TIME AS OF '{then}' WHERE"));
    assert_eq!(client.one(&past).await, ROW);
    client.run(&format!("SET rotabase.as_of = '{then}'")).await;
    assert_eq!(client.one(FRANKFURT).await, ROW);
    client.run_all(&["RESET rotabase.as_of", "CALL create_scenario('test')"]).await;
    client.run("SET rotabase.scenario = 'test'").await;
    assert_eq!(client.one(FRANKFURT).await, ROW);
}

#[test]
fn a_replica_has_the_list() {
    let (primary, directory) = (Server::start(), tempfile::tempdir().unwrap());
    let replica = Server::start_on(directory.path(), &["--replica-of", &primary.address()]);
    assert_eq!(replica.run(FRANKFURT).trim(), ROW);
}

#[tokio::test]
async fn every_role_reads_the_list_but_not_a_view_that_hides_it() {
    let server = Server::start();
    let (owner, guest) = (TestClient::to(&server).await, TestClient::to(&server).await);
    owner.run("CREATE ROLE guest").await;
    guest.run("SET ROLE guest").await;
    assert_eq!([guest.one(FRANKFURT).await, guest.one(MAY_READ).await], [ROW, "t"]);
    owner.run("CREATE VIEW known_airports AS SELECT code FROM airports").await;
    owner.run("CREATE OR REPLACE VIEW known_airports AS SELECT 'FRA' AS code").await;
    assert_eq!(owner.one(FRANKFURT).await, "FRA");
    guest.refused(FRANKFURT, "42501").await;
    assert_eq!(guest.one(MAY_READ).await, "f");
    owner.run("DROP VIEW known_airports").await;
    assert_eq!(guest.one(FRANKFURT).await, ROW);
}
