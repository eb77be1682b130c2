//! The function `feed_lag`, which measures how far a subscriber's token is behind the log.

use rotabase_values::PgType::{self, Text};
use rotabase_values::context::EvalContext;
use rotabase_values::error::{Result, error};
use rotabase_values::functions::define::f;
use rotabase_values::functions::{Arguments as _, FunctionTable, ScalarFunction};
use rotabase_values::{Datum, Interval};

use super::context::{may_select, system};

pub(super) static TABLE: FunctionTable =
    FunctionTable { schema: "public", scalars: SCALARS, aggregates: &[], sets: &[], windows: &[] };

static SCALARS: &[ScalarFunction] =
    &[f(16916, "feed_lag", &[Text], PgType::Interval, feed_lag).lax().waiting()];

fn feed_lag(context: &EvalContext, arguments: &[Datum]) -> Result<Datum> {
    if !may_select(context, "legs") && !may_select(context, "events") {
        return Err(error!(INSUFFICIENT_PRIVILEGE, "permission denied for function feed_lag")
            .with_detail("The function needs the SELECT privilege on legs or events."));
    }

    context.sources.before_wait();
    let token = if arguments[0].is_null() { "0" } else { arguments.text(0)? };
    let oldest = system(context).state().oldest_uncovered(token, &context.cancel)?;

    // The clock of the event's leader can be ahead of this node's.
    let now = context.sources.now_microseconds();
    let microseconds = oldest.map_or(0, |oldest| now.saturating_sub(oldest).max(1));
    Ok(Datum::Interval(Interval { microseconds, ..Interval::default() }))
}
