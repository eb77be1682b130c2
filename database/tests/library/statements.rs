//! Statements, parameters, rows, errors, notices and COPY.

use std::io::{self, Seek as _, Write as _};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::{Duration, SystemTime};

use rotabase_database::types::{Interval, JsonValue, Type};
use rotabase_database::{Database, Severity, SqlState, Uuid};
use tokio::io::{AsyncRead, AsyncReadExt as _, ReadBuf};

use crate::{ADD_AIRPORT, SSIM, airports, connect};

const COPY_AIRPORTS: &str = "COPY airports (code, minimum_ground_time) FROM STDIN (FORMAT csv)";

#[tokio::test]
async fn values_survive_a_round_trip() {
    let conn = connect().await;
    let id = Uuid::from_u128(7);
    let json: JsonValue = r#"{"a": [1, "é", null]}"#.parse().unwrap();
    let time = SystemTime::UNIX_EPOCH + Duration::from_secs(1_800_000_000);
    let interval = Interval { months: 1, days: 2, microseconds: 3_000_000 };
    let list = vec![Some(1_i64), None];
    let sql =
        "SELECT $1::uuid AS id, $2::jsonb, $3::timestamptz, $4::interval, $5::int8[], $6::text,
                      $4::interval::text";
    let row =
        conn.query_one(sql, &[&id, &json, &time, &interval, &list, &None::<&str>]).await.unwrap();
    assert_eq!((row.get("id"), row.get("ID")), (id, id));
    assert_eq!((row.get(1), row.get(2), row.get(3), row.get(4)), (json, time, interval, list));
    assert_eq!((row.get(5), row.get(6)), (None::<&str>, "1 mon 2 days 00:00:03"));
}

#[tokio::test]
async fn invalid_conversions_are_errors() {
    let conn = connect().await;
    let row = conn.query_one("SELECT 1 AS one, NULL::text AS nothing", &[]).await.unwrap();
    assert_eq!(row.try_get::<_, i32>("two").unwrap_err().state, SqlState::UNDEFINED_COLUMN);
    assert_eq!(row.try_get::<_, i32>(2).unwrap_err().state, SqlState::UNDEFINED_COLUMN);
    assert_eq!(row.try_get::<_, &str>("one").unwrap_err().state, SqlState::DATATYPE_MISMATCH);
    assert_eq!(row.try_get::<_, &str>(1).unwrap_err().state, SqlState::NULL_VALUE_NOT_ALLOWED);
    let wrong_type = conn.execute(ADD_AIRPORT, &[&1]).await.unwrap_err();
    assert_eq!(wrong_type.state, SqlState::DATATYPE_MISMATCH);
    let too_many = conn.execute(ADD_AIRPORT, &[&"FRA", &"MUC"]).await.unwrap_err();
    assert_eq!(too_many.message, "wrong number of parameters: expected 1, got 2");
    assert!(conn.execute(ADD_AIRPORT, &[]).await.is_err());
    assert_eq!(conn.query_one("SELECT 1 WHERE false", &[]).await.unwrap_err().state.0, "P0002");
    assert_eq!(conn.query_opt("VALUES (1), (2)", &[]).await.unwrap_err().state.0, "21000");
}

#[tokio::test]
async fn errors_have_sqlstate_detail_and_hint() {
    let conn = connect().await;
    conn.execute(ADD_AIRPORT, &[&"FRA"]).await.unwrap();
    let duplicate = conn.execute(ADD_AIRPORT, &[&"FRA"]).await.unwrap_err();
    assert_eq!(duplicate.state, SqlState::UNIQUE_VIOLATION);
    assert!(duplicate.detail.unwrap().contains("FRA"));
    assert!(conn.query("SELECT lower(1, 2)", &[]).await.unwrap_err().hint.is_some());
}

#[tokio::test]
async fn prepared_statement_belongs_to_its_connection() {
    let db = Database::temporary().await.unwrap();
    let (conn, other) = (db.connect().unwrap(), db.connect().unwrap());
    let insert = conn.prepare(&format!("{ADD_AIRPORT} RETURNING code")).await.unwrap();
    assert_eq!((insert.params(), insert.columns()[0].name()), (&[Type::TEXT][..], "code"));
    for code in ["FRA", "MUC"] {
        assert_eq!(conn.execute(&insert, &[&code]).await.unwrap(), 1);
        conn.query("SELECT $1::int4", &[&1]).await.unwrap();
    }
    let error = other.execute(&insert, &[&"HAM"]).await.unwrap_err();
    assert_eq!(error.state, SqlState::INVALID_SQL_STATEMENT_NAME);
    assert_eq!(other.execute("DELETE FROM airports", &[]).await.unwrap(), 2);
}

