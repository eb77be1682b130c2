//! Reads the planners' restrictions for a call, and reports those that it does not meet.

use std::sync::Arc;

use rotabase_engine::schedule::{Leg, LegId, Registration};
use rotabase_planning::{Closure, Restrictions};
use rotabase_queries::catalog::View;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::sql;
use rotabase_queries::types::Datum;

use crate::context::notices::TypedNotice;
use crate::node::bound::BoundStatement;
use crate::node::running;
use crate::statement::bind::planning_thread::in_background;
use crate::statement::read::{collect, reading};
use crate::transaction::StatementContext;

/// The number of cautions of one kind that a call sends separately. The queue of notices must still have space for the
/// call's result, so one more caution lists all others.
const CAUTIONS_MAX: usize = 20;

/// Reads the [`closures`], and `keep`, which is the last of the `arguments`.
pub(super) async fn read(
    context: &mut StatementContext,
    statement: &running::StatementGuard,
    arguments: &[Datum],
) -> Result<Restrictions> {
    let closures = closures(context, statement).await?;
    let mut restrictions = Restrictions { closures, ..Restrictions::default() };
    if let Some(Datum::Array(keep)) = arguments.last() {
        for element in &keep.elements {
            if let Datum::Uuid(id) = element {
                restrictions.keep.insert(LegId(*id));
            }
        }
    }

    Ok(restrictions)
}

/// Reads the view `planning_closures` as the caller, if it exists. Fails with 55000 if a temporary relation hides it.
pub(super) async fn closures(
    context: &mut StatementContext,
    statement: &running::StatementGuard,
) -> Result<Vec<Closure>> {
    let (names, _) = context.names.catalog_with_temporary();
    let Some(view) = names.closures()?.cloned() else { return Ok(Vec::new()) };

    let rows = Box::pin(read_view(context, statement, view)).await;
    Closure::parse_all(&rows.map_err(name_view)?.concat())
}

async fn read_view(
    context: &mut StatementContext,
    statement: &running::StatementGuard,
    view: Arc<View>,
) -> Result<Vec<Vec<Datum>>> {
    let (catalog, generation) = context.names.catalog();
    let settings = context.settings.shared();
    let bound = in_background(context, statement, move |budget| {
        let query = sql::bind_closures(&catalog, &settings, &view, budget)?;
        BoundStatement::new(query, &settings, generation, &[], budget, || 0)
    });
    let bound = bound.await?;
    context.names.check_statement(&bound.privileges)?;

    let planned = bound.rows()?;
    let exec = reading(context, planned.into(), statement, Vec::new()).await?;
    Ok(collect(context, planned, exec, statement).await?.0)
}

/// Adds the view's name to an error. A cancellation keeps its message, which clients recognise.
fn name_view(mut error: SqlError) -> SqlError {
    if error.state == SqlState::QUERY_CANCELED {
        return error;
    }

    error.message = format!("could not read view planning_closures: {}", error.message);
    if error.state == SqlState::INSUFFICIENT_PRIVILEGE && error.hint.is_none() {
        return error.with_hint(
            "Planning obeys this view. The caller needs SELECT on it, \
             and its owner on the relations that it reads.",
        );
    }
    error
}

/// Returns the cautions for the closures that match no airplane, and for the kept legs that are `taken` from their
/// airplane.
pub(super) fn cautions(
    snapshot: &Snapshot,
    restrictions: &Restrictions,
    taken: &[(Leg, Registration)],
) -> Result<Vec<TypedNotice>> {
    let mut cautions = first_cautions(
        CAUTIONS_MAX,
        restrictions.unmatched_closures(snapshot)?,
        "further rows of view planning_closures match no airplane",
        "The row has no effect. Use the codes of the table airplanes, or remove the row.",
    );

    let describe = |(leg, airplane): &(Leg, Registration)| {
        format!("kept leg {} was taken from airplane {airplane}", leg.label())
    };
    let reversals = first_cautions(
        CAUTIONS_MAX,
        taken.iter().map(describe).collect(),
        "further kept legs were taken from their airplanes",
        "The leg conflicts with the airplane's other legs, its maintenance or a closure.",
    );
    cautions.extend(reversals);
    Ok(cautions)
}

/// Returns a caution for each of the first `count` messages, and one with the message `rest` for the others.
pub(super) fn first_cautions(
    count: usize,
    mut messages: Vec<String>,
    rest: &str,
    hint: &str,
) -> Vec<TypedNotice> {
    let others = messages.split_off(count.min(messages.len()));
    let mut cautions: Vec<_> =
        messages.into_iter().map(|it| SqlError::new(SqlState::WARNING, it)).collect();
    if !others.is_empty() {
        cautions
            .push(SqlError::new(SqlState::WARNING, rest.to_owned()).with_detail(others.join("\n")));
    }
    cautions.into_iter().map(|it| TypedNotice::caution(it.with_hint(hint))).collect()
}
