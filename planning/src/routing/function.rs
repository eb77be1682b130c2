//! The table function `suggest_fixes`.

use rotabase_engine::schedule::{LegId, UtcTime};
use rotabase_executor::exec::ExecContext;
use rotabase_projection::verdict::Limits;
use rotabase_values::compare::span;
use rotabase_values::error::{Result, SqlError, bail};
use rotabase_values::functions::define::RowIterator;
use rotabase_values::{Datum, json};

use super::fix::Fix;
use super::suggest::{Suggestion, Wanted, suggest};
use crate::closures::Closure;

/// Returns the rows of `suggest_fixes`. The last argument holds the rows of `planning_closures`.
pub fn read_fixes(
    context: &ExecContext,
    arguments: &[Datum],
    limits: Limits,
) -> Result<RowIterator> {
    let [
        Datum::Text(kind),
        Datum::Uuid(leg),
        Datum::Interval(max_delay),
        Datum::TimestampTz(not_before),
        Datum::Array(closures),
    ] = arguments
    else {
        return Err(SqlError::internal("suggest_fixes has arguments of other types"));
    };
    if span(*max_delay) < 0 {
        bail!(INVALID_PARAMETER_VALUE, "max_delay must not be negative");
    }

    let wanted = Wanted {
        kind,
        leg: LegId(*leg),
        max_delay: i64::try_from(span(*max_delay)).unwrap_or(i64::MAX),
        // The binder replaces null with `infinity`.
        not_before: (*not_before != i64::MAX).then_some(UtcTime(*not_before)),
        now: UtcTime(context.eval.transaction_time),
        closures: Closure::parse_all(&closures.elements)?,
    };
    let fixes = suggest(&context.snapshot, &wanted, &limits)?;
    Ok(Box::new((1..).zip(fixes).map(|(rank, fix)| row(rank, fix))))
}

fn row(rank: i32, suggestion: Suggestion) -> Result<Vec<Datum>> {
    let (fix, cost) = (Fix::of(&suggestion.changes), suggestion.cost());
    let json =
        json::read_stored(&fix.json()).map_err(|error| SqlError::internal(error.to_string()))?;
    let (action, description) =
        (Datum::text(suggestion.action), Datum::text(suggestion.description));
    let mut row = vec![Datum::Int4(rank), action, description, Datum::Int8(cost)];
    row.extend(fix.counts().map(|legs| Datum::Int4(i32::try_from(legs).unwrap_or(i32::MAX))));
    row.push(Datum::jsonb(json));
    Ok(row)
}
