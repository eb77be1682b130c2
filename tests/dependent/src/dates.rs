//! Checks the conversions that the host enables in `postgres-types`.

use rotabase_database::{Connection, Result};

pub async fn check(conn: &Connection) -> Result<()> {
    let time: jiff::Timestamp = "2026-03-29T08:00:00Z".parse().expect("a timestamp");
    let day = chrono::NaiveDate::from_ymd_opt(2026, 3, 29).expect("a date");
    let sql = "SELECT $1::timestamptz + interval '1 hour', $2::date + 1";
    let row = conn.query_one(sql, &[&time, &day]).await?;
    assert_eq!(row.get::<_, chrono::DateTime<chrono::Utc>>(0).timestamp(), time.as_second() + 3600);
    assert_eq!(row.get::<_, jiff::civil::Date>(1), jiff::civil::date(2026, 3, 30));

    // With its default features, jiff reads the zones in TZDIR. The database must keep using its bundled zones.
    assert!(jiff::tz::TimeZone::get("Host/Only").is_ok(), "TZDIR contains the zone Host/Only");
    assert!(conn.batch_execute("SET TIME ZONE 'Host/Only'").await.is_err());
    conn.batch_execute("SET TIME ZONE 'Europe/Berlin'").await
}
