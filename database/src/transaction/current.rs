//! The transaction that a session is in: its status, its block, and what it holds of others.

use rotabase_engine::schedule::Schedule;
use rotabase_queries::exec::AggregateKind;
use rotabase_raft::{HeldRows, Node};
use uuid::Uuid;

use super::block::Block;
use crate::node::advisory_locks::SessionLocks;

/// Where a session stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Status {
    /// Outside a block: each statement commits by itself, or several with the implicit block that they are sent in.
    Idle,
    /// In a block.
    Open,
    /// In a block that has failed: only its end is accepted.
    Failed,
}

/// A session's transaction, if it is in one.
#[derive(Debug)]
pub(crate) struct Transaction {
    status: Status,
    /// What it has read and written; an implicit one has a block as well, while the status is [`Status::Idle`].
    block: Option<Block>,
    /// The rows that it has locked.
    row_locks: Option<HeldRows<Schedule>>,
    advisory_locks: SessionLocks,
    /// Its name while it is being stored, if it has to be found by that.
    stored_as: Option<Uuid>,
}

impl Transaction {
    /// No transaction.
    pub(crate) fn new(advisory_locks: SessionLocks) -> Self {
        Self { status: Status::Idle, block: None, row_locks: None, advisory_locks, stored_as: None }
    }

    /// Where the session stands.
    pub(crate) fn status(&self) -> Status {
        self.status
    }

    /// Whether no BEGIN has begun it.
    pub(crate) fn is_idle(&self) -> bool {
        self.status == Status::Idle
    }

    /// What it has read and written.
    pub(crate) fn block(&self) -> Option<&Block> {
        self.block.as_ref()
    }

    /// The same, to be changed.
    pub(crate) fn block_mut(&mut self) -> Option<&mut Block> {
        self.block.as_mut()
    }

    /// Lends the block to a thread, or for a decision; [`Transaction::put_back`] returns it.
    pub(crate) fn lend_block(&mut self) -> Option<Block> {
        self.block.take()
    }

    /// Returns a block that was lent.
    pub(crate) fn put_back(&mut self, block: Block) {
        self.block = Some(block);
    }

    /// Begins with a block: for a BEGIN, or for statements that were sent together.
    pub(crate) fn begin(&mut self, block: Block) {
        if !block.implicit {
            self.status = Status::Open;
        }
        self.block = Some(block);
    }

    /// BEGIN among statements that were sent together: what came before it in the same text belongs to it. Whether there
    /// was something.
    pub(crate) fn make_explicit(&mut self) -> bool {
        let Some(block) = &mut self.block else { return false };
        block.implicit = false;
        self.status = Status::Open;
        true
    }

    /// A statement has failed, and with it the block that a BEGIN has begun.
    pub(crate) fn fail(&mut self) {
        if self.status == Status::Open {
            self.status = Status::Failed;
            // Without a savepoint it cannot recover. The other side of a deadlock must not wait for its ROLLBACK.
            if self.block.as_ref().is_some_and(|block| !block.has_savepoints()) {
                self.unlock_rows();
            }
        }
    }

    /// ROLLBACK TO has undone what has failed.
    pub(crate) fn recover(&mut self) {
        self.status = Status::Open;
    }

    /// Ends it; what it has read and written is to be stored or dropped.
    pub(crate) fn end(&mut self) -> Option<Block> {
        self.status = Status::Idle;
        self.block.take()
    }

    /// Records that a statement reads aggregates of these kinds outside a query. Only SERIALIZABLE checks such reads.
    pub(crate) fn note_unconditional_reads(&self, kinds: &[AggregateKind]) {
        if let Some(reads) = self.block().and_then(Block::serializable_reads)
            && !kinds.is_empty()
        {
            reads.note_unconditional(kinds);
        }
    }

    /// The rows that it locks.
    pub(crate) fn row_locks(&mut self, node: &Node<Schedule>) -> &mut HeldRows<Schedule> {
        let name = || self.stored_as.unwrap_or_else(|| node.new_transaction());
        self.row_locks.get_or_insert_with(|| node.lock_rows_for(name()))
    }

    /// Lets go the rows that it has locked.
    pub(crate) fn unlock_rows(&mut self) {
        self.row_locks = None;
    }

    /// Lets go the advisory locks that were taken for a transaction.
    pub(crate) fn unlock_advisory(&self) {
        self.advisory_locks.end_transaction();
    }

    /// Lets go all advisory locks of the session.
    pub(crate) fn unlock_all_advisory(&self) {
        self.advisory_locks.unlock_all();
    }

    /// Its name, if others know it by one: what it has locked does not keep itself out.
    pub(crate) fn name(&self) -> Option<Uuid> {
        self.stored_as.or_else(|| self.row_locks.as_ref().map(HeldRows::transaction))
    }

    /// Names it while it is being stored; none once it is.
    pub(crate) fn store_as(&mut self, name: Option<Uuid>) {
        self.stored_as = name;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use rotabase_queries::sql::Isolation;

    use super::*;
    use crate::node::advisory_locks::AdvisoryLocks;
    use crate::transaction::block::{BlockMemory, Modes};

    fn transaction() -> Transaction {
        Transaction::new(Arc::<AdvisoryLocks>::default().of_session(1))
    }

    fn block(implicit: bool) -> Block {
        let isolation = Isolation::ReadCommitted;
        let modes = Modes { isolation, read_only: false, deferrable: false };
        Block::new(0, modes, implicit, BlockMemory::default())
    }

    #[test]
    fn a_begin_takes_over_what_was_sent_before_it() {
        let mut transaction = transaction();
        assert!(!transaction.make_explicit(), "nothing was sent before");
        transaction.begin(block(true));
        assert_eq!(transaction.status(), Status::Idle);
        assert!(transaction.make_explicit());
        assert_eq!(transaction.status(), Status::Open);
        assert!(transaction.block().is_some_and(|block| !block.implicit));
    }

    #[test]
    fn only_what_a_begin_has_begun_stays_failed() {
        let mut transaction = transaction();
        transaction.fail();
        assert_eq!(transaction.status(), Status::Idle);
        transaction.begin(block(false));
        transaction.fail();
        assert_eq!(transaction.status(), Status::Failed);
        transaction.recover();
        assert_eq!(transaction.status(), Status::Open);
        transaction.fail();
        assert!(transaction.end().is_some());
        assert_eq!(transaction.status(), Status::Idle);
        assert!(transaction.block().is_none());
    }
}
