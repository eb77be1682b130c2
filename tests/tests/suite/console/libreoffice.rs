//! Tests the round trip of the console's exports through a real spreadsheet program.

use std::fs;
use std::process::Command;

use rotabase_tests::files::in_repository;
use rotabase_tests::server::Server;
use rotabase_tests::tool;

use super::files::{contents, export, import};
use super::{Client, asked, empty};

const LEGS: &str =
    "SELECT flight_number, to_char(departure_time, 'DD HH24:MI'), registration, is_pinned, revision
    FROM legs LEFT JOIN airplane_rotations USING (rotation_id) ORDER BY 1";

/// Starts a server whose schedule has an overnight leg, and names that a spreadsheet takes for numbers or dates.
fn planned() -> (Server, Client) {
    let (server, client) = empty();
    import(&client, b"Registration\nD-RBAA\nD-RBAB\nD-RBAC");
    let legs = "Flight,Date,From,To,STD (UTC),STA (UTC),Rotation,Registration,Type
RB1,2027-11-01,FRA,MUC,06:00,07:00,Früh,D-RBAA,320
RB2,2027-11-01,MUC,FRA,08:00,09:00,Früh,D-RBAA,320
RB3,2027-11-01,FRA,MUC,16:00,17:00,3-4,D-RBAB,7E7
RB4,2027-11-02,MUC,JFK,22:30,06:15,007,D-RBAB,7E7";
    import(&client, legs.as_bytes());
    (server, client)
}

/// Downloads a file, types each entry's text below its heading and in its row, and returns the file as it is saved.
fn saved(
    client: &Client,
    download: &str,
    locale: &str,
    extension: &str,
    entries: &[[&str; 3]],
) -> Vec<u8> {
    let directory = tempfile::tempdir().unwrap();
    let source = directory.path().join(download);
    let target = directory.path().join("saved").with_extension(extension);
    fs::write(&source, export(client, download).bytes).unwrap();

    let mut command = Command::new(tool::python());
    command.arg(in_repository("tests/libreoffice/edit.py")).arg(locale).args([&source, &target]);
    tool::run(command.args(entries.as_flattened()), "").expect_success();

    let file = fs::read(target).unwrap();
    assert!(extension != "csv" || file.starts_with(b"\"") && file.contains(&b';'));
    file
}

#[test]
#[ignore = "slow"]
fn a_time_a_registration_and_a_pin_are_changed_in_the_workbook() {
    for (locale, extension, time, pin) in [
        ("en-US", "xlsx", "11/1/2027 8:15 AM", "TRUE"),
        ("de-DE", "xlsx", "08:15", "WAHR"),
        ("de-DE", "ods", "1.11.2027 08:15", "WAHR"),
        ("de-DE", "xls", "1.11.2027 08:15", "WAHR"),
        ("de-DE", "csv", "1.11.2027 08:15", "WAHR"),
        ("fr-FR", "csv", "1/11/2027 8:15", "VRAI"),
    ] {
        let (server, client) = planned();
        let entries = [["Pinned", "1", pin], ["STD (UTC)", "2", time], ["Aircraft", "3", "D-RBAC"]];
        import(&client, &saved(&client, "schedule.xlsx", locale, extension, &entries));

        let expected = "1|01 06:00|D-RBAA|t|2\n2|01 08:15|D-RBAA|f|2\n3|01 16:00|D-RBAC|f|2\n4|02 22:30|D-RBAB|f|1";
        assert_eq!(asked(&server, LEGS), expected, "{locale} {extension}");
    }
}

#[test]
#[ignore = "slow"]
fn a_file_that_is_only_opened_and_saved_changes_nothing() {
    let (server, client) = planned();
    let before = contents(&server);
    for (download, extension) in [
        ("schedule.xlsx", "xlsx"),
        ("schedule.xlsx", "csv"),
        ("legs.csv", "csv"),
        ("rotations.csv", "csv"),
    ] {
        import(&client, &saved(&client, download, "de-DE", extension, &[]));
        assert_eq!(contents(&server), before, "{download} as {extension}");
    }
}
