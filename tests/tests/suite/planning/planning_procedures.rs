//! `chain_open_legs` with the onward flights of an SSIM file. A transcript has the other tests of the procedures.

use rotabase_tests::client::TestClient;
use rotabase_tests::server::Server;
use rotabase_tests::ssim::{self, Record};

const CHAINED: &str = "SELECT r.name, string_agg(flight_number::text, ' ' ORDER BY departure_time)
    FROM legs JOIN rotations r ON r.id = rotation_id GROUP BY r.id, r.name ORDER BY 1";

#[tokio::test]
async fn onward_flights_of_a_file_are_linked_first() {
    let server = Server::start();
    let day = ssim::date((2026, 11, 2));
    let record = |flight, airports, minutes| Record {
        flight,
        variation: 1,
        sequence: 1,
        period: (&day, &day, "1"),
        airports,
        minutes,
        aircraft_type: "320",
    };
    let records = [
        record(1, ("FRA", "MUC"), (600, 660)),
        record(2, ("MUC", "FRA"), (700, 760)),
        record(3, ("MUC", "FRA"), (800, 860)),
    ];
    let file = ssim::file("LH", &day, &day, &records);
    // Flight 1 names flight 3 as its onward flight.
    let onward = |line: &str| {
        if line.starts_with("3 LH    1") {
            format!("{}LH    3{}", &line[..137], &line[144..])
        } else {
            line.to_owned()
        }
    };
    let file: Vec<String> = file.lines().map(onward).collect();
    let path = server.data().join("onward.ssim");
    std::fs::write(&path, file.join("\n") + "\n").unwrap();
    server.run("INSERT INTO airports (code, minimum_ground_time) VALUES ('MUC', '30 minutes')");
    let told =
        server.psql(&format!("\\copy ssim from '{}'\nCALL chain_open_legs();", path.display()));
    assert!(
        told.err.contains("3 legs chained into 2 rotations; 1 onward flight linked as filed"),
        "{}",
        told.err
    );
    let talk = TestClient::to(&server).await;
    assert_eq!(talk.rows(CHAINED).await, ["LH1 FRA 2026-11-02|1 3", "LH2 MUC 2026-11-02|2"]);
}
