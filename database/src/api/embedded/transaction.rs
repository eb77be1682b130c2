//! The guard of a transaction or savepoint.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use rotabase_queries::error::Result;

use super::connection::Connection;
use super::messages::{Action, GuardFlag, Mailbox};

/// An open transaction, which rolls back when it is dropped. It has all methods of its [`Connection`].
///
/// After a statement fails, the transaction rejects further statements. To continue after an error, run the statement
/// in a nested transaction, which is a savepoint:
///
/// ```
/// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
/// # let db = rotabase_database::Database::temporary().await?;
/// # let mut conn = db.connect()?;
/// let insert = "INSERT INTO airports (code, minimum_ground_time) VALUES ($1, '45 minutes')";
/// let mut tx = conn.transaction().await?;
/// for code in ["FRA", "FRA", "MUC"] {
///     let attempt = tx.transaction().await?;
///     if attempt.execute(insert, &[&code]).await.is_ok() {
///         attempt.commit().await?;
///     }
/// }
/// tx.commit().await?;
/// assert_eq!(conn.query("SELECT code FROM airports", &[]).await?.len(), 2);
/// # Ok(()) }
/// ```
#[derive(Debug)]
#[must_use = "a transaction rolls back unless it is committed"]
pub struct Transaction<'a> {
    connection: &'a mut Connection,
    guard: Guard,
}

impl Connection {
    /// Starts a transaction, or a savepoint if a transaction is already open.
    ///
    /// To choose an isolation level, run `SET TRANSACTION ISOLATION LEVEL …` as the first statement.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
    /// # let db = rotabase_database::Database::temporary().await?;
    /// # let mut conn = db.connect()?;
    /// let tx = conn.transaction().await?;
    /// tx.execute("INSERT INTO airports (code) VALUES ('FRA')", &[]).await?;
    /// assert_eq!(tx.query("SELECT code FROM airports", &[]).await?.len(), 1);
    /// drop(tx); // rolls back
    /// assert!(conn.query("SELECT code FROM airports", &[]).await?.is_empty());
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// Fails with 25P02 if the enclosing transaction has failed, and with 57P01 if the database is closed.
    pub async fn transaction(&mut self) -> Result<Transaction<'_>> {
        let guard = Guard::begin(self).await?;
        Ok(Transaction { connection: self, guard })
    }
}

impl Transaction<'_> {
    /// Commits the transaction. Its changes are durable when this returns, unless the transaction is nested.
    ///
    /// Dropping the future cancels a wait for row locks. The transaction is then stored completely or not at all.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
    /// # let db = rotabase_database::Database::temporary().await?;
    /// # let mut conn = db.connect()?;
    /// # use rotabase_database::SqlState;
    /// loop {
    ///     let tx = conn.transaction().await?;
    ///     let result = match tx.execute("INSERT INTO airports (code) VALUES ('FRA')", &[]).await {
    ///         Ok(_) => tx.commit().await,
    ///         Err(error) => Err(error),
    ///     };
    ///     match result {
    ///         Err(error) if error.state == SqlState::SERIALIZATION_FAILURE => continue,
    ///         result => break result?,
    ///     }
    /// }
    /// assert_eq!(conn.query("SELECT code FROM airports", &[]).await?.len(), 1);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// Fails with 40001 after a conflict with a concurrent transaction. Run the whole transaction again in that case.
    /// Rolls back and fails with 25P02 if one of the transaction's statements has failed or was dropped. Also returns
    /// the [errors of any statement](Connection#errors).
    pub async fn commit(self) -> Result<()> {
        self.guard.commit(self.connection).await
    }

    /// Rolls back the transaction, and waits until its locks are released.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
    /// # let db = rotabase_database::Database::temporary().await?;
    /// # let mut conn = db.connect()?;
    /// let tx = conn.transaction().await?;
    /// tx.execute("INSERT INTO airports (code) VALUES ('FRA')", &[]).await?;
    /// tx.rollback().await?;
    /// assert!(conn.query("SELECT code FROM airports", &[]).await?.is_empty());
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// Fails with 57P01 if the database is closed, and with 25P03 after `idle_in_transaction_session_timeout`. The
    /// transaction has stored nothing in either case.
    pub async fn rollback(self) -> Result<()> {
        self.guard.rollback(self.connection).await
    }
}

impl Deref for Transaction<'_> {
    type Target = Connection;

    fn deref(&self) -> &Connection {
        self.connection
    }
}

impl DerefMut for Transaction<'_> {
    fn deref_mut(&mut self) -> &mut Connection {
        self.connection
    }
}

/// The destructor makes the borrow of the connection last until the rollback, and not only until the last use.
impl Drop for Transaction<'_> {
    fn drop(&mut self) {}
}

/// Makes the worker roll back a transaction or savepoint that is still open when the guard is dropped.
#[derive(Debug)]
pub(crate) struct Guard {
    flag: GuardFlag,
    /// The number of guards that enclose this one.
    enclosing: usize,
    mailbox: Arc<Mailbox>,
}

impl Guard {
    pub(crate) async fn begin(connection: &Connection) -> Result<Self> {
        // Create the guard first, so that dropping this future rolls back a BEGIN that is in flight.
        let mailbox = Arc::clone(connection.mailbox());
        let enclosing = mailbox.depth.fetch_add(1, Ordering::Relaxed);
        let guard = Self { flag: GuardFlag::default(), enclosing, mailbox };

        guard.request(connection, Action::Begin).await?;
        Ok(guard)
    }

    pub(crate) async fn commit(&self, connection: &Connection) -> Result<()> {
        self.request(connection, Action::Commit).await
    }

    pub(crate) async fn rollback(&self, connection: &Connection) -> Result<()> {
        self.request(connection, Action::Rollback).await
    }

    async fn request(
        &self,
        connection: &Connection,
        action: fn(GuardFlag) -> Action,
    ) -> Result<()> {
        connection.send(action(Arc::clone(&self.flag))).await?.done().await.map(drop)
    }
}

impl Drop for Guard {
    /// The worker tests the flag before each request. It ignores the flag of a transaction that has already ended.
    fn drop(&mut self) {
        self.flag.store(true, Ordering::Release);
        self.mailbox.depth.store(self.enclosing, Ordering::Relaxed);
        self.mailbox.dropped.notify_one();
    }
}
