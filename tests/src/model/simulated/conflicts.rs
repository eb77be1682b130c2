//! The causes for which a transaction can fail with 40001 under READ COMMITTED, although it has kept its locks.

use super::check::Attempt;
use super::script::Step;
use crate::model::schedule::Schedule;
use crate::model::schema::{Column, Key, Table};
use crate::model::statement::{OnConflict, Statement, Write};

/// Whether a query of `attempt` can have missed a change to a row that the transaction then overwrote.
pub(super) fn may_lose_update(attempt: &Attempt<'_>, rivals: &[&Attempt<'_>]) -> bool {
    let script = attempt.script;
    (0..script.steps.len()).any(|query| {
        let is_local = script.reads_locally(query);
        let changes_later = |rival: &Attempt<'_>, key: &Key| {
            let began = attempt.response_to(query).began;
            rival.script.may_change(key) && (is_local || !rival.has_ended_by(began))
        };
        script.overwritten_after(query, &attempt.replies).iter().any(|key| {
            (is_local && attempt.session.is_stale) || rivals.iter().any(|it| changes_later(it, key))
        })
    })
}

/// Whether `rival` can have changed a stream whose version `attempt` expects, or invalidated a write that no lock protects.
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
        // The lock of a written airport also keeps its version.
        Step::AtVersion(write) => {
            write.stream != write.target && rival.script.may_change(&write.stream)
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
