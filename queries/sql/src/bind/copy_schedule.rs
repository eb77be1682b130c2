//! Binds `COPY schedule`, `COPY ssim` and `COPY schedule_messages`, which exchange the schedule in the airlines' formats.

use std::sync::Arc;

use rotabase_executor::plan::references::columns;
use rotabase_executor::plan::{Expr, Plan, SortKey, walk};
use rotabase_executor::relation::Relation;
use rotabase_executor::tables::{Target, legs};
use rotabase_values::error::{Result, SqlError, error, invalid};
use sqlparser::ast;

use super::binder::Binder;
use super::query::from::scan;
use super::query::row_locking::select_columns;
use super::query::select::filtered;
use super::query::sorted;
use crate::bound::{Bound, CopyFrom, CopySource, CopyTarget, CopyTo};
use crate::copy_options::{CopyFormat, CopyOptions, MessageCopy};
use crate::statement::{CopyNode, ForceColumns};

/// A format in which airlines exchange schedules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ScheduleFormat {
    Ssim,
    Messages,
}

/// Returns whether `options` has only options of the format and direction, and a hint that lists these.
fn check_options(
    format: ScheduleFormat,
    from: bool,
    options: &CopyOptions,
) -> (bool, &'static str) {
    let mut valid = CopyOptions { encoding: options.encoding, ..CopyOptions::default() };
    let hint = match (format, from) {
        (ScheduleFormat::Ssim, true) => {
            valid.ssim.clone_from(&options.ssim);
            valid.answers.clone_from(&options.answers);
            valid.messages.skips_errors = options.messages.skips_errors;
            "Valid options are HORIZON, REPLACE, PARTIAL, ACCEPT, KEEP, OVERWRITE, STRICT, ENCODING and ON_ERROR."
        }
        (ScheduleFormat::Ssim, false) => {
            valid.messages.utc = options.messages.utc;
            valid.export.clone_from(&options.export);
            "Valid options are TIME_MODE, CONFIGURATIONS, TERMINALS, STATUS, ENCODING and E_TICKETING."
        }
        (ScheduleFormat::Messages, true) => {
            valid.ssim.horizon.clone_from(&options.ssim.horizon);
            valid.messages.sent_on.clone_from(&options.messages.sent_on);
            valid.messages.skips_errors = options.messages.skips_errors;
            valid.answers.clone_from(&options.answers);
            "Valid options are SENT_ON, HORIZON, ACCEPT, KEEP, ENCODING and ON_ERROR."
        }
        (ScheduleFormat::Messages, false) => {
            valid.messages =
                MessageCopy { sent_on: None, skips_errors: None, ..options.messages.clone() };
            valid.export.configurations.clone_from(&options.export.configurations);
            valid.export.terminals.clone_from(&options.export.terminals);
            "Valid options are SINCE, UNTIL, ASM_UNTIL, TIME_MODE, CONFIGURATIONS, TERMINALS and ENCODING."
        }
    };
    (valid == *options, hint)
}

