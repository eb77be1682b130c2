//! The table function `scenario_changes`, which lists the entries of a scenario with their conflicts.

use std::sync::{Arc, LazyLock};

use rotabase_executor::exec::ExecContext;
use rotabase_executor::relation::Relation;
use rotabase_executor::tables::{FunctionRelation, only_in_from, row_jsonb};
use rotabase_planning::scenario::{AppliedEntry, AppliedScenario, find};
use rotabase_projection::verdict::Limits;
use rotabase_values::Datum;
use rotabase_values::PgType::{self, Jsonb, Text};
use rotabase_values::context::EvalContext;
use rotabase_values::error::{Result, error};
use rotabase_values::functions::define::{RowIterator, rows};
use rotabase_values::functions::{FunctionTable, SetFunction};

use super::context::may_select;

const NAME: &str = "scenario_changes";

const COLUMNS: &[(&str, PgType)] =
    &[("relation", Text), ("key", Text), ("before", Jsonb), ("after", Jsonb), ("conflict", Text)];

pub(super) static TABLE: FunctionTable =
    FunctionTable { schema: "public", scalars: &[], aggregates: &[], sets: SETS, windows: &[] };

static SETS: &[SetFunction] = &[rows(16913, NAME, &[Text], COLUMNS, |_, _| only_in_from())];

/// Returns the relation that implements `function`, if that is `scenario_changes`.
pub(crate) fn relation(function: &SetFunction) -> Option<Arc<dyn Relation>> {
    static RELATION: LazyLock<Arc<dyn Relation>> =
        LazyLock::new(|| FunctionRelation::of(NAME, &[Text], COLUMNS, read));
    (function.name == NAME).then(|| Arc::clone(&RELATION))
}

#[expect(clippy::needless_pass_by_value, reason = "the signature of all table functions")]
fn read(context: &ExecContext, arguments: &[Datum], limits: Limits) -> Result<RowIterator> {
    let [Datum::Text(name)] = arguments else { return Ok(Box::new(std::iter::empty())) };
    let plan = context.snapshot.plan();
    let scenario = find(plan, name)?;
    let mut entries = AppliedScenario::of(plan, &scenario, &limits)?.entries;
    entries.retain(|it| it.entry.is_listed());
    for of_table in entries.chunk_by(|one, next| one.entry.key.table() == next.entry.key.table()) {
        check_readable(&context.eval, of_table[0].entry.key.table())?;
    }
    Ok(Box::new(entries.into_iter().map(row).map(Ok)))
}

/// Fails with 42501 unless the current role can read a table in which the scenario has entries.
fn check_readable(context: &EvalContext, table: &str) -> Result<()> {
    if may_select(context, table) {
        return Ok(());
    }
    Err(error!(INSUFFICIENT_PRIVILEGE, "permission denied for table {table}")
        .with_detail("The scenario changes rows of this table."))
}

fn row(AppliedEntry { entry, conflict, .. }: AppliedEntry) -> Vec<Datum> {
    vec![
        Datum::text(entry.key.table()),
        Datum::text(entry.key.to_string()),
        row_jsonb(entry.before.as_ref()),
        row_jsonb(entry.after.as_ref()),
        conflict.map_or(Datum::Null, |it| Datum::text(it.to_string())),
    ]
}
