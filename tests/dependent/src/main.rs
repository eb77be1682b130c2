//! Uses Rotabase without the lock file, patches, profiles and Cargo settings of its repository.
//!
//! The argument is the path of an SSIM file. The program creates its databases in the working directory.

use std::fs::File;

use rotabase_database::types::JsonValue;
#[expect(unused_imports, reason = "these re-exports only have to resolve")]
use rotabase_database::types::{FromSql, FromSqlOwned, IsNull, Json, ToSql, Type, Uuid as _};
use rotabase_database::{Connection, Database, Result, SqlState, Uuid};

#[cfg(feature = "dates")]
mod dates;

#[expect(unused_variables, reason = "the example only shows how to read a column")]
#[rustfmt::skip]
async fn example(file: File, rotation: Uuid, leg: Uuid) -> Result<()> {
    let db = Database::open("plan").await?;
    let mut conn = db.connect()?;
    conn.copy_in("COPY ssim FROM STDIN", file).await?;
    let tx = conn.transaction().await?;                        // rolls back on drop
    tx.execute("UPDATE legs SET rotation_id = $1 WHERE id = $2", &[&rotation, &leg]).await?;
    tx.commit().await?;
    for row in conn.query("SELECT kind, leg_id FROM schedule_violations", &[]).await? {
        let leg: Uuid = row.get("leg_id");
    }
    Ok(())
}

#[tokio::main]
async fn main() -> Result<()> {
    let ssim = std::env::args().nth(1).expect("the argument is an SSIM file");
    let mut conn = Database::open("plan").await?.connect()?;
    conn.copy_in("COPY ssim FROM STDIN", File::open(&ssim)?).await?;
    let leg = conn.query_one("SELECT id FROM legs LIMIT 1", &[]).await?.get(0);
    let insert = "INSERT INTO rotations (name) VALUES ('R1') RETURNING id";
    let rotation = conn.query_one(insert, &[]).await?.get(0);
    drop(conn);

    example(File::open(&ssim)?, rotation, leg).await?;

    let conn = Database::open("plan").await?.connect()?;
    let moved = conn.query_one("SELECT id FROM legs WHERE rotation_id = $1", &[&rotation]).await?;
    assert_eq!(moved.get::<_, Uuid>(0), leg);
    serde_json_keeps_its_default_behaviour();
    overflows_are_errors(&conn).await;
    cloud_storage_is_rejected();
    #[cfg(feature = "dates")]
    dates::check(&conn).await?;
    println!("the dependent program works");
    Ok(())
}

fn serde_json_keeps_its_default_behaviour() {
    let value: JsonValue = r#"{"b": 1.50, "a": 2}"#.parse().expect("valid JSON");
    assert_eq!(value.to_string(), r#"{"a":2,"b":1.5}"#);
}

async fn overflows_are_errors(conn: &Connection) {
    for expression in [
        "2147483647 + 1",
        "9223372036854775807 * 2",
        "abs((-2147483648)::int4)",
        "date '5874897-12-31' + 2147483647",
        "interval '2147483647 days' + interval '1 day'",
        "timestamp '294276-12-31' + interval '9223372036854775807 microseconds'",
    ] {
        let error = conn.query(&format!("SELECT {expression}"), &[]).await.expect_err(expression);
        let states = [SqlState::NUMERIC_VALUE_OUT_OF_RANGE, SqlState::DATETIME_FIELD_OVERFLOW];
        assert!(states.contains(&error.state), "{expression}: {error:?}");
    }
}

fn cloud_storage_is_rejected() {
    let variables = [
        ("AWS_ACCESS_KEY_ID", "test"),
        ("AWS_SECRET_ACCESS_KEY", "test"),
        ("AWS_ENDPOINT_URL", "http://127.0.0.1:1"),
    ];
    let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
    let opened = rotabase_database::backup::Location::open("s3://bucket/folder", variables);
    let error = opened.expect_err("the feature is off").to_string();
    assert!(error.contains("feature \"cloud\""), "{error}");
}
