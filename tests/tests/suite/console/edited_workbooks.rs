//! Tests of the assignments in an exported workbook, and of an export that fails.

use std::fs;

use rotabase_tests::server::Server;

use super::files::{assert_rejected, edited, export, import, upload};
use super::{Client, asked, empty};

const LEGS: u8 = 1;
const TAIL_ASSIGNMENT: u8 = 3;

const FLOWN: &str = "SELECT string_agg(format('%s %s', flight_number, registration), ', ' ORDER BY flight_number, registration)
    FROM legs LEFT JOIN airplane_rotations USING (rotation_id)";

/// Starts a server on which D-RBAA flies RB1 and RB2, D-RBAB flies RB3, and D-RBAC nothing.
fn planned() -> (Server, Client) {
    let (server, client) = empty();
    import(&client, b"Registration\nD-RBAA\nD-RBAB\nD-RBAC");
    import(
        &client,
        b"Flight,Date,From,To,STD (UTC),STA (UTC),Rotation,Registration
RB1,2027-11-01,FRA,MUC,06:00,07:00,Early,D-RBAA
RB2,2027-11-01,MUC,FRA,08:00,09:00,Early,D-RBAA
RB3,2027-11-01,FRA,MUC,16:00,17:00,Late,D-RBAB",
    );
    (server, client)
}

/// Replaces the first cell of a sheet that has the text `old`.
pub(super) fn with_cell(file: &[u8], sheet: u8, old: &str, new: &str) -> Vec<u8> {
    edited(file, |directory| {
        let path = directory.join(format!("worksheets/sheet{sheet}.xml"));
        let (text, old) = (fs::read_to_string(&path).unwrap(), format!("<t>{old}</t>"));
        assert!(text.contains(&old), "{text}");
        fs::write(path, text.replacen(&old, &format!("<t>{new}</t>"), 1)).unwrap();
    })
}

#[test]
#[ignore = "slow"]
fn another_registration_moves_a_rotation_or_a_leg() {
    for (tail, leg, expected) in [
        ("D-RBAC", "D-RBAA", "1 D-RBAC, 2 D-RBAC, 3 D-RBAB"),
        ("D-RBAC", "D-RBAC", "1 D-RBAC, 2 D-RBAC, 3 D-RBAB"),
        ("D-RBAA", "drbab", "1 D-RBAB, 2 D-RBAA, 3 D-RBAB"),
        ("D-RBAA", "D-RBAC", "1 D-RBAC, 2 D-RBAA, 3 D-RBAB"),
        ("D-RBAC", "D-RBAB", "1 D-RBAB, 2 D-RBAC, 3 D-RBAB"),
        ("D-RBAA", "", "1 , 2 D-RBAA, 3 D-RBAB"),
    ] {
        let (server, client) = planned();
        let file = export(&client, "schedule.xlsx").bytes;
        let file = with_cell(&file, TAIL_ASSIGNMENT, "D-RBAA", tail);
        import(&client, &with_cell(&file, LEGS, "D-RBAA", leg));
        assert_eq!(asked(&server, FLOWN), expected);
    }
}

#[test]
fn a_leg_does_not_join_a_rotation_that_leaves_its_new_aircraft() {
    let (server, client) = planned();
    let file = export(&client, "schedule.xlsx").bytes;
    let file = with_cell(&file, TAIL_ASSIGNMENT, "D-RBAB", "D-RBAC");
    let file = with_cell(&file, LEGS, "Aircraft", "Aircraft (read-only)");
    import(&client, &with_cell(&file, LEGS, "D-RBAA", "D-RBAB"));
    assert_eq!(asked(&server, FLOWN), "1 D-RBAB, 2 D-RBAA, 3 D-RBAC");
}

#[test]
fn an_older_workbook_reverts_a_reassignment_only_with_overwrite() {
    for name in ["schedule.xlsx", "legs.xlsx"] {
        let (server, client) = planned();
        let file = export(&client, name).bytes;
        asked(
            &server,
            "UPDATE airplane_rotations SET registration = 'D-RBAC' WHERE rotation = 'Early'",
        );

        assert_rejected(&upload(&client, "", &file), "40001", "export");
        assert_eq!(upload(&client, "skip=true", &file).status, 200);
        assert_eq!(asked(&server, FLOWN), "1 D-RBAC, 2 D-RBAC, 3 D-RBAB", "{name}");
        assert_eq!(upload(&client, "overwrite=true", &file).status, 200);
        assert_eq!(asked(&server, FLOWN), "1 D-RBAA, 2 D-RBAA, 3 D-RBAB", "{name}");
    }
}

#[test]
fn a_failed_export_lists_its_legs_and_offers_the_others() {
    let (server, client) = planned();
    asked(&server, "UPDATE legs SET aircraft_type = 'A320' WHERE flight_number = 2");

    for path in ["schedule.ssim?time_mode=utc", "schedule.ssm?since=2001-01-01"] {
        let page = client.get(&format!("/data/export/{path}"));
        assert_eq!(page.status, 400);
        assert!(page.body.contains("RB2/01NOV27") && !page.body.contains("UPDATE"), "{page:?}");
        assert!(page.body.contains("&amp;omit_unwritable=true\">Download without"), "{page:?}");

        let file = export(&client, &format!("{path}&omit_unwritable=true")).body;
        assert_eq!(file.matches("MUC0700").count(), 1, "{file}");
        assert!(!file.contains("MUC0800"), "{file}");
    }
}
