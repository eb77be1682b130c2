//! The table function `leg_changes`, which returns the rows of the leg feed since a time.

use std::sync::{Arc, LazyLock};

use rotabase_executor::exec::ExecContext;
use rotabase_executor::relation::Relation;
use rotabase_executor::subscription::{LEG_CHANGES_COLUMNS, leg_changes_since};
use rotabase_executor::tables::{FunctionRelation, only_in_from};
use rotabase_planning::merge::filed_seats;
use rotabase_projection::verdict::Limits;
use rotabase_values::Datum;
use rotabase_values::PgType::TimestampTz;
use rotabase_values::error::Result;
use rotabase_values::functions::define::{RowIterator, rows};
use rotabase_values::functions::{FunctionTable, SetFunction};

const NAME: &str = "leg_changes";

pub(super) static TABLE: FunctionTable =
    FunctionTable { schema: "public", scalars: &[], aggregates: &[], sets: SETS, windows: &[] };

static SETS: &[SetFunction] =
    &[rows(16917, NAME, &[TimestampTz], &LEG_CHANGES_COLUMNS, |_, _| only_in_from())];

/// Returns the relation that implements `function`, if that is `leg_changes`.
pub(crate) fn relation(function: &SetFunction) -> Option<Arc<dyn Relation>> {
    static RELATION: LazyLock<Arc<dyn Relation>> =
        LazyLock::new(|| FunctionRelation::of(NAME, &[TimestampTz], &LEG_CHANGES_COLUMNS, read));
    (function.name == NAME).then(|| Arc::clone(&RELATION))
}

fn read(context: &ExecContext, arguments: &[Datum], _: Limits) -> Result<RowIterator> {
    let [Datum::TimestampTz(since)] = arguments else { return Ok(Box::new(std::iter::empty())) };
    leg_changes_since(context, *since, filed_seats)
}
