//! The blocking API.

use rotabase_database::blocking::Database;

use crate::{ADD_AIRPORT, SSIM};

#[test]
fn blocking_api_needs_no_runtime() {
    let db = Database::temporary().unwrap();
    let mut conn = db.connect().unwrap();
    let insert = conn.prepare(ADD_AIRPORT).unwrap();
    conn.transaction().unwrap().execute(&insert, &[&"MUC"]).unwrap();
    let tx = conn.transaction().unwrap();
    tx.execute(&insert, &[&"FRA"]).unwrap();
    tx.commit().unwrap();
    let mut output = Vec::new();
    conn.copy_out("COPY airports (code) TO STDOUT", &mut output).unwrap();
    assert_eq!(output, b"FRA\n");

    assert_eq!(conn.copy_in("COPY ssim FROM STDIN", SSIM).unwrap(), 17);
    assert!(!conn.take_notices().is_empty());
    assert_eq!(conn.stream("SELECT id FROM legs", &[]).unwrap().map(Result::unwrap).count(), 17);
    assert_eq!(db.events(None).unwrap().next().unwrap().unwrap().aggregate_id, "FRA");
}

/// Makes more calls than the cooperative budget of a Tokio task allows.
#[tokio::test]
async fn blocking_api_works_inside_a_runtime() {
    let conn = Database::temporary().unwrap().connect().unwrap();
    for number in 0..200 {
        let row = conn.query_one("SELECT $1::int4", &[&number]).unwrap();
        assert_eq!(row.get::<_, i32>(0), number);
    }
}
