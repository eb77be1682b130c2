//! A session's current transaction: its status, its uncommitted state and its locks.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use rotabase_engine::schedule::Schedule;
use rotabase_queries::exec::AggregateKind;
use rotabase_raft::{HeldRows, Node, Row, offload};
use uuid::Uuid;

use super::open::{Modes, OpenTransaction};
use crate::node::advisory_locks::SessionLocks;

/// The transaction status of a session, as reported to the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Status {
    /// No explicit transaction. Each statement commits by itself or as part of an implicit transaction.
    Idle,
    /// In an explicit transaction.
    Open,
    /// In a failed explicit transaction, which rejects statements until it is rolled back.
    Failed,
}

/// The transaction state of a session, which exists even while no transaction is open.
#[derive(Debug)]
pub(crate) struct Transaction {
    status: Status,
    /// The uncommitted reads and writes. An implicit transaction has them too, while the status is [`Status::Idle`].
    open: Option<OpenTransaction>,
    /// The modes of an implicit transaction that has begun without an [`OpenTransaction`].
    pub(super) implicit_modes: Option<Modes>,
    /// Whether all transactions refuse to write, whichever modes their statements select.
    pub(crate) is_pinned_read_only: bool,
    /// Whether a write was stored since the session last applied calls of `set_config`.
    pub(crate) has_stored: bool,
    /// The row locks that the transaction holds.
    row_locks: Option<HeldRows<Schedule>>,
    /// The rows that the transaction has locked exclusively, and whose latest state its session then saw. The leaders'
    /// lock tables limit their number.
    pub(crate) settled_rows: BTreeSet<Row<Schedule>>,
    advisory_locks: SessionLocks,
    /// The transaction id during a commit whose outcome may have to be looked up in the log.
    pub(super) stored_as: Option<Uuid>,
    /// The flag that this transaction's COPY streams set when they fail. A stream can outlive its transaction, so each
    /// transaction gets its own flag.
    has_output_failed: Option<Arc<AtomicBool>>,
}

impl Transaction {
    /// Creates the state of a session without an open transaction.
    pub(crate) fn new(advisory_locks: SessionLocks) -> Self {
        Self {
            status: Status::Idle,
            open: None,
            implicit_modes: None,
            is_pinned_read_only: false,
            has_stored: false,
            row_locks: None,
            settled_rows: BTreeSet::new(),
            advisory_locks,
            stored_as: None,
            has_output_failed: None,
        }
    }

    /// Returns the status. An explicit transaction counts as failed as soon as one of its COPY streams has failed.
    pub(crate) fn status(&self) -> Status {
        match (self.status, &self.has_output_failed) {
            (Status::Open, Some(flag)) if flag.load(Ordering::Relaxed) => Status::Failed,
            (status, _) => status,
        }
    }

    /// Returns whether no explicit transaction is open.
    pub(crate) fn is_idle(&self) -> bool {
        self.status == Status::Idle
    }

    /// Returns the uncommitted state of the open transaction, whether explicit or implicit.
    pub(crate) fn open(&self) -> Option<&OpenTransaction> {
        self.open.as_ref()
    }

    pub(crate) fn open_mut(&mut self) -> Option<&mut OpenTransaction> {
        self.open.as_mut()
    }

    /// Returns the modes of the transaction, if one has begun.
    pub(crate) fn modes(&self) -> Option<Modes> {
        self.open().map(|open| open.modes).or(self.implicit_modes)
    }

    /// Returns whether an open transaction [locks the rows](OpenTransaction::is_locking) that it writes.
    pub(crate) fn is_locking(&self) -> bool {
        self.open().is_some_and(OpenTransaction::is_locking)
    }

    /// Moves the uncommitted state out, for example to a blocking thread. [`Transaction::put_back`] returns it.
    pub(crate) fn lend_open(&mut self) -> Option<OpenTransaction> {
        self.open.take()
    }

    /// Restores the state taken by [`Transaction::lend_open`].
    pub(crate) fn put_back(&mut self, open: OpenTransaction) {
        self.open = Some(open);
    }

    /// Opens an explicit or implicit transaction.
    pub(crate) fn begin(&mut self, open: OpenTransaction) {
        if !open.implicit {
            self.status = Status::Open;
        }
        self.has_output_failed = None;
        self.implicit_modes = None;
        self.open = Some(open);
    }

    /// Converts an implicit transaction into an explicit one, so that BEGIN includes the statements before it in the
    /// same query string. Returns whether there was one.
    pub(crate) fn make_explicit(&mut self) -> bool {
        let Some(open) = &mut self.open else { return false };
        open.implicit = false;
        self.status = Status::Open;
        true
    }

