//! The SQL that a failed export offers works as it is printed.

use rotabase_tests::server::Server;

use super::{RB100, apply, copy_out, mark, with_airports};

/// Edits that SSIM cannot represent, and whether the error offers a repair.
const FAULTS: [(&str, bool); 6] = [
    ("aircraft_type = 'A21N'", true),
    ("arrival_time = arrival_time + interval '30 seconds'", true),
    ("aircraft_type = 'ZZZZ'", false),
    ("arrival_time = arrival_time + interval '25 hours'", false),
    ("departure_utc_offset = -780", false),
    (
        "departure_time = departure_time + interval '40 days', arrival_time = arrival_time + interval '40 days'",
        false,
    ),
];

/// Runs an export that must fail without any output, and returns the rest of the hint's line after `start`.
#[track_caller]
fn offered(server: &Server, export: &str, start: &str) -> Option<String> {
    let output = server.psql(&format!("{export};"));
    assert!(!output.success && output.out.is_empty(), "{output:?}");
    Some(output.err.split_once(start)?.1.lines().next()?.to_owned())
}

#[test]
fn the_offered_condition_omits_only_the_faulty_legs_and_the_update_repairs_them() {
    let (server, mut number) = (with_airports(), 100);
    // The second selection has more legs than an error lists.
    for days in ["= '2026-11-03'", "> '2026-11-03'"] {
        for (edit, has_repair) in FAULTS {
            number += 1;
            server.rows("DELETE FROM legs WHERE true");
            apply(&server, &RB100.replace("RB100", &format!("RB{number}")));
            let since = mark(&server);
            server.rows(&format!(
                "UPDATE legs SET {edit} WHERE day_of_origin {days} AND leg_sequence = 2;
                 UPDATE legs SET aircraft_type = '319' WHERE day_of_origin = '2026-11-02'"
            ));
            let messages = format!("COPY schedule_messages TO STDOUT (SINCE '{since}')");

            let condition = offered(&server, &messages, "add: ").unwrap();
            let sent = copy_out(&server, &format!("{messages} {condition}"));
            assert!(sent.contains("319") && !sent.contains("CNL"), "{edit}: {sent}");

            let condition = offered(&server, "COPY ssim TO STDOUT", "add: ").unwrap();
            copy_out(&server, &format!("COPY ssim TO STDOUT {condition}"));
            let others = format!("WHERE NOT (day_of_origin {days} AND leg_sequence = 2)");
            let [offered_legs, other_legs] = [condition, others]
                .map(|it| server.rows(&format!("SELECT id FROM legs {it} ORDER BY id")));
            assert_eq!(offered_legs, other_legs, "{edit}");

            let repair = offered(&server, "COPY ssim TO STDOUT", "run: ");
            assert_eq!(repair.is_some(), has_repair, "{edit}");
            if let Some(repair) = repair {
                server.rows(&repair);
                copy_out(&server, "COPY ssim TO STDOUT");
                copy_out(&server, &messages);
            }
        }
    }
}
