//! Rotabase as a library, without a server or a socket.
//!
//! `cargo run --example embedded`

#![expect(clippy::print_stdout, reason = "an example prints its results")]

use rotabase_database::{Database, Result, Uuid};

const INSERT_LEG: &str = "
    INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin,
                      departure_airport, arrival_airport, departure_time, arrival_time)
    VALUES ($1, 'LH', $2, '2026-03-29', $3, $4, $5::text::timestamptz, $6::text::timestamptz)";

#[tokio::main]
async fn main() -> Result<()> {
    let db = Database::temporary().await?;
    let mut conn = db.connect()?;
    let airports = "FRA,45 minutes\nMUC,40 minutes\n";
    let copy = "COPY airports (code, minimum_ground_time) FROM STDIN (FORMAT csv)";
    conn.copy_in(copy, airports.as_bytes()).await?;

    let tx = conn.transaction().await?;
    let row = tx.query_one("INSERT INTO rotations (name) VALUES ('R1') RETURNING id", &[]).await?;
    let rotation: Uuid = row.get("id");
    let insert = tx.prepare(INSERT_LEG).await?;
    for (number, from, to, departure, arrival) in [
        (100, "FRA", "MUC", "2026-03-29 08:00Z", "2026-03-29 09:00Z"),
        (101, "MUC", "FRA", "2026-03-29 09:30Z", "2026-03-29 10:30Z"),
    ] {
        tx.execute(&insert, &[&rotation, &number, &from, &to, &departure, &arrival]).await?;
    }
    tx.commit().await?;

    for row in conn.query("SELECT kind, detail FROM schedule_violations", &[]).await? {
        let (kind, detail): (&str, &str) = (row.get("kind"), row.get("detail"));
        println!("{kind}: {detail}");
    }
    db.close().await;
    Ok(())
}
