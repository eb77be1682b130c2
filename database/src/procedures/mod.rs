//! Procedures, which `CALL` runs: planners' work that is more than a statement. Each has a file.
//!
//! A procedure gets the values of its arguments as the catalog declares them, and stores what it does as statements do
//! ([`crate::write::send`]): in a block it is a part of that, and is rolled back with it.

mod assign;
mod chain;
mod delay;
mod store;
mod undo;

use rotabase_queries::catalog::PUBLIC;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::exec::{AggregateKind, Evaluator};
use rotabase_queries::sql::CallProcedure;
use rotabase_queries::types::Datum;

use crate::copy::Output;
use crate::read::{exec_context, wait_until_current};
use crate::roles::Privilege;
use crate::session::access::Access;
use crate::session::api::{Execution, Severity};
use crate::session::running;

/// The lines of a notice's detail, but for how many more there are.
const LINES_SHOWN: usize = 10;

/// Carries out a CALL.
pub(crate) async fn call(
    access: &mut Access,
    call: &CallProcedure,
    statement: &running::Statement,
    parameters: Vec<Datum>,
) -> Result<Execution> {
    wait_until_current(access, statement).await?;
    let context = exec_context(access, statement, parameters)?;
    let mut arguments = Vec::with_capacity(call.arguments.len());
    Evaluator::new(&call.arguments, &context)?.evaluate(&[], &mut arguments)?;
    drop(context);
    access.transaction.note_unconditional_reads(kinds_read(call.procedure.name));
    match call.procedure.name {
        "undo" => undo::undo(access, &arguments, statement).await?,
        "delay_leg" => delay::delay_leg(access, &arguments, statement).await?,
        "chain_open_legs" => chain::chain_open_legs(access, &arguments, statement).await?,
        "assign_open_rotations" => assign::assign_open_rotations(access, statement).await?,
        name => return Err(SqlError::internal(format!("nothing is known of procedure {name}"))),
    }
    Ok(Execution::Done("CALL".to_owned()))
}

/// The kinds of aggregates of which a procedure may read any.
fn kinds_read(procedure: &str) -> &'static [AggregateKind] {
    use AggregateKind::{Airplane, Airport, Flight, Rotation};
    match procedure {
        // It records the rotations that it reads one by one.
        "delay_leg" => &[Airport, Airplane],
        "chain_open_legs" => &[Airport, Rotation, Flight],
        "assign_open_rotations" => &[Airport, Airplane, Rotation],
        _ => &[Airport, Airplane, Rotation, Flight],
    }
}

/// 42501 unless the session's role may do what a procedure does to tables of the schedule.
fn check_privileges(access: &Access, needed: &[(Privilege, &str)]) -> Result<()> {
    let mut needed = needed.iter();
    needed
        .try_for_each(|(privilege, table)| access.names.check_privilege(*privilege, PUBLIC, table))
}

/// What a client is told of what a procedure did, with details line by line.
fn tell(output: &mut Output, message: String, details: &[String]) {
    let mut notice = SqlError::new(SqlState("00000"), message);
    notice.detail = (!details.is_empty()).then(|| details.join("\n"));
    output.notice(Severity::Notice, notice);
}

/// The first lines of many, and how many more there are.
fn first_lines(count: usize, lines: impl Iterator<Item = String>) -> Vec<String> {
    let mut shown: Vec<String> = lines.take(LINES_SHOWN).collect();
    if count > shown.len() {
        shown.push(format!("and {} more", count - shown.len()));
    }
    shown
}

/// `1 leg`, `2 legs`.
fn counted(count: usize, what: &str) -> String {
    let plural = if count == 1 { "" } else { "s" };
    format!("{} {what}{plural}", grouped(count))
}

/// A number with commas between thousands.
fn grouped(number: usize) -> String {
    let digits = number.to_string();
    let groups = digits.as_bytes().rchunks(3).rev().map(|it| String::from_utf8_lossy(it));
    groups.collect::<Vec<_>>().join(",")
}
