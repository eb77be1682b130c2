//! Tests of importing the positions of a fleet list on the Data page.

use rotabase_tests::server::Server;

use super::import_page::choose;
use super::{asked, enter, keep_picture};

#[test]
#[ignore = "slow"]
fn one_click_reads_the_current_stations() {
    let server = Server::start();
    let (browser, directory) = (enter(&server), tempfile::tempdir().unwrap());
    browser.press("Data");
    let fleet = "Registration,Type,Current station\nD-RBAA,320,FRA\nD-RBAB,320,MUC\n";
    choose(&browser, &directory, "fleet.csv", fleet);
    browser.click(".asked [value=position]");
    browser.wait_for_text("2 new positions: D-RBAA at FRA, D-RBAB at MUC");
    keep_picture(&browser, "positions");
    let text = browser.text();
    for absent in ["Warning", "may matter", "Import as", "Horizon", "since the export"] {
        assert!(!text.contains(absent), "{absent}: {text}");
    }
    assert_eq!(browser.run("return document.body.textContent.includes('rotation_id')"), false);

    browser.click("#decision:not([hidden]) #accept");
    browser.wait_for_text("The file was imported");
    let stored = "SELECT registration, airport, description FROM maintenance_periods ORDER BY 1";
    assert_eq!(asked(&server, stored), "D-RBAA|FRA|Position\nD-RBAB|MUC|Position");
}

/// The import of a position runs later than its preview, so the period has another time.
#[test]
fn the_time_of_a_position_does_not_outdate_a_preview() {
    let (server, client) = super::empty();
    asked(&server, "INSERT INTO airplanes (registration) VALUES ('D-A')");
    let digest = |description: &str, airport: &str, end: &str| {
        let sql = format!(
            "INSERT INTO maintenance_periods (registration, description, airport, starts_at, ends_at)
            VALUES ('D-A', '{description}', '{airport}', '2026-11-02 08:00Z', '2026-11-02 {end}Z')"
        );
        let statements = serde_json::json!([{ "sql": sql }]);
        let change =
            serde_json::json!({ "statements": statements, "preview": true, "effects": true });
        client.post("/api/change", &change).json()["effects"]["counts"]["digest"].clone()
    };

    assert_eq!(digest("Position", "FRA", "08:01"), digest("Position", "FRA", "08:02"));
    assert_ne!(digest("Position", "FRA", "08:01"), digest("Position", "MUC", "08:01"));
    assert_ne!(digest("A check", "FRA", "08:01"), digest("A check", "FRA", "08:02"));
}
