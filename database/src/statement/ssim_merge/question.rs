//! The question whether a file without an option is a whole schedule, a part of one, or a planner's edits.

use std::collections::BTreeSet;

use rotabase_merge::{FileQuestion, FlightList};
use rotabase_queries::error::{Result, SqlState};
use rotabase_queries::types::wording::{counted, grouped, listed};
use rotabase_sheets::Topic;

use super::output::CARRIERS_LISTED_MAX;
use crate::context::cause::Cause;
use crate::statement::copy::CommandSink;

/// Fails with the question unless both lists are empty. A sheet offers the period of its rows, and a longer one if it
/// ends before the former version.
pub(super) fn ask(
    changed: &FlightList,
    omitted: &FlightList,
    periods: Option<(String, Option<String>)>,
    output: &CommandSink,
) -> Result<()> {
    let flights = changed.flights().chain(omitted.flights());
    let carriers: BTreeSet<String> = flights.map(|(it, _)| it.carrier.to_string()).collect();
    if carriers.is_empty() {
        return Ok(());
    }

    let may_read = output.effects.may_read_legs();
    let of_carriers = |count: u64| {
        let legs = counted(count, "stored leg", "stored legs");
        format!("{legs} of {}", listed(carriers.iter(), CARRIERS_LISTED_MAX))
    };
    let message = match (changed.legs(), omitted.legs()) {
        _ if !may_read => "the file may be the next version of a stored schedule".to_owned(),
        (changed, 0) => format!("the file changes {}", of_carriers(changed)),
        (0, omitted) => format!("the file omits {}", of_carriers(omitted)),
        (changed, omitted) => {
            format!("the file changes {}, and omits {}", of_carriers(changed), grouped(omitted))
        }
    };
    let whole = match &periods {
        Some((own, Some(former))) => format!(
            "COMPLETE '{former}'\n- It is the whole schedule only on its own dates: COMPLETE '{own}'"
        ),
        Some((own, None)) => format!("COMPLETE '{own}'"),
        None => "REPLACE".to_owned(),
    };
    let period = periods.map(|(own, former)| former.unwrap_or(own));
    let edits =
        if period.is_some() { "\n- Its rows are my own edits: ON_CONFLICT update" } else { "" };
    let detail = format!(
        "- It is the whole schedule: {whole}\n- It is a part of the next version: PARTIAL{edits}"
    );
    let hint = "Add one of these options. Only a whole schedule cancels the legs that it omits.";
    let error = Topic::Question.message(SqlState::BAD_COPY_FILE_FORMAT, message);
    let error = error.with_detail(detail).with_hint(hint);

    let question = FileQuestion {
        is_sheet: period.is_some(),
        carriers: carriers.iter().filter(|_| may_read).cloned().collect(),
        period,
        changed: may_read.then(|| changed.legs()),
        omitted: may_read.then(|| omitted.legs()),
        omitted_flights: if may_read { omitted.lines() } else { Vec::new() },
    };
    Err(output.cause.record(error, Cause::FileQuestion(question)))
}