impl Binder<'_> {
    /// Binds `COPY schedule`. Which of its options apply is known only once the file's type is.
    pub(super) fn bind_any_file_copy(
        &self,
        node: &CopyNode,
        name: &ast::ObjectName,
        columns: &[ast::Ident],
        options: CopyOptions,
    ) -> Result<Bound> {
        let refuse = |message: &str, hint: &str| {
            Err(SqlError::unsupported(message).with_hint(hint).at(self.text.at_name(name)))
        };
        if !node.from {
            return refuse(
                "COPY schedule TO is not supported",
                "Use COPY ssim TO, or copy a table or a query.",
            );
        }
        let MessageCopy { since, until, asm_until, .. } = &options.messages;
        let has_own_syntax = !matches!(options.null.as_str(), "" | "\\N")
            || [options.quote, options.escape] != [b'"'; 2]
            || node.force.iter().any(|it| !matches!(it, ForceColumns::None));
        if !columns.is_empty()
            || options.format == CopyFormat::Binary
            || has_own_syntax
            || [since, until, asm_until].iter().any(|it| it.is_some())
        {
            return refuse(
                "COPY schedule does not accept a column list or these options",
                "Valid options are FORMAT, DELIMITER, ENCODING, TIME_MODE, DATE_ORDER, CARRIER, DATE, PERIOD, LAYOUT, \
                 COMPLETE, PARTIAL, ACCEPT, KEEP, CANCEL_LIMIT, ON_CONFLICT, ON_ERROR, \
                 and those of COPY ssim and COPY schedule_messages.",
            );
        }
        for option in &node.ignored_by_schedule {
            let reason = "COPY schedule finds the header itself, and reads empty cells as null.";
            self.remarks.ignore(&format!("COPY option {option}"), reason);
        }
        let mut schedule = node.schedule.clone();
        // The older syntax has no `FORMAT`.
        schedule.format =
            schedule.format.or((options.format == CopyFormat::Csv).then(|| "csv".to_owned()));
        let target = CopyTarget::Schedule(schedule);
        Ok(Bound::CopyFrom(CopyFrom { target, named: false, filter: None, options }))
    }

    pub(super) fn bind_schedule_copy(
        &mut self,
        format: ScheduleFormat,
        node: &CopyNode,
        name: &ast::ObjectName,
        columns: &[ast::Ident],
        options: CopyOptions,
    ) -> Result<Bound> {
        let (is_valid, hint) = check_options(format, node.from, &options);
        if !columns.is_empty() || !is_valid {
            let direction = if node.from { "FROM" } else { "TO" };
            let message =
                format!("COPY {name} {direction} does not accept a column list or these options");
            let error = if node.from && columns.is_empty() {
                invalid(message)
            } else {
                SqlError::unsupported(message)
            };
            return Err(error.with_hint(hint).at(self.text.at_name(name)));
        }
        if node.from {
            let target = if format == ScheduleFormat::Ssim {
                CopyTarget::Ssim
            } else {
                CopyTarget::Messages
            };
            return Ok(Bound::CopyFrom(CopyFrom { target, named: false, filter: None, options }));
        }
        let legs = self.table(Target::Legs)?;
        let bind = |it| self.bind_copy_condition(&legs, it, &format!("{name} TO"));
        let filter = node.predicate.as_ref().map(bind).transpose()?.map(|(bound, _)| bound);
        let source = match format {
            ScheduleFormat::Ssim => {
                CopySource::Ssim(filter.map(|it| (in_flight_order(&legs, it.clone()), it)))
            }
            ScheduleFormat::Messages if options.messages.since.is_none() => {
                return Err(error!(SYNTAX_ERROR, "COPY {name} TO requires SINCE")
                    .with_hint(
                        "Specify the time of the receiver's schedule, \
                         as in WITH (SINCE '2026-10-01 12:00Z').",
                    )
                    .at(self.text.at_name(name)));
            }
            ScheduleFormat::Messages => CopySource::Messages(filter),
        };
        Ok(Bound::CopyTo(CopyTo { source, options }))
    }
}

/// Returns whether a condition on `legs` refers only to carriers, times and service types. Its export is then a complete
/// schedule, with which a receiver can replace its own.
pub fn selects_schedule(condition: &Expr) -> bool {
    let is_scope = |name: &str| {
        matches!(
            name,
            "carrier" | "day_of_origin" | "departure_time" | "arrival_time" | "service_type"
        )
    };
    // This function takes the whole row, but only narrows a service type.
    let mut condition = condition.clone();
    walk::transform(&mut condition, 0, &mut |expr, _| {
        if let Expr::Call(call) = expr
            && call.function.name == "is_automatic_ferry"
        {
            call.arguments.clear();
        }
    });
    columns(&condition).iter().all(|column| is_scope(Target::Legs.columns()[*column]))
}

/// Plans the matching rows of `legs`, ordered by flight, so that the optimiser can use an index for the condition.
fn in_flight_order(relation: &Arc<dyn Relation>, predicate: Expr) -> Plan {
    let (all, _) = scan(relation);
    let column = |place: usize| Expr::Column(place, relation.schema().columns[place].ty);
    let key = |place| SortKey::ascending(column(place));
    let keys = [legs::CARRIER, legs::FLIGHT_NUMBER, legs::SUFFIX].map(key).to_vec();
    let sorted = sorted(filtered(all, predicate), keys);
    // The version costs a lookup and is not part of SSIM, so the id takes its position.
    let positions =
        (0..sorted.columns.len()).map(|at| if at == legs::VERSION { legs::ID } else { at });
    select_columns(sorted, positions)
}
