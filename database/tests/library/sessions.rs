//! A method of a `Session` that returns an error stores nothing.

use rotabase_database::internal::session::{CopyStep, SessionApi as _};
use rotabase_database::{Database, SqlState};

use crate::airports;

const INSERT: &str = "INSERT INTO airports (code) VALUES ('FRA')";
const FAILS_LATE: &str = "SELECT 1 / (20000 - g) FROM generate_series(1, 20000) g";

#[tokio::test]
async fn late_error_fails_the_transaction() {
    let db = Database::temporary().await.unwrap();
    let mut session = db.session("rotabase").unwrap();
    let begin = format!("BEGIN; {INSERT}");

    session.run_text(&begin, &[], usize::MAX).await.unwrap();
    session.run_text(FAILS_LATE, &[], usize::MAX).await.unwrap_err();
    assert_eq!(session.run_text("COMMIT", &[], usize::MAX).await.unwrap()[0].tag, "ROLLBACK");

    session.run_text(&begin, &[], usize::MAX).await.unwrap();
    let mut output = session.copy_out(&format!("COPY ({FAILS_LATE}) TO STDOUT")).await.unwrap();
    while let Ok(step) = output.source.next().await {
        assert!(matches!(step, CopyStep::Rows(_)));
    }
    assert_eq!(session.transaction_status(), b'E');
    assert_eq!(session.run_text("COMMIT", &[], usize::MAX).await.unwrap()[0].tag, "ROLLBACK");
}

#[tokio::test]
async fn late_error_spares_a_later_transaction() {
    let db = Database::temporary().await.unwrap();
    let mut session = db.session("rotabase").unwrap();
    let mut output = session.copy_out(&format!("COPY ({FAILS_LATE}) TO STDOUT")).await.unwrap();

    session.run_text(&format!("BEGIN; {INSERT}"), &[], usize::MAX).await.unwrap();
    while let Ok(step) = output.source.next().await {
        assert!(matches!(step, CopyStep::Rows(_)));
    }

    assert_eq!(session.run_text("COMMIT", &[], usize::MAX).await.unwrap()[0].tag, "COMMIT");
}

#[tokio::test]
async fn wrong_method_rejects_a_write_before_it_runs() {
    let db = Database::temporary().await.unwrap();
    let (mut session, mut conn) = (db.session("rotabase").unwrap(), db.connect().unwrap());
    let copy_to = format!("COPY ({INSERT} RETURNING code) TO STDOUT");

    let errors = [
        session.begin_copy(INSERT).await.unwrap_err(),
        session.begin_copy(&copy_to).await.unwrap_err(),
        session.copy_out(INSERT).await.unwrap_err(),
        conn.copy_in(&copy_to, "".as_bytes()).await.unwrap_err(),
        conn.batch_execute(&copy_to).await.unwrap_err(),
    ];
    assert_eq!(errors.map(|it| it.state), [SqlState::FEATURE_NOT_SUPPORTED; 5]);

    conn.batch_execute("SET rotabase.consistency = strong").await.unwrap();
    assert!(airports(&conn).await.is_empty());
}