#[tokio::test]
async fn several_statements_are_one_transaction() {
    let db = Database::temporary().await.unwrap();
    let conn = db.connect().unwrap();
    let insert = |code| ADD_AIRPORT.replace("$1", code);
    // The second query fails only after it has returned several batches.
    for failing in ["SELECT 1 / 0", "SELECT 1 / (20000 - g) FROM generate_series(1, 20000) g"] {
        let error = conn.batch_execute(&format!("{}; {failing}", insert("'FRA'"))).await;
        assert_eq!(error.unwrap_err().state, SqlState::DIVISION_BY_ZERO);
        assert!(airports(&conn).await.is_empty());
    }
    let script = format!("{}; {}; SELECT count(*) FROM airports", insert("'FRA'"), insert("'MUC'"));
    assert_eq!(conn.query_one(&script, &[]).await.unwrap().get::<_, i64>(0), 2);
    assert_eq!(conn.execute(" ; ", &[]).await.unwrap(), 0);
    assert_eq!(airports(&conn).await, ["FRA", "MUC"]);
}

#[tokio::test]
async fn connection_has_the_privileges_of_its_role() {
    let db = Database::temporary().await.unwrap();
    db.connect().unwrap().batch_execute("CREATE ROLE guest").await.unwrap();
    let error = db.connect_as("guest").unwrap().execute(ADD_AIRPORT, &[&"FRA"]).await.unwrap_err();
    assert_eq!(error.state, SqlState::INSUFFICIENT_PRIVILEGE);
    assert!(db.connect_as("unknown").is_err());
}

#[tokio::test]
async fn deep_nesting_does_not_use_the_callers_stack() {
    let conn = connect().await;
    let sql = format!("SELECT g{} FROM generate_series(1, 1) g", " + g".repeat(399));
    assert_eq!(conn.query_one(&sql, &[]).await.unwrap().get::<_, i32>(0), 400);
    let sql = format!("SELECT {}1{}", "(SELECT ".repeat(20_000), ")".repeat(20_000));
    assert_eq!(conn.query(&sql, &[]).await.unwrap_err().state, SqlState::STATEMENT_TOO_COMPLEX);
}

#[tokio::test]
async fn ssim_file_is_imported_with_a_notice_and_exported() {
    let mut conn = connect().await;
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(SSIM).unwrap();
    file.rewind().unwrap();
    assert_eq!(conn.copy_in("COPY ssim FROM STDIN", file).await.unwrap(), 17);
    let notices = conn.take_notices();
    let summary = notices.iter().find(|notice| notice.severity == Severity::Notice).unwrap();
    assert!(summary.error.message.contains("17 new"), "{summary:?}");
    assert!(conn.take_notices().is_empty());

    let mut exported = Vec::new();
    let mut chunks = conn.copy_out("COPY ssim TO STDOUT").await.unwrap();
    while let Some(chunk) = chunks.next().await {
        exported.extend(chunk.unwrap());
    }
    assert_eq!(connect().await.copy_in("COPY ssim FROM STDIN", &exported[..]).await.unwrap(), 17);
}

struct FailingReader;

impl AsyncRead for FailingReader {
    fn poll_read(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        _: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Poll::Ready(Err(io::Error::other("input is unreadable")))
    }
}

#[tokio::test]
async fn failed_copy_stores_nothing() {
    let mut conn = connect().await;
    let input = "FRA,00:45\n".as_bytes().chain(FailingReader);
    assert_eq!(conn.copy_in(COPY_AIRPORTS, input).await.unwrap_err().state, SqlState::IO_ERROR);
    conn.copy_in(COPY_AIRPORTS, "FRA,00:45\nMUC,soon\n".as_bytes()).await.unwrap_err();
    let wrong_methods = [
        conn.copy_in(&ADD_AIRPORT.replace("$1", "'FRA'"), &b""[..]).await,
        conn.execute(COPY_AIRPORTS, &[]).await,
        conn.execute("COPY (SUBSCRIBE TO events) TO STDOUT", &[]).await,
    ];
    for result in wrong_methods {
        assert_eq!(result.unwrap_err().state, SqlState::FEATURE_NOT_SUPPORTED);
    }
    assert!(airports(&conn).await.is_empty());
}
