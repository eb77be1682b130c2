//! Keeps a rotation reserved without an advisory lock, which a cluster member would refuse.

use rotabase_tests::client::TestClient;
use rotabase_tests::server::{DEADLINE, Server};
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// An expression that a statement must compute after its commands are decided, and before they are stored.
pub(super) const SLEEP: &str = "pg_sleep(600)";

/// A statement that has reserved a rotation, and sleeps until it is cancelled.
pub(super) struct Reservation {
    observer: TestClient,
    process: String,
    statement: JoinHandle<()>,
}

impl Reservation {
    /// Starts `sql`, which contains [`SLEEP`], and waits until it has reserved the rotation with the id `rotation`.
    pub(super) async fn take(server: &Server, sql: String, rotation: &str) -> Self {
        let (holder, observer) = (TestClient::to(server).await, TestClient::to(server).await);
        let process = holder.one("SELECT pg_backend_pid()").await;
        let statement = tokio::spawn(async move { drop(holder.refused(&sql, "57014").await) });

        // This UPDATE changes nothing, but waits for the reservation.
        let probe = format!("UPDATE rotations SET name = name WHERE id = '{rotation}'");
        observer.run("SET lock_timeout = '500ms'").await;
        let state = format!("SELECT state FROM pg_stat_activity WHERE pid = {process}");
        let reserved = async {
            while observer.one(&state).await != "active" {}
            while observer.attempt(&probe).await != "55P03" {}
        };
        timeout(DEADLINE, reserved).await.expect("the statement reserves the rotation");
        Self { observer, process, statement }
    }

    /// Cancels the statement, which stores nothing.
    pub(super) async fn cancel(self) {
        self.observer.run(&format!("SELECT pg_cancel_backend({})", self.process)).await;
        self.statement.await.unwrap();
    }
}
