//! The checks that apply only with `rotabase.concurrency = locking`.

use super::check::Attempt;
use super::script::{Concurrency, Framing, Step};
use super::state::State;
use crate::model::schedule::Schedule;
use crate::model::schema::{Column, Key, Table};
use crate::model::statement::{Isolation, OnConflict, Statement, Write};

/// Whether the manual lets `rival` cause a 40001 in a locking transaction that has kept its locks.
pub(super) fn may_conflict(
    attempt: &Attempt<'_>,
    rival: &Attempt<'_>,
    may_be_absent: impl Fn(&Key) -> bool,
) -> bool {
    attempt.script.steps.iter().any(|step| match step {
        // An undo can delete a rotation, or restore a key.
        Step::Plain(
            Statement::Undo(_) | Statement::Write(Write::Delete { table: Table::Rotations, .. }),
        ) => rival.script.steps.iter().any(may_fill_rotation),
        Step::Plain(Statement::Write(Write::Insert { on_conflict, .. })) => {
            *on_conflict != OnConflict::Fail
                && step.keys().iter().any(|key| may_be_absent(key) && inserts_unlocked(rival, key))
        }
        _ => false,
    })
}

/// Whether a row can be absent at some point of a round.
pub(super) fn may_be_absent(key: &Key, start: &Schedule, others: &[&Attempt<'_>]) -> bool {
    let deletes = |step: &Step| {
        matches!(step, Step::Plain(Statement::Undo(_) | Statement::Write(Write::Delete { .. })))
    };
    !start.rows.contains_key(key) || others.iter().flat_map(|it| &it.script.steps).any(deletes)
}

/// Whether a step can add a leg or an airplane to a rotation.
fn may_fill_rotation(step: &Step) -> bool {
    match step {
        Step::Plain(Statement::Write(Write::Update { set, .. })) => {
            set.iter().any(|(column, _)| *column == Column::RotationId)
        }
        Step::Plain(Statement::Write(Write::Delete { .. })) => false,
        _ => step.is_write(),
    }
}

/// A single statement counts, because it locks no key that it still found stored before a concurrent DELETE.
fn inserts_unlocked(rival: &Attempt<'_>, key: &Key) -> bool {
    rival.script.steps.iter().any(|step| match step {
        Step::Plain(Statement::Write(Write::Insert { on_conflict, .. })) => {
            (*on_conflict == OnConflict::Fail || !rival.script.is_locking())
                && step.keys().contains(key)
        }
        Step::Plain(Statement::Undo(_)) => !rival.script.is_locking(),
        _ => false,
    })
}

/// Whether each query of one row shows all changes of that row that any node had acknowledged before the request. This
/// must hold even if the transaction fails later.
pub(super) fn reads_are_current(attempt: &Attempt<'_>, path: &[State]) -> bool {
    let script = attempt.script;
    if script.concurrency != Concurrency::Locking
        || !matches!(script.isolation, Isolation::ReadCommitted)
    {
        return true;
    }

    attempt.replies.iter().enumerate().all(|(index, reply)| {
        let (step, keys) = (&script.steps[index], script.steps[index].keys());
        let [key] = keys.as_slice() else { return true };
        let writes_row = |earlier: &Step| earlier.is_write() && earlier.keys().contains(key);
        if step.is_write() || script.steps[..index].iter().any(writes_row) {
            return true;
        }

        // Shards advance independently, so a change of another row implies nothing about this one.
        let request = if script.framing == Framing::Explicit { index + 1 } else { 0 };
        let row = |at: usize| path[at].database.committed.rows.get(key);
        let is_required = |at: &usize| {
            path[*at].acknowledged_at.is_some_and(|it| it < attempt.responses[request].began)
                && row(*at) != row(*at - 1)
        };
        let oldest = (1..path.len()).rfind(is_required).unwrap_or(0);
        path[oldest..].iter().any(|state| attempt.predict(state, index).as_ref() == Ok(reply))
    })
}
