//! Tests of the labels on the Cluster, Violations and Changes pages.

use super::asked;
use super::forms::shuttle;

const LAST_CHANGE: &str = "SELECT id FROM changes ORDER BY changed_at DESC LIMIT 1";

#[test]
fn storage_parts_have_labels_and_violations_omit_generated_rotation_names() {
    let (server, client) = shuttle();
    let cluster = client.get("/cluster").body;
    assert!(
        cluster.contains("<td>History</td>") && !cluster.contains("<td>past</td>"),
        "{cluster}"
    );

    asked(
        &server,
        "UPDATE rotations SET name = 'RB100 FRA 2026-11-02'; UPDATE airports SET minimum_ground_time = '2:00'",
    );
    client.open("/violations").shows(&["D-AAAA"]).lacks("FRA 2026-11-02");
    asked(&server, "UPDATE rotations SET name = 'Shuttle'");
    assert_eq!(client.open("/violations").text().matches("Shuttle").count(), 2);
}

#[test]
fn the_import_of_an_unchanged_file_is_described() {
    let (server, client) = shuttle();
    // An own export would store nothing, not even a filing.
    let file = client.get("/data/export/schedule.ssim").body.replace("ROTABASE", "PLANNING");
    client.submit_form("/data/load?format=auto", &file).shows(&["28 unchanged"]);
    for path in ["/changes".to_owned(), format!("/changes/{}", asked(&server, LAST_CHANGE))] {
        client.open(&path).shows(&["No changes to the schedule"]).lacks("no rows");
    }
}

#[test]
fn the_heading_of_a_rejected_undo_has_no_id() {
    let (server, client) = shuttle();
    asked(&server, "UPDATE legs SET aircraft_type = '321'");
    let undo = format!("/changes/{}/undo", asked(&server, LAST_CHANGE));
    asked(&server, "UPDATE legs SET aircraft_type = '319'");
    for page in [client.open(&undo), client.submit_form(&undo, "note=")] {
        let page = page.shows(&["this change cannot be undone"]).lacks("CALL undo");
        client.open(&page.link(&asked(&server, LAST_CHANGE))).shows(&["type set to 319"]);
    }
}
