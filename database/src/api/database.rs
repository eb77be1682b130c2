//! The handle of a database, its configuration and its files.

use futures::future::BoxFuture;
use rotabase_engine::entry::Metadata;
use rotabase_engine::position::ShardId;
use rotabase_engine::schedule::Schedule;
use rotabase_raft::runtime::controlled;
use rotabase_raft::{Outcome, Request, WriteError};
use tokio::sync::oneshot;

pub use crate::api::open::repair::needs_repair;
use crate::node::leg_ids::LegIdSource;
use crate::node::time_zones;
pub use crate::node::{
    COMMAND_DEADLINE, Consistency, DATABASE_NAME, DIRECTORY_MODE, Database, DatabaseConfig,
    HISTORY_RETENTION_DEFAULT, LOG_DIRECTORY, PROJECTIONS_DIRECTORY, QUERIES_MAX, SHARDS_DEFAULT,
    SessionDefaults, is_database_name, make_directory, new_runtime, new_runtime_with_workers,
};
use crate::transaction::unique_keys::execute_for_node;

impl Database {
    /// Executes domain commands atomically, bypassing SQL. The module [`commands`](crate::commands) has the types.
    ///
    /// The commands run on the database's threads, and continue if the future is dropped.
    ///
    /// ```
    /// use rotabase_database::commands::{
    ///     AggregateId, Command, Metadata, MinimumGroundTime, Refusal, Request, WriteError,
    /// };
    ///
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let db = rotabase_database::Database::temporary().await?;
    /// let frankfurt = AggregateId::Airport("FRA".parse()?);
    /// let ground_time = MinimumGroundTime::new(0, 0, 45 * 60_000_000).ok_or("invalid ground time")?;
    /// let register = Request::new(frankfurt, Command::RegisterAirport(ground_time));
    /// let metadata = Metadata { note: Some("new hub".into()), ..Metadata::default() };
    /// let outcome = db.execute_commands(vec![register.clone()], metadata).await?;
    /// assert_eq!(outcome.emitted, [1]);
    ///
    /// let repeated = db.execute_commands(vec![register], Metadata::default()).await;
    /// assert!(matches!(repeated, Err(WriteError::Refused { refusal: Refusal::AlreadyExists(_), .. })));
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// A [`WriteError`] has no SQLSTATE. Every variant except `OutcomeUnknown` guarantees that nothing was stored.
    /// These are the most common:
    ///
    /// | Variant | Cause |
    /// | --- | --- |
    /// | `Refused` | A domain rule refused a command, or a new leg's id is already in use. |
    /// | `VersionMismatch` | An aggregate does not have the version that its request expects. |
    /// | `Unavailable` | The database is closed, or a shard has no leader. |
    /// | `DiskFull` | The disk is full. |
    /// | `OutcomeUnknown` | The write failed or timed out after it had started, and may be stored. |
    pub async fn execute_commands(
        &self,
        requests: Vec<Request<Schedule>>,
        metadata: Metadata,
    ) -> Result<Outcome, WriteError<Schedule>> {
        self.executing_commands(requests, metadata).await
    }

    #[inline(never)]
    fn executing_commands(
        &self,
        requests: Vec<Request<Schedule>>,
        metadata: Metadata,
    ) -> BoxFuture<'_, Result<Outcome, WriteError<Schedule>>> {
        Box::pin(async move {
            if self.is_closed() {
                return Err(WriteError::Unavailable { shard: ShardId(0) });
            }

            let (sender, outcome) = oneshot::channel();
            let database = self.without_owner();
            let storing = Box::pin(async move {
                let storing = database.store_commands(requests, metadata);
                let stored = database.shared().failures.limit_after_panic(storing).await;
                let _ = sender.send(stored.unwrap_or(Err(WriteError::OutcomeUnknown)));
            });
            self.await_on_close(self.shared().runtime.spawn(controlled(storing)));

            outcome.await.unwrap_or(Err(WriteError::OutcomeUnknown))
        })
    }

    async fn store_commands(
        &self,
        requests: Vec<Request<Schedule>>,
        metadata: Metadata,
    ) -> Result<Outcome, WriteError<Schedule>> {
        let changes_time_zones = time_zones::are_changed_by(&requests);
        let outcome = execute_for_node(self, (requests, LegIdSource::Client), metadata).await?;
        if changes_time_zones {
            self.shared().time_zones.merge(&outcome.positions);
            let announced = Box::pin(time_zones::announce(self, &outcome.positions)).await;
            announced.map_err(|_| WriteError::OutcomeUnknown)?;
        }
        Ok(outcome)
    }
}
