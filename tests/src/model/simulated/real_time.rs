//! Checks that a statement sees every change that any node had acknowledged before its request.
//!
//! The search for an order already places the validated results. This check covers the others: queries, and writes that
//! found no row.

use std::collections::BTreeSet;
use std::time::Duration;

use super::check::Attempt;
use super::script::{Step, has_rows, row_with_key};
use super::state::State;
use crate::model::schema::Key;
use crate::model::statement::{Reply, Statement, Write};

/// Whether no result of `attempt` has an outdated row. That holds for queries even if the transaction fails later, but the
/// count of a write is final only at COMMIT.
pub(super) fn results_are_current(attempt: &Attempt<'_>, path: &[State]) -> bool {
    let script = attempt.script;
    attempt.replies.iter().enumerate().all(|(index, reply)| {
        let step = &script.steps[index];
        let is_final = !step.is_write() || (attempt.has_committed() && !has_rows(reply));
        if !is_final || !step.counts_rows() || script.reads_locally(index) {
            return true;
        }

        // The first statement takes the only snapshot of the higher isolation levels.
        let began = attempt.response_to(if script.is_read_committed() { index } else { 0 }).began;
        let is_own = |key: &Key| script.steps[..index].iter().any(|it| it.may_change(key));
        examined_rows(step, path).iter().filter(|key| !is_own(key)).all(|key| {
            let mut states = path[last_acknowledged_change(path, key, began)..].iter();
            states.any(|state| explains_row(attempt, index, key, state))
        })
    })
}

/// Returns the rows that a step names, or that match its condition in some state.
fn examined_rows(step: &Step, path: &[State]) -> BTreeSet<Key> {
    let mut keys = BTreeSet::from_iter(step.keys());
    if let Some((table, filter)) = step.filter() {
        let rows = path.iter().flat_map(|state| state.database.committed.select(table, filter));
        keys.extend(rows.map(|row| table.key(&row)));
    }
    keys
}

/// Returns the index of the oldest state whose row a request at `began` may see. Shards advance independently, so a change
/// of another row implies nothing about this one.
fn last_acknowledged_change(path: &[State], key: &Key, began: Duration) -> usize {
    let row = |at: usize| path[at].database.committed.rows.get(key);
    let is_required = |at: &usize| {
        path[*at].acknowledged_at.is_some_and(|it| it < began) && row(*at) != row(*at - 1)
    };
    (1..path.len()).rfind(is_required).unwrap_or(0)
}

/// Whether the result of a step agrees with one row of `state`.
fn explains_row(attempt: &Attempt<'_>, index: usize, key: &Key, state: &State) -> bool {
    let (step, reply) = (&attempt.script.steps[index], &attempt.replies[index]);
    if let Step::Plain(Statement::Write(
        Write::Update { filter, .. } | Write::Delete { filter, .. },
    )) = step
    {
        let row = state.database.committed.rows.get(key);
        return row.is_none_or(|row| !filter.iter().all(|condition| condition.matches(row)));
    }

    attempt.predict(state, index).is_ok_and(|predicted| match reply {
        Reply::Rows(_) => row_with_key(&predicted, key) == row_with_key(reply, key),
        Reply::Count(_) => predicted == *reply,
    })
}
