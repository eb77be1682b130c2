//! Tests that SQL shows the same report as `rotabase check`.

use rotabase_tests::server::Server;

use super::{Folder, SAMPLE};

#[test]
fn the_views_equal_the_report_of_the_sample() {
    let folder = Folder::new();
    let report = folder.json(&format!("{} --data kept", SAMPLE.join(" ")), 1);
    let server = Server::start_on(&folder.path("kept"), &[]);

    for (list, view, columns) in [
        ("findings", "schedule_findings", "kind, severity, message"),
        ("summary", "fleet_requirements", "aircraft_type, legs, airplanes_needed, busy_at_peak"),
    ] {
        let rows = server.run(&format!("SELECT json_agg(json_build_array({columns})) FROM {view}"));
        let items = report[list].as_array().unwrap().iter();
        let expected: Vec<Vec<_>> =
            items.map(|item| columns.split(", ").map(|it| item[it].clone()).collect()).collect();
        assert_eq!(serde_json::from_str::<Vec<Vec<serde_json::Value>>>(&rows).unwrap(), expected);
    }
}
