//! Opening, closing and dropping a database.

use futures::FutureExt as _;
use rotabase_database::{Database, SqlState};

use crate::{ADD_AIRPORT, airports, until_sleeping};

#[tokio::test]
async fn dropping_the_last_handle_frees_the_directory() {
    let directory = tempfile::tempdir().unwrap();
    drop(Database::open(directory.path()).now_or_never());
    let conn = Database::open(directory.path()).await.unwrap().connect().unwrap();
    let statement = conn.prepare("SELECT count(*) FROM legs").await.unwrap();
    let row = conn.query_one(&statement, &[]).await.unwrap();
    conn.execute(ADD_AIRPORT, &[&"FRA"]).await.unwrap();
    assert!(Database::open(directory.path()).await.is_err(), "the connection keeps it open");
    drop(conn);
    let conn = Database::open(directory.path()).await.unwrap().connect().unwrap();
    assert_eq!(airports(&conn).await, ["FRA"]);
    assert_eq!((row.get::<_, i64>(0), statement.columns().len()), (0, 1));
}

#[tokio::test]
async fn session_keeps_a_dropped_database_open() {
    let directory = tempfile::tempdir().unwrap();
    let mut session = Database::open(directory.path()).await.unwrap().session("rotabase").unwrap();
    session.run_text(&ADD_AIRPORT.replace("$1", "'FRA'"), &[], usize::MAX).await.unwrap();
    drop(session);
    let conn = Database::open(directory.path()).await.unwrap().connect().unwrap();
    assert_eq!(airports(&conn).await, ["FRA"]);
}

#[tokio::test]
async fn close_interrupts_statements_and_frees_the_directory() {
    let directory = tempfile::tempdir().unwrap();
    let db = Database::open(directory.path()).await.unwrap();
    let (busy, mut idle) = (db.connect().unwrap(), db.connect().unwrap());
    let tx = idle.transaction().await.unwrap();
    tx.execute(ADD_AIRPORT, &[&"FRA"]).await.unwrap();
    let close = async {
        until_sleeping(&db.connect().unwrap()).await;
        db.close().await;
    };
    let (slept, ()) = tokio::join!(busy.batch_execute("SELECT pg_sleep(3600)"), close);
    assert_eq!(slept.unwrap_err().state, SqlState::ADMIN_SHUTDOWN);
    assert_eq!(tx.commit().await.unwrap_err().state, SqlState::ADMIN_SHUTDOWN);
    let conn = Database::open(directory.path()).await.unwrap().connect().unwrap();
    assert!(airports(&conn).await.is_empty());
}

#[tokio::test]
async fn temporary_database_is_deleted() {
    let (closed, dropped) = tokio::try_join!(Database::temporary(), Database::temporary()).unwrap();
    let paths = [closed.path().to_owned(), dropped.path().to_owned()];
    assert!(paths[0] != paths[1] && paths.iter().all(|path| path.is_dir()));
    let clone = closed.clone();
    closed.close().await;
    assert_eq!(clone.connect().unwrap_err().state, SqlState::ADMIN_SHUTDOWN);
    drop((clone, dropped));
    assert!(!paths.iter().any(|path| path.exists()));
}

#[test]
fn database_outlives_the_runtime_that_opened_it() {
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let mut conn = runtime.block_on(crate::connect());
    drop(runtime);
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), crate::SSIM).unwrap();
    let copy = conn.copy_in("COPY ssim FROM STDIN", file.reopen().unwrap());
    assert_eq!(futures::executor::block_on(copy).unwrap(), 17);
}

#[tokio::test]
async fn copying_an_open_directory_keeps_it_locked() {
    let db = Database::temporary().await.unwrap();
    let log = db.path().join("log");
    std::fs::read(log.join("LOCK")).unwrap();

    // Another descriptor conflicts with an `flock` just as another process does.
    let other = std::fs::File::open(&log).unwrap();
    assert!(matches!(other.try_lock(), Err(std::fs::TryLockError::WouldBlock)));
    db.close().await;
    other.try_lock().unwrap();
}