    /// Marks an explicit transaction as failed.
    pub(crate) fn fail(&mut self) {
        if self.status == Status::Open {
            self.status = Status::Failed;
            // Without a savepoint the transaction cannot recover. Release its row locks now, so that the other
            // transaction of a deadlock need not wait for the ROLLBACK.
            if self.open.as_ref().is_some_and(|open| !open.has_savepoints()) {
                self.unlock_rows();
            }
        }
    }

    /// Returns the flag with which a stream that is read without the session reports its failure.
    pub(crate) fn watch_output(&mut self) -> Arc<AtomicBool> {
        Arc::clone(self.has_output_failed.get_or_insert_default())
    }

    /// Returns whether a stream of this transaction has failed since the last call.
    pub(crate) fn take_output_failure(&self) -> bool {
        self.has_output_failed.as_ref().is_some_and(|flag| flag.swap(false, Ordering::Relaxed))
    }

    /// Clears the failed status after ROLLBACK TO.
    pub(crate) fn recover(&mut self) {
        self.status = Status::Open;
    }

    /// Ends the transaction and returns its uncommitted state, for the caller to store.
    pub(crate) fn end(&mut self) -> Option<OpenTransaction> {
        self.status = Status::Idle;
        self.has_output_failed = None;
        self.implicit_modes = None;
        self.open.take()
    }

    /// Ends the transaction and frees its uncommitted state.
    pub(crate) fn discard(&mut self) {
        if let Some(open) = self.end() {
            offload::run_if_large(open.size(), || drop(open));
        }
    }

    /// Records that a statement reads aggregates of these kinds outside a query. Only SERIALIZABLE checks such reads.
    pub(crate) fn note_unconditional_reads(&self, kinds: &[AggregateKind]) {
        if let Some(reads) = self.open().and_then(OpenTransaction::serializable_reads)
            && !kinds.is_empty()
        {
            reads.note_unconditional(kinds);
        }
    }

    /// Returns the transaction's set of row locks, which is created on first use.
    pub(crate) fn row_locks(&mut self, node: &Node<Schedule>) -> &mut HeldRows<Schedule> {
        let name = || self.stored_as.unwrap_or_else(|| node.new_transaction());
        self.row_locks.get_or_insert_with(|| node.lock_rows_for(name()))
    }

    /// Releases the transaction's row locks.
    pub(crate) fn unlock_rows(&mut self) {
        self.row_locks = None;
        self.settled_rows.clear();
    }

    /// Releases the transaction-level advisory locks.
    pub(crate) fn unlock_advisory(&self) {
        self.advisory_locks.end_transaction();
    }

    /// Releases the session-level advisory locks.
    pub(crate) fn unlock_all_advisory(&self) {
        self.advisory_locks.unlock_all();
    }

    /// Returns the transaction's id if it already has one. Its writes must carry this id, so that its own row locks do
    /// not block them.
    pub(crate) fn name(&self) -> Option<Uuid> {
        self.stored_as.or_else(|| self.row_locks.as_ref().map(HeldRows::transaction))
    }
}

impl Drop for Transaction {
    fn drop(&mut self) {
        self.discard();
    }
}

#[cfg(test)]
mod tests {
    use rotabase_queries::memory_pool::MemoryPool;
    use rotabase_queries::sql::Isolation;

    use super::*;
    use crate::node::advisory_locks::AdvisoryLocks;

    fn transaction() -> Transaction {
        Transaction::new(Arc::<AdvisoryLocks>::default().of_session(1))
    }

    fn new_open(implicit: bool) -> OpenTransaction {
        let isolation = Isolation::ReadCommitted;
        let modes = Modes { isolation, read_only: false, deferrable: false };
        OpenTransaction::new(0, modes, implicit, &MemoryPool::unlimited())
    }

    #[test]
    fn begin_converts_an_implicit_transaction() {
        let mut transaction = transaction();
        assert!(!transaction.make_explicit(), "nothing was sent before");
        transaction.begin(new_open(true));
        assert_eq!(transaction.status(), Status::Idle);
        assert!(transaction.make_explicit());
        assert_eq!(transaction.status(), Status::Open);
        assert!(transaction.open().is_some_and(|open| !open.implicit));
    }

    #[test]
    fn only_an_explicit_transaction_stays_failed() {
        let mut transaction = transaction();
        transaction.fail();
        assert_eq!(transaction.status(), Status::Idle);
        transaction.begin(new_open(false));
        transaction.fail();
        assert_eq!(transaction.status(), Status::Failed);
        transaction.recover();
        assert_eq!(transaction.status(), Status::Open);
        transaction.fail();
        assert!(transaction.end().is_some());
        assert_eq!(transaction.status(), Status::Idle);
        assert!(transaction.open().is_none());
    }
}
