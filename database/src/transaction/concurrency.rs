//! Applies `rotabase.concurrency` to a session's transactions, and recommends it after avoidable conflicts.
//!
//! The queries of a locking session take a read barrier. A client that alternates between members would otherwise lose
//! its own updates. `strong` would also confirm the catalog, and add two round trips to each UPDATE.

use rotabase_queries::error::{SqlError, SqlState, error};

use super::StatementContext;
use super::open::OpenTransaction;
use crate::state::session::settings::{CONCURRENCY, Concurrency};

/// Gives the open transaction the session's value, unless it has already used a table.
pub(crate) fn adopt_concurrency(context: &mut StatementContext) {
    // A write node has no rows to read again after a wait.
    if let Some(txn) = context.transaction.open_mut()
        && !context.database.is_write_node()
    {
        txn.concurrency.get_or_insert(context.settings.concurrency());
    }
}

/// Returns the value that the open transaction has adopted, or else the session's.
pub(crate) fn current_concurrency(context: &StatementContext) -> Concurrency {
    let adopted = context.transaction.open().and_then(|txn| txn.concurrency);
    adopted.unwrap_or(context.settings.concurrency())
}

/// Returns whether a locking transaction is open.
pub(crate) fn is_locking(context: &StatementContext) -> bool {
    context.transaction.open().is_some_and(OpenTransaction::is_locking)
}

/// Returns whether a locking clause locks a child row itself, such as an assignment, instead of its owner.
pub(crate) fn locks_child_rows(context: &StatementContext) -> bool {
    match context.transaction.open() {
        Some(txn) => txn.is_locking(),
        None => context.settings.concurrency() == Concurrency::Locking,
    }
}

/// Warns if a new value of the setting comes too late for the open transaction.
pub(crate) fn warn_of_late_concurrency(context: &mut StatementContext) {
    if current_concurrency(context) == context.settings.concurrency() {
        return;
    }

    let warning = error!(WARNING, "changing {CONCURRENCY} has no effect on this transaction")
        .with_detail("A transaction keeps the value with which it first used a table.")
        .with_hint("Set it before the first query, or for the role.");
    context.notices.warn_once(warning);
}

/// The ways in which a transaction could have avoided its conflicts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConflictAdvice {
    /// It is locking already, or the setting does not apply to it.
    None,
    Locking,
    /// It has run a COPY or a CALL, which the server would repeat outside a transaction.
    LockingOrAutocommit,
}

impl ConflictAdvice {
    /// Appends the advice to the hint of a serialization failure.
    pub(crate) fn add_to(self, mut error: SqlError) -> SqlError {
        if self == Self::None || error.state != SqlState::SERIALIZATION_FAILURE {
            return error;
        }

        let mut hint = error.hint.take().map(|it| it + " ").unwrap_or_default();
        hint.push_str("Set rotabase.concurrency = locking to avoid such failures.");
        if self == Self::LockingOrAutocommit {
            hint.push_str(" A COPY or CALL also avoids them in autocommit mode.");
        }
        error.with_hint(hint)
    }
}
